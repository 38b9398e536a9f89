package defaults

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// An operator pauses a job whose provider is down, tries the repair by hand, and resumes.
func TestPauseHoldsRetriesAndLetsARepairBeTried(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var d diary
		var isUp atomic.Bool
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			d.note("[", string(x.Payload), "]")
			if !isUp.Load() {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{Schedule: yearly, Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Minute, NoJitter: true, MaxElapsed: 10 * time.Minute}})
		r.Start()
		failed := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("old"), MaxAttempts: 1})
		for i := range 3 {
			r.MustTrigger("job", item(i))
			time.Sleep(time.Second)
		}
		r.Must(r.Pause(r.Ctx, "job", "the provider is down"))
		time.Sleep(time.Hour)
		d.want(t, "in the pause", "[old] [0]")

		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Hour)
		_, err := r.RedriveAll(r.Ctx, chronos.Query{Job: "job"})
		r.Must(err)
		time.Sleep(time.Minute)
		d.want(t, "after a run by hand and a bulk redrive", "[old] [0] []")

		isUp.Store(true)
		r.Must(r.Cancel(r.Ctx, failed.ID))
		_, err = r.Redrive(r.Ctx, failed.ID)
		r.Must(err)
		time.Sleep(time.Minute)
		d.want(t, "after a redrive by ID", "[old] [0] [] [old]")

		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(time.Minute)
		d.want(t, "after the pause", "[old] [0] [] [old] [0] [1] [2] []")
	})
}

// The node of a retry counts MaxElapsed, too, and so must know of the pause.
func TestPauseLeavesAQueueItsTimeForRetries(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Parallel: 2, Retry: chronos.Retry{MaxAttempts: 99, Initial: time.Minute, Max: time.Minute, NoJitter: true, MaxElapsed: 270 * time.Second}})
		r.Start()
		for i := range 5 {
			r.MustTrigger("job", item(i))
		}
		time.Sleep(time.Minute + 59*time.Second)
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: time.Now().Add(time.Hour)}))
		time.Sleep(59 * time.Minute)
		wantCalls(r, "in the pause", 5*2)
		time.Sleep(time.Hour)
		wantCalls(r, "in the end", 5*5)
	})
}

// Items with a time wait for the resume outside the job's queue.
func TestWorkFromAPauseStaysBehindEarlierDelayedItems(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var d diary
		r.MustHandle(func(_ context.Context, x chronos.Execution) error { d.note(string(x.Payload)); return nil })
		r.MustPut(chronos.Job{})
		r.Start()
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("1"), At: time.Now().Add(time.Second)})
		time.Sleep(time.Minute)
		r.MustTrigger("job", item(2))
		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(time.Minute)
		d.want(t, "order", "1 2")
	})
}

// A repair is usually tried while the failed item still waits for its retry.
func TestRepairPassesARetryInItsDelay(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var d diary
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			d.note("[", string(x.Payload), "]")
			if x.HasPayload && x.Attempt == 1 {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{Retry: chronos.Retry{Initial: time.Hour, NoJitter: true}})
		r.Start()
		failed := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("old"), MaxAttempts: 1})
		for i := range 2 {
			time.Sleep(time.Second)
			r.MustTrigger("job", item(i))
		}
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		_, err := r.Redrive(r.Ctx, failed.ID)
		r.Must(err)
		time.Sleep(time.Second)
		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(time.Minute)
		d.want(t, "before the retry", "[old] [0] [] [old]")
		time.Sleep(time.Hour)
		d.want(t, "after it", "[old] [0] [] [old] [0] [1]")
	})
}

// inDebouncer runs a test on a paused job whose items cancel each other. The diary gets those that succeed.
func inDebouncer(t *testing.T, test func(*rig.Node, *diary)) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var d diary
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if !x.HasPayload && x.Attempt == 1 {
				return rig.ErrBoom
			}
			err := rig.Busy(time.Second)(ctx, x)
			if err == nil {
				d.note("[", string(x.Payload), "]")
			}
			return err
		})
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapCancelOther, Retry: chronos.Retry{Initial: time.Second}})
		r.Start()
		r.Must(r.Pause(r.Ctx, "job", ""))
		test(r, &d)
	})
}

func TestNewestItemStillWinsAfterAPause(t *testing.T) {
	for _, held := range []int{4, 500} { // one log entry releases fewer than 500
		for after, want := range map[time.Duration]string{0: "[999]", 500 * time.Millisecond: "[999]", 5 * time.Second: fmt.Sprintf("[%d] [999]", held-1)} {
			inDebouncer(t, func(r *rig.Node, d *diary) {
				var items []chronos.TriggerRequest
				for i := range held {
					items = append(items, item(i))
				}
				_, err := r.TriggerAll(r.Ctx, "job", items)
				r.Must(errors.Join(err, r.Resume(r.Ctx, "job")))
				time.Sleep(after)
				r.MustTrigger("job", item(999))
				time.Sleep(10 * time.Second)
				d.want(t, fmt.Sprint("successes of ", held, " held items, and one after ", after), want)
			})
		}
	}
}

func TestNewItemEndsARepairAndTheItemBehindIt(t *testing.T) {
	for _, isResumedFirst := range []bool{false, true} {
		inDebouncer(t, func(r *rig.Node, d *diary) {
			old := r.MustTrigger("job", item(1))
			r.Must(r.Cancel(r.Ctx, old.ID))
			r.MustTrigger("job", item(2))
			_, err := r.Redrive(r.Ctx, old.ID)
			r.Must(err)
			time.Sleep(time.Millisecond)
			if isResumedFirst {
				r.Must(r.Resume(r.Ctx, "job"))
			}
			r.MustTrigger("job", item(3))
			r.Must(r.Resume(r.Ctx, "job"))
			time.Sleep(10 * time.Second)
			d.want(t, "successes", "[3]")
		})
	}
}

func TestParallelItemsReplaceNoHeldItem(t *testing.T) {
	inDebouncer(t, func(r *rig.Node, d *diary) {
		r.MustTrigger("job", item(0))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapCancelOther, Parallel: 1})
		for i := range 3 {
			time.Sleep(time.Millisecond)
			r.MustTrigger("job", item(1+i))
		}
		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(10 * time.Second)
		d.want(t, "successes", "[0] [1] [2] [3]")
	})
}

func TestHeldItemCancelsNoLaterRepair(t *testing.T) {
	inDebouncer(t, func(r *rig.Node, d *diary) {
		old := r.MustTrigger("job", item(1))
		r.Must(r.Cancel(r.Ctx, old.ID))
		time.Sleep(time.Second)
		r.MustTrigger("job", item(2))
		time.Sleep(time.Second)
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(5 * time.Second)
		_, err := r.RedriveAll(r.Ctx, chronos.Query{Job: "job", Status: []chronos.Status{chronos.StatusCanceled}})
		r.Must(errors.Join(err, r.Resume(r.Ctx, "job")))
		time.Sleep(10 * time.Second)
		d.want(t, "successes", "[] [2] [1]")
	})
}

func TestExpiryInThePauseOfAGroupPausesNoJob(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Expires: 2 * time.Minute, PauseOnFailure: true, Retry: chronos.Retry{Initial: time.Minute, NoJitter: true}})
		r.Start()
		id := r.MustTrigger("job", chronos.TriggerRequest{Group: "g"}).ID
		time.Sleep(time.Second)
		r.Must(r.PauseGroup(r.Ctx, "job", "g", ""))
		time.Sleep(3 * time.Minute)
		if x := r.MustExecution(id); x.Status != chronos.StatusFailed || r.MustGet("job").State.Paused {
			t.Errorf("the item is %s, and the job paused: %t", x.Status, r.MustGet("job").State.Paused)
		}
	})
}

func TestOnlyItemsThatEndEachOtherAreReplaced(t *testing.T) {
	plain := item(1)
	with := func(edit func(*chronos.TriggerRequest)) chronos.TriggerRequest {
		req := item(2)
		edit(&req)
		return req
	}
	queued := with(func(req *chronos.TriggerRequest) { req.Overlap = chronos.OverlapQueue })
	canceling := with(func(req *chronos.TriggerRequest) { req.Overlap = chronos.OverlapCancelOther })
	delayed := with(func(req *chronos.TriggerRequest) {
		req.Overlap, req.At = chronos.OverlapCancelOther, rig.Epoch.Add(time.Second)
	})
	for name, c := range map[string]struct {
		older, newer chronos.TriggerRequest
		parallel     int
		want         chronos.Status
	}{
		"both end others":       {plain, plain, 0, chronos.StatusCanceled},
		"the older one queues":  {queued, plain, 0, chronos.StatusPending},
		"the newer one queues":  {plain, queued, 0, chronos.StatusPending},
		"the older is delayed":  {delayed, plain, 0, chronos.StatusPending},
		"the older has a group": {with(func(req *chronos.TriggerRequest) { req.Group = "g" }), plain, 0, chronos.StatusPending},
		"the job gets Parallel": {plain, canceling, 2, chronos.StatusPending},
	} {
		t.Run(name, func(t *testing.T) {
			inDebouncer(t, func(r *rig.Node, _ *diary) {
				id := r.MustTrigger("job", c.older).ID
				time.Sleep(2 * time.Second)
				if c.parallel > 0 {
					r.MustPut(chronos.Job{Overlap: chronos.OverlapCancelOther, Parallel: c.parallel})
				}
				r.MustTrigger("job", c.newer)
				if got := r.MustExecution(id).Status; got != c.want {
					r.T.Errorf("the older item is %s, want %s", got, c.want)
				}
			})
		})
	}
}
