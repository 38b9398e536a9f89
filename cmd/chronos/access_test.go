package main

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// A user who is limited to some jobs has the commands, with only those jobs.
func TestUserWithOwnJobs(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		i.s.Func("hr/payroll", chronos.Schedule{}, func(context.Context) error { return nil })
		if _, err := i.s.Put(t.Context(), chronos.Job{ID: "bonus", Handler: "hr/payroll"}); err != nil {
			t.Fatal(err)
		}
		for _, job := range []string{"bonus", "hr/payroll"} {
			if _, err := i.s.Trigger(t.Context(), job, chronos.TriggerRequest{Group: "ann", At: time.Now().Add(time.Hour)}); err != nil {
				t.Fatal(err)
			}
		}
		h, err := chronoshttp.New(chronoshttp.Config{Scheduler: i.s, Logger: quiet, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
			if a.Job != "" && a.Job != "bonus" {
				return "", errors.New("not yours")
			}
			return "ann", nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		i.transport = inProcess{http.StripPrefix("/chronos", h)}
		for _, args := range []string{"status", "jobs", "runs", "why bonus", "trigger bonus", "cancel --all --group ann"} {
			if out := i.want(0, strings.Fields(args)...); strings.Contains(out, "nightly-report") || strings.Contains(out, "o running node") {
				t.Errorf("chronos %s:\n%s", args, out)
			}
		}
		if out := i.want(0, "status"); !strings.Contains(out, "not shown to you") {
			t.Errorf("the status does not say that it is partial:\n%s", out)
		}
		i.says(exitDone, "runs --key k", "Retention may have removed") // the server tells that only of all jobs or of one
		if j, err := i.s.Get(t.Context(), "hr/payroll"); err != nil || j.State.Triggers != 1 {
			t.Errorf("the other job has %d triggers (%v)", j.State.Triggers, err)
		}
	})
}
