package chronoshttp

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestPayloadPreviews(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail"})
		var newest string
		for _, payload := range []string{"", "\xff\x00", strings.Repeat("€", 1000), "to ann"} {
			newest = r.enqueue("mail", 1, chronos.TriggerRequest{At: epoch.Add(time.Hour), Payload: []byte(payload)})[0].ID
		}
		previews := func(r *rig, query string) (all [4]previewJSON) {
			for i, x := range decode[executionsJSON](r.get(base + "/executions?" + query).want(http.StatusOK)).Items {
				all[i] = *cmp.Or(x.PayloadPreview, &previewJSON{})
			}
			return all
		}
		short := previewJSON{Text: "to ann", Bytes: 6}
		long := previewJSON{Text: strings.Repeat("€", 66), Cut: true, Bytes: 3000}
		equal(t, "all", previews(r, "payloads=true"), [4]previewJSON{short, long, {Bytes: 2}})
		equal(t, "not asked for", previews(r, ""), [4]previewJSON{})
		readsOne := r.as(allowing(func(a Access) bool { return a.Action == ActionRead || a.Execution == newest }))
		equal(t, "one is allowed", previews(readsOne, "payloads=true"), [4]previewJSON{short})
		r.h.limits.previewed = 1000
		equal(t, "beyond the limit", previews(r, "payloads=true"), [4]previewJSON{short, long})
		r.h.config.AllowPayloads = false
		equal(t, "the program allows none", previews(r, "payloads=true"), [4]previewJSON{})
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
		items := decode[executionsJSON](erasing.get(base + "/executions?payloads=true").want(http.StatusOK)).Items
		equal(t, "preview", items[0].PayloadPreview, nil)
	})
}
