package chronoshttp

import (
	"net/http"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// TestListChanges: callers of the API are the actors of what they change.
func TestListChanges(t *testing.T) {
	t.Run("below feature level 4", func(t *testing.T) {
		testrig.AdjustRaft(t, func(c *raftfsm.Config) {
			c.MaxLevel = raftfsm.Level2
		})
		open(t, func(t *testing.T, r *rig) {
			if before := decode[apijson.Changes](r.get(base + "/changes").want(http.StatusOK)); before.Recorded || before.Items == nil {
				t.Errorf("below feature level 4: %+v", before)
			}
		})
	})
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", PauseAfterFailures: 2}) // raises the feature level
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
