package chronoshttp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestStepsAndSleep(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("drip", func(ctx context.Context, _ chronos.Execution) error {
			if _, err := chronos.Step(ctx, "charge", func(context.Context) (string, error) { return "private receipt", nil }); err != nil {
				return err
			}
			return chronos.Sleep(ctx, "cooling off", time.Hour)
		})
		r.put(chronos.Job{ID: "drip", Handler: "drip"})
		path := base + "/executions/" + decode[apijson.Execution](r.call("POST", base+"/jobs/drip:trigger", nil)).ID
		r.pass(time.Minute)
		reply := r.get(path)
		x := decode[apijson.Execution](reply)
		if !x.Sleeping || len(x.Steps) != 2 || x.Steps[0].Name != "charge" || !x.Steps[0].Until.IsZero() || !x.Steps[1].Until.Equal(x.ReadyAt) {
			t.Errorf("the execution is %+v", x)
		}
		if strings.Contains(string(reply.body), "private") {
			t.Errorf("the answer has the result of a step: %s", reply.body)
		}
		equal(t, "executions that await a retry", len(decode[apijson.Executions](r.get(base+"/executions?awaits_retry=true")).Items), 0)
		if p := r.call("POST", path+":retry", nil).problem(http.StatusConflict, codeConflict, ""); !strings.Contains(p.Detail, "sleeps until") {
			t.Errorf("a retry is refused with %q", p.Detail)
		}
	})
}

func TestRedriveFailedSteps(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("payout", func(ctx context.Context, x chronos.Execution) (failure error) {
			for _, name := range []string{"ann", "bob"} {
				_, err := chronos.Step(ctx, name, func(context.Context) (bool, error) {
					if name == "bob" && x.Attempt > 1 {
						t.Error("bob is paid twice")
					}
					if name == "ann" && x.Attempt == 1 {
						return false, chronos.Permanent(errors.New("no account"))
					}
					return true, nil
				})
				if err != nil {
					failure = errors.New("1 failed")
				}
			}
			return failure
		})
		r.put(chronos.Job{ID: "payout", Handler: "payout"})
		path := base + "/executions/" + decode[apijson.Execution](r.call("POST", base+"/jobs/payout:trigger", nil)).ID
		r.pass(time.Second)
		redrive := func(body string) chronos.Status {
			r.call("POST", path+":redrive", body).want(http.StatusOK)
			r.pass(time.Second)
			return decode[apijson.Execution](r.get(path)).Status
		}
		equal(t, "without the option", redrive(`{}`), chronos.StatusFailed)
		equal(t, "with the option", redrive(`{"failed_steps": true}`), chronos.StatusSucceeded)
	})
}

// declinedError has a field that a step stores, and that its text lacks.
type declinedError struct{ Card string }

func (*declinedError) Error() string { return "the card is declined" }

func TestFailedStepShowsOnlyTheTextOfItsError(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("pay", func(ctx context.Context, _ chronos.Execution) error {
			_, _ = chronos.Step(ctx, "charge", func(context.Context) (bool, error) {
				return false, chronos.Permanent(&declinedError{Card: "4111-1111"})
			})
			_, _ = chronos.Step(ctx, "tell", func(context.Context) (bool, error) { return true, nil })
			return errors.New("not paid")
		})
		r.put(chronos.Job{ID: "order", Handler: "pay"})
		x := r.triggerAll("order", chronos.TriggerRequest{})[0]
		shown := r.executionOf(x)
		equal(t, "errors of the steps", [2]string{shown.Steps[0].Error, shown.Steps[1].Error}, [2]string{`step "charge": the card is declined`, ""})
		whole := decode[json.RawMessage](r.get(base + "/executions/" + x.ID))
		equal(t, "the answer has the field", strings.Contains(string(whole), "4111-1111"), false)
	})
}

func TestStepThatEndsTheExecutionIsListed(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("pay", func(ctx context.Context, _ chronos.Execution) error {
			_, _ = chronos.Step(ctx, "reserve", func(context.Context) (bool, error) { return true, nil })
			_, _ = chronos.Step(ctx, "charge", func(context.Context) (bool, error) { return false, chronos.Permanent(errors.New("declined")) })
			return errors.New("not paid")
		})
		r.put(chronos.Job{ID: "order", Handler: "pay"})
		steps := r.executionOf(r.triggerAll("order", chronos.TriggerRequest{})[0]).Steps
		if len(steps) != 2 || steps[0].Unhandled || !steps[1].Unhandled || steps[1].Error != `step "charge": declined` {
			t.Errorf("the steps are %+v", steps)
		}
	})
}
