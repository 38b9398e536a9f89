package chronoshttp

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestPayloadPreviews(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail"})
		var newest string
		for _, payload := range []string{"", "\xff\x00", strings.Repeat("€", 1000), "to ann"} {
			newest = r.enqueue("mail", 1, chronos.TriggerRequest{At: epoch.Add(time.Hour), Payload: []byte(payload)})[0].ID
		}
		previews := func(r *rig, query string) (all [4]apijson.Preview) {
			for i, x := range decode[apijson.Executions](r.get(base + "/executions?" + query).want(http.StatusOK)).Items {
				all[i] = *cmp.Or(x.PayloadPreview, &apijson.Preview{})
			}
			return all
		}
		short := apijson.Preview{Text: "to ann", Bytes: 6}
		long := apijson.Preview{Text: strings.Repeat("€", 66), Cut: true, Bytes: 3000}
		equal(t, "all", previews(r, "payloads=true"), [4]apijson.Preview{short, long, {Bytes: 2}})
		equal(t, "not asked for", previews(r, ""), [4]apijson.Preview{})
		readsOne := r.as(allowing(func(a Access) bool { return a.Action == ActionRead || a.Execution == newest }))
		equal(t, "one is allowed", previews(readsOne, "payloads=true"), [4]apijson.Preview{short})
		r.h.limits.previewed = 1000
		equal(t, "beyond the limit", previews(r, "payloads=true"), [4]apijson.Preview{short, long})
		r.h.config.AllowPayloads = false
		equal(t, "the program allows none", previews(r, "payloads=true"), [4]apijson.Preview{})
	})
}

func TestListOutlastsAnErasureBeforeItsPreview(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail"})
		r.enqueue("mail", 1, chronos.TriggerRequest{Group: "ann", At: epoch.Add(time.Hour), Payload: []byte("to ann")})
		erasing := r.as(allowing(func(a Access) bool {
			if a.Action == ActionPayload {
				_, err := r.s.Erase(t.Context(), "ann")
				equal(t, "Erase", err, nil)
			}
			return true
		}))
		items := decode[apijson.Executions](erasing.get(base + "/executions?payloads=true").want(http.StatusOK)).Items
		equal(t, "preview", items[0].PayloadPreview, nil)
	})
}
