package chronoshttp

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestLargestPayloadInEachEncoding(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		const later = `{"at":"2100-01-01T00:00:00Z",`
		text := strings.Repeat("x", 1_000_000)
		value := `"` + text[2:] + `"`
		check := func(id, want string) {
			t.Helper()
			equal(t, "same payload", *decode[apijson.Payload](r.get(base + "/executions/" + id + ":payload")).Payload == want, true)
		}
		escaped := later + `"payload":"` + strings.Repeat(`\u0078`, len(text)) + `"}`
		check(decode[apijson.Execution](r.call("POST", base+"/jobs/a:trigger", escaped).want(http.StatusAccepted)).ID, text)
		list := `{"triggers":[` + later + `"payload_json":` + value + `},` + later + `"payload_base64":"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"}]}`
		stored := decode[apijson.Triggered](r.call("POST", base+"/jobs/a:trigger-all", list).want(http.StatusAccepted)).Executions
		check(stored[0].ID, value)
		check(stored[1].ID, text)
	})
}

func TestLimitsOfBodies(t *testing.T) {
	for _, c := range []struct {
		maxBody    int64
		path       string
		size       int
		wantDetail string
	}{
		{0, "/jobs/a:trigger", 6<<20 + 1, "a payload 1000000"},
		{1 << 20, "/jobs/a:trigger", 1<<20 + 1, "1048576 bytes"},
		{0, "/jobs/a:backfill", 1<<20 + 1, "1048576 bytes"},
	} {
		bubble(t, Config{Authorize: anybody, MaxBody: c.maxBody}, func(t *testing.T, r *rig) {
			p := r.call("POST", base+c.path, strings.Repeat(" ", c.size)).problem(http.StatusRequestEntityTooLarge, codeTooLarge, "")
			if !strings.Contains(p.Detail, c.wantDetail) {
				t.Errorf("%+v: %s", c, p.Detail)
			}
		})
	}
}
