package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func (r *rig) jobsOfAda(query string) apijson.GroupJobs {
	r.t.Helper()
	return decode[apijson.GroupJobs](r.get(base + "/groups:jobs?group=ada&" + query).want(http.StatusOK))
}

// groupJobsInWords returns a line for each job.
func groupJobsInWords(page apijson.GroupJobs) string {
	var lines []string
	for _, j := range page.Items {
		line := j.Job
		add := func(n int, word string) {
			if n > 0 {
				line += fmt.Sprintf(" %s=%d", word, n)
			}
		}
		add(j.Unfinished, "unfinished")
		add(j.Due, "due")
		add(j.Booked, "booked")
		add(j.Sleeping, "sleeping")
		add(j.Retrying, "retrying")
		add(j.Running, "running")
		add(j.Failed, "failed")
		add(j.NeverRan, "never_ran")
		if j.Schedule != nil {
			line += " " + j.Schedule.Schedule
		}
		if j.Pause != nil {
			line += " paused " + j.Pause.PauseNote
		}
		if !j.CanEnd {
			line += " read-only"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func TestJobsOfAGroup(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		ctx := t.Context()
		r.get(base+"/groups:jobs").problem(http.StatusBadRequest, codeInvalid, "group")
		r.handle("h", func(ctx context.Context, x chronos.Execution) error {
			switch x.Job {
			case "done":
				return nil
			case "sleeps":
				return chronos.Sleep(ctx, "nap", time.Hour)
			case "retries":
				return chronos.RetryAfter(time.Hour, nil)
			case "runs":
				<-ctx.Done()
			}
			return errors.New("boom")
		})
		ada := chronos.TriggerRequest{Group: "ada"}
		for _, job := range []string{"done", "sleeps", "retries", "runs", "fails", "dismissed", "deleted"} {
			r.put(chronos.Job{ID: job, Handler: "h"})
			r.triggerAll(job, ada, chronos.TriggerRequest{Group: "bob"})
		}
		r.triggerAll("runs", ada, ada, chronos.TriggerRequest{Group: "ada", Overlap: chronos.OverlapSkip}, chronos.TriggerRequest{Group: "ada", At: epoch.Add(time.Hour)})
		r.changed("/executions:dismiss?job=dismissed")
		r.put(chronos.Job{ID: "paused"})
		r.put(chronos.Job{ID: "report"})
		_, err := r.s.Schedule(ctx, "report", "ada", chronos.Cron("@yearly"), []byte("for ada"))
		equal(t, "setup", errors.Join(err, r.s.Delete(ctx, "deleted"), r.s.PauseGroup(ctx, "paused", "ada", "why"),
			r.s.PauseGroup(ctx, "paused", "abe", ""), r.s.PauseGroup(ctx, "done", "bob", ""), r.s.PauseGroup(ctx, "fails", "eve", "")), nil)

		all := r.jobsOfAda("")
		equal(t, "jobs", groupJobsInWords(all), `fails failed=1
paused paused why
report @yearly
retries unfinished=1 retrying=1
runs unfinished=4 due=2 booked=1 running=1 never_ran=1
sleeps unfinished=1 sleeping=1`)
		equal(t, "hidden jobs, and payload", [2]bool{all.JobsHidden, all.Items[2].Schedule.PayloadHidden}, [2]bool{false, true})
		equal(t, "payload", *r.jobsOfAda("payloads=true").Items[2].Schedule.Payload, "for ada")
		equal(t, "a group that is only paused", decode[apijson.Search](r.get(base+"/search?q=eve")).Group, true)

		for _, lacks := range []Action{ActionCancel, ActionRedrive, ActionResume} {
			team := r.as(allowing(func(a Access) bool {
				return a.Job == "" || a.Job == "paused" || (a.Job == "report" && a.Action != lacks)
			}))
			own := team.jobsOfAda("")
			equal(t, "a team's jobs", groupJobsInWords(own), "paused paused why\nreport @yearly read-only")
			equal(t, "it knows that there may be more", own.JobsHidden, true)
			equal(t, "a pause of others", decode[apijson.Search](team.get(base+"/search?q=eve")).Group, false)
		}

		for _, j := range all.Items {
			r.call("POST", base+"/jobs/"+j.Job+":end-group", apijson.Group{Group: "ada"}).want(http.StatusNoContent)
		}
		r.pass(time.Second)
		equal(t, "after the end in each", groupJobsInWords(r.jobsOfAda("")), "")
		r.get(base+"/groups:jobs?group=%00").problem(http.StatusBadRequest, codeInvalid, "group")
	})
}

func TestJobsOfAGroupInPages(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		const jobs = 23
		for round := range 2 {
			for i := range jobs {
				id := fmt.Sprintf("job%02d", i*(7+round)%jobs) // in no order
				r.put(chronos.Job{ID: id})
				r.enqueue(id, 1, chronos.TriggerRequest{Group: "ada", At: epoch.Add(time.Hour)})
				r.pass(time.Millisecond)
			}
		}
		all := r.jobsOfAda("")
		equal(t, "jobs with two items", strings.Count(groupJobsInWords(all), "unfinished=2"), jobs)
		inPages := func(query string) (pages int) {
			var joined apijson.GroupJobs
			for page := r.jobsOfAda(query); ; page = r.jobsOfAda(query + "&cursor=" + page.NextCursor) {
				pages++
				joined.Items = append(joined.Items, page.Items...)
				if page.NextCursor == "" {
					equal(t, query, groupJobsInWords(joined), groupJobsInWords(r.jobsOfAda("")))
					return pages
				}
			}
		}
		equal(t, "pages of 1, 3 and all", [3]int{inPages("limit=1"), inPages("limit=3"), inPages("limit=23")}, [3]int{23, 8, 1})

		for i, j := range all.Items {
			_, err := r.s.Schedule(t.Context(), j.Job, "ada", chronos.Cron("@yearly"), []byte(strings.Repeat([]string{"a", "\xff"}[i%2], 200<<10)))
			equal(t, "Schedule", err, nil)
		}
		equal(t, "pages with large payloads", inPages("payloads=true"), (jobs*230<<10)/pageBytes+1)
	})
}
