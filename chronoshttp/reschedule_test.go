package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	inBerlin     = "CRON_TZ=Europe/Berlin "
	previewOfAnn = base + "/schedules:preview?job=digest&group=ann"
)

func (r *rig) reschedule(text string) rescheduledJSON {
	r.t.Helper()
	return decode[rescheduledJSON](r.call("POST", digestPath+":reschedule", rescheduleJSON{Group: "ann", Schedule: text}).want(http.StatusOK))
}

func (r *rig) payloadOfAnn() string {
	r.t.Helper()
	g, err := r.s.ScheduleOf(r.t.Context(), "digest", "ann")
	equal(r.t, "error", err, nil)
	return string(g.Payload)
}

func TestRescheduleKeepsZoneAndPayload(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		const nine = inBerlin + "0 9 * * *"
		for _, c := range []struct{ old, text, want, dropped string }{
			{nine, "H H * * *", inBerlin + "H H * * *", ""},
			{nine, "CRON_TZ=UTC 0 10 * * *", "0 10 * * *", ""},
			{nine, "@every 2h", inBerlin + "@every 2h0m0s", ""},
			{nine, "@after 2h", inBerlin + "@after 2h0m0s", ""},
			{nine, "@at 2050-01-01T00:00:00Z", inBerlin + "@at 2050-01-01T00:00:00Z", ""},
			{nine + " | @at 2050-01-01T00:00:00Z", "0 10 * * *", inBerlin + "0 10 * * *", ""},
			{nine + " | 0 5 * * *", "TZ=Asia/Tokyo 0 10 * * *", "CRON_TZ=Asia/Tokyo 0 10 * * *", ""},
			{"0 9 * * *; until=2050-01-01; jitter=1s", "0 10 * * *; jitter=2s", "0 10 * * *; jitter=2s", "until=2050-01-01"},
		} {
			r.schedule("ann", c.old, "news")
			preview := decode[schedulePreviewJSON](r.call("POST", previewOfAnn, scheduleJSON{c.text}).want(http.StatusOK))
			got := r.reschedule(c.text)
			equal(t, c.text, [3]string{got.Former, got.Schedule, strings.Join(got.Dropped, " ")}, [3]string{c.old, c.want, c.dropped})
			equal(t, "preview", fmt.Sprint(preview.Schedule, preview.Next[0], preview.Dropped), fmt.Sprint(got.Schedule, got.NextDue, got.Dropped))
			equal(t, "payload", r.payloadOfAnn(), "news")
		}
		r.schedule("ann", nine, "news")
		r.call("POST", digestPath+":schedule", `{"group": "ann", "schedule": "0 8 * * *"}`).want(http.StatusOK)
		equal(t, "payload after :schedule", r.payloadOfAnn(), "")
		equal(t, "zone after :schedule", r.reschedule("@daily").Former, "0 8 * * *")
	})
}

func TestRescheduleRefuses(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		const path = digestPath + ":reschedule"
		daily := rescheduleJSON{Group: "ann", Schedule: inBerlin + "@daily"}
		r.call("POST", path, daily).want(http.StatusNotFound)
		r.schedule("ann", inBerlin+"0 9 * * * | 0 5 * * *", "news")
		for _, text := range []string{"", "soon", "0 10 * * *", inBerlin + "@at 1990-01-01T00:00:00Z"} {
			r.call("POST", path, rescheduleJSON{Group: "ann", Schedule: text}).problem(http.StatusBadRequest, codeInvalid, "schedule")
		}
		r.as(allowing(func(a Access) bool { return a.Action == ActionRead })).call("POST", path, daily).want(http.StatusForbidden)
		blind := r.as(allowing(func(a Access) bool { return a.Action == ActionTrigger || a.Job == "" }))
		blind.call("POST", previewOfAnn, scheduleJSON{"@daily"}).want(http.StatusForbidden)
		got := blind.reschedule(daily.Schedule)
		equal(t, "shown to a caller who may not read", got.Former+got.Schedule+got.InWords, "")
	})
}

func TestChangesShowTheOldSchedule(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		listed := func() string {
			var all []string
			for _, c := range decode[notableChangesJSON](r.get(base + "/changes:notable?kind=group.scheduled")).Items {
				all = append(all, c.Selection)
			}
			return strings.Join(all, "|")
		}
		for i := range 20 { // a program's routine
			r.schedule("ann", fmt.Sprint(i, " 9 * * *"), "news")
			r.pass(time.Second)
		}
		r.reschedule("0 10 * * *")
		r.reschedule("0 10 * * *")
		equal(t, "changes", listed(), `was "19 9 * * *", set to "0 10 * * *"|was "0 9 * * *", set to "1 9 * * *"|`)
		_, err := r.s.Erase(t.Context(), "ann")
		equal(t, "error", err, nil)
		equal(t, "after Erase", listed(), "||")
	})
}

func TestRescheduleKeepsTheLevel(t *testing.T) {
	upgraded(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		r.schedule("ann", "@daily", "news")
		r.reschedule("@hourly")
		equal(t, "payload", r.payloadOfAnn(), "news")
		equal(t, "level", r.s.Status().Level, 7)
		changes := decode[notableChangesJSON](r.get(base + "/changes:notable"))
		equal(t, "change", changes.Items[0].Selection, `was "@daily", set to "@hourly"`)
	})
}

func TestRescheduleUndoesNoConcurrentChange(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		duringEdit := func(text string, change func()) {
			var editing sync.WaitGroup
			editing.Go(func() {
				if _, err := bridge.Of(r.s).Reschedule(t.Context(), "digest", "ann", text, nil); err != nil && !errors.Is(err, chronos.ErrNotFound) {
					t.Error(err)
				}
			})
			change()
			editing.Wait()
		}
		for range 30 {
			r.schedule("ann", "@daily", "old")
			duringEdit("@hourly", func() { r.schedule("ann", "@daily", "new") })
			equal(t, "payload", r.payloadOfAnn(), "new")
			duringEdit("@weekly", func() { r.call("POST", digestPath+":unschedule", groupJSON{"ann"}) })
			r.get(digestPath + ":schedule?group=ann").want(http.StatusNotFound)
		}
	})
}
