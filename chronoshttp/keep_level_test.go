package chronoshttp

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// upgraded runs a test on a directory at feature level 2, from which one can still go back.
func upgraded(t *testing.T, test func(t *testing.T, r *rig)) {
	t.Helper()
	testrig.Upgraded(t, chronos.Options{Logger: quiet}, func(n *testrig.Node) {
		h, err := New(Config{Scheduler: n.Scheduler, Authorize: anybody, Logger: quiet})
		if err != nil {
			n.T.Fatal(err)
		}
		n.Start()
		test(n.T, &rig{t: n.T, s: n.Scheduler, h: h})
	})
}

func TestKeepLevel(t *testing.T) {
	upgraded(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "nobody", Schedule: chronos.Cron("0 9 * * *")})
		x, err := r.s.Trigger(t.Context(), "a", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		keep := []string{"Chronos-Keep-Level", "true"}
		r.call("POST", base+"/executions/"+x.ID+":cancel", nil, keep...).want(http.StatusOK)
		for _, c := range []struct {
			method, path, body string
			to                 int
			headers            []string
		}{
			{"PUT", "/jobs/new", `{"definition": {"handler": "h", "run_on_full_disk": true}}`, 3, nil},
			{"PUT", "/jobs/a", `{"definition": {"handler": "h", "overlap": "queue"}}`, 4, []string{"If-Match", `"1"`}},
			{"PUT", "/jobs/a", `{"definition": {"handler": "h", "overlap": "queue"}}`, 4, []string{"If-Match", "*"}},
			{"POST", "/jobs/a:pause", `{"hold_all": true}`, 5, nil},
			{"POST", "/jobs/a:skip", `{"due": "2000-01-01T09:00:00Z"}`, 4, nil},
			{"POST", "/jobs/a:trigger", `{"at": "2000-01-02T00:00:00Z"}`, 4, nil},
			{"POST", "/jobs/a:trigger-all", `{"triggers": [{}, {"group": "g"}]}`, 5, nil},
			{"POST", "/jobs/a:backfill", `{"from": "1999-12-30T00:00:00Z", "to": "2000-01-01T00:00:00Z", "overlap": "queue"}`, 4, nil},
			{"POST", "/executions:redrive?job=a", "", 5, nil},
			{"POST", "/jobs/a:pause-group", `{"group": "g"}`, 6, nil},
			{"POST", "/jobs/a:schedule", `{"group": "g", "schedule": "@daily"}`, 7, nil},
			{"POST", "/jobs/a:schedule-all", `{"schedules": [{"group": "g", "schedule": "@daily"}]}`, 7, nil},
			{"PUT", "/jobs/new", `{"definition": {"handler": "h", "parallel": 2}}`, 6, nil},
		} {
			before := r.s.Status()
			p := r.call(c.method, base+c.path, c.body, append(c.headers, keep...)...).problem(http.StatusConflict, codeRaisesLevel, "")
			if p.Level == nil || p.Level.From != 2 || p.Level.To != c.to || p.Level.Cause == "" || p.Uncertain {
				t.Errorf("%s: %+v, %+v", c.path, p, p.Level)
			}
			if after := r.s.Status(); after.Level != 2 || after.Records != before.Records {
				t.Fatalf("%s: level %d, and %d records after %d", c.path, after.Level, after.Records, before.Records)
			}
		}
		r.call("POST", base+"/jobs/gone:pause", `{"hold_all": true}`, keep...).want(http.StatusNotFound) // no question about a call that fails
		r.call("POST", base+"/jobs/a:pause", nil, "Chronos-Keep-Level", "yes").problem(http.StatusBadRequest, codeInvalid, "Chronos-Keep-Level")

		r.call("POST", base+"/jobs/a:pause", `{"hold_all": true}`).want(http.StatusOK)
		equal(t, "level without the header", r.s.Status().Level, 5)
		r.call("POST", base+"/executions:redrive?job=a", nil, keep...).want(http.StatusOK)
	})
}

// TestKeepLevelWithBacklog: after this edit, it is the leader that raises the level.
func TestKeepLevelWithBacklog(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	upgraded(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "later", Overlap: chronos.OverlapAllowAll})
		if _, err := r.s.TriggerAll(t.Context(), "a", make([]chronos.TriggerRequest, 10_100)); err != nil {
			t.Fatal(err)
		}
		r.call("PUT", base+"/jobs/a", `{"definition": {"handler": "later", "overlap": "allow_all", "timeout": "2h"}}`, "Chronos-Keep-Level", "true").want(http.StatusOK)
		forbid := `{"definition": {"handler": "later"}}`
		r.call("PUT", base+"/jobs/a", forbid, "Chronos-Keep-Level", "true").problem(http.StatusConflict, codeRaisesLevel, "")
		equal(t, "level", r.s.Status().Level, 2)
		r.call("PUT", base+"/jobs/a", forbid).want(http.StatusOK)
		r.handle("later", func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return nil })
		r.pass(time.Minute)
		equal(t, "level after the edit", r.s.Status().Level, 5)
	})
}
