package executions

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// What ordinary use piles up must never stop the state machine, however much
// one log entry then has to write.

// TestLargeRetirement: twenty one-shots with large payloads end and are removed
// in the same moment.
func TestLargeRetirement(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		due := time.Now().Add(2 * time.Second)
		for i := range 20 {
			r.MustPut(chronos.Job{
				ID: fmt.Sprintf("once-%d", i), Schedule: chronos.At(due), Handler: "h",
				RemoveAfter: true, Payload: bytes.Repeat([]byte("x"), 250<<10),
			})
		}
		r.Start()
		time.Sleep(4 * time.Second)
		r.Must(r.Status().Err)
		n := 0
		for x, err := range r.Executions(r.Ctx, chronos.Query{}) {
			r.Must(err)
			if x.Status != chronos.StatusSucceeded {
				r.T.Errorf("%s is %s", x.ID, x.Status)
			}
			n++
		}
		if n != 20 {
			r.T.Errorf("%d of 20 ran", n)
		}
	})
}

// TestLargeBuffer: full buffers of many jobs are superseded in one moment.
func TestLargeBuffer(t *testing.T) {
	t.Parallel()
	const jobs = 15
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		due := time.Now().Add(time.Minute)
		list := make([]chronos.Job, jobs)
		for i := range list {
			list[i] = chronos.Job{
				ID: fmt.Sprintf("job-%d", i), Schedule: chronos.Every(time.Minute).Anchor(due), Handler: "nobody",
				Overlap: chronos.OverlapBufferAll,
			}
		}
		_, err := r.PutAll(r.Ctx, list)
		r.Must(err)
		for i := range list {
			_, err := r.Backfill(r.Ctx, list[i].ID, chronos.BackfillRequest{From: due.Add(-999 * time.Minute), To: due.Add(-time.Minute)})
			r.Must(err)
			list[i].Overlap = chronos.OverlapTerminateOther
		}
		_, err = r.PutAll(r.Ctx, list)
		r.Must(err)
		r.Start()
		time.Sleep(90 * time.Second)
		r.Must(r.Status().Err)
		for _, j := range list {
			if st := r.MustGet(j.ID).State; st.Buffered != 0 || st.Unfinished != 1 {
				r.T.Errorf("%s has %d buffered and %d unfinished", j.ID, st.Buffered, st.Unfinished)
			}
		}
	})
}

// TestLargeRehandle: an edit that corrects the handler's name moves all that
// waited for the wrong one.
func TestLargeRehandle(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		start := time.Now()
		time.Sleep(700 * time.Minute)
		job := chronos.Job{ID: "j", Handler: "typo", Schedule: chronos.Every(time.Minute), Overlap: chronos.OverlapAllowAll}
		r.MustPut(job)
		n, err := r.Backfill(r.Ctx, "j", chronos.BackfillRequest{From: start, To: time.Now(), Overlap: chronos.OverlapAllowAll})
		r.Must(err)
		job.Handler = "h"
		r.MustPut(job)
		r.Start()
		time.Sleep(10 * time.Second)
		ran := 0
		for x, err := range r.Executions(r.Ctx, chronos.Query{Job: "j", Status: []chronos.Status{chronos.StatusSucceeded}}) {
			r.Must(err)
			if x.Origin == chronos.OriginBackfill {
				ran++
			}
		}
		if ran != n || n < 600 {
			r.T.Errorf("%d of %d ran", ran, n)
		}
	})
}

// TestLateReturn: a handler that was stuck when Run ended returns after all, and
// the job is not blocked by it in the next Run.
func TestLateReturn(t *testing.T) {
	rig.InMemory(t, chronos.Options{DrainTimeout: time.Second, StuckAfter: time.Second}, func(r *rig.Node) {
		first := true
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if first {
				first = false
				time.Sleep(10 * time.Second)
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{ID: "j", Handler: "h"})
		ctx, cancel := context.WithCancel(r.Ctx)
		done := make(chan error)
		go func() { done <- r.Run(ctx) }()
		x := r.MustTrigger("j", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		cancel()
		if err := <-done; err == nil {
			r.T.Error("Run does not name the handler that did not return")
		}
		if got := r.MustExecution(x.ID).Status; got != chronos.StatusRunning {
			r.T.Errorf("while the handler still runs its execution is %s", got)
		}
		time.Sleep(10 * time.Second)
		r.Start()
		time.Sleep(time.Second)
		if got := r.MustExecution(x.ID); got.Status != chronos.StatusSucceeded {
			r.T.Errorf("after the handler had returned, its execution is %s", got.Status)
		}
	})
}
