package operation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Ada asks to be forgotten, and Bob does not.
const ada, bob = "ada@example.com", "bob@example.com"

var handlerLog = slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }))

// leaveTraces is a handler that puts its payload, "verb address", wherever it can. The verb says how it ends.
func leaveTraces(ctx context.Context, x chronos.Execution) error {
	write := func() {
		chronos.SetOutput(ctx, x.Payload)
		handlerLog.InfoContext(ctx, string(x.Payload))
		_ = chronos.Checkpoint(ctx, x.Payload) // an erased attempt is refused
	}
	write()
	switch verb, _, _ := strings.Cut(string(x.Payload), " "); verb {
	case "succeed", "":
		return nil
	case "fail":
		return chronos.Permanent(errors.New(string(x.Payload)))
	case "hang":
		<-ctx.Done()
		write()
	}
	return chronos.RetryAfter(1000*time.Hour, errors.New(string(x.Payload)))
}

// itemsOfACustomer is how many executions serveCustomers makes for each.
const itemsOfACustomer = 7

// serveCustomers leaves each customer's address in items of every state, in a follower, and in a paused group.
func serveCustomers(t *testing.T, s *chronos.Scheduler, customers ...string) {
	t.Helper()
	ctx, retry := t.Context(), chronos.Retry{MaxAttempts: 5}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, j := range []chronos.Job{
		{ID: "mail", Retry: retry}, {ID: "export"}, {ID: "index"}, {ID: "sync"},
		{ID: "audit", Follow: chronos.Follow{Job: "mail", On: chronos.FollowAny, Each: true}},
	} {
		j.Handler = "traces"
		must(s.Put(ctx, j))
	}
	for _, who := range customers {
		item := func(verb string) chronos.TriggerRequest {
			return chronos.TriggerRequest{Group: who, Key: verb + " " + who, Note: who, Payload: []byte(verb + " " + who)}
		}
		must(s.TriggerAll(ctx, "mail", []chronos.TriggerRequest{item("succeed"), item("fail"), item("retry"), item("wait")}))
		must(s.TriggerAll(ctx, "export", []chronos.TriggerRequest{item("hang"), item("wait")}))
		for i := range 60 { // more former keys than one command removes
			debounced := item(fmt.Sprint("edit", i))
			debounced.At, debounced.Replace = time.Now().Add(2000*time.Hour), true
			must(s.Trigger(ctx, "index", debounced))
		}
		must(nil, s.PauseGroup(ctx, "sync", who, who+" has asked"))
	}
	time.Sleep(5 * time.Second) // until interim logs are committed, and the state is flushed
}

// recordsWith returns the kinds of records that have a text in a snapshot, which r reads.
func recordsWith(t *testing.T, r io.Reader, text string) (kinds []string) {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	err = errors.Join(st.Restore(r), st.Dump(func(key, value []byte) error {
		if kind, _, _ := strings.Cut(string(key), "/"); bytes.Contains(slices.Concat(key, value), []byte(text)) {
			kinds = append(kinds, kind)
		}
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(kinds)
}

func inBackup(t *testing.T, s *chronos.Scheduler, text string) []string {
	t.Helper()
	var b bytes.Buffer
	if err := s.Backup(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	if _, err := store.ReadBackup(&b); err != nil {
		t.Fatal(err)
	}
	return recordsWith(t, &b, text)
}

// filesWith returns which of raft.db, snapshots, state and the like have a text. It decompresses snapshots, tables
// and the entries of the log.
func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	synctest.Wait()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, _, err := sparse.Read(path)
		has := bytes.Contains(content, []byte(text))
		switch {
		case has:
		case d.Name() == "raft.db":
			has = inCompressedEntries(content, text)
		case filepath.Ext(path) == ".sst":
			has = inCompressedBlocks(content, text)
		}
		if d.Name() == "state.bin" {
			whole, _ := os.ReadFile(path)
			has = len(recordsWith(t, bytes.NewReader(whole[bytes.Index(whole, []byte("chronos\x00")):]), text)) > 0
		}
		if top, _, _ := strings.Cut(filepath.ToSlash(path[len(dir)+1:]), "/"); has {
			found = append(found, top)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(found)
}

func mustErase(t *testing.T, ctx context.Context, s *chronos.Scheduler, group string, want int) {
	t.Helper()
	if n, err := s.Erase(ctx, group); n != want || err != nil {
		t.Fatalf("Erase: %d, %v; want %d", n, err, want)
	}
}

func erasures(t *testing.T, s *chronos.Scheduler) (lines []string) {
	t.Helper()
	for c, err := range s.Changes(t.Context(), chronos.ChangeQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		if c.Kind == chronos.EventErased {
			lines = append(lines, fmt.Sprintf("%s%s erased %s: %d", c.Job, c.Actor, c.Note, c.Erased))
		}
	}
	return lines
}

func TestEraseRemovesEveryTrace(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		var cause atomic.Value
		r.MustHandleAs("traces", func(ctx context.Context, x chronos.Execution) error {
			err := leaveTraces(ctx, x)
			if string(x.Payload) == "hang "+ada {
				cause.Store(context.Cause(ctx))
			}
			return err
		})
		r.Start()
		serveCustomers(r.T, r.Scheduler, ada, bob)
		everywhere := inBackup(r.T, r.Scheduler, ada)
		rig.WantSame(r.T, "before", everywhere, strings.Fields("actions checkpoints executions formerkeys grouppauses groups keys logs members parents payloads"))
		r.ForgetCalls()
		logged := len(log.String())

		mustErase(r.T, chronos.WithActor(r.Ctx, "privacy"), r.Scheduler, ada, itemsOfACustomer)
		rig.WantSame(r.T, "at once", inBackup(r.T, r.Scheduler, ada), nil)
		time.Sleep(time.Minute)
		rig.WantSame(r.T, "after the handler has returned", inBackup(r.T, r.Scheduler, ada), nil)
		rig.WantSame(r.T, "another customer", inBackup(r.T, r.Scheduler, bob), everywhere)
		rig.WantSame(r.T, "changes", erasures(r.T, r.Scheduler), []string{"privacy erased a group: 7"})
		if err, _ := cause.Load().(error); !errors.Is(err, chronos.ErrRevoked) {
			r.T.Errorf("the running handler has ended with %v", err)
		}
		if later := log.String()[logged:]; strings.Contains(later, ada) {
			r.T.Errorf("the log names the group:\n%s", later)
		}
		if n, err := r.RedriveAll(r.Ctx, chronos.Query{Group: ada}); n != 0 || err != nil {
			r.T.Errorf("RedriveAll: %d, %v", n, err)
		}
		if i := slices.IndexFunc(r.Calls(), func(x chronos.Execution) bool { return x.Group != "" }); i >= 0 {
			r.T.Errorf("the erasure has started %s", r.Calls()[i].Payload)
		}
		mustErase(r.T, r.Ctx, r.Scheduler, ada, 0)

		// The customer may come back, with the same keys.
		x := r.MustTrigger("sync", chronos.TriggerRequest{Group: ada, Key: "succeed " + ada})
		if x, err := r.Wait(r.Ctx, x.ID); err != nil || x.Status != chronos.StatusSucceeded {
			r.T.Errorf("a new item: %s, %v", x.Status, err)
		}
		mustErase(r.T, r.Ctx, r.Scheduler, bob, itemsOfACustomer)
	})
}

// Items end while the call is under way, and so give their follower further copies.
func TestEraseABusyGroup(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 20}})
		r.MustPut(chronos.Job{ID: "report", Handler: "absent", Follow: chronos.Follow{Job: "job"}})
		const count = 2_500
		_, err := r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Group: ada, Payload: []byte("succeed " + ada)}}, count))
		r.Must(err)
		r.Start()
		time.Sleep(30 * time.Millisecond)
		before := len(r.Calls())
		mustErase(r.T, r.Ctx, r.Scheduler, ada, count)
		if after := len(r.Calls()); before == 0 || after == before || after == count {
			r.T.Fatalf("the call has not met running items: %d had started before it, and %d after", before, after)
		}
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
		rig.WantSame(r.T, "changes", erasures(r.T, r.Scheduler), []string{" erased a group: 2500"})
	})
}

// A busy job keeps its items for a minute, and its follower keeps their results for weeks.
func TestEraseReachesCopiesOfRemovedItems(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{Retention: chronos.Retention{Age: time.Minute}})
		r.MustPut(chronos.Job{ID: "report", Follow: chronos.Follow{Job: "job"}})
		r.Start()
		for _, who := range []string{ada, bob, "the newest, which stays"} {
			r.MustTrigger("job", chronos.TriggerRequest{Group: who, Payload: []byte("succeed " + who)})
			time.Sleep(time.Second)
		}
		time.Sleep(time.Hour)
		rig.WantSame(r.T, "before", inBackup(r.T, r.Scheduler, ada), []string{"parents"})
		mustErase(r.T, r.Ctx, r.Scheduler, ada, 0)
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
		rig.WantSame(r.T, "another customer", inBackup(r.T, r.Scheduler, "succeed "+bob), []string{"parents"})
	})
}

// So many followers hear of a large output in many log entries, some of them after the item is erased.
func TestEraseWaitsForFollowers(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		jobs := []chronos.Job{{ID: "job", Handler: "h"}}
		for i := range 400 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprint(i), Handler: "absent", Follow: chronos.Follow{Job: "job"}})
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{Group: "customer", Payload: []byte("succeed " + strings.Repeat(ada, 2_000))})
		_, err = r.Wait(r.Ctx, x.ID)
		r.Must(err)
		mustErase(r.T, r.Ctx, r.Scheduler, "customer", 1)
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
	})
}

// One command removes only some of the parents that a follower's run has collected.
func TestEraseAFollowerWithManyParents(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "report", Handler: "absent", Follow: chronos.Follow{Job: "job"}})
		r.Start()
		for range 100 {
			r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("succeed " + ada)})
			time.Sleep(time.Second)
		}
		rig.WantSame(r.T, "before", inBackup(r.T, r.Scheduler, ada), strings.Fields("executions logs parents"))
		r.Must(r.DeleteWith(r.Ctx, "report", chronos.DeleteOptions{Erase: true}))
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), strings.Fields("executions logs"))
	})
}

func TestEraseLeavesThePreviousSuccess(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Minute}}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{})
		r.Start()
		for _, who := range []string{"too old", bob, ada} {
			r.MustTrigger("job", chronos.TriggerRequest{Group: who, Payload: []byte("succeed " + who)})
			time.Sleep(time.Second)
		}
		mustErase(r.T, r.Ctx, r.Scheduler, ada, 1)
		time.Sleep(time.Hour)
		rig.WantSame(r.T, "the one before", inBackup(r.T, r.Scheduler, bob), strings.Fields("executions logs"))
		rig.WantSame(r.T, "an older one", inBackup(r.T, r.Scheduler, "too old"), nil)
	})
}

func TestEraseReachesCopiesOfFormat5(t *testing.T) {
	t.Parallel()
	upgrade := rig.StoreOldFormat(t, 5)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "report", Follow: chronos.Follow{Job: "job"}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: "customer", Payload: []byte("succeed " + ada)})
		time.Sleep(time.Second)
		r.Stop()
		upgrade()
		r.Open()
		rig.WantSame(r.T, "before", inBackup(r.T, r.Scheduler, ada), strings.Fields("executions logs parents"))
		mustErase(r.T, r.Ctx, r.Scheduler, "customer", 1)
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
	})
}

// Retention has removed the job, but not from the files, nor the copy that its follower has.
func TestEraseAJobThatIsGone(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Minute}}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{Payload: []byte("succeed " + ada)})
		r.MustPut(chronos.Job{ID: "report", Follow: chronos.Follow{Job: "job"}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.Must(r.Delete(r.Ctx, "job"))
		time.Sleep(10 * time.Hour)
		rig.WantSame(r.T, "before", inBackup(r.T, r.Scheduler, ada), []string{"parents"})
		rig.WantError(r.T, r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Erase: true}), chronos.ErrNotFound)
		r.StopFor(23 * time.Hour)
		time.Sleep(2 * time.Minute)
		rig.WantSame(r.T, "a day later", filesWith(r.T, r.Opts.Dir, ada), nil)
	})
}

// The log keeps what the state refuses, and a handler may ignore its context for longer than a purge waits.
func TestErasedAttemptSendsNothingMore(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			for range 3 {
				time.Sleep(time.Minute)
				_ = leaveTraces(context.WithoutCancel(ctx), chronos.Execution{Payload: []byte("succeed " + ada)})
			}
			return errors.New(ada)
		})
		r.MustPut(chronos.Job{})
		r.Start()
		for _, group := range []string{"canceled first", "running"} {
			x := r.MustTrigger("job", chronos.TriggerRequest{Group: group})
			time.Sleep(time.Second)
			if group == "canceled first" {
				r.Must(r.Cancel(r.Ctx, x.ID))
			}
			mustErase(r.T, r.Ctx, r.Scheduler, group, 1)
			time.Sleep(5 * time.Minute)
			rig.WantSame(r.T, group, filesWith(r.T, r.Opts.Dir, ada), nil)
		}
	})
}

func TestEraseSleepersAndTemporaryKeys(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if _, err := chronos.Step(ctx, "look up", func(context.Context) (string, error) { return x.Group, nil }); err != nil {
				return err
			}
			return chronos.Sleep(ctx, "cooling off", time.Hour)
		})
		r.MustPut(chronos.Job{})
		r.Start()
		var sleeper chronos.Execution
		for _, who := range []string{bob, ada} {
			sleeper = r.MustTrigger("job", chronos.TriggerRequest{Group: who, Key: chronos.TemporaryKeyPrefix + who})
		}
		r.MustPut(chronos.Job{ID: "reminder"})
		for i := range 100 { // the early keys expire, and one of the others is marked
			r.MustTrigger("reminder", chronos.TriggerRequest{Group: ada, Key: fmt.Sprint(chronos.TemporaryKeyPrefix, ada, i), Replace: true, At: time.Now().Add(time.Hour)})
			time.Sleep(20 * time.Second)
		}
		waited := make(chan error)
		go func() {
			_, err := r.Wait(r.Ctx, sleeper.ID)
			waited <- err
		}()
		synctest.Wait()
		rig.WantSame(r.T, "before", inBackup(r.T, r.Scheduler, ada), strings.Fields("checkpoints executions formerkeys groups keys members"))

		mustErase(r.T, r.Ctx, r.Scheduler, ada, 2)
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
		rig.WantError(r.T, <-waited, chronos.ErrNotFound)
		r.ForgetCalls()
		time.Sleep(2 * time.Hour)
		if calls := r.Calls(); len(calls) != 1 || calls[0].Group != bob {
			r.T.Errorf("these have woken: %v", calls)
		}
	})
}

func TestEraseAJob(t *testing.T) {
	t.Parallel()
	const id = "digest/customer-4711"
	for _, deletedBefore := range []bool{false, true} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(leaveTraces)
			r.MustPut(chronos.Job{ID: "audit", Follow: chronos.Follow{Job: id, On: chronos.FollowAny, Each: true}})
			job := chronos.Job{ID: id, Schedule: chronos.Every(time.Minute), Payload: []byte("fail " + ada), Retention: chronos.Retention{Count: 2}}
			for i := range 520 { // more versions than one command removes
				job.Description = fmt.Sprint(ada, i)
				r.MustPut(job)
			}
			r.MustPut(chronos.Job{ID: "other", Payload: []byte("succeed " + bob)})
			r.MustPut(chronos.Job{ID: "other-audit", Follow: chronos.Follow{Job: "other"}})
			r.MustTrigger("other", chronos.TriggerRequest{})
			r.Start()
			time.Sleep(10*time.Minute + time.Second) // retention removes some that the follower still knows
			r.Must(r.Pause(r.Ctx, id, ada+" is away"))
			r.MustTrigger(id, chronos.TriggerRequest{At: time.Now().Add(time.Hour), Payload: []byte(ada)})
			rig.WantError(r.T, r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{Erase: true, Version: 1}), chronos.ErrConflict)
			if deletedBefore {
				r.Must(r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{DropTriggers: true}))
			}
			records := r.CountRecords(id)

			r.Must(r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{Erase: true}))
			rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
			rig.WantSame(r.T, "another job", inBackup(r.T, r.Scheduler, bob), strings.Fields("executions jobs logs parents"))
			rig.WantSame(r.T, "its ID", inBackup(r.T, r.Scheduler, id), []string{"followers", "jobs", "parents", "results"}) // those of audit, and the refusal
			rig.WantSame(r.T, "changes", erasures(r.T, r.Scheduler), []string{fmt.Sprint(" erased a job: ", records)})
			rig.WantError(r.T, r.DeleteWith(r.Ctx, id, chronos.DeleteOptions{Erase: true}), chronos.ErrNotFound)
			ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
			defer cancel()
			for ev := range r.EventsAfter(ctx, "") {
				if ev.Job == id {
					r.T.Fatalf("the events still have %v", ev)
				}
			}
			if again := r.MustPut(job); again.Version != 1 {
				r.T.Errorf("a new job has version %d", again.Version)
			}
		})
	}
}

func TestErasuresAreListedAmongChanges(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		mustErase(r.T, chronos.WithActor(r.Ctx, "too old"), r.Scheduler, ada, 0)
		time.Sleep(2 * time.Hour)
		var want []string
		for i := range 600 { // more than a page, with and without other changes in between
			actor := fmt.Sprint(i)
			if ctx := chronos.WithActor(r.Ctx, actor); i%280 == 10 {
				_, err := r.Put(ctx, chronos.Job{ID: "job" + actor, Handler: "h"})
				r.Must(err)
			} else {
				mustErase(r.T, ctx, r.Scheduler, ada, 0)
			}
			want = slices.Insert(want, 0, actor)
		}
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.Stop()
		r.Open()
		r.Must(r.Restore(r.Ctx, &backup))
		var got []string
		for c, err := range r.Changes(r.Ctx, chronos.ChangeQuery{}) {
			r.Must(err)
			got = append(got, c.Actor)
		}
		rig.WantSame(r.T, "actors, after that of the restore", got[1:], want)
	})
}

var allFiles = []string{"raft.db", "snapshots", "state"}

// snapshotOften gives nodes two snapshots with their customers, and keeps their logs long.
func snapshotOften(t *testing.T) {
	rig.AdjustRaft(t, func(c *raftfsm.Config) { c.SnapshotThreshold, c.SnapshotInterval = 50, time.Second })
}

func countPurges(log *rig.SafeBuffer) int {
	return strings.Count(log.String(), "chronos: purged erased data")
}

func TestErasedDataLeavesTheFilesWithinADay(t *testing.T) {
	t.Parallel()
	rig.AdjustRaft(t, func(c *raftfsm.Config) { c.NoSync = false }) // so that the log has its watermark
	snapshotOften(t)
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustHandleAs("traces", leaveTraces)
		r.Start()
		serveCustomers(r.T, r.Scheduler, ada, bob)
		mustErase(r.T, r.Ctx, r.Scheduler, ada, itemsOfACustomer)
		rig.WantSame(r.T, "at first", filesWith(r.T, r.Opts.Dir, ada), allFiles)
		r.Stop()
		rig.AdjustRaft(r.T, func(c *raftfsm.Config) { c.SnapshotInterval = time.Hour })
		r.Open()
		for i := range 4 { // neither deployments nor further calls put it off
			time.Sleep(4 * time.Hour)
			r.StopFor(time.Minute)
			mustErase(r.T, r.Ctx, r.Scheduler, fmt.Sprint(i), 0)
		}
		time.Sleep(8*time.Hour - 4*time.Minute)
		rig.WantSame(r.T, "a day later", filesWith(r.T, r.Opts.Dir, ada), nil)
		rig.WantSame(r.T, "another customer", filesWith(r.T, r.Opts.Dir, bob), allFiles[1:])

		// The new log suffices to rebuild the state, also with further entries.
		for _, job := range []string{"mail", "new"} {
			want := r.MustGet(job).Version
			r.Stop()
			r.Must(os.RemoveAll(filepath.Join(r.Opts.Dir, "state")))
			if r.Open(); r.MustGet(job).Version != want {
				r.T.Errorf("the rebuilt state lacks %s", job)
			}
			r.MustPut(chronos.Job{ID: "new"})
		}
		time.Sleep(24 * time.Hour)
		if n := countPurges(&log); n != 1 {
			r.T.Errorf("five calls have led to %d purges", n)
		}
	})
}

func TestPurgeWithoutRoomIsSeenAndRepeated(t *testing.T) {
	t.Parallel()
	const floor = 1 << 30
	var free atomic.Uint64
	free.Store(2 * floor)
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.Guard = store.GuardOptions{Reserve: -1, Floor: floor, Free: func(string) (uint64, uint64, error) { return free.Load(), 1 << 40, nil }}
	})
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Payload: []byte(ada)})
		r.StopFor(time.Second) // Badger writes a table
		r.Must(r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Erase: true}))
		free.Store(floor + 1)
		time.Sleep(23 * time.Hour)
		if w := r.Status().Warnings; len(w) != 1 || w[0].Kind != chronos.WarningNotPurged || !strings.Contains(w[0].Problem, "MiB free") {
			r.T.Fatalf("warnings: %v", w)
		}
		r.MustPut(chronos.Job{ID: "writes-go-on"})
		free.Store(2 * floor)
		time.Sleep(25 * time.Minute)
		rig.WantSame(r.T, "with room", filesWith(r.T, r.Opts.Dir, ada), nil)
		if w := r.Status().Warnings; len(w) != 0 {
			r.T.Errorf("warnings: %v", w)
		}
		r.MustPut(chronos.Job{ID: "after"})
		crashed := r.Crash()
		crashed.MustGet("after")
		crashed.Stop()
	})
}

// Files in quarantine may be all that is left of some writes, so a person has to delete them.
func TestQuarantineWithErasedDataIsSeen(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		quarantine := func() string {
			r.Stop()
			moved, err := store.Quarantine(r.Opts.Dir, "it is damaged", nil)
			r.Must(err)
			r.Open()
			return filepath.Dir(moved)
		}
		r.MustPut(chronos.Job{Payload: []byte(ada)})
		old := quarantine()
		r.Must(r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Erase: true}))
		time.Sleep(23 * time.Hour)
		rig.WantSame(r.T, "a day later", filesWith(r.T, r.Opts.Dir, ada), []string{"quarantine"})
		quarantine() // of purged files
		time.Sleep(2 * time.Minute)
		if w := r.Status().Warnings; len(w) != 1 || w[0].Kind != chronos.WarningNotPurged || !strings.Contains(w[0].Problem, filepath.Base(old)) {
			r.T.Fatalf("warnings: %v", w)
		}
		r.Must(os.RemoveAll(old))
		time.Sleep(21 * time.Minute)
		if w := r.Status().Warnings; len(w) != 0 {
			r.T.Errorf("warnings: %v", w)
		}
	})
}

// One node is away during the erasure, and returns after the others have purged. Another joins later with an empty
// directory, and has nothing to purge.
func TestPurgeInACluster(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	snapshotOften(t)
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		logs := map[string]*rig.SafeBuffer{"a": {}, "b": {}, "c": {}, "d": {}}
		c.Change = func(o *chronos.Options) { o.Logger = slog.New(slog.NewTextHandler(logs[o.Node], nil)) }
		start := func(names ...string) {
			c.Open(names...)
			for _, name := range names {
				if err := c.Nodes[name].Handle("traces", leaveTraces); err != nil {
					t.Fatal(err)
				}
				c.Run(name, "h")
			}
		}
		wantPurged := func(name string, purges int) {
			t.Helper()
			rig.WantSame(t, name, filesWith(t, filepath.Join(c.Dir, name), ada), nil)
			if n := countPurges(logs[name]); n != purges {
				t.Errorf("%s has purged %d times:\n%s", name, n, logs[name])
			}
		}
		start("a", "b", "c")
		defer c.CloseAll()
		serveCustomers(t, c.Nodes["a"], ada, bob)
		c.Close("c")
		rig.WantSame(t, "at first", filesWith(t, filepath.Join(c.Dir, "c"), ada), allFiles)
		mustErase(t, t.Context(), c.Nodes["b"], ada, itemsOfACustomer)
		c.CloseAll() // a cluster's hours are slow to simulate
		time.Sleep(23 * time.Hour)

		start("a", "b")
		c.MustPut(chronos.Job{ID: "tick", Handler: "h", Schedule: chronos.Every(time.Second)})
		from := time.Now().Add(2 * time.Second)
		time.Sleep(85 * time.Second) // on Windows, the leader also waits until Raft gives up sending a snapshot to c
		wantPurged("a", 1)
		wantPurged("b", 1)
		c.Names = append(c.Names, "d")
		c.Workers["d"] = true
		start("c", "d")
		time.Sleep(70 * time.Second)
		wantPurged("c", 1)
		wantPurged("d", 0)
		c.WantComplete("c", "tick", from, time.Now().Add(-2*time.Second))
	})
}

func TestErasureIsForgottenAfterTheDefaultAge(t *testing.T) {
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		_, err := r.Erase(r.Ctx, "ann")
		r.Must(err)
		r.StopFor(40 * 24 * time.Hour)
		_, err = r.Erase(r.Ctx, "bob")
		r.Must(err)
		erasures := 0
		for c, err := range r.Changes(r.Ctx, chronos.ChangeQuery{}) {
			r.Must(err)
			if c.Kind == chronos.EventErased {
				erasures++
			}
		}
		wantCount(t, "erasures on record", erasures, 1)
	})
}
