package chronoshttp

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

type bill struct {
	Customer int `json:"customer"`
}

// finds checks that the answer to a check has a text, or for "" that it has no mistake.
func (r *rig) finds(job string, body apijson.PayloadCheck, want string) {
	r.t.Helper()
	found := decode[apijson.PayloadMistakes](r.call("POST", base+"/jobs/"+job+":check-payload", body).want(http.StatusOK)).Items
	if (want == "") != (len(found) == 0) || !strings.Contains(fmt.Sprint(found), want) {
		r.t.Errorf("%s, %s: %v, want %q", job, body.Payload, found, want)
	}
}

func TestPayloadCheck(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		never := func() error { t.Error("a check has called a handler"); return nil }
		typed := chronos.JSON(func(context.Context, chronos.Execution, bill) error { return never() })
		chronos.Queue(r.s, "queue", func(context.Context, bill) error { return never() })
		chronos.BatchQueue(r.s, chronos.Job{ID: "batch"}, func(context.Context, []*chronos.Item[bill]) error { return never() })
		r.s.Func("func", chronos.Every(time.Hour), func(context.Context) error { return never() })
		r.handle("json", typed)
		r.handle("wrapped", func(ctx context.Context, x chronos.Execution) error { _ = never(); return typed(ctx, x) })
		for _, j := range []chronos.Job{
			{ID: "json", Handler: "json"}, {ID: "wrapped", Handler: "wrapped"}, {ID: "shares", Handler: "queue"}, {ID: "elsewhere", Handler: "elsewhere"},
			{ID: "raw"}, {ID: "raw-json", Payload: []byte(`{}`)}, {ID: "text", Handler: "elsewhere", Payload: []byte("[all] users")},
			{ID: "hook", Webhook: &chronos.Webhook{URL: "https://example.com/"}},
		} {
			r.put(j)
		}
		const unknown, syntax = `know the field "custmer"`, "not JSON"
		payloads := []string{`{"customer": 1}`, `{"custmer": 1}`, `{"customer": 1`, `plain words`}
		for job, want := range map[string][4]string{
			"queue": {"", unknown, syntax, syntax}, "batch": {"", unknown, syntax, syntax}, "json": {"", unknown, syntax, syntax}, "shares": {"", unknown, syntax, syntax},
			"elsewhere": {"", "", syntax, syntax}, "raw-json": {"", "", syntax, syntax},
			"raw": {"", "", syntax, ""}, "wrapped": {"", "", syntax, ""}, "hook": {"", "", syntax, ""}, "text": {},
			"func": {"no payload", "no payload", "no payload", "no payload"},
		} {
			for i, payload := range payloads {
				r.finds(job, apijson.PayloadCheck{Payload: payload}, want[i])
			}
		}
		r.finds("new", apijson.PayloadCheck{Payload: payloads[1], Handler: new("queue")}, unknown)
		r.finds("json", apijson.PayloadCheck{Payload: payloads[3], Handler: new("")}, "")
		r.call("POST", base+"/jobs/new:check-payload", apijson.PayloadCheck{}).want(http.StatusNotFound)

		r.call("POST", base+"/jobs/queue:trigger", `{"payload": "{\"custmer\": 1", "at": "2001-01-01T00:00:00Z"}`).want(http.StatusAccepted)

		reader := r.as(allowing(func(a Access) bool { return a.Action == ActionRead }))
		reader.call("POST", base+"/jobs/queue:check-payload", apijson.PayloadCheck{}).want(http.StatusForbidden)
		support := r.as(allowing(func(a Access) bool { return a.Action != ActionPut }))
		support.finds("queue", apijson.PayloadCheck{Payload: payloads[1]}, unknown)
		support.call("POST", base+"/jobs/raw:check-payload", apijson.PayloadCheck{Handler: new("queue")}).want(http.StatusForbidden)
		team := r.as(allowing(func(a Access) bool { return a.Job == "raw" }))
		team.finds("raw", apijson.PayloadCheck{Payload: payloads[1], Handler: new("queue")}, "")
	})
}
