package chronostest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func TestLedgerNamesGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{Declare: func(s *chronos.Scheduler) error {
			if _, err := s.Put(t.Context(), chronos.Job{ID: "remind", Handler: "remind"}); err != nil {
				return err
			}
			return s.Handle("remind", func(context.Context, chronos.Execution) error { return nil })
		}})
		began := time.Now().UTC()
		_, err := k.Scheduler().TriggerAll(t.Context(), "remind", []chronos.TriggerRequest{
			{Group: "order-7", At: began.Add(time.Minute)},
			{Group: "order-7", At: began.Add(2 * time.Minute)},
			{Group: "order-7", At: began.Add(3 * time.Minute), Replace: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		if at := k.AdvanceToTrigger("remind"); at.Sub(began) != 3*time.Minute {
			t.Errorf("it is due at %v", at)
		}
		item := began.Format(time.RFC3339Nano) + ` trigger for "order-7" `
		k.AssertLedger("remind", item+"succeeded", item+"canceled(replaced)")
		if x := k.AdvanceToEnd("remind"); x.Status != chronos.StatusSucceeded {
			t.Errorf("the newest item is %s", x.Status)
		}
	})
}

func TestAssertionsKnowItems(t *testing.T) {
	progress := func(ctx context.Context, x chronos.Execution) error {
		chronos.Progress(ctx, int64(len(x.Payload)), 9)
		return busy(time.Duration(len(x.Payload)-1)*time.Hour)(ctx, x)
	}
	observed(t, chronostest.Options{Declare: declare(progress, chronos.Job{})}, func(t *testing.T, f *fake, k *chronostest.Kit) {
		trigger := func(group, payload string, in time.Duration) time.Time {
			k.Advance(time.Second)
			at := time.Now().Truncate(time.Hour).Add(in)
			if _, err := k.Scheduler().Trigger(t.Context(), "job", chronos.TriggerRequest{Group: group, Payload: []byte(payload), At: at, Replace: payload == "y"}); err != nil {
				t.Fatal(err)
			}
			return at
		}
		long := trigger("a", "xx", 3*time.Minute)
		calledOff := trigger("b", "x", time.Minute)
		trigger("b", "x", time.Minute)
		trigger("b", "x", 2*time.Minute)
		trigger("b", "x", 2*time.Minute)
		trigger("b", "y", 2*time.Minute)
		trigger("c", "x", 2*time.Minute)
		if _, err := k.Scheduler().CancelGroup(t.Context(), "job", "c"); err != nil {
			t.Fatal(err)
		}
		f.fails(t, func() { k.AssertNotDue("job", long) }, "will be due")
		f.passes(t, func() {
			k.AssertRan("job", k.AdvanceToTrigger("job"))
			k.AssertNotDue("job", calledOff)
			k.AssertStatus("job", k.AdvanceToTrigger("job"), chronos.StatusRunning, chronos.ReasonNone)
			k.Advance(time.Minute)
			k.AssertProgress("job", 2, 9) // it has run last, although it was triggered first
		})
		f.fails(t, func() { k.AssertNotDue("job", long) }, "was due")
		f.fails(t, func() { k.AssertRan("job", long.Add(time.Second)) }, "no item for that time")
		k.Advance(time.Hour)
		f.passes(t, func() { k.AssertRan("job", k.RunNow("job", []byte("x")).Due) })
	})
}

func TestAssertNotDueOfSchedule(t *testing.T) {
	job := chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Cron("1 0 * * *")}
	observed(t, chronostest.Options{Declare: declare(busy(0), job)}, func(t *testing.T, f *fake, k *chronostest.Kit) {
		f.passes(t, func() { k.AssertNotDue("job", k.RunNow("job", nil).Due) }) // a run by hand is no due time

		due := time.Now().Add(time.Minute)
		k.AdvanceTo(due.Add(-time.Second / 2))
		f.fails(t, func() { k.AssertNotDue("job", due) }, "will be due")
		k.AdvanceTo(due)
		job.Schedule = chronos.Cron("TZ=Etc/GMT+1 1 0 * * *")
		if _, err := k.Scheduler().Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		f.passes(t, func() { k.AssertNotDue("job", due.Add(time.Hour)) }) // it has had 00:01 before it moved
		f.fails(t, func() { k.AssertNotDue("job", due.Add(25*time.Hour)) }, "will be due")
	})
}
