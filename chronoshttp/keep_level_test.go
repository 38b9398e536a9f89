package chronoshttp

import (
	"net/http"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestKeepLevel(t *testing.T) {
	testrig.UpgradedToNext(t, chronos.Options{Logger: quiet}, func(n *testrig.Node, next *testrig.NextRelease) {
		t := n.T
		h, err := New(Config{Scheduler: n.Scheduler, Authorize: anybody, Logger: quiet})
		n.Must(err)
		n.Start()
		r := &rig{t: t, s: n.Scheduler, h: h}
		inUse := r.s.Status().Level
		r.put(chronos.Job{ID: "a", Handler: "nobody", Schedule: chronos.Cron("0 9 * * *")})
		x, err := r.s.Trigger(t.Context(), "a", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		keep := []string{"Chronos-Keep-Level", "true"}
		r.call("POST", base+"/executions/"+x.ID+":cancel", nil, keep...).want(http.StatusOK)
		r.call("POST", base+"/cluster:raise-level", nil, keep...).problem(http.StatusConflict, codeRaisesLevel, "")
		next.Require("Job.Future")
		for _, c := range []struct {
			method, path, body string
			headers            []string
		}{
			{"PUT", "/jobs/new", `{"definition": {"handler": "h", "run_on_full_disk": true}}`, nil},
			{"PUT", "/jobs/a", `{"definition": {"handler": "h", "overlap": "queue"}}`, []string{"If-Match", `"1"`}},
			{"PUT", "/jobs/a", `{"definition": {"handler": "h", "overlap": "queue"}}`, []string{"If-Match", "*"}},
			{"POST", "/jobs/a:pause", `{"hold_all": true}`, nil},
			{"POST", "/jobs/a:skip", `{"due": "2000-01-01T09:00:00Z"}`, nil},
			{"POST", "/jobs/a:trigger", `{"at": "2000-01-02T00:00:00Z"}`, nil},
			{"POST", "/jobs/a:trigger-all", `{"triggers": [{}, {"group": "g"}]}`, nil},
			{"POST", "/jobs/a:backfill", `{"from": "1999-12-30T00:00:00Z", "to": "2000-01-01T00:00:00Z", "overlap": "queue"}`, nil},
			{"POST", "/executions:redrive?job=a&status=canceled", "", nil},
			{"POST", "/jobs/a:pause-group", `{"group": "g"}`, nil},
			{"POST", "/jobs/a:schedule", `{"group": "g", "schedule": "@daily"}`, nil},
			{"POST", "/jobs/a:schedule-all", `{"schedules": [{"group": "g", "schedule": "@daily"}]}`, nil},
		} {
			before := r.s.Status()
			p := r.call(c.method, base+c.path, c.body, append(c.headers, keep...)...).problem(http.StatusConflict, codeRaisesLevel, "")
			if p.Level == nil || *p.Level != (apijson.LevelRise{From: inUse, To: inUse + 1, Cause: "Job.Future"}) || p.Uncertain {
				t.Errorf("%s: %+v, %+v", c.path, p, p.Level)
			}
			if after := r.s.Status(); after.Level != inUse || after.Records != before.Records {
				t.Fatalf("%s: level %d, and %d records after %d", c.path, after.Level, after.Records, before.Records)
			}
		}
		r.call("POST", base+"/jobs/gone:pause", `{"hold_all": true}`, keep...).want(http.StatusNotFound) // no question about a call that fails
		r.call("POST", base+"/jobs/a:pause", nil, "Chronos-Keep-Level", "yes").problem(http.StatusBadRequest, codeInvalid, "Chronos-Keep-Level")

		r.call("POST", base+"/jobs/a:pause", `{"hold_all": true}`).want(http.StatusOK)
		equal(t, "level without the header", r.s.Status().Level, inUse+1)
		r.call("POST", base+"/executions:redrive?job=a", nil, keep...).want(http.StatusOK)
	})
}
