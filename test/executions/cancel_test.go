package executions

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestCancelAndTerminate(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name      string
		handler   chronos.Handler
		terminate bool
		at        string // of the request; the job is due at 00:01:00
		row       string
		calls     int
	}{
		{"cancel, obeyed", rig.Busy(time.Minute), false, "00:01:10", "00:01:00 canceled(request)", 1},
		{"cancel, ignored with success", rig.IgnoreContext(time.Minute, nil), false, "00:01:10", "00:01:00 succeeded", 1},
		{"cancel, ignored with an error", rig.IgnoreContext(time.Minute, rig.ErrBoom), false, "00:01:10", "00:01:00 canceled(request)", 1},
		{"cancel, stuck", rig.IgnoreContext(15*time.Minute, nil), false, "00:01:10", "00:01:00 canceled(stuck)", 1},
		{"terminate, obeyed", rig.Busy(time.Minute), true, "00:01:10", "00:01:00 terminated(request)", 1},
		{"terminate, ignored", rig.IgnoreContext(time.Minute, nil), true, "00:01:10", "00:01:00 terminated(request)", 1},
		{"cancel what waits for a retry", rig.Fail, false, "00:01:10", "00:01:00 canceled(request)", 1},
		{"terminate what waits for a retry", rig.Fail, true, "00:01:10", "00:01:00 canceled(request)", 1},
		{"cancel before the instant", rig.Succeed, false, "00:00:59", "00:01:00 canceled(request)", 0},
		{"terminate before the instant", rig.Succeed, true, "00:00:59", "00:01:00 terminated(request)", 0},
		{"cancel what is over", func(context.Context, chronos.Execution) error { return chronos.Permanent(rig.ErrBoom) }, false, "00:01:10", "00:01:00 failed", 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{StuckAfter: 2 * time.Minute}, func(r *rig.Node) {
				r.MustHandle(tc.handler)
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Minute, NoJitter: true}})
				r.Start()
				r.AdvanceTo(tc.at)
				if tc.at < "00:01" {
					time.Sleep(500 * time.Millisecond)
				}
				id := r.Ledger("job")[0].ID
				end := r.Cancel
				if tc.terminate {
					end = r.Terminate
				}
				r.Must(end(r.Ctx, id))
				r.Must(end(r.Ctx, id)) // again: nothing more
				if tc.terminate && !r.MustExecution(id).Final() {
					t.Error("not over at once")
				}
				r.AdvanceTo("00:20:00")
				r.WantLedger(tc.row)
				x := r.MustExecution(id)
				if len(r.Calls()) != tc.calls || !tc.terminate && x.Ran() != (tc.calls > 0) {
					t.Errorf("called %d times, want %d; row %+v", len(r.Calls()), tc.calls, x)
				}
				if st := r.MustGet("job").State; st.Unfinished != 0 || st.Buffered != 0 {
					t.Errorf("state %+v", st)
				}
			})
		})
	}
}

// The handler learns who wants it to end.
func TestCancelCauses(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var cause error
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			<-ctx.Done()
			cause = context.Cause(ctx)
			return ctx.Err()
		})
		r.MustPut(chronos.Job{Timeout: time.Hour})
		r.Start()
		run := func(end func(context.Context, string) error) chronos.Execution {
			t.Helper()
			x := r.MustTrigger("job", chronos.TriggerRequest{})
			time.Sleep(time.Second)
			r.Must(end(r.Ctx, x.ID))
			x, err := r.Wait(r.Ctx, x.ID)
			r.Must(err)
			synctest.Wait()
			return x
		}
		run(r.Cancel)
		rig.WantError(t, cause, chronos.ErrCanceled)
		run(r.Terminate)
		rig.WantError(t, cause, chronos.ErrRevoked)
		run(func(ctx context.Context, _ string) error { return r.Delete(ctx, "job") })
		rig.WantError(t, cause, chronos.ErrRevoked)
		r.MustPut(chronos.Job{Timeout: time.Hour})
		x := run(func(context.Context, string) error { return nil })
		rig.WantError(t, cause, context.DeadlineExceeded)
		if x.Status != chronos.StatusTimedOut {
			t.Errorf("row %+v", x)
		}
	})
}

// What was terminated is in the row's history, also once it has been redriven.
func TestTerminatedAttemptIsRemembered(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.Must(r.Terminate(r.Ctx, x.ID))
		_, err := r.Redrive(r.Ctx, x.ID)
		r.Must(err)
		x, err = r.Wait(r.Ctx, x.ID)
		r.Must(err)
		if len(x.Attempts) != 2 || x.Attempts[0].Status != chronos.StatusTerminated || x.Attempts[0].Reason != chronos.ReasonRequest || x.Attempts[1].Status != chronos.StatusSucceeded {
			t.Errorf("attempts %+v", x.Attempts)
		}
	})
}

// Cancelling one of those that wait for room leaves the others in order.
func TestCancelWaitingForRoom(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Start()
		var ids []string
		for range 4 {
			ids = append(ids, r.MustTrigger("job", chronos.TriggerRequest{}).ID)
			time.Sleep(time.Second)
		}
		r.Must(r.Cancel(r.Ctx, ids[1]))
		r.Must(r.Terminate(r.Ctx, ids[2]))
		r.AdvanceTo("00:10:00")
		r.WantLedger("trigger 00:00:00 succeeded", "trigger 00:00:01 canceled(request)", "trigger 00:00:02 canceled(request)", "trigger 00:00:03 succeeded")
		r.WantStarts("00:00:00 00:01:00")
	})
}
