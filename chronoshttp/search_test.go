package chronoshttp

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestSearch(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail", Description: "Für KÜSTE"})
		r.put(chronos.Job{ID: "other"})
		later := epoch.Add(time.Hour)
		requests := slices.Repeat([]chronos.TriggerRequest{{Group: "a-long-line", At: later}}, 900)
		for i := range 300 {
			requests = append(requests, chronos.TriggerRequest{Group: fmt.Sprint("customer-", 4500+i), At: later})
		}
		for _, group := range []string{"order/004711", "tenant-acme", "mail", "x-Blue-7"} {
			requests = append(requests, chronos.TriggerRequest{Group: group, Key: "key of " + group, At: later})
		}
		_, err := r.s.TriggerAll(t.Context(), "mail", requests)
		equal(t, "error", err, nil)
		found := func(r *rig, text string) string {
			got := decode[apijson.Search](r.get(base + "/search?q=" + url.QueryEscape(text)).want(http.StatusOK))
			return fmt.Sprintf("{%t %t %t %v %t}", got.Job, got.Group, got.Key, got.Groups, got.GroupsCut)
		}
		r.h.limits.searched = 400 // enough for the names, but not for each trigger
		for text, want := range map[string]string{
			"mail": "{true true false [] false}", "key of mail": "{false false true [] false}", "bLUE": "{false false false [x-Blue-7] false}",
			"711": "{false false false [order/004711 customer-4711] false}",
		} {
			equal(t, text, found(r, text), want)
		}
		many := decode[apijson.Search](r.get(base + "/search?q=customer"))
		equal(t, "many", [2]any{len(many.Groups), many.GroupsCut}, [2]any{10, true})

		r.h.limits.searched = 1
		for text, want := range map[string]string{"4711": "[order/004711 customer-4711]", "acme": "[tenant-acme]", "711": "[]"} {
			equal(t, text+" among too many", found(r, text), "{false false false "+want+" true}")
		}
		stranger := r.as(allowing(func(a Access) bool { return a.Job == "other" || a.Job == "" }))
		for _, text := range []string{"mail", "key of mail", "4711"} {
			equal(t, text+" of another job", found(stranger, text), "{false false false [] true}")
		}
		r.get(base+"/search").problem(http.StatusBadRequest, codeInvalid, "q")
		equal(t, "by description", len(decode[apijson.Jobs](r.get(base+"/jobs?q=k%C3%BCste")).Items), 1)
		equal(t, "after a cursor", len(decode[apijson.Jobs](r.get(base+"/jobs?q=k%C3%BCste&cursor=mail")).Items), 0)
	})
}

func TestSearchForAnExecution(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		job := r.put(chronos.Job{ID: strings.Repeat("long/", 24) + "name"})
		id := r.enqueue(job.ID, 1, chronos.TriggerRequest{})[0].ID
		finds := func(r *rig, text string) bool {
			return decode[apijson.Search](r.get(base + "/search?q=" + url.QueryEscape(text)).want(http.StatusOK)).Execution
		}
		equal(t, "its ID", finds(r, id), true)
		equal(t, "another ID", finds(r, id+"0"), false)
		equal(t, "a caller who may read no job", finds(r.as(allowing(func(a Access) bool { return a.Job == "" })), id), false)
	})
}

func TestSearchForGroupsThatHaveNotRun(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest"})
		for _, group := range []string{"customer-1", "customer-4711", "left-4711", "order/000001", "order/004711", "x-Blue-7"} {
			r.schedule(group, "@yearly", "")
		}
		equal(t, "error", r.s.Unschedule(t.Context(), "digest", "left-4711"), nil)
		found := func(r *rig, text string) string {
			got := decode[apijson.Search](r.get(base + "/search?q=" + text).want(http.StatusOK))
			return fmt.Sprint(got.Group, got.ScheduledIn, got.Groups, got.GroupsCut)
		}
		equal(t, "a part", found(r, "bLUE"), "false [] [x-Blue-7] false")
		equal(t, "a removed schedule", found(r, "left-4711"), "false [] [] false")
		stranger := r.as(allowing(func(a Access) bool { return a.Job == "" }))
		for _, text := range []string{"customer-4711", "4711"} {
			equal(t, text+" of another job", found(stranger, text), "false [] [] true")
		}
		r.h.limits.searched = 1
		equal(t, "a name among too many", found(r, "customer-4711"), "true [digest] [] true")
		equal(t, "a number among too many", found(r, "4711"), "false [] [customer-4711 order/004711] true")
	})
}
