package chronoshttp

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestScheduledJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "report", Schedule: chronos.Cron("* * * * *")})
		r.put(chronos.Job{ID: "queue"})
		r.put(chronos.Job{ID: "digest"})
		for group, at := range map[string]string{"ann": "0 9 * * *", "bob": "0 7 * * *", "cy": "0 8 * * *"} {
			_, err := r.s.Schedule(t.Context(), "digest", group, chronos.Cron(at), nil)
			equal(t, "error", err, nil)
		}
		for i := range 3 * maxFold {
			r.put(chronos.Job{ID: fmt.Sprint("customer/", i), Handler: "fails", Schedule: chronos.Cron("@yearly")})
		}
		r.pass(9 * time.Minute)
		r.enqueue("report", 20, chronos.TriggerRequest{At: epoch.Add(time.Hour)})

		questions := 0
		counting := r.as(allowing(func(Access) bool { questions++; return true }))
		got := decode[apijson.ScheduledJobs](counting.get(base + "/jobs:scheduled").want(http.StatusOK))
		equal(t, "kinds", fmt.Sprint(got.Kinds), "map[ok:2]")
		equal(t, "only a part of the large kind is read", questions < 2*maxFold, true)
		digest, report := got.Items[0], got.Items[1]
		equal(t, "digest", [3]any{digest.Schedules, digest.NextDue, digest.NextIsBound}, [3]any{3, epoch.Add(7 * time.Hour), false})
		equal(t, "next report", report.NextDue, epoch.Add(10*time.Minute))
		equal(t, "runs", [3]any{len(report.Runs), report.Runs[0].Due, report.Runs[0].Status}, [3]any{shownRuns, epoch.Add(9 * time.Minute), chronos.StatusSucceeded})

		got = decode[apijson.ScheduledJobs](r.get(base + "/jobs:scheduled?limit=2&first=report&first=gone&first=queue&first=customer/99").want(http.StatusOK))
		equal(t, "with first", fmt.Sprintln(len(got.Items), got.Items[0].ID, got.Items[1].ID, got.Kinds), "2 report customer/99 map[fails:1 ok:2]\n")
		r.get(base+"/jobs:scheduled?first=report"+strings.Repeat("&first=report", maxFirst)).problem(http.StatusBadRequest, codeInvalid, "first")
	})
}
