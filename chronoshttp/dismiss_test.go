package chronoshttp

import (
	"errors"
	"net/http"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestDismiss(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails", Parallel: 5})
		r.put(chronos.Job{ID: "secret", Handler: "fails"})
		xs := r.triggerAll("a", chronos.TriggerRequest{}, chronos.TriggerRequest{}, chronos.TriggerRequest{At: epoch.AddDate(0, 0, 1)})
		r.triggerAll("secret", chronos.TriggerRequest{})
		count := func(dismissed string) [2]int {
			n := decode[apijson.Counts](r.get(base + "/executions:counts?dismissed=" + dismissed).want(http.StatusOK))
			return [2]int{n.Failed.Count, n.Waiting.Count}
		}
		x := decode[apijson.Execution](r.call("POST", base+"/executions/"+xs[1].ID+":dismiss", nil).want(http.StatusOK))
		equal(t, "dismissed by", x.DismissedBy, "ann")
		equal(t, "dismissed", count("true"), [2]int{1, 0})
		equal(t, "the others", count("false"), [2]int{2, 1})
		r.call("POST", base+"/executions/"+xs[2].ID+":dismiss", nil).problem(http.StatusConflict, codeConflict, "")
		r.call("POST", base+"/executions:dismiss", nil).problem(http.StatusBadRequest, codeInvalid, "query")
		r.call("POST", base+"/executions:dismiss?job=a&group=", nil).problem(http.StatusBadRequest, codeInvalid, "group")

		without := func(refused func(Access) bool) *rig {
			return r.as(func(_ *http.Request, a Access) (string, error) {
				if refused(a) {
					return "", errors.New("refused")
				}
				return "bob", nil
			})
		}
		const all = base + "/executions:dismiss?stage=failed"
		without(func(a Access) bool { return a.Job == "secret" && a.Action != ActionRead }).call("POST", all, nil).want(http.StatusForbidden)
		team := without(func(a Access) bool { return a.Job == "secret" || a.Job == AllJobs })
		equal(t, "changed", decode[apijson.Changed](team.call("POST", all, nil).want(http.StatusOK)).Count, 1)
		equal(t, "left", count("false"), [2]int{1, 1})
	})
}
