package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/store"
)

// A writeCall is a call that changes the state. The tests in write_path_test.go put each one through
// everything that can go wrong on its way to the log. A new call gets a line in writeCalls.
type writeCall struct {
	name    string
	prepare func(f *fixture) // adds to the fixture what only this call needs; may be nil
	call    func(ctx context.Context, f *fixture) error
	// refused is a variant that fails with refusal. It gets a fixture without prepare.
	refused func(ctx context.Context, f *fixture) error
	refusal error
	blank   bool // it needs a scheduler without jobs
}

var writeCalls = []writeCall{
	{name: "Put", call: func(ctx context.Context, f *fixture) error { return errOf(f.Put(ctx, f.newJob("new"))) }},
	{
		name: "Put with a version", refusal: chronos.ErrConflict,
		call:    func(ctx context.Context, f *fixture) error { return errOf(f.Put(ctx, f.queueJob("job", 2))) },
		refused: func(ctx context.Context, f *fixture) error { return errOf(f.Put(ctx, f.queueJob("job", 1))) },
	},
	{
		name: "PutAll", refusal: chronos.ErrConflict,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.PutAll(ctx, []chronos.Job{f.newJob("new"), f.queueJob("job", 0)}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.PutAll(ctx, []chronos.Job{f.queueJob("job", 1)}))
		},
	},
	{name: "PutAll in several entries", call: func(ctx context.Context, f *fixture) error {
		jobs := make([]chronos.Job, 3)
		for i := range jobs {
			jobs[i] = f.newJob(fmt.Sprint("large-", i))
			jobs[i].Payload = make([]byte, 256<<10)
		}
		return errOf(f.PutAll(ctx, jobs))
	}},
	{
		name: "Declare", refusal: chronos.ErrConflict,
		prepare: func(f *fixture) { f.must(errOf(f.Declare(f.ctx, f.name, []chronos.Job{f.newJob("old")}))) },
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.Declare(ctx, f.name, []chronos.Job{f.queueJob("new", 0)}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			never := chronos.DeclareOptions{Adopt: func(chronos.Job) bool { return false }}
			return errOf(f.DeclareWith(ctx, f.name, []chronos.Job{f.queueJob("job", 0)}, never))
		},
	},
	{
		name: "Schedule", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.Schedule(ctx, f.id("job"), "a", chronos.At(nextWeek), nil))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.Schedule(ctx, f.id("none"), "a", chronos.At(nextWeek), nil))
		},
	},
	{
		name:    "Unschedule",
		prepare: func(f *fixture) { f.must(errOf(f.Schedule(f.ctx, f.id("job"), "a", chronos.At(nextWeek), nil))) },
		call:    func(ctx context.Context, f *fixture) error { return f.Unschedule(ctx, f.id("job"), "a") },
	},
	{
		name:    "EndGroup",
		prepare: func(f *fixture) { f.must(errOf(f.Schedule(f.ctx, f.id("job"), "a", chronos.At(nextWeek), nil))) },
		call:    func(ctx context.Context, f *fixture) error { return f.EndGroup(ctx, f.id("job"), "a") },
	},
	{name: "Rollback", call: func(ctx context.Context, f *fixture) error { return errOf(f.Rollback(ctx, f.id("job"), 1)) }},
	{name: "Delete", call: func(ctx context.Context, f *fixture) error { return f.Delete(ctx, f.id("job")) }},
	{
		name: "Delete in several steps",
		prepare: func(f *fixture) {
			f.must(errOf(f.Backfill(f.ctx, f.id("job"), lastDays(600))))
			f.must(errOf(f.Backfill(f.ctx, f.id("job"), lastDays(600))))
		},
		call: func(ctx context.Context, f *fixture) error { return f.Delete(ctx, f.id("job")) },
	},
	{name: "Pause", call: func(ctx context.Context, f *fixture) error { return f.Pause(ctx, f.id("job"), "") }},

	{
		name: "PauseWith an end", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return f.PauseWith(ctx, f.id("job"), chronos.PauseOptions{Until: nextWeek})
		},
		refused: func(ctx context.Context, f *fixture) error {
			return f.PauseWith(ctx, f.id("none"), chronos.PauseOptions{Until: nextWeek})
		},
	},
	{
		name: "PauseWith", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return f.PauseWith(ctx, f.id("job"), chronos.PauseOptions{HoldAll: true})
		},
		refused: func(ctx context.Context, f *fixture) error {
			return f.PauseWith(ctx, f.id("none"), chronos.PauseOptions{HoldAll: true})
		},
	},
	{name: "PauseAllWith", call: func(ctx context.Context, f *fixture) error {
		return errOf(f.PauseAllWith(ctx, f.selector(), chronos.PauseOptions{Note: "maintenance"}))
	}},
	{
		name: "SkipRun", refusal: chronos.ErrConflict,
		call:    func(ctx context.Context, f *fixture) error { return f.SkipRun(ctx, f.id("job"), f.nextDue) },
		refused: func(ctx context.Context, f *fixture) error { return f.SkipRun(ctx, f.id("job"), nextWeek) },
	},
	{name: "Resume", call: func(ctx context.Context, f *fixture) error { return f.Resume(ctx, f.id("paused")) }},
	{name: "PauseAll", call: func(ctx context.Context, f *fixture) error { return errOf(f.PauseAll(ctx, f.selector(), "")) }},
	{name: "ResumeAll", call: func(ctx context.Context, f *fixture) error { return errOf(f.ResumeAll(ctx, f.selector())) }},
	{
		name: "Signal", refusal: chronos.ErrConflict,
		call:    func(ctx context.Context, f *fixture) error { return f.Signal(ctx, f.pending, "go", nil) },
		refused: func(ctx context.Context, f *fixture) error { return f.Signal(ctx, f.canceled, "go", nil) },
	},
	{name: "Trigger", call: func(ctx context.Context, f *fixture) error {
		return errOf(f.Trigger(ctx, f.id("job"), chronos.TriggerRequest{}))
	}},
	{
		name: "Trigger with a time", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.Trigger(ctx, f.id("job"), chronos.TriggerRequest{At: nextWeek}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.Trigger(ctx, f.id("none"), chronos.TriggerRequest{At: nextWeek}))
		},
	},
	{
		name: "Trigger with Unique", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.Trigger(ctx, f.id("job"), chronos.TriggerRequest{Group: "a", Unique: true}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.Trigger(ctx, f.id("none"), chronos.TriggerRequest{Group: "a", Unique: true}))
		},
	},
	{
		name: "TriggerAll", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.TriggerAll(ctx, f.id("job"), []chronos.TriggerRequest{{}, {Group: "a"}, {Group: "a", Replace: true, At: nextWeek}}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.TriggerAll(ctx, f.id("none"), []chronos.TriggerRequest{{}, {Group: "a"}}))
		},
	},
	{
		name: "MoveTrigger", refusal: chronos.ErrConflict,
		prepare: func(f *fixture) { f.pending = f.trigger(chronos.TriggerRequest{At: nextWeek.Add(time.Hour)}) },
		call:    func(ctx context.Context, f *fixture) error { return errOf(f.MoveTrigger(ctx, f.pending, nextWeek)) },
		refused: func(ctx context.Context, f *fixture) error { return errOf(f.MoveTrigger(ctx, f.canceled, nextWeek)) },
	},
	{
		name: "CancelTrigger", refusal: chronos.ErrNotFound,
		call:    func(ctx context.Context, f *fixture) error { return f.CancelTrigger(ctx, f.pending) },
		refused: func(ctx context.Context, f *fixture) error { return f.CancelTrigger(ctx, f.pending+"0") },
	},
	{name: "Cancel", call: func(ctx context.Context, f *fixture) error { return f.Cancel(ctx, f.pending) }},
	{name: "Terminate", call: func(ctx context.Context, f *fixture) error { return f.Terminate(ctx, f.pending) }},
	{name: "Redrive", call: func(ctx context.Context, f *fixture) error { return errOf(f.Redrive(ctx, f.canceled)) }},
	{
		name: "RedriveWith", refusal: chronos.ErrConflict,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.RedriveWith(ctx, f.canceled, chronos.RedriveOptions{StartOver: true}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.RedriveWith(ctx, f.pending, chronos.RedriveOptions{StartOver: true}))
		},
	},
	{
		name: "RedriveWith FailedSteps", refusal: chronos.ErrConflict,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.RedriveWith(ctx, f.canceled, chronos.RedriveOptions{FailedSteps: true}))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.RedriveWith(ctx, f.pending, chronos.RedriveOptions{FailedSteps: true}))
		},
	},
	{name: "CancelAll", call: func(ctx context.Context, f *fixture) error {
		return errOf(f.CancelAll(ctx, chronos.Query{Job: f.id("job")}))
	}},
	{
		name: "RedriveAll", refusal: chronos.ErrInvalid,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.RedriveAll(ctx, chronos.Query{Job: f.id("job")}))
		},
		refused: func(ctx context.Context, f *fixture) error { return errOf(f.RedriveAll(ctx, chronos.Query{})) },
	},
	{
		name: "DismissAll", refusal: chronos.ErrInvalid,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.DismissAll(ctx, chronos.Query{Job: f.id("job")}))
		},
		refused: func(ctx context.Context, f *fixture) error { return errOf(f.DismissAll(ctx, chronos.Query{})) },
	},
	{
		name: "PauseGroup", refusal: chronos.ErrNotFound,
		call:    func(ctx context.Context, f *fixture) error { return f.PauseGroup(ctx, f.id("job"), "a", "") },
		refused: func(ctx context.Context, f *fixture) error { return f.PauseGroup(ctx, f.id("none"), "a", "") },
	},
	{
		name:    "ResumeGroup",
		prepare: func(f *fixture) { f.must(f.PauseGroup(f.ctx, f.id("job"), "a", "")) },
		call:    func(ctx context.Context, f *fixture) error { return f.ResumeGroup(ctx, f.id("job"), "a") },
	},
	{
		name: "Erase", refusal: chronos.ErrInvalid,
		prepare: func(f *fixture) { f.trigger(chronos.TriggerRequest{Group: f.id("a")}) },
		call:    func(ctx context.Context, f *fixture) error { return errOf(f.Erase(ctx, f.id("a"))) },
		refused: func(ctx context.Context, f *fixture) error { return errOf(f.Erase(ctx, "")) },
	},
	{
		name: "DeleteWith that erases", refusal: chronos.ErrConflict,
		call: func(ctx context.Context, f *fixture) error {
			return f.DeleteWith(ctx, f.id("job"), chronos.DeleteOptions{Erase: true})
		},
		refused: func(ctx context.Context, f *fixture) error {
			return f.DeleteWith(ctx, f.id("job"), chronos.DeleteOptions{Erase: true, Version: 1})
		},
	},
	{
		name:    "CancelGroup",
		prepare: func(f *fixture) { f.trigger(chronos.TriggerRequest{Group: "a"}) },
		call:    func(ctx context.Context, f *fixture) error { return errOf(f.CancelGroup(ctx, f.id("job"), "a")) },
	},
	{name: "Backfill in several steps", call: func(ctx context.Context, f *fixture) error {
		return errOf(f.Backfill(ctx, f.id("job"), lastDays(300)))
	}},
	{
		name: "StartBackfill", refusal: chronos.ErrNotFound,
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.StartBackfill(ctx, f.id("job"), lastDays(3)))
		},
		refused: func(ctx context.Context, f *fixture) error {
			return errOf(f.StartBackfill(ctx, f.id("none"), lastDays(3)))
		},
	},
	{
		name: "CancelBackfill",
		prepare: func(f *fixture) {
			req := lastDays(3)
			req.Key = "key"
			f.must(errOf(f.StartBackfill(f.ctx, f.id("job"), req)))
		},
		call: func(ctx context.Context, f *fixture) error {
			return errOf(f.CancelBackfill(ctx, f.id("job"), "key", chronos.CancelBackfillOptions{Started: true}))
		},
	},
	{name: "TryLock", call: func(ctx context.Context, f *fixture) error { return errOf(f.TryLock(ctx, f.name)) }},
	{
		name: "Unlock",
		prepare: func(f *fixture) {
			var err error
			f.lock, err = f.Lock(f.ctx, f.name)
			f.must(err)
		},
		call: func(ctx context.Context, f *fixture) error { return f.lock.Unlock(ctx) },
	},
	{
		name: "Restore", refusal: chronos.ErrConflict, blank: true,
		call:    func(ctx context.Context, f *fixture) error { return f.Restore(ctx, f.backup()) },
		refused: func(ctx context.Context, f *fixture) error { return f.Restore(ctx, f.backup()) },
	},
}

var nextWeek = rig.Epoch.AddDate(0, 0, 7)

func errOf[T any](_ T, err error) error { return err }

// lastDays returns a backfill of the n days before the test begins.
func lastDays(n int) chronos.BackfillRequest {
	return chronos.BackfillRequest{From: rig.Epoch.AddDate(0, 0, -n), To: rig.Epoch, Overlap: chronos.OverlapAllowAll}
}

// A fixture is a few jobs for one call to change. Several fixtures can share a scheduler. No node has
// the jobs' handler, so nothing changes by itself.
type fixture struct {
	*chronos.Scheduler
	t                 *testing.T
	ctx               context.Context
	name              string // is in the IDs and labels of its jobs
	nextDue           time.Time
	pending, canceled string // executions of the job "job"
	lock              *chronos.Lock
}

// newFixture returns the fixture for a call.
func newFixture(t *testing.T, s *chronos.Scheduler, name string, c writeCall) *fixture {
	f := &fixture{Scheduler: s, t: t, ctx: t.Context(), name: name}
	if !c.blank {
		f.addJobs()
	}
	if c.prepare != nil {
		c.prepare(f)
	}
	return f
}

// addJobs adds the job "job", with two versions and three executions, and the job "paused".
func (f *fixture) addJobs() {
	job := f.newJob("job")
	f.must(errOf(f.PutAll(f.ctx, []chronos.Job{job, f.newJob("paused")})))
	job.Description = "edited"
	job, err := f.Put(f.ctx, job)
	f.must(err)
	f.nextDue = job.State.NextDue
	f.must(f.Pause(f.ctx, f.id("paused"), ""))
	f.canceled, f.pending = f.trigger(chronos.TriggerRequest{}), f.trigger(chronos.TriggerRequest{})
	f.must(f.Cancel(f.ctx, f.canceled))
	f.trigger(chronos.TriggerRequest{Overlap: chronos.OverlapSkip})
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) id(job string) string { return f.name + "/" + job }

func (f *fixture) selector() chronos.Selector { return chronos.Selector{"fixture": f.name} }

func (f *fixture) newJob(job string) chronos.Job {
	return chronos.Job{ID: f.id(job), Handler: "absent", Schedule: chronos.Cron("0 23 * * *"), Overlap: chronos.OverlapAllowAll, Labels: f.selector()}
}

// queueJob returns a job that expects a version.
func (f *fixture) queueJob(job string, version uint64) chronos.Job {
	out := f.newJob(job)
	out.Overlap, out.Version = chronos.OverlapQueue, version
	return out
}

func (f *fixture) trigger(req chronos.TriggerRequest) string {
	x, err := f.Trigger(f.ctx, f.id("job"), req)
	f.must(err)
	return x.ID
}

// backup returns the backup of another scheduler, which has one job of this fixture.
func (f *fixture) backup() *bytes.Buffer {
	other, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	f.must(err)
	var out bytes.Buffer
	f.must(errors.Join(errOf(other.Put(f.ctx, f.newJob("restored"))), other.Backup(f.ctx, &out), other.Close()))
	return &out
}

// state describes all that a call can change, in words that are the same for each fixture.
func (f *fixture) state() string {
	f.must(f.Sync(f.ctx))
	var lines []string
	for j, err := range f.Jobs(f.ctx, f.selector()) {
		f.must(err)
		lines = append(lines, fmt.Sprintln(strings.TrimPrefix(j.ID, f.name), j.Version, j.State.Paused, j.State.PausedUntil, j.State.SkipDue, j.State.PausedGroups, j.State.Schedules))
	}
	executions := map[string]int{}
	for x, err := range f.Executions(f.ctx, chronos.Query{Job: f.id("job")}) {
		f.must(err)
		executions[fmt.Sprint(x.Origin, " ", x.Status, x.Dismissed, " ", x.At, " ", f.hasSignal(x.ID))]++
	}
	for kind, n := range executions {
		lines = append(lines, fmt.Sprintln(kind, n))
	}
	if lock, err := f.TryLock(f.ctx, f.name); errors.Is(err, chronos.ErrConflict) {
		lines = append(lines, "locked\n")
	} else {
		f.must(err)
		f.must(lock.Unlock(f.ctx))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// hasSignal asks the store, because only a handler sees a signal through the API.
func (f *fixture) hasSignal(id string) (has bool) {
	job, exec, _ := store.SplitID(id)
	f.must(bridge.Of(f.Scheduler).Source.View(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		has = x.GetHasSignal()
		return err
	}))
	return has
}
