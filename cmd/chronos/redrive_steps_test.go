package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// payout has a failed item whose handler does not return the error of its step. The cause is gone.
type payout struct {
	*terminal
	r     *rig.Node
	id    string
	calls atomic.Int32 // of steps
}

func inPayout(t *testing.T, job chronos.Job, test func(p *payout)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		p := &payout{terminal: terminalOf(r.T, r.Scheduler), r: r}
		pay := func(context.Context) (bool, error) {
			if p.calls.Add(1) == 1 {
				return false, chronos.Permanent(rig.ErrBoom)
			}
			return true, nil
		}
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) (failure error) {
			time.Sleep(time.Second)
			for _, name := range []string{"ann", "bob"} {
				if _, err := chronos.Step(ctx, name, pay); err != nil {
					failure = errors.New("1 failed")
				}
			}
			return failure
		})
		r.MustPut(job)
		r.Start()
		p.id = r.MustTrigger(job.ID, chronos.TriggerRequest{Group: "may"}).ID
		time.Sleep(5 * time.Minute)
		test(p)
	})
}

func TestRedriveFailedSteps(t *testing.T) {
	inPayout(t, chronos.Job{ID: "job"}, func(p *payout) {
		p.says(exitUsage, "redrive job --start-over --failed-steps", "not both")
		p.says(exitBad, "redrive job --wait")
		p.says(exitDone, "redrive job --failed-steps --wait", "succeeded")
		if n := p.calls.Load(); n != 3 {
			p.t.Errorf("%d calls of steps, want two for ann and one for bob", n)
		}
	})
}

func TestRedriveFailedStepsOfASelection(t *testing.T) {
	inPayout(t, chronos.Job{ID: "job"}, func(p *payout) {
		const risk = "a step whose fallback has done the work"
		p.says(exitDone, "redrive --help", risk)
		p.says(exitUsage, "redrive job --all --never-ran --failed-steps", "not both")
		p.says(exitDone, "redrive job --all --dry-run", "!fallback")
		p.says(exitDone, "redrive job --all --kept-steps --failed-steps", "no run matches job --kept-steps")
		p.says(exitBad, "redrive job --all --wait")
		p.says(exitDone, "runs --kept-steps", "1 failed")
		p.says(exitBad, "redrive job --all --kept-steps --wait", "1 of 1 did not succeed")
		p.says(exitDone, "redrive job --all --kept-steps --failed-steps --dry-run", "1 run is selected", risk)
		p.says(exitDone, "redrive job --all --kept-steps --failed-steps --wait", "1 run succeeded")
		if n := p.calls.Load(); n != 3 {
			p.t.Errorf("%d calls of steps, want two for ann and one for bob", n)
		}
	})
}
