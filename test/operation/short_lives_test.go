package operation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

// liveFor runs the open scheduler for a time, and opens the next after a pause.
func liveFor(r *rig.Node, life, pause time.Duration) {
	r.Start()
	time.Sleep(life)
	r.StopFor(pause)
}

func TestShortLivesLevelOff(t *testing.T) {
	t.Parallel()
	const items = 8
	smallDisks(t, func(string) int64 { return 4 * smallRoom })
	rig.AdjustRaft(t, func(c *raftfsm.Config) { c.NoSync = false }) // for the hourly snapshot
	random := rand.New(rand.NewPCG(1, 1))
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Second}}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 4})
		for life := range testlong.Size(25, 1000) {
			r.MustHandle(fetchPage)
			r.Must(errorOf(r.TriggerAll(r.Ctx, "job", make([]chronos.TriggerRequest, items))))
			liveFor(r, time.Duration(200+random.IntN(2800))*time.Millisecond, 30*time.Minute)
			if records, bytes := r.CountRecords("job"), dataBytes(r.Opts.Dir); records > 2*items || bytes > smallRoom {
				r.T.Fatalf("after life %d: %d records, %d bytes", life, records, bytes)
			}
		}
	})
}

// A machine may start with a wrong clock, and a program may put its jobs after Run has begun.
func TestRetentionWaitsAfterALongLife(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{})
		liveFor(r, 61*time.Second, 2*time.Hour)
		r.Start()
		time.Sleep(59 * time.Second)
		next := r.Crash()
		next.Start()
		if before, after := r.CountRecords("job"), next.CountRecords("job"); before != 1 || after != 0 {
			r.T.Errorf("%d records after a long life, %d after a short one", before, after)
		}
	})
}

func TestWrongClockAfterAShortLifeCostsNoHistory(t *testing.T) {
	t.Parallel()
	t.Run("with notes", func(t *testing.T) { startWithWrongClock(t, false) })
	t.Run("without", func(t *testing.T) { startWithWrongClock(t, true) })
}

func startWithWrongClock(t *testing.T, losesNotes bool) {
	var options chronos.Options
	clock := new(testhook.Clock)
	testhook.Of(&options).Clock = clock
	rig.OnDisk(t, options, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.Start()
		time.Sleep(30 * time.Second)
		r.Stop()
		if losesNotes {
			r.Must(os.Remove(filepath.Join(r.Opts.Dir, disk.NotesName)))
		}
		clock.Set(10 * 365 * 24 * time.Hour)
		r.Open()
		for life, want := range []int{1, 1, 1, 0} { // like a long life, short ones believe a clock after a minute
			liveFor(r, 2*time.Second, 19*time.Second)
			if n := r.CountRecords("job"); n != want {
				r.T.Errorf("%d records after life %d", n, life)
			}
		}
	})
}

// The machine has no battery, and learns the time after each start.
func TestClockThatStartsInThePastRepeatsNoPurge(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	options := chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	clock := new(testhook.Clock)
	testhook.Of(&options).Clock = clock
	rig.OnDisk(t, options, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		mustErase(r.T, r.Ctx, r.Scheduler, "a", 1)
		r.StopFor(30 * time.Hour)
		time.Sleep(time.Second)
		r.Stop()
		clock.Set(-20 * 365 * 24 * time.Hour)
		r.Open()
		time.Sleep(10 * time.Second)
		clock.Set(0)
		time.Sleep(2 * time.Minute)
		if n := strings.Count(log.String(), "purged erased data"); n != 1 {
			r.T.Errorf("%d purges", n)
		}
	})
}

// The start sets the damaged state aside, and purges within the same second.
func TestPurgeAtTheStartReportsItsQuarantine(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		mustErase(r.T, r.Ctx, r.Scheduler, "a", 1)
		r.Stop()
		r.Must(os.Remove(filepath.Join(r.Opts.Dir, "state/gen-000001/MANIFEST")))
		time.Sleep(30 * time.Hour)
		r.Open()
		time.Sleep(2 * time.Minute)
		if w := r.Status().Warnings; len(w) != 1 || w[0].Kind != chronos.WarningNotPurged {
			r.T.Errorf("the warnings are %+v", w)
		}
	})
}

// The test's lives take no time, so each ends before the purge does.
func TestShortLivesPurge(t *testing.T) {
	t.Parallel()
	const customer = "ada@example.com"
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{Group: customer, Payload: []byte(customer)})
		mustErase(r.T, r.Ctx, r.Scheduler, customer, 1)
		r.StopFor(23 * time.Hour)
		for range 3 {
			r.StopFor(time.Second)
		}
		r.Stop()
		if files := filesWith(r.T, r.Opts.Dir, customer); len(files) > 0 {
			r.T.Errorf("the address is in %v", files)
		}
	})
}

func TestStartTakesASnapshotThatIsDue(t *testing.T) {
	t.Parallel()
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.SnapshotThreshold = 20
		c.NoSync = true // such a node takes no hourly snapshot
	})
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		for want := range 2 {
			r.StopFor(0)
			time.Sleep(time.Second)
			if found, _ := filepath.Glob(filepath.Join(r.Opts.Dir, "snapshots", "*")); len(found) != want {
				r.T.Errorf("snapshots: %v, want %d", found, want)
			}
			for range 20 {
				r.MustTrigger("job", chronos.TriggerRequest{})
			}
		}
	})
}

// A crash loop may end each life before the program has defined all its jobs.
func TestOnlyALongLifeRemovesJobsForLackOfAHandler(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		define := func(id string) {
			chronos.Define(r.Scheduler, chronos.Job{ID: id, Schedule: chronos.Every(24 * time.Hour)}, func(context.Context, chronos.Execution, struct{}) error {
				return chronos.RetryAfter(time.Hour, nil)
			})
		}
		stored := func() (ids string) {
			for _, id := range []string{"retrying", "late", "paused"} {
				if _, err := r.Get(r.Ctx, id); !errors.Is(err, chronos.ErrNotFound) {
					ids += " " + id
				}
			}
			return ids
		}
		define("retrying")
		r.Start()
		for _, id := range []string{"late", "paused"} {
			define(id)
		}
		r.Must(r.Pause(r.Ctx, "paused", ""))
		r.MustTrigger("retrying", chronos.TriggerRequest{})
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{ID: "failing", PauseOnFailure: true})
		r.MustTrigger("failing", chronos.TriggerRequest{})
		for life := range 45 {
			time.Sleep(time.Second)
			if ids := stored(); ids != " retrying late paused" {
				r.T.Fatalf("after %d lives:%s", life, ids)
			}
			r.StopFor(0)
			define("stays")
			r.Start()
		}
		if !strings.Contains(log.String(), "chronos resume failing") {
			r.T.Errorf("no finding is logged:\n%s", log.String())
		}
		time.Sleep(3 * time.Minute)
		if ids := stored(); ids != "" {
			r.T.Errorf("after a long life:%s", ids)
		}
	})
}

func TestShortLivesTakeNoSlotForLackOfAHandler(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		key := chronos.Concurrency{Key: "database"}
		r.MustHandle(rig.Succeed)
		r.Must(r.Handle("late", rig.Fail))
		r.MustPut(chronos.Job{ID: "holder", Handler: "late", Concurrency: key, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "waiter", Concurrency: key})
		r.Start()
		r.MustTrigger("holder", chronos.TriggerRequest{})
		waiter := r.MustTrigger("waiter", chronos.TriggerRequest{})
		status := func() chronos.Status {
			x, err := r.Execution(r.Ctx, waiter.ID)
			r.Must(err)
			return x.Status
		}
		for life := range 5 {
			time.Sleep(500 * time.Millisecond)
			if got := status(); got == chronos.StatusSucceeded {
				r.T.Fatalf("life %d has given the slot away", life)
			}
			r.StopFor(0)
			r.MustHandle(rig.Succeed)
			r.Start()
		}
		time.Sleep(2 * time.Second)
		if got := status(); got != chronos.StatusSucceeded {
			r.T.Errorf("after a longer life without the handler, the waiter is %s", got)
		}
	})
}

func TestShortLivesWithoutAVolumeLevelOff(t *testing.T) {
	const mostFiles = 20
	atSite(t, func(s *site) {
		for life := range mostFiles + 5 {
			i := s.start(func(o *chronos.Options) {
				o.Retention.Age = time.Minute
				o.Backups.Keep = 2
			})
			s.must(i.Handle("h", rig.Fail))
			s.must(errorOf(i.Put(s.t.Context(), chronos.Job{ID: "job", Handler: "h"})))
			s.must(errorOf(i.Trigger(s.t.Context(), "job", chronos.TriggerRequest{})))
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
			s.must(i.Run(ctx))
			cancel()
			if n, err := i.CountExecutions(s.t.Context(), chronos.Query{Job: "job"}); n != 1 {
				s.t.Fatalf("life %d has %d records; %v", life, n, err)
			}
			s.must(i.Close())
			time.Sleep(10 * 24 * time.Hour)
		}
		if names := s.shelf.allNames(); len(names) > mostFiles {
			s.t.Errorf("%d files: %v", len(names), names)
		}
	})
}

func TestWrongClockWithoutAVolumeCostsNoHistory(t *testing.T) {
	atSite(t, func(s *site) {
		for life, ahead := range []time.Duration{0, 10 * 365 * 24 * time.Hour} {
			clock := new(testhook.Clock)
			clock.Set(ahead)
			i := s.start(func(o *chronos.Options) { testhook.Of(o).Clock = clock })
			s.must(i.Handle("h", rig.Fail))
			s.must(errorOf(i.Put(s.t.Context(), chronos.Job{ID: "job", Handler: "h"})))
			s.must(errorOf(i.Trigger(s.t.Context(), "job", chronos.TriggerRequest{})))
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
			s.must(i.Run(ctx))
			cancel()
			if n, err := i.CountExecutions(s.t.Context(), chronos.Query{Job: "job"}); n != life+1 {
				s.t.Errorf("life %d has %d records; %v", life, n, err)
			}
			s.must(i.Close())
		}
	})
}

func TestStartWaitsForABackupThatKillsKeepCuttingShort(t *testing.T) {
	t.Parallel()
	slowStore := func() *chronos.Backups { // a killed process of the test goes on, so each has its own
		s := newShelf()
		s.fail(shelfFaults{upload: 2 * time.Second})
		return &chronos.Backups{Store: s}
	}
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		var waits []time.Duration
		for range 5 {
			began := time.Now()
			r.Opts.Backups = slowStore()
			r = r.Crash()
			waits = append(waits, time.Since(began).Truncate(2*time.Second))
		}
		if fmt.Sprint(waits) != "[0s 0s 0s 2s 0s]" {
			r.T.Errorf("the starts take %v", waits)
		}
	})
}
