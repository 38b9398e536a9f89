package executions

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// steps is a handler with ten steps of a minute. It saves each one, and continues after the last one.
func steps(ctx context.Context, x chronos.Execution) error {
	first := 0
	last, found := chronos.LastCheckpoint(ctx)
	if found {
		first, _ = strconv.Atoi(string(last.Data))
	}
	chronos.SetOutput(ctx, []byte("began at step "+strconv.Itoa(first)))
	if found != x.HasCheckpoint || found && (last.Attempt >= x.Attempt || last.Version == 0 || last.At.IsZero()) {
		return chronos.Permanent(errors.New("the checkpoint is not that of an earlier attempt"))
	}
	for step := first; step < 10; step++ {
		time.Sleep(time.Minute)
		if err := chronos.Checkpoint(ctx, []byte(strconv.Itoa(step+1))); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func wantOutput(r *rig.Node, want string) {
	r.T.Helper()
	if x := r.Ledger("job")[0]; string(x.Output) != want {
		r.T.Errorf("output %q, want %q: %+v", x.Output, want, x)
	}
}

// After a crash and after a stop, the next attempt continues from the newest checkpoint.
func TestCheckpointSurvivesCrashAndStop(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{DrainTimeout: 5 * time.Second, StuckAfter: 2 * time.Minute}, func(r *rig.Node) {
		r.MustHandle(steps)
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))})
		r.Start()
		r.AdvanceTo("01:03:30")
		after := r.Crash() // in the fourth step
		after.MustHandle(steps)
		after.Start()
		after.AdvanceTo("01:05:00")
		after.StopRun() // in its second step, which it saves when its context has ended
		if x := after.Ledger("job")[0]; !x.HasCheckpoint || x.Final() {
			t.Errorf("after the stop: %+v", x)
		}
		after.Start()
		after.AdvanceTo("02:00:00")
		after.WantLedger("01:00:00 succeeded #3")
		wantOutput(after, "began at step 5")
		if x := after.Ledger("job")[0]; x.HasCheckpoint {
			t.Error("a checkpoint is kept after the success")
		}
		after.Stop()
	})
}

// A redrive continues from the checkpoint, or starts over.
func TestCheckpointRedrive(t *testing.T) {
	rig.InMemory(t, chronos.Options{StuckAfter: 2 * time.Minute}, func(r *rig.Node) {
		r.MustHandle(steps)
		r.MustPut(chronos.Job{Timeout: 150 * time.Second})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:10:00")
		wantOutput(r, "began at step 0")
		if _, err := r.Redrive(r.Ctx, x.ID); err != nil {
			t.Fatal(err)
		}
		r.AdvanceTo("00:20:00")
		wantOutput(r, "began at step 3") // the timeout was in the third step, which was saved
		if _, err := r.RedriveWith(r.Ctx, x.ID, chronos.RedriveOptions{StartOver: true}); err != nil {
			t.Fatal(err)
		}
		r.AdvanceTo("00:30:00")
		wantOutput(r, "began at step 0")
	})
}

// An attempt that is not the newest saves nothing.
func TestCheckpointIsFenced(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var late error
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Attempt > 1 {
				if last, ok := chronos.LastCheckpoint(ctx); !ok || string(last.Data) != "early" {
					t.Errorf("the next attempt finds %q", last.Data)
				}
				return nil
			}
			if err := chronos.Checkpoint(ctx, []byte("early")); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Minute)
			late = chronos.Checkpoint(ctx, []byte("late"))
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:00:10")
		r.Must(r.Terminate(r.Ctx, x.ID))
		if _, err := r.Redrive(r.Ctx, x.ID); err != nil {
			t.Fatal(err)
		}
		r.AdvanceTo("00:02:00")
		if !errors.Is(late, chronos.ErrFenced) {
			t.Errorf("the terminated attempt got %v", late)
		}
		r.WantLedger("trigger 00:00:00 succeeded #2")
	})
}

// A handler may change the data that LastCheckpoint returns: the next call returns what was saved.
func TestLastCheckpointReturnsCopy(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Attempt == 1 {
				return errors.Join(chronos.Checkpoint(ctx, []byte("step 1")), rig.ErrBoom)
			}
			last, _ := chronos.LastCheckpoint(ctx)
			clear(last.Data)
			if again, ok := chronos.LastCheckpoint(ctx); !ok || string(again.Data) != "step 1" {
				t.Errorf("after a change of the data: %q", again.Data)
			}
			return nil
		})
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Second}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:00")
		r.WantLedger("trigger 00:00:00 succeeded #2")
	})
}

// What cannot be saved is refused.
func TestCheckpointRefuses(t *testing.T) {
	if err := chronos.Checkpoint(t.Context(), nil); !errors.Is(err, chronos.ErrInvalid) {
		t.Errorf("outside a handler: %v", err)
	}
	if _, ok := chronos.LastCheckpoint(t.Context()); ok {
		t.Error("there is a checkpoint outside a handler")
	}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			if err := chronos.Checkpoint(ctx, make([]byte, 256<<10)); err != nil {
				t.Error(err)
			}
			if err := chronos.Checkpoint(ctx, make([]byte, 256<<10+1)); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("too long: %v", err)
			}
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:00")
		r.WantLedger("trigger 00:00:00 succeeded")
	})
}
