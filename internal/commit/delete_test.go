package commit

import (
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// putBacklog stores "job" with so many items that its deletion takes three log entries.
func (f *fixture) putBacklog() {
	f.t.Helper()
	f.apply(put(&raftfsm.Put{Job: "job", Definition: &store.Definition{Handler: "h", Parallel: 1}}))
	var items []*raftfsm.Command
	for n := range 2_001 {
		items = append(items, trigger("job", n))
	}
	f.apply(items...)
}

// unfinished returns how many executions of "job" have not ended, also after its deletion.
func (f *fixture) unfinished() (count uint64) {
	f.t.Helper()
	must(f.t, f.View(func(r *store.Reader) error {
		state, err := r.Schedule("job")
		count = store.Unfinished(state)
		return err
	}))
	return count
}

func TestDeletionGoesOnUntilNoExecutionIsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(f *fixture) // after the first step
		jobExists bool
		steps     int
	}{
		"alone": {steps: 3, meanwhile: func(*fixture) {}},
		"another call ends the rest": {steps: 2, meanwhile: func(f *fixture) {
			for f.apply(deletion("job")).Count > 0 {
			}
		}},
		"another call puts the job again": {steps: 2, jobExists: true, meanwhile: func(f *fixture) {
			_, err := f.Call("").Commit(f.ctx, appending("job", "new"))
			must(f.t, err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withLog(t, func(t *testing.T, f *fixture) {
				f.putBacklog()
				other := newFixture(t, f.node)
				steps := 0
				f.Now = func() time.Time { // each step reads the clock once
					if steps++; steps == 2 {
						c.meanwhile(other)
					}
					return time.Now()
				}
				must(t, f.Call("").DeleteInSteps(f.ctx, "job", Fixed(deletion("job")).Command))
				if left, job := f.unfinished(), f.job("job").Job; steps != c.steps || left != 0 || (job != nil) != c.jobExists {
					t.Errorf("after %d steps, %d executions are left, and the job is %v", steps, left, job)
				}
			})
		})
	}
}

func TestRefusalsOfADeletion(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		f.edit("job", "")
		f.apply(delayedTrigger("job", 1))
		for name, c := range map[string]struct {
			command *raftfsm.Delete
			want    error
		}{
			"no such job":     {&raftfsm.Delete{Job: "unknown"}, errs.ErrNotFound},
			"another version": {&raftfsm.Delete{Job: "job", HasExpect: true, ExpectVersion: 7}, errs.ErrConflict},
			"a delayed item":  {&raftfsm.Delete{Job: "job"}, errs.ErrTriggersWaiting},
		} {
			err := f.Call("").DeleteInSteps(f.ctx, c.command.Job, func(planner.StoredJob) (*raftfsm.Command, error) {
				return &raftfsm.Command{Body: &raftfsm.Command_Delete{Delete: c.command}}, nil
			})
			if !errors.Is(err, c.want) || errors.Is(err, errs.ErrTriggersWaiting) != errors.Is(c.want, errs.ErrTriggersWaiting) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	})
}

// The caller of the deletion may have crashed, so the Put cannot wait for it.
func TestPutCompletesAnInterruptedDeletion(t *testing.T) {
	withLevels(t, next, func(t *testing.T, f *fixture) {
		f.putBacklog()
		if f.apply(deletion("job")).Count == 0 {
			t.Fatal("one entry has ended all executions")
		}
		_, err := f.callNeeding(next).Commit(f.ctx, appending("job", "new"))
		must(t, err)
		if left, got, level := f.unfinished(), f.description("job"), f.node.Level(); left != 0 || got != "new" || level != next {
			t.Errorf("%d executions are left, and the job has %q at level %d", left, got, level)
		}
	})
}
