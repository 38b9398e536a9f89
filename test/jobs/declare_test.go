package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// hourly is a job for tests of what is declared, not of what runs.
func hourly(id string) chronos.Job {
	return chronos.Job{ID: id, Handler: "h", Schedule: chronos.Every(time.Hour)}
}

func declare(r *rig.Node, owner string, jobs ...chronos.Job) chronos.Declared {
	r.T.Helper()
	d, err := r.Declare(r.Ctx, owner, jobs)
	if err != nil {
		r.T.Fatalf("Declare: %v", err)
	}
	return d
}

func wantDeclared(t *testing.T, d chronos.Declared, want string) {
	t.Helper()
	got := fmt.Sprintf("added %v changed %v removed %v unchanged %d", d.Added, d.Changed, d.Removed, d.Unchanged)
	if got != want {
		t.Errorf("declared: %s\nwant:     %s", got, want)
	}
}

// jobList shows the jobs that there are: ID, owner and version.
func jobList(r *rig.Node) string {
	r.T.Helper()
	synctest.Wait()
	var out []string
	for j, err := range r.Jobs(r.Ctx, nil) {
		if err != nil {
			r.T.Fatal(err)
		}
		out = append(out, fmt.Sprintf("%s:%s:%d", j.ID, j.Labels[chronos.OwnerLabel], j.Version))
	}
	return strings.Join(out, " ")
}

func wantJobs(r *rig.Node, want string) {
	r.T.Helper()
	if got := jobList(r); got != want {
		r.T.Errorf("jobs %q, want %q", got, want)
	}
}

func TestDeclareAddsChangesAndRemoves(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "other", hourly("theirs"))
		wantDeclared(t, declare(r, "app", hourly("b"), hourly("a")), "added [b a] changed [] removed [] unchanged 0")
		wantDeclared(t, declare(r, "app", hourly("a"), hourly("b")), "added [] changed [] removed [] unchanged 2")
		wantJobs(r, "a:app:1 b:app:1 theirs:other:1")
		b := hourly("b")
		b.Timeout = time.Minute
		d := declare(r, "app", b, hourly("c"))
		wantDeclared(t, d, "added [c] changed [b] removed [a] unchanged 0")
		if d.String() != "1 added, 1 changed, 1 removed, 0 unchanged" {
			t.Error(d)
		}
		wantJobs(r, "b:app:2 c:app:1 theirs:other:1")
		wantDeclared(t, declare(r, "app", hourly("a"), b), "added [a] changed [] removed [c] unchanged 1") // it may come back
	})
}

// A job that was put before somebody declared it becomes the owner's.
func TestDeclareAdoptsJobsWithoutOwner(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(hourly("a"))
		r.MustPut(hourly("by-hand"))
		wantDeclared(t, declare(r, "app", hourly("a")), "added [] changed [a] removed [] unchanged 0")
		wantJobs(r, "a:app:2 by-hand::1")
	})
}

func TestDeclareLeavesOtherOwnersAlone(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "billing", hourly("x"), hourly("y"))
		_, err := r.Declare(r.Ctx, "app", []chronos.Job{hourly("new"), hourly("y"), hourly("x")})
		var bad *chronos.OwnerError
		if !errors.As(err, &bad) || !errors.Is(err, chronos.ErrConflict) || !slices.Equal(bad.Jobs, []chronos.OwnedJob{{Job: "y", Owner: "billing"}, {Job: "x", Owner: "billing"}}) {
			t.Errorf("%v", err)
		}
		wantJobs(r, "x:billing:1 y:billing:1")
		adopt := chronos.DeclareOptions{Adopt: func(j chronos.Job) bool { return j.Labels[chronos.OwnerLabel] == "billing" }}
		if _, err := r.DeclareWith(r.Ctx, "app", []chronos.Job{hourly("x")}, adopt); err != nil {
			t.Fatal(err)
		}
		wantJobs(r, "x:app:2 y:billing:1")
	})
}

// The caller may keep jobs that are no longer declared.
func TestDeclareAsksWhatToRemove(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "app", hourly("a"), hourly("b"), hourly("c"))
		keep := chronos.DeclareOptions{Remove: func(j chronos.Job) bool { return j.ID != "b" }}
		d, err := r.DeclareWith(r.Ctx, "app", []chronos.Job{hourly("a")}, keep)
		r.Must(err)
		wantDeclared(t, d, "added [] changed [] removed [c] unchanged 1")
		wantJobs(r, "a:app:1 b:app:1")
	})
}

func TestDeclareRejectsAnEmptyList(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "app", hourly("a"))
		_, err := r.Declare(r.Ctx, "app", nil)
		rig.WantField(t, err, "jobs")
		wantJobs(r, "a:app:1")
		d, err := r.DeclareWith(r.Ctx, "app", nil, chronos.DeclareOptions{AllowEmpty: true})
		r.Must(err)
		wantDeclared(t, d, "added [] changed [] removed [a] unchanged 0")
		wantJobs(r, "")
	})
}

// All that is wrong is said at once, and nothing is changed.
func TestDeclareNamesAllInvalidJobs(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "app", hourly("a"))
		jobs := []chronos.Job{hourly("good"), {ID: "no-target"}, hourly("good"), hourly("")}
		theirs := hourly("theirs")
		theirs.Labels = map[string]string{chronos.OwnerLabel: "other"}
		jobs = append(jobs, theirs)
		for i := range 30 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprint("more-", i)})
		}
		_, err := r.Declare(r.Ctx, "app", jobs)
		var bad *chronos.DeclareError
		if !errors.As(err, &bad) || !errors.Is(err, chronos.ErrInvalid) || len(bad.Jobs) != 34 || bad.Changed {
			t.Fatalf("%v", err)
		}
		for _, want := range []string{"job 1 (\"no-target\"): chronos: invalid Job.Handler", "job 2 (\"good\"): chronos: invalid Job.ID", "job 3 (\"\")", "is \"other\"", "and 14 more"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q is not in\n%v", want, err)
			}
		}
		wantJobs(r, "a:app:1")
		_, err = r.Declare(r.Ctx, "", jobs[:1])
		rig.WantField(t, err, "owner")
		_, err = r.Declare(r.Ctx, "a\x00b", jobs[:1])
		rig.WantField(t, err, "owner")
	})
}

// What runs and what waits when its job is no longer declared ends as usual, and then the
// job goes. Nothing new starts.
func TestUndeclaredJobFinishes(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Minute))
		r.Start()
		old := chronos.Job{ID: "old", Handler: "h", Schedule: chronos.Every(time.Hour), Overlap: chronos.OverlapBufferAll}
		declare(r, "app", old, hourly("kept"))
		r.AdvanceTo("01:00:01")
		waits := r.MustTrigger("old", chronos.TriggerRequest{Note: "waits"})
		wantDeclared(t, declare(r, "app", hourly("kept")), "added [] changed [] removed [old] unchanged 1")
		if _, err := r.Trigger(r.Ctx, "old", chronos.TriggerRequest{}); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "no longer declared") {
			t.Errorf("a trigger: %v", err)
		}
		if _, err := r.Backfill(r.Ctx, "old", chronos.BackfillRequest{From: rig.Epoch, To: time.Now()}); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("a backfill: %v", err)
		}
		if j := r.MustGet("old"); !j.State.Retiring || j.State.Unfinished != 1 || j.State.Buffered != 1 {
			t.Errorf("%+v", j.State)
		}
		wantDeclared(t, declare(r, "app", hourly("kept")), "added [] changed [] removed [] unchanged 1")
		r.AdvanceTo("01:20:02")
		wantJobs(r, "kept:app:1")
		for _, x := range r.Ledger("old") {
			if x.Status != chronos.StatusSucceeded {
				t.Errorf("%s", rig.RecordText(x))
			}
		}
		if x := r.MustExecution(waits.ID); x.Status != chronos.StatusSucceeded {
			t.Errorf("what waited: %s", rig.RecordText(x))
		}
		r.AdvanceTo("03:00:01")
		if n := len(r.Ledger("old")); n != 2 {
			t.Errorf("%d executions", n)
		}
	})
}

// Retries of what was running go on until it ends.
func TestUndeclaredJobRetries(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Attempt < 3 {
				return rig.ErrBoom
			}
			return nil
		})
		r.Start()
		old := hourly("old")
		old.Retry = chronos.Retry{MaxAttempts: 5, Initial: time.Minute, NoJitter: true}
		old.PauseOnFailure = true
		declare(r, "app", old, hourly("kept"))
		r.AdvanceTo("01:00:01")
		declare(r, "app", hourly("kept"))
		r.AdvanceTo("01:10:00")
		if rows := r.Ledger("old"); len(rows) != 1 || rows[0].Status != chronos.StatusSucceeded || rows[0].Attempt != 3 {
			t.Errorf("%v", r.LedgerText("old"))
		}
		wantJobs(r, "kept:app:1")
	})
}

// What is about to start a moment later does not, and nothing is left of the job.
func TestUndeclaredJobStartsNothingNew(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		declare(r, "app", hourly("old"), chronos.Job{ID: "kept", Handler: "none"})
		r.AdvanceTo("00:59:59")
		time.Sleep(700 * time.Millisecond) // it is assigned by now
		declare(r, "app", chronos.Job{ID: "kept", Handler: "none"})
		r.AdvanceTo("01:00:02")
		if calls := r.Calls(); len(calls) > 0 {
			t.Errorf("%v", r.LedgerText("old"))
		}
		wantJobs(r, "kept:app:1")
	})
}

// A paused job goes like any other.
func TestUndeclaredJobIsNotKeptByAPause(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			time.Sleep(time.Minute)
			return rig.ErrBoom
		})
		r.Start()
		declare(r, "app", hourly("idle"), hourly("runs"), chronos.Job{ID: "kept", Handler: "none"})
		r.Must(r.Pause(r.Ctx, "idle", "broken"))
		r.AdvanceTo("01:00:10")
		r.Must(r.Pause(r.Ctx, "runs", ""))
		declare(r, "app", chronos.Job{ID: "kept", Handler: "none"})
		if _, err := r.Get(r.Ctx, "idle"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the idle one: %v", err)
		}
		r.AdvanceTo("01:03:00")
		wantJobs(r, "kept:app:1")
	})
}

// Declared again before it is removed, a job goes on: the same generation, the same
// execution.
func TestDeclaredAgainGoesOn(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Minute))
		r.Start()
		declare(r, "app", hourly("a"), hourly("b"))
		before := r.MustGet("a").State.Generation
		r.AdvanceTo("01:00:01")
		declare(r, "app", hourly("b"))
		wantDeclared(t, declare(r, "app", hourly("a"), hourly("b")), "added [] changed [a] removed [] unchanged 1")
		r.AdvanceTo("02:00:01")
		if j := r.MustGet("a"); j.State.Generation != before || j.State.Retiring || j.RemoveAfter {
			t.Errorf("%+v", j.State)
		}
		r.AdvanceTo("02:30:00")
		if got := r.LedgerText("a"); !slices.Equal(got, []string{"01:00:00 succeeded", "02:00:00 succeeded"}) {
			t.Errorf("%q", got)
		}
	})
}

// Who has 32 labels may have an owner, too; and what a read shows can be put.
func TestDeclareTakesThirtyTwoLabels(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		full := hourly("full")
		full.Labels = map[string]string{}
		for i := range 32 {
			full.Labels[fmt.Sprint("label-", i)] = "x"
		}
		declare(r, "app", full)
		if len(full.Labels) != 32 {
			t.Error("the caller's labels were changed")
		}
		got := r.MustGet("full")
		if len(got.Labels) != 33 || got.Labels[chronos.OwnerLabel] != "app" {
			t.Errorf("%d labels, owner %q", len(got.Labels), got.Labels[chronos.OwnerLabel])
		}
		got.Description = "edited"
		got.Version = 0
		r.MustPut(got)
		full.Labels["one-more"] = "x"
		if _, err := r.Declare(r.Ctx, "app", []chronos.Job{full}); !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("33 labels: %v", err)
		}
	})
}

func TestDeclareKeepsSecrets(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		hook := chronos.Job{ID: "hook", Webhook: &chronos.Webhook{URL: "https://example.com", Bearer: "s3cret"}}
		kept := hook
		kept.Webhook = &chronos.Webhook{URL: "https://example.com", Bearer: chronos.SecretKept}
		if _, err := r.Declare(r.Ctx, "app", []chronos.Job{kept}); !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("a secret that is not there: %v", err)
		}
		declare(r, "app", hook)
		wantDeclared(t, declare(r, "app", kept), "added [] changed [] removed [] unchanged 1")
		kept.Webhook.Bearer = "another"
		wantDeclared(t, declare(r, "app", kept), "added [] changed [hook] removed [] unchanged 0")
	})
}

// Job.Version makes a change depend on what the caller has seen.
func TestDeclareWithAVersion(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "app", hourly("a"), hourly("b"), hourly("old"))
		a, b := hourly("a"), hourly("b")
		a.Timeout, a.Version, b.Timeout, b.Version = time.Second, 7, time.Second, 1
		d, err := r.Declare(r.Ctx, "app", []chronos.Job{a, b})
		var bad *chronos.DeclareError
		if !errors.As(err, &bad) || !errors.Is(err, chronos.ErrConflict) || len(bad.Jobs) != 1 || bad.Jobs[0].Job != "a" || !bad.Changed {
			t.Errorf("%v", err)
		}
		wantDeclared(t, d, "added [] changed [b] removed [] unchanged 0")
		wantJobs(r, "a:app:1 b:app:2 old:app:1") // nothing is removed where something failed
	})
}

// A job that removes itself after its runs is not run again by the next start.
func TestDeclareLeavesWhatHadItsRuns(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		twice := hourly("twice")
		twice.MaxRuns, twice.RemoveAfter = 2, true
		declare(r, "app", twice)
		r.AdvanceTo("03:30:00")
		wantJobs(r, "")
		wantDeclared(t, declare(r, "app", twice), "added [] changed [] removed [] unchanged 1")
		r.AdvanceTo("06:30:00")
		if n := len(r.Calls()); n != 2 {
			t.Errorf("%d runs", n)
		}
		twice.MaxRuns = 3
		wantDeclared(t, declare(r, "app", twice), "added [twice] changed [] removed [] unchanged 0")
	})
}

// Who has declared what, and why a job is gone, stands in its versions.
func TestDeclareIsAudited(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		ctx := chronos.WithActor(r.Ctx, "release 7")
		a := hourly("a")
		a.Note = "first"
		if _, err := r.Declare(ctx, "app", []chronos.Job{a, hourly("b")}); err != nil {
			t.Fatal(err)
		}
		declare(r, "app", hourly("b"))
		var got []string
		for v, err := range r.Versions(r.Ctx, "a") {
			r.Must(err)
			got = append(got, fmt.Sprintf("%d %s %s %v", v.Number, v.Actor, v.Note, v.Deleted))
		}
		want := []string{"1 release 7 first false", "2  app no longer declares it false", "3  app no longer declares it true"}
		if !slices.Equal(got, want) {
			t.Errorf("%q", got)
		}
		declare(r, "app", hourly("a"), hourly("b"))
		if _, err := r.Rollback(r.Ctx, "a", 2); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("a rollback to the removal: %v", err)
		}
	})
}

// A job for one date may stay in the list: the next start neither fails nor runs it again.
func TestDeclareWithADateThatHasPassed(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		once := func(id, clock string) chronos.Job {
			return chronos.Job{ID: id, Handler: "h", Schedule: chronos.At(rig.At(clock)), RemoveAfter: true}
		}
		list := []chronos.Job{once("once", "01:00:00"), {ID: "kept", Handler: "none"}}
		declare(r, "app", list...)
		r.AdvanceTo("01:05:00")
		wantJobs(r, "kept:app:1")
		for range 2 {
			wantDeclared(t, declare(r, "app", list...), "added [] changed [] removed [] unchanged 2")
		}
		list = append(list, once("late", "01:00:00"), once("too-late", "00:30:00"))
		wantDeclared(t, declare(r, "app", list...), "added [late] changed [] removed [] unchanged 3")
		r.AdvanceTo("01:10:00")
		declare(r, "app", list...)
		r.AdvanceTo("02:00:00")
		if got := r.StartText(); got != "01:00:00 01:05:00" {
			t.Errorf("runs at %s", got)
		}
		stays := once("stays", "00:30:00")
		stays.RemoveAfter = false
		_, err := r.Declare(r.Ctx, "app", append(list, stays))
		rig.WantField(t, err, "Job.Schedule")
		wantJobs(r, "kept:app:1")
	})
}
