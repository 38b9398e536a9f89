package chronoshttp

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestSummary(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a/good", Schedule: chronos.Every(time.Minute)})
		r.put(chronos.Job{ID: "b/paused"})
		r.call("POST", base+"/jobs/b/paused:pause", nil).want(http.StatusOK)
		r.put(chronos.Job{ID: "c/active", Handler: "waits"})
		r.put(chronos.Job{ID: "d/late", SucceedWithin: time.Second, Labels: map[string]string{"team": "x"}})
		r.put(chronos.Job{ID: "e/bad", Handler: "fails", Schedule: chronos.Every(time.Minute), Labels: map[string]string{"team": "x"}})
		r.put(chronos.Job{ID: "f/bad", Handler: "fails", Schedule: chronos.Every(time.Minute)})
		r.pass(2 * time.Minute)
		r.call("POST", base+"/jobs/c/active:trigger", nil).want(http.StatusAccepted)

		all := decode[apijson.Summary](r.get(base + "/jobs:summary").want(http.StatusOK))
		equal(t, "counts", [5]int{all.Total, all.Failing, all.Overdue, all.Active, all.Paused}, [5]int{6, 2, 1, 1, 1})
		equal(t, "failing jobs", len(all.Items), 2)
		equal(t, "the first", all.Items[0].ID, "e/bad")
		equal(t, "its error", all.Items[0].State.LastError, "boom")

		one := decode[apijson.Summary](r.get(base + "/jobs:summary?limit=1&label=team=x&failing=true").want(http.StatusOK))
		equal(t, "filtered", [2]int{one.Total, len(one.Items)}, [2]int{1, 1})
		few := decode[apijson.Summary](r.get(base + "/jobs:summary?limit=1").want(http.StatusOK))
		equal(t, "limited", [2]int{few.Failing, len(few.Items)}, [2]int{2, 1})
		late := decode[apijson.Jobs](r.get(base + "/jobs?overdue=true").want(http.StatusOK))
		equal(t, "overdue jobs", len(late.Items), 1)
		some := decode[apijson.Summary](r.get(base + "/jobs:summary?limit=1&q=/"))
		equal(t, "counted one by one", [7]any{some.Total, some.Failing, some.Overdue, some.Active, some.Paused, len(some.Items), some.Items[0].ID}, [7]any{6, 2, 1, 1, 1, 1, "e/bad"})
		for query, want := range map[string]int{"overdue=false": 5, "failing=true&label=team=y": 0} {
			equal(t, query, len(decode[apijson.Jobs](r.get(base+"/jobs?"+query)).Items), want)
		}
		r.get(base+"/jobs:summary?limit=0").problem(http.StatusBadRequest, codeInvalid, "limit")
		r.get(base+"/jobs:summary?overdue=perhaps").problem(http.StatusBadRequest, codeInvalid, "overdue")
	})
}

// TestLastError looks for the newest failure behind what came after it.
func TestLastError(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "bad", Handler: "fails"})
		trigger := func() { r.call("POST", base+"/jobs/bad:trigger", nil).want(http.StatusAccepted); r.pass(time.Second) }
		lastError := func() string { return decode[apijson.Job](r.get(base + "/jobs/bad")).State.LastError }
		equal(t, "before the first", lastError(), "")
		trigger()
		equal(t, "after it failed", lastError(), "boom")
		r.put(chronos.Job{ID: "bad", Handler: "waits"})
		for range 9 { // the first one runs, the others are skipped
			trigger()
		}
		equal(t, "behind nine others", lastError(), "boom")
		r.pass(2 * time.Minute)
		equal(t, "after a success", lastError(), "")
	})
}

// The count of failures may be some seconds old, and retention does not wait for it.
func TestJobIsShownWhenItsFailureIsGone(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		c := call{h: r.h, ctx: t.Context()}
		shown, err := c.showJobWithError(r.put(chronos.Job{ID: "job"}), chronos.JobFailures{Count: 1, Last: "job:gone"})
		equal(t, "failing", [2]any{shown.State.Failing, err}, [2]any{true, nil})
	})
}
