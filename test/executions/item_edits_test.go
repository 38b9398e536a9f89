package executions

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// actByPayload takes an hour for "long…". At its first attempt, it fails for good after a second for "fail…", and asks
// for an hour for "later…". All else succeeds at once.
func actByPayload(ctx context.Context, x chronos.Execution) error {
	switch p := string(x.Payload); {
	case strings.HasPrefix(p, "fail") && x.Attempt == 1:
		time.Sleep(time.Second)
		return chronos.Permanent(rig.ErrBoom)
	case strings.HasPrefix(p, "later") && x.Attempt == 1:
		return chronos.RetryAfter(time.Hour, nil)
	case strings.HasPrefix(p, "long"):
		return rig.Busy(time.Hour)(ctx, x)
	}
	return nil
}

// TestItemsAfterEditsAndRepairs has the cases that the model in test/items has found.
func TestItemsAfterEditsAndRepairs(t *testing.T) {
	send := func(r *rig.Node, job, group, payload string) string {
		defer time.Sleep(10 * time.Millisecond)
		return r.MustTrigger(job, chronos.TriggerRequest{Group: group, Payload: []byte(payload)}).ID
	}
	redrive := func(r *rig.Node, id string) {
		_, err := r.Redrive(r.Ctx, id)
		r.Must(err)
	}
	twoSlots := chronos.Concurrency{Key: "k", Limit: 2}
	waitForBoth := func(parallel int) func(*rig.Node) { // "first" reaches the key while its job is at its limit
		return func(r *rig.Node) {
			r.MustPut(chronos.Job{ID: "a", Parallel: parallel, Concurrency: twoSlots})
			r.MustPut(chronos.Job{ID: "b", Concurrency: twoSlots})
			one, two := send(r, "b", "1", "long1"), send(r, "b", "2", "long2")
			three := send(r, "a", "x", "long3")
			send(r, "a", "y", "first")
			send(r, "b", "3", "long4")
			send(r, "a", "z", "second")
			r.MustPut(chronos.Job{ID: "a", Parallel: 1, Concurrency: twoSlots})
			for _, id := range []string{one, two, three} {
				r.Must(r.Cancel(r.Ctx, id))
				time.Sleep(time.Second)
			}
		}
	}
	for _, c := range []struct {
		name, starts string
		do           func(*rig.Node)
	}{
		{"a paused job keeps no slot", "long other", func(r *rig.Node) {
			r.MustPut(chronos.Job{ID: "a", Parallel: 1, Concurrency: twoSlots})
			r.MustPut(chronos.Job{ID: "b", Concurrency: twoSlots})
			send(r, "a", "", "long")
			send(r, "a", "", "waits")
			r.Must(r.Pause(r.Ctx, "a", ""))
			send(r, "b", "", "other")
		}},
		{"a lower PerGroup keeps no slot", "long other", func(r *rig.Node) {
			job := chronos.Job{ID: "a", Parallel: 1, Concurrency: chronos.Concurrency{Key: "k", Limit: 2, PerGroup: 2}}
			r.MustPut(job)
			r.MustPut(chronos.Job{ID: "b", Concurrency: twoSlots})
			send(r, "a", "g", "long")
			send(r, "a", "g", "waits")
			job.Concurrency.PerGroup = 1
			r.MustPut(job)
			send(r, "b", "", "other")
		}},
		{"a retry gives up its slot when Parallel is added", "later next", func(r *rig.Node) {
			job := chronos.Job{TriggerOverlap: chronos.OverlapQueue, Concurrency: chronos.Concurrency{Key: "k"}}
			r.MustPut(job)
			send(r, "job", "", "later")
			send(r, "job", "", "next")
			job.Parallel = 5
			r.MustPut(job)
		}},
		{"a pause names the failure that is left", "fail1 fail2 fail1 fail2", func(r *rig.Node) {
			r.MustPut(chronos.Job{PauseGroupOnFailure: true, Concurrency: chronos.Concurrency{PerGroup: 2}})
			send(r, "job", "g", "fail1")
			send(r, "job", "g", "fail2")
			time.Sleep(time.Minute)
			r.MustPut(chronos.Job{PauseGroupOnFailure: true}) // one by one, so that the order is certain
			redrive(r, pausedGroups(r)[0].Failed)
			redrive(r, pausedGroups(r)[0].Failed)
		}},
		{"a second redrive keeps the place", "fail fail next", func(r *rig.Node) {
			r.MustPut(chronos.Job{PauseGroupOnFailure: true})
			id := send(r, "job", "g", "fail")
			send(r, "job", "g", "next")
			time.Sleep(time.Minute)
			r.Must(r.PauseGroup(r.Ctx, "job", "g", ""))
			redrive(r, id)
			r.Must(r.Cancel(r.Ctx, id))
			redrive(r, id)
			r.Must(r.ResumeGroup(r.Ctx, "job", "g"))
		}},
		{"a group keeps its turn between the key and Parallel", "long1 long2 long3 long4 first second", waitForBoth(1)},
		{"a group keeps its turn when Parallel is lowered", "long1 long2 long3 long4 first second", waitForBoth(2)},
	} {
		t.Run(c.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(actByPayload)
				r.Start()
				c.do(r)
				time.Sleep(5 * time.Second)
				var starts []string
				for _, x := range r.Calls() {
					starts = append(starts, string(x.Payload))
				}
				if got := strings.Join(starts, " "); got != c.starts {
					t.Errorf("started %q, want %q", got, c.starts)
				}
			})
		})
	}
}
