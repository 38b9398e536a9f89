package chronostest_test

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// threeSteps takes a minute for each step, and then fails. It notes the step at which each attempt begins.
func threeSteps(begins *[]int) chronos.Handler {
	log := slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }))
	return func(ctx context.Context, x chronos.Execution) error {
		last, _ := chronos.LastCheckpoint(ctx)
		*begins = append(*begins, len(last.Data))
		for step := len(last.Data) + 1; step <= 3; step++ {
			if err := busy(time.Minute)(ctx, x); err != nil {
				return err
			}
			if err := chronos.Checkpoint(ctx, make([]byte, step)); err != nil {
				return err
			}
			chronos.Progress(ctx, int64(step), 3)
			log.InfoContext(ctx, "done", "step", step)
		}
		return errBoom
	}
}

func TestLongJob(t *testing.T) {
	var begins []int
	o := chronostest.Options{OnDisk: true, Declare: declare(threeSteps(&begins), chronos.Job{Schedule: chronos.Every(time.Hour)})}
	observed(t, o, func(t *testing.T, f *fake, k *chronostest.Kit) {
		f.fails(t, func() { k.AssertProgress("job", 0, 0) }, "has not run yet")
		k.AdvanceToDue()
		f.fails(t, func() { k.AssertCheckpoint("job") }, "has no checkpoint")
		k.Advance(90 * time.Second)
		f.passes(t, func() { k.AssertCheckpoint("job") })
		f.passes(t, func() { k.AssertProgress("job", 1, 3) })
		f.fails(t, func() { k.AssertProgress("job", 2, 3) }, "got 1 of 3")
		k.Kill("node-1")
		k.Restart("node-1")
		k.AdvanceToEnd("job")
		f.passes(t, func() { k.AssertLogged("job", "step=3") })
		f.fails(t, func() { k.AssertLogged("job", "step=4") }, "step=2")
		k.Redrive("job", chronos.RedriveOptions{})
		k.Redrive("job", chronos.RedriveOptions{StartOver: true})
		if want := []int{0, 1, 3, 0}; !slices.Equal(begins, want) {
			t.Errorf("the attempts began at %v, want %v", begins, want)
		}
	})
}

func TestPreviousSuccess(t *testing.T) {
	grow := func(ctx context.Context, _ chronos.Execution) error {
		last, _ := chronos.PreviousSuccess(ctx)
		chronos.SetOutput(ctx, append(last.Output, 'x'))
		return nil
	}
	bubble(t, chronostest.Options{Declare: declare(grow, chronos.Job{})}, func(t *testing.T, k *chronostest.Kit) {
		k.RunNow("job", nil)
		k.Advance(time.Second)
		if x := k.RunNow("job", nil); string(x.Output) != "xx" {
			t.Errorf("got %q", x.Output)
		}
	})
}

func TestBackfill(t *testing.T) {
	o := chronostest.Options{Declare: declare(busy(time.Minute), chronos.Job{Schedule: chronos.Cron("0 12 * * *")})}
	bubble(t, o, func(t *testing.T, k *chronostest.Kit) {
		if p := k.Backfill("job", chronos.BackfillRequest{From: time.Now().AddDate(0, 0, -3), To: time.Now()}); p.Succeeded != 3 {
			t.Errorf("%+v", p)
		}
	})
}

func TestRedriveOfASkippedTrigger(t *testing.T) {
	o := chronostest.Options{Declare: declare(busy(time.Minute), chronos.Job{})}
	observed(t, o, func(t *testing.T, _ *fake, k *chronostest.Kit) {
		var skipped chronos.Execution
		for range 2 {
			var err error
			if skipped, err = k.Scheduler().Trigger(t.Context(), "job", chronos.TriggerRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		k.Advance(2 * time.Minute)
		if x := k.Redrive("job", chronos.RedriveOptions{}); x.ID != skipped.ID || x.Status != chronos.StatusSucceeded {
			t.Errorf("%s is %s, want %s to succeed", x.ID, x.Status, skipped.ID)
		}
	})
}
