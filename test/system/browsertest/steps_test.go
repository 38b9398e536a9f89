package browsertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestStepsOfASleepingExecution(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"drip": func(ctx context.Context, _ chronos.Execution) error {
		for _, name := range []string{"charge", "<b>welcome</b>"} {
			if _, err := chronos.Step(ctx, name, func(context.Context) (string, error) { return "private receipt", nil }); err != nil {
				return err
			}
		}
		if err := chronos.Sleep(ctx, "a moment", time.Millisecond); err != nil {
			return err
		}
		return chronos.Sleep(ctx, "cooling off", 72*time.Hour)
	}})
	s.put(chronos.Job{ID: "drip", Handler: "drip"})
	x := s.trigger("drip", chronos.TriggerRequest{Group: "ann"})[0]
	b.open(s.base, executionPage(x.ID))
	for _, text := range []string{"<b>welcome</b>", "cooling off", "sleeps until", "Wakes up"} {
		b.has("main", text)
	}
	b.has(".head", "sleeping")
	b.lacks("main", "Retry now")
	b.lacks("main", "private")
	b.inspect("steps", 1100)
	b.quiet()
}

// payout goes on after a failed step, and does not return its error. Only the first attempt can pay bob, and only later ones ann.
func payout(ctx context.Context, x chronos.Execution) (failure error) {
	for _, name := range []string{"<b>ann</b>", "bob"} {
		_, err := chronos.Step(ctx, name, func(context.Context) (bool, error) {
			if (name == "bob") != (x.Attempt == 1) {
				return false, chronos.Permanent(errors.New("refused"))
			}
			return true, nil
		})
		if err != nil {
			failure = errors.New("1 failed")
		}
	}
	return failure
}

func TestRedriveFailedSteps(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"payout": payout})
	s.put(chronos.Job{ID: "payout", Handler: "payout"})
	x := s.trigger("payout", chronos.TriggerRequest{})[0]
	b.open(s.base, executionPage(x.ID))
	b.has(".head", "failed")
	b.button("Run again " + x.ID)
	b.confirm()
	b.has("main", "1 failed\nchronos: the redrive has not repeated these failed steps: \"<b>ann</b>\"")
	b.inspect("kept-steps", 1100)
	b.quiet()

	b.button("Repeat all failed steps " + x.ID)
	b.has("#dialog", "A step whose fallback has succeeded runs again, too")
	b.wait("document.querySelector('#dialog-failed').checked")
	b.inspect("failed-steps", 1100)
	b.click("#dialog-over")
	b.click("#dialog-confirm")
	b.has("#dialog", "not both")
	b.click("#dialog-over")
	b.click("#dialog-confirm")
	b.dialogClosed()
	b.has(".head", "succeeded")
}

func TestRedriveManyWithFailedSteps(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"payout": payout})
	s.put(chronos.Job{ID: "payout", Handler: "payout", Parallel: 2})
	s.trigger("payout", make([]chronos.TriggerRequest, 2)...)
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "executions?stage=failed")
	b.click("#all")
	b.confirm()
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed, Error: "has not repeated"})
	s.trigger("payout", chronos.TriggerRequest{})
	s.reaches(3, chronos.Query{Stage: chronos.StageFailed})

	b.visit("executions?stage=failed&kept_steps=true")
	b.has("#found", "2 failed executions")
	b.has(".listhead", "that have failed again with the errors of their failed steps")
	b.click("#all")
	b.has("dialog", "A step whose fallback has succeeded runs again, too")
	b.click("#dialog-failed")
	b.inspect("redrive-steps", 760)
	b.confirm()
	s.reaches(2, chronos.Query{Stage: chronos.StageSucceeded})
	b.has("#found", "0 failed executions")
	b.set("#kept_steps", "")
	b.has("#found", "1 failed execution")
	b.quiet()
}
