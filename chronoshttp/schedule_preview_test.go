package chronoshttp

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestPreviewSchedule(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		ask := func(text string) *reply {
			return r.call("POST", base+"/schedules:preview?job=a&limit=3", apijson.Schedule{Schedule: text})
		}
		preview := func(text string) apijson.SchedulePreview {
			return decode[apijson.SchedulePreview](ask(text).want(http.StatusOK))
		}
		for _, text := range []string{"CRON_TZ=Europe/Berlin 0 9 * * MON-FRI", "H H * * *", "@every 90s", "@at 2000-02-01T00:00:00Z", "@after 5m"} {
			got := preview(text)
			r.put(chronos.Job{ID: "a", Schedule: chronos.Cron(text)})
			job, next := decode[apijson.Job](r.get(base+"/jobs/a")), decode[apijson.Next](r.get(base+"/jobs/a:next?limit=3"))
			if got.InWords != job.InWords || got.Schedule != job.Definition.Schedule || !slices.EqualFunc(got.Next, next.Items, time.Time.Equal) || got.Warnings != nil || got.Estimated != (text == "@after 5m") {
				t.Errorf("%s: the preview is %+v, and the job %q, %v", text, got, job.InWords, next)
			}
		}
		equal(t, "warnings", len(preview("* */5 * * *").Warnings), 1)
		equal(t, "due times of the past", len(preview("@at 1999-01-01T00:00:00Z").Next), 0)
		equal(t, "refused", preview("0 10 * * ? *").Refused != "", true)
		for _, text := range []string{"", "61 * * * *", "0 0 31 2 *", "CRON_TZ=Nowhere 0 9 * * *"} {
			ask(text).problem(http.StatusBadRequest, codeInvalid, "schedule")
		}
	})
}
