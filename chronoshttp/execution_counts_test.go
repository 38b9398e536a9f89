package chronoshttp

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestFindAndRepairFailures(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		trigger := func(body any) {
			r.call("POST", base+"/jobs/mail:trigger", body).want(http.StatusAccepted)
			r.pass(time.Second)
		}
		r.put(chronos.Job{ID: "fine"})
		r.put(chronos.Job{ID: "mail", Handler: "fails"})
		for range 3 {
			trigger(nil)
		}
		r.put(chronos.Job{ID: "mail"})
		trigger(nil)
		trigger(object{"at": epoch.Add(time.Hour)})

		sum := decode[apijson.Summary](r.get(base + "/jobs:summary").want(http.StatusOK))
		equal(t, "failing jobs", [2]int{sum.Failing, len(sum.Items)}, [2]int{1, 1})
		for _, st := range []apijson.State{sum.Items[0].State, decode[apijson.Job](r.get(base + "/jobs/mail")).State, decode[apijson.Jobs](r.get(base + "/jobs?failing=true")).Items[0].State} {
			equal(t, "state", [4]any{st.Failing, st.Unrepaired, st.UnrepairedError, st.LastStatus}, [4]any{true, 3, "boom", chronos.StatusSucceeded})
		}
		equal(t, "other jobs", len(decode[apijson.Jobs](r.get(base+"/jobs?failing=false")).Items), 1)

		counts := func(query string) [3]apijson.Count {
			n := decode[apijson.Counts](r.get(base + "/executions:counts?" + query).want(http.StatusOK))
			return [3]apijson.Count{n.Waiting, n.Failed, n.Succeeded}
		}
		equal(t, "at the bound", counts("up_to=3"), [3]apijson.Count{{Count: 1}, {Count: 3}, {Count: 1}})
		equal(t, "above it", counts("up_to=2&stage=failed"), [3]apijson.Count{{}, {Count: 2, IsFloor: true}, {}})
		equal(t, "by end", counts("ended_from=2000-01-01T00:00:02Z"), [3]apijson.Count{{Count: 1}, {Count: 1}, {Count: 1}})
		equal(t, "by a part of the error", counts("error=OO"), [3]apijson.Count{{}, {Count: 3}, {}})
		r.call("POST", base+"/executions:redrive?stage=failed&error=", nil).problem(http.StatusBadRequest, codeInvalid, "error")
		equal(t, "of another job", counts("job=fine"), [3]apijson.Count{})

		groups := decode[apijson.ErrorGroups](r.get(base + "/executions:errors?up_to=2").want(http.StatusOK))
		equal(t, "groups", [4]any{groups.Groups, groups.IsFloor, groups.Items[0].Pattern, groups.Items[0].Count}, [4]any{1, true, "boom", 2})
		for query, want := range map[string][2]any{"up_to=3": {1, false}, "up_to=3&stage=succeeded": {0, false}} { // by default, only failures count
			groups = decode[apijson.ErrorGroups](r.get(base + "/executions:errors?" + query))
			equal(t, query, [2]any{groups.Groups, groups.IsFloor}, want)
		}
		r.get(base+"/executions:counts?stage=late").problem(http.StatusBadRequest, codeInvalid, "stage")
		r.get(base+"/executions:errors?up_to=0").problem(http.StatusBadRequest, codeInvalid, "up_to")

		for _, one := range []struct {
			group string
			want  int
		}{{"other", 0}, {"boom", 3}} {
			got := r.call("POST", base+"/executions:redrive?stage=failed&error_group="+one.group, nil).want(http.StatusOK)
			equal(t, "redriven", decode[apijson.Changed](got).Count, one.want)
		}
		r.pass(time.Second)
		equal(t, "failing jobs at the end", decode[apijson.Summary](r.get(base+"/jobs:summary")).Failing, 0)
	})
}

// The count of a stage that is rare in a large job does not pass all executions of other jobs.
func TestCountOfOneJobIsBounded(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		trigger := func(job string, n int, at time.Time) {
			_, err := r.s.TriggerAll(t.Context(), job, slices.Repeat([]chronos.TriggerRequest{{At: at}}, n))
			equal(t, "error", err, nil)
			r.pass(time.Second)
		}
		r.put(chronos.Job{ID: "large"})
		r.put(chronos.Job{ID: "other", Overlap: chronos.OverlapAllowAll})
		trigger("large", 1, time.Time{})
		trigger("other", 30, time.Time{})
		trigger("large", 300, epoch.Add(time.Hour))
		for upTo, want := range map[string]apijson.Count{"2": {IsFloor: true}, "3": {Count: 1}} {
			n := decode[apijson.Counts](r.get(base + "/executions:counts?job=large&up_to=" + upTo).want(http.StatusOK))
			equal(t, "up to "+upTo, [2]apijson.Count{n.Succeeded, n.Failed}, [2]apijson.Count{want, {}})
			n = decode[apijson.Counts](r.as(allowing(func(a Access) bool { return a.Job == "large" })).get(base + "/executions:counts?job=large&up_to=" + upTo))
			equal(t, "for a caller who may not learn of the others", n.Succeeded, apijson.Count{Count: 1})
		}
	})
}
