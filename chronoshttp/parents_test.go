package chronoshttp

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// TestListParents: an execution tells what it follows, page by page.
func TestListParents(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "load", Schedule: chronos.Every(11 * time.Second), Payload: []byte("rows")})
		r.call("PUT", base+"/jobs/report", `{"definition": {"handler": "waits", "follow": {"job": "load", "on": "any"}}}`).want(http.StatusOK)
		job := decode[apijson.Job](r.get(base + "/jobs/report"))
		if f := job.Definition.Follow; f == nil || f.Job != "load" || f.On != chronos.FollowAny {
			t.Errorf("it follows %+v", f)
		}
		r.pass(3 * time.Minute)
		list := decode[apijson.Executions](r.get(base + "/executions?job=report&origin=follow&status=succeeded")).Items
		if len(list) != 2 || list[0].Parents != 5 {
			t.Fatalf("executions %+v", list)
		}
		path := base + "/executions/" + url.PathEscape(list[0].ID) + ":parents"
		seen := map[string]bool{}
		for next, pages := "", 0; ; pages++ {
			page := decode[apijson.Parents](r.get(path + "?limit=4&cursor=" + next).want(http.StatusOK))
			for _, p := range page.Items {
				if p.Job != "load" || p.Status != chronos.StatusSucceeded || p.Output == nil || *p.Output != "got rows" || seen[p.ID] {
					t.Errorf("parent %+v", p)
				}
				seen[p.ID] = true
			}
			if next = page.NextCursor; next == "" {
				equal(t, "pages", pages+1, 2)
				break
			}
		}
		equal(t, "parents", len(seen), 5)
		r.get(path+"?cursor=x").problem(http.StatusBadRequest, codeInvalid, "cursor")
	})
}
