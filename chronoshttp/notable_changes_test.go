package chronoshttp

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestListNotableChanges(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		x := decode[apijson.Execution](r.call("POST", base+"/jobs/a:trigger", `{"at": "2001-01-01T00:00:00Z"}`).want(http.StatusAccepted))
		time.Sleep(time.Hour)
		r.call("POST", base+"/executions:cancel?job=a&note=a+test", nil).want(http.StatusOK)
		time.Sleep(time.Hour)
		r.call("POST", base+"/jobs/a:pause", nil).want(http.StatusOK)
		equal(t, "canceled by", decode[apijson.Execution](r.get(base+"/executions/"+x.ID)).CanceledBy, "ann")

		list := func(query string) apijson.NotableChanges {
			return decode[apijson.NotableChanges](r.get(base + "/changes:notable?" + query).want(http.StatusOK))
		}
		first := list("limit=1")
		equal(t, "the newest", first.Items[0].Kind, chronos.ChangeJobsPaused)
		for _, query := range []string{"limit=1&cursor=" + first.NextCursor, "kind=executions.canceled", "from=2000-01-01T00:30:00Z&to=2000-01-01T01:30:00Z"} {
			if got := list(query); !got.Recorded || len(got.Items) != 1 || got.Items[0].Actor != "ann" || got.Items[0].Note != "a test" || got.Items[0].Count != 1 {
				t.Errorf("%s: %+v", query, got)
			}
		}
		r.get(base+"/changes:notable?cursor=x").problem(http.StatusBadRequest, codeInvalid, "cursor")
		r.get(base+"/changes:notable?kind=x").problem(http.StatusBadRequest, codeInvalid, "kind")
	})
}
