package operation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestCallsWorkUntilCloseHasDrained(t *testing.T) {
	opts := chronos.Options{Backups: &chronos.Backups{Store: newShelf(), Restore: &carryOn}}
	rig.InMemory(t, opts, func(r *rig.Node) {
		s, later := r.Scheduler, time.Now().Add(time.Hour)
		next := chronos.Define(s, chronos.Job{ID: "next"}, func(context.Context, chronos.Execution, string) error { return nil })
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			time.Sleep(2 * time.Second)
			_, typed := next.Trigger(ctx, "step", chronos.TriggerRequest{})
			_, plain := s.Trigger(ctx, "job", chronos.TriggerRequest{At: later})
			_, put := s.Put(ctx, chronos.Job{ID: "new", Handler: "h"})
			_, read := s.Execution(ctx, x.ID)
			if err := errors.Join(typed, plain, put, read, s.Sync(ctx), chronos.Checkpoint(ctx, []byte("1"))); err != nil {
				t.Error(err)
			}
			if st := s.Status(); st.Ready || st.Running {
				t.Errorf("a scheduler that closes is ready (%v) or running (%v)", st.Ready, st.Running)
			}
			rig.WantError(t, s.Run(ctx), chronos.ErrClosed)
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		first := r.MustTrigger("job", chronos.TriggerRequest{})
		synctest.Wait()
		r.Must(s.Close())
		_, err := s.Get(r.Ctx, "job")
		rig.WantError(t, err, chronos.ErrClosed)

		r.StopFor(time.Second) // the next start has only the backup
		r.MustGet("new")
		if got := r.MustExecution(first.ID).Status; got != chronos.StatusSucceeded {
			t.Errorf("the draining item is %s", got)
		}
		if r.CountRecords("next") != 1 || !r.MustGet("job").State.NextTrigger.Equal(later) {
			t.Error("the backup lacks an item")
		}
	})
}

// What a handler adds during the drain is stored, and waits for the next start.
func TestDrainOfCloseStartsNothingNew(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		s := r.Scheduler
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			time.Sleep(time.Second)
			events := s.Events(ctx)
			_, locked := s.Lock(ctx, "lock")
			late := chronos.Define(s, chronos.Job{ID: "late"}, func(context.Context, chronos.Execution, int) error { return nil })
			_, triggered := late.Trigger(ctx, 1, chronos.TriggerRequest{})
			if err := errors.Join(locked, triggered, s.Handle("other", rig.Succeed)); err != nil {
				t.Error(err)
			}
			if _, open := <-events; !open {
				t.Error("Events has ended")
			}
			time.Sleep(time.Second)
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		synctest.Wait()
		r.Must(s.Close())

		r.StopFor(time.Second)
		if got := r.Ledger("late"); len(got) != 1 || got[0].Attempt != 0 {
			t.Errorf("the late job has the items %+v", got)
		}
		_, err := r.TryLock(r.Ctx, "lock")
		r.Must(err)
	})
}
