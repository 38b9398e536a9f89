package chronoshttp

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// enqueue triggers a job n times, and lets a second pass.
func (r *rig) enqueue(job string, n int, req chronos.TriggerRequest) []chronos.Execution {
	r.t.Helper()
	items, err := r.s.TriggerAll(r.t.Context(), job, slices.Repeat([]chronos.TriggerRequest{req}, n))
	if err != nil {
		r.t.Fatal(err)
	}
	r.pass(time.Second)
	return items
}

func (r *rig) unfinished(query string) apijson.Unfinished {
	r.t.Helper()
	n := decode[apijson.Unfinished](r.get(base + "/executions:unfinished?" + query).want(http.StatusOK))
	n.At = time.Time{}
	return n
}

func TestCancelOnlyTheBacklog(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("mail", func(ctx context.Context, x chronos.Execution) error {
			switch x.Note {
			case "sleep":
				return chronos.Sleep(ctx, "night", time.Hour)
			case "fail":
				return errors.New("refused")
			}
			<-ctx.Done()
			return nil
		})
		r.put(chronos.Job{ID: "mail", Handler: "mail", Parallel: 1, Retry: hourly})
		r.enqueue("mail", 3, chronos.TriggerRequest{Note: "sleep"})
		r.enqueue("mail", 2, chronos.TriggerRequest{Note: "fail"})
		r.enqueue("mail", 11, chronos.TriggerRequest{})
		r.enqueue("mail", 50, chronos.TriggerRequest{At: epoch.Add(24 * time.Hour)})
		for query, want := range map[string]apijson.Unfinished{
			"job=mail":       {Count: 66, Due: 10, Booked: 50, Sleeping: 3, Retrying: 2, Running: 1},
			"stage=waiting":  {Count: 63, Due: 10, Booked: 50, Sleeping: 3},
			"limit=52":       {Count: 52, Due: 2, Booked: 50},
			"phase=sleeping": {Count: 3, Sleeping: 3},
			"status=failed":  {},
		} {
			equal(t, query, r.unfinished(query), want)
		}
		for _, phase := range []string{"", "late"} {
			r.call("POST", base+"/executions:cancel?job=mail&phase="+phase, nil).problem(http.StatusBadRequest, codeInvalid, "phase")
		}
		equal(t, "canceled", decode[apijson.Changed](r.call("POST", base+"/executions:cancel?phase=due", nil)).Count, 10)
		equal(t, "left", r.unfinished(""), apijson.Unfinished{Count: 56, Booked: 50, Sleeping: 3, Retrying: 2, Running: 1})
	})
}

func TestReminderDoesNotJoinACountedBacklog(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail", Parallel: 1})
		equal(t, "pause", r.s.Pause(t.Context(), "mail", ""), nil)
		r.enqueue("mail", 2, chronos.TriggerRequest{})
		r.enqueue("mail", 5, chronos.TriggerRequest{At: epoch.Add(time.Minute)})
		counted := decode[apijson.Unfinished](r.get(base + "/executions:unfinished"))
		r.pass(time.Minute)
		canceled := decode[apijson.Changed](r.call("POST", base+"/executions:cancel?phase=due&to="+counted.At.Format(time.RFC3339Nano), nil))
		equal(t, "counted and canceled", [2]int{counted.Due, canceled.Count}, [2]int{2, 2})
		equal(t, "left", r.unfinished(""), apijson.Unfinished{Count: 5, Due: 5})
	})
}
