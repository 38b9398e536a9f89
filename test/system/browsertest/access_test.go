package browsertest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// A user who is limited to some jobs has the whole dashboard, with only those jobs.
func TestDashboardOfOneTeam(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"work": func(context.Context, chronos.Execution) error { return nil }})
	for !s.Status().Running { // so that Func declares its job at once
		time.Sleep(10 * time.Millisecond)
	}
	s.Func("hr/payroll", chronos.Every(time.Hour), func(context.Context) error { return nil })
	s.put(chronos.Job{ID: "billing/remind", Handler: "work", Schedule: chronos.Every(time.Hour)}, chronos.Job{ID: "billing/bonus", Handler: "hr/payroll"})
	s.trigger("billing/remind", reminders(0, 2, time.Now().Add(time.Hour))...)
	s.trigger("hr/payroll", reminders(2, 5, time.Now().Add(time.Hour))...)
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s.Scheduler, Logger: quiet, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if a.Job != "" && !strings.HasPrefix(a.Job, "billing/") {
			return "", errors.New("not yours")
		}
		return "ann", nil
	}})
	s.must(err)
	server := httptest.NewServer(h)
	defer server.Close()
	defer h.Close()

	for _, job := range []string{"billing/remind", "hr/payroll"} {
		s.must(s.PauseGroup(t.Context(), job, "of-"+job, ""))
	}
	held := s.trigger("billing/remind", chronos.TriggerRequest{Group: "of-billing/remind"})[0]
	s.trigger("hr/payroll", chronos.TriggerRequest{Group: "of-hr/payroll"})
	b.open(server.URL+"/", "")
	b.has("h1", "None of your jobs needs attention")
	b.has("#scheduled", "billing/remind")
	b.has("#kept", "You may read only some jobs")
	b.has("#kinds", "of-billing/remind")
	b.lacks("main", "hr/")
	b.inspect("overview-team", 600)
	s.must(s.Cancel(t.Context(), held.ID))
	b.visit("jobs")
	b.has("main", "billing/bonus")
	b.lacks("main", "no node has") // the status leaves out its handler
	b.visit("edit/billing/bonus")
	b.set(`[name="definition.handler"]`, "of-a-worker")
	b.has("#changes", "andler")
	b.lacks("main", "No running node has")
	b.set(`[name="definition.handler"]`, "hr/payroll")
	for _, page := range []string{"jobs/billing/remind", "edit/billing/remind", "kinds/work", "groups", "timeline", "plots", "week", "cluster", "executions?stage=waiting"} {
		b.visit(page)
		b.lacks("main", "hr/")
	}
	b.has("#all", "Cancel all 2")
	b.click("#all")
	b.confirm()
	b.has("#bulk", "Canceled: 2 of 2")
	s.reaches(4, chronos.Query{Job: "hr/payroll", Stage: chronos.StageWaiting})
	b.quiet()
}
