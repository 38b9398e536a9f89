package executions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func at(clock string) chronos.TriggerRequest { return chronos.TriggerRequest{At: rig.At(clock)} }

// Triggers start at their time, also after a restart, and two at one time both run. Meanwhile the
// job's schedule goes on.
func TestLaterTriggers(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour)})
		r.Start()
		for _, clock := range []string{"02:30:00", "00:30:00", "02:30:00", "01:00:05"} {
			x := r.MustTrigger("job", at(clock))
			if x.Status != chronos.StatusPending || x.Waiting != chronos.WaitingInstant || !x.ReadyAt.Equal(rig.At(clock)) || !x.At.Equal(x.ReadyAt) {
				t.Errorf("%s[%s] %s", x.Status, x.Waiting, x.ReadyAt)
			}
		}
		if st := r.MustGet("job").State; st.Triggers != 4 || !st.NextTrigger.Equal(rig.At("00:30:00")) || st.Unfinished+st.Buffered != 0 {
			t.Errorf("%+v", st)
		}
		r.AdvanceTo("01:30:00")
		r.WantStarts("00:30:00 01:00:00 01:00:10")
		r.StopFor(10 * time.Minute)
		r.ForgetCalls()
		r.MustHandle(rig.Busy(10 * time.Second))
		r.Start()
		r.AdvanceTo("03:30:00")
		r.WantStarts("02:00:00 02:30:00 02:30:10 03:00:00")
		for _, x := range r.Calls() {
			if x.Origin == chronos.OriginTrigger && !x.At.Equal(rig.At("02:30:00")) {
				t.Errorf("the handler got the time %s", x.At)
			}
		}
	})
}

// A pause holds triggers. The resume starts them late, but not after the start deadline.
func TestLaterTriggersWhilePaused(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{StartDeadline: 30 * time.Minute})
		r.Start()
		for _, clock := range []string{"00:10:00", "00:40:00", "02:00:00"} {
			r.MustTrigger("job", at(clock))
		}
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:45:00")
		r.WantStarts("")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("03:00:00")
		r.WantStarts("00:45:00 02:00:00")
		var ends []string
		for _, x := range r.Ledger("job") {
			ends = append(ends, fmt.Sprint(rig.ClockText(x.At), " ", x.Status, " ", x.Reason))
		}
		rig.WantSame(t, "ends", ends, []string{"00:10:00 missed deadline", "00:40:00 succeeded ", "02:00:00 succeeded "})
	})
}

// The same key returns the first execution, whatever time the caller computes now. A waiting trigger
// can be moved and canceled. One that has started cannot.
func TestMoveAndCancelTrigger(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{})
		r.Start()
		req := at("01:00:00")
		req.Key = "trial-7"
		first := r.MustTrigger("job", req)
		req.At = rig.At("03:00:00")
		if again := r.MustTrigger("job", req); again.ID != first.ID || !again.At.Equal(rig.At("01:00:00")) {
			t.Errorf("%s at %s", again.ID, again.At)
		}
		moved, err := r.MoveTrigger(r.Ctx, first.ID, rig.At("02:00:00"))
		r.Must(err)
		if !moved.At.Equal(rig.At("02:00:00")) || moved.Due != first.Due {
			t.Errorf("%+v", moved)
		}
		r.AdvanceTo("01:30:00")
		r.WantStarts("")
		other := r.MustTrigger("job", at("05:00:00"))
		r.Must(r.CancelTrigger(r.Ctx, other.ID))
		r.Must(r.CancelTrigger(r.Ctx, other.ID))
		r.AdvanceTo("02:00:30")
		_, err = r.MoveTrigger(r.Ctx, first.ID, rig.At("04:00:00"))
		rig.WantError(t, err, chronos.ErrConflict)
		rig.WantError(t, r.CancelTrigger(r.Ctx, first.ID), chronos.ErrConflict)
		r.AdvanceTo("02:10:00")
		rig.WantError(t, r.CancelTrigger(r.Ctx, first.ID), chronos.ErrConflict)
		r.WantStarts("02:00:00")
		past := r.MustTrigger("job", at("06:00:00"))
		_, err = r.MoveTrigger(r.Ctx, past.ID, rig.At("01:00:00"))
		r.Must(err)
		r.AdvanceTo("02:20:00")
		r.WantStarts("02:00:00 02:10:00")
	})
}

func TestRefusalsNameTheStatusOfAnItem(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(time.Minute, rig.ErrBoom))
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}})
		r.Start()
		id := r.MustTrigger("job", at("00:00:30")).ID
		for _, status := range []string{"running", "pending"} {
			time.Sleep(time.Minute)
			_, moveErr := r.MoveTrigger(r.Ctx, id, rig.At("04:00:00"))
			_, redriveErr := r.Redrive(r.Ctx, id)
			for _, err := range []error{moveErr, redriveErr, r.CancelTrigger(r.Ctx, id)} {
				if !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), status) {
					t.Errorf("while it is %s: %v", status, err)
				}
			}
		}
	})
}

// A job is deleted with its waiting triggers only if the caller says so.
func TestDeleteWithTriggers(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		for range 3 {
			r.MustTrigger("job", at("01:00:00"))
		}
		err := r.Delete(r.Ctx, "job")
		if !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "3 triggers") {
			t.Errorf("%v", err)
		}
		rig.WantError(t, r.Delete(r.Ctx, "job"), chronos.ErrTriggersWaiting)
		err = r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Version: 7})
		if rig.WantError(t, err, chronos.ErrConflict); errors.Is(err, chronos.ErrTriggersWaiting) {
			t.Errorf("another version is reported as %v", err)
		}
		rig.WantError(t, r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Version: 7, DropTriggers: true}), chronos.ErrConflict)
		r.Must(r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{Version: 1, DropTriggers: true}))
		for _, x := range r.Ledger("job") {
			if x.Status != chronos.StatusCanceled || x.Reason != chronos.ReasonDeleted {
				t.Errorf("%s(%s)", x.Status, x.Reason)
			}
		}
	})
}

// A job that is no longer declared keeps its waiting triggers, runs them under its last definition,
// and goes. Without the handler they wait, and say for what.
func TestRetiredJobRunsItsTriggers(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, handler := range []bool{true, false} {
		t.Run(fmt.Sprint("handler ", handler), func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				if handler {
					r.MustHandle(rig.Succeed)
				}
				r.MustHandleAs("other", rig.Succeed)
				declare := func(jobs ...chronos.Job) {
					_, err := r.Declare(r.Ctx, "program", jobs)
					r.Must(err)
				}
				r.Start()
				declare(chronos.Job{ID: "job", Handler: "h"})
				x := r.MustTrigger("job", at("10:00:00"))
				declare(chronos.Job{ID: "another", Handler: "other"})
				if !r.MustGet("job").State.Retiring {
					t.Error("the job does not retire")
				}
				r.AdvanceTo("12:00:00")
				_, err := r.Get(r.Ctx, "job")
				x = r.MustExecution(x.ID)
				if handler && (!errors.Is(err, chronos.ErrNotFound) || x.Status != chronos.StatusSucceeded) {
					t.Errorf("%s, and the job: %v", x.Status, err)
				}
				if !handler && (err != nil || x.Missing != `handler "h"`) {
					t.Errorf("it waits for %q, and the job: %v", x.Missing, err)
				}
			})
		})
	}
}

// With its own policy for triggers, a job that is never beside itself loses none.
func TestTriggerOverlap(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(35 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), TriggerOverlap: chronos.OverlapQueue})
		r.Start()
		r.AdvanceTo("00:01:10")
		for range 2 {
			r.MustTrigger("job", chronos.TriggerRequest{})
		}
		r.AdvanceTo("00:03:30")
		r.WantStarts("00:01:00 00:01:35 00:02:10 00:03:00")
	})
}

// For a job on every node, the nodes are those at the time of the trigger.
func TestLaterTriggerOnEveryNode(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(2 * time.Second)
		ctx := context.Background()
		c.MustPut(chronos.Job{ID: "each", Handler: "h", Placement: chronos.Placement{EveryNode: true}}, chronos.Job{ID: "one", Handler: "h"})
		soon := time.Now().Add(time.Minute)
		for _, job := range []string{"each", "one", "one"} {
			if _, err := c.LeaderNode().Trigger(ctx, job, chronos.TriggerRequest{At: soon, Payload: []byte("p")}); err != nil {
				t.Fatal(err)
			}
		}
		c.Kill(c.Leader())
		time.Sleep(2 * time.Minute)
		got := map[string]int{}
		for _, s := range c.Starts() {
			got[s.Job]++
		}
		if got["each"] != 2 || got["one"] != 2 {
			t.Errorf("starts: %v", got)
		}
	})
}

func TestRedrivenTriggerWaitsForItsTime(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", at("01:00:00"))
		r.Must(r.CancelTrigger(r.Ctx, x.ID))
		r.MustTrigger("job", at("00:10:00"))
		r.AdvanceTo("00:10:30") // the job is busy now, which does not matter at 01:00
		_, err := r.Redrive(r.Ctx, x.ID)
		r.Must(err)
		r.AdvanceTo("02:00:00")
		r.WantStarts("00:10:00 01:00:00")
	})
}

// The newest success outlives retention, but its idempotency key does not.
func TestKeyOfNewestSuccessExpires(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{})
		r.Start()
		for _, clock := range []string{"00:10:00", "00:40:00", "05:00:00", "05:50:00", "10:00:00"} {
			r.AdvanceTo(clock)
			req := at(clock)
			req.Key = "always the same"
			r.MustTrigger("job", req)
		}
		r.AdvanceTo("10:10:00")
		r.WantStarts("00:10:00 05:00:00 10:00:00")
	})
}

// Without an age limit, a key lasts as long as its record.
func TestKeyOfNewestSuccessOutlivesCount(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: -1, Count: 1}}, func(r *rig.Node) {
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Key == "" {
				return errors.New("only the trigger succeeds")
			}
			return nil
		})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		first := r.MustTrigger("job", chronos.TriggerRequest{Key: "k"})
		r.AdvanceTo("01:30:00")
		if again := r.MustTrigger("job", chronos.TriggerRequest{Key: "k"}); again.ID != first.ID || r.CountRecords("job") > 60 {
			t.Errorf("%s after %s, with %d records", again.ID, first.ID, r.CountRecords("job"))
		}
	})
}
