package chronoshttp

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestPauseAndResumeInAllJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		pause := func(body string) apijson.PausedInAllJobs {
			return decode[apijson.PausedInAllJobs](r.call("POST", base+"/groups:pause", body).want(http.StatusOK))
		}
		resume := func() apijson.ResumedInAllJobs {
			return decode[apijson.ResumedInAllJobs](r.call("POST", base+"/groups:resume", `{"group": "ada"}`).want(http.StatusOK))
		}
		for _, action := range []string{"pause", "resume"} {
			r.call("POST", base+"/groups:"+action, `{"group": ""}`).problem(http.StatusBadRequest, codeInvalid, "group")
		}
		r.put(chronos.Job{ID: "bill", Handler: "fails"})
		r.put(chronos.Job{ID: "mail", Handler: "fails"})
		_, err := r.s.Schedule(t.Context(), "bill", "ada", chronos.Cron("@hourly"), nil)
		equal(t, "setup", err, nil)

		first := pause(`{"group": "ada", "note": "fraud"}`)
		equal(t, "the first pause", fmt.Sprint(first.WasPaused, first.Pause.InAllJobs, " ", first.Pause.PausedBy, " ", first.Pause.PauseNote), "false true ann fraud")
		equal(t, "the same again", pause(`{"group": "ada", "note": "fraud"}`).WasPaused, true)
		pause(`{"group": "bob"}`)
		page := decode[apijson.PausedGroups](r.get(base + "/groups:paused?limit=1").want(http.StatusOK))
		rest := decode[apijson.PausedGroups](r.get(base + "/groups:paused?cursor=" + page.NextCursor).want(http.StatusOK))
		equal(t, "the pages", fmt.Sprint(len(page.Items), page.Items[0].Group, len(rest.Items), rest.Items[0].Group, rest.NextCursor), "1ada1bob")

		r.triggerAll("mail", chronos.TriggerRequest{Group: "ada"})
		r.pass(150 * time.Minute)
		equal(t, "during the pause", groupJobsInWords(r.jobsOfAda("job=mail")), "mail unfinished=1 due=1 paused fraud")

		done := resume()
		if !done.WasPaused || len(done.Skipped) != 1 || done.Skipped[0].ID != "bill" || done.Skipped[0].Skipped.Excused != 2 {
			t.Errorf("the resume answers %+v", done)
		}
		done = resume()
		equal(t, "the second resume", fmt.Sprint(done.WasPaused, len(done.Skipped)), "false 0")
	})
}

func TestJobsOfAGroupWithItsHistory(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, job := range []string{"deleted", "dismissed", "failed", "other"} {
			r.put(chronos.Job{ID: job, Handler: "fails"})
			if job != "other" {
				r.triggerAll(job, chronos.TriggerRequest{Group: "ada"})
			}
		}
		r.pass(time.Minute)
		r.changed("/executions:dismiss?job=dismissed")
		r.changed("/executions:dismiss?job=deleted")
		equal(t, "setup", r.s.Delete(t.Context(), "deleted"), nil)
		equal(t, "without", groupJobsInWords(r.jobsOfAda("")), "failed failed=1")
		equal(t, "with", groupJobsInWords(r.jobsOfAda("history=true")), "deleted\ndismissed\nfailed failed=1")
	})
}
