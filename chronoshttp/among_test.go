package chronoshttp

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/apijson"
)

func TestAmongSelectsOnlyItsIDs(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		mailsToAda(r)
		list := func(r *rig, query string) (ids []string) {
			for cursor := ""; ; {
				page := decode[apijson.Executions](r.get(base + "/executions?limit=1&cursor=" + url.QueryEscape(cursor) + "&" + query).want(http.StatusOK))
				for _, x := range page.Items {
					ids = append(ids, x.ID)
				}
				if cursor = page.NextCursor; cursor == "" {
					return ids
				}
			}
		}
		found := list(r, "payload=ada@")
		among := url.Values{"among": {found[1], found[2], "mail:gone", found[0], found[1]}}.Encode()
		equal(t, "each once, newest first", strings.Join(list(r, among), " "), strings.Join(found, " "))
		for filter, want := range map[string]int{"stage=failed": 1, "job=mail": 2, "kind=fails": 2, "payload=bob@": 0, "id=" + found[0]: 1, "awaited_by=" + found[0]: 0} {
			equal(t, filter, len(list(r, among+"&"+filter)), want)
		}
		counts := decode[apijson.Counts](r.get(base + "/executions:counts?" + among))
		equal(t, "waiting and failed", [2]int{counts.Waiting.Count, counts.Failed.Count}, [2]int{2, 1})

		seesMails := r.as(allowing(func(a Access) bool { return a.Job == "" || a.Job == "mail" }))
		equal(t, "another job is listed", slices.ContainsFunc(list(seesMails, among), func(id string) bool { return strings.HasPrefix(id, "invoice") }), false)
		equal(t, "waiting in its own job", decode[apijson.Counts](seesMails.get(base+"/executions:counts?"+among)).Waiting.Count, 1)

		for _, wrong := range []string{"among=", "among=mail", strings.Repeat("among=mail:x&", maxAmong+1)} {
			r.get(base+"/executions?"+wrong).problem(http.StatusBadRequest, codeInvalid, "among")
		}
		r.call("POST", base+"/executions:cancel?job=mail&"+among, nil).problem(http.StatusBadRequest, codeInvalid, "among")
	})
}
