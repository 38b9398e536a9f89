package chronoshttp

import (
	"net/http"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// TestListChanges: callers of the API are the actors of what they change.
func TestListChanges(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		r.call("POST", base+"/jobs/a:pause", `{"note": "for lunch"}`).want(http.StatusOK)
		r.pass(1)
		r.call("DELETE", base+"/jobs/a", "").want(http.StatusNoContent)
		first := decode[apijson.Changes](r.get(base + "/changes?limit=1").want(http.StatusOK))
		rest := decode[apijson.Changes](r.get(base + "/changes?job=a&cursor=" + first.NextCursor).want(http.StatusOK))
		if !first.Recorded || len(first.Items) != 1 || first.Items[0].Kind != chronos.EventJobDeleted || first.Items[0].Actor != "ann" {
			t.Errorf("the newest: %+v", first.Items)
		}
		if len(rest.Items) != 2 || rest.NextCursor != "" || rest.Items[0].Note != "for lunch" || rest.Items[1].Actor != "" {
			t.Errorf("the others: %+v", rest)
		}
		r.get(base+"/changes?cursor=x").problem(http.StatusBadRequest, codeInvalid, "cursor")
	})
}
