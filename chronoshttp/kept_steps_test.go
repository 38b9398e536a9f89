package chronoshttp

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// reserve fails its step in the first attempt. It goes on after that step, so a plain redrive keeps the step's error.
func reserve(ctx context.Context, x chronos.Execution) error {
	_, err := chronos.Step(ctx, "reserve", func(context.Context) (bool, error) {
		if x.Attempt == 1 {
			return false, chronos.Permanent(errors.New("the key is revoked"))
		}
		return true, nil
	})
	if err == nil {
		return nil
	}
	_, err = chronos.Step(ctx, "tell customer", func(context.Context) (bool, error) { return true, nil })
	return errors.Join(err, errors.New("the order cannot be fulfilled"))
}

func TestRedriveManyWithFailedSteps(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("reserve", reserve)
		r.put(chronos.Job{ID: "order", Handler: "reserve", Parallel: 5})
		r.put(chronos.Job{ID: "mail", Handler: "fails"})
		order := r.triggerAll("order", make([]chronos.TriggerRequest, 3)...)[0]
		r.triggerAll("mail", chronos.TriggerRequest{})
		equal(t, "with kept steps before a redrive", r.countFailed("kept_steps=true"), 0)
		equal(t, "its field", r.executionOf(order).KeptSteps, false)

		equal(t, "redriven", r.changed("/executions:redrive?stage=failed&failed_steps=false"), 4)
		r.pass(time.Second)
		later := r.triggerAll("order", chronos.TriggerRequest{})[0]
		equal(t, "with kept steps, and all", [2]int{r.countFailed("kept_steps=true"), r.countFailed("")}, [2]int{3, 5})
		equal(t, "their fields", [2]bool{r.executionOf(order).KeptSteps, r.executionOf(later).KeptSteps}, [2]bool{true, false})

		const repair = "/executions:redrive?stage=failed&kept_steps=true&failed_steps=true"
		r.as(seesButOwnsOnly("order", "mail")).call("POST", base+repair, nil).want(http.StatusForbidden)
		equal(t, "dismissed", r.changed("/executions:dismiss?stage=failed&kept_steps=true&limit=1"), 1)
		equal(t, "redriven with the option", r.changed(repair), 2)
		r.pass(time.Second)
		equal(t, "statuses", [2]chronos.Status{r.statusOf(order.ID), r.statusOf(later.ID)}, [2]chronos.Status{chronos.StatusSucceeded, chronos.StatusFailed})
	})
}
