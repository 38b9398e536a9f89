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
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	inBerlin     = "CRON_TZ=Europe/Berlin "
	previewOfAnn = base + "/schedules:preview?job=digest&group=ann"
)

func (r *rig) reschedule(text string) apijson.Rescheduled {
	r.t.Helper()
	return decode[apijson.Rescheduled](r.call("POST", digestPath+":reschedule", apijson.Reschedule{Group: "ann", Schedule: text}).want(http.StatusOK))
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
			{"0 9 * * *; until=2050-01-01; jitter=1s", "0 10 * * *", "0 10 * * *; until=2050-01-01", "jitter=1s"},
		} {
			r.schedule("ann", c.old, "news")
			preview := decode[apijson.SchedulePreview](r.call("POST", previewOfAnn, apijson.Schedule{Schedule: c.text}).want(http.StatusOK))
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
		daily := apijson.Reschedule{Group: "ann", Schedule: inBerlin + "@daily"}
		r.call("POST", path, daily).want(http.StatusNotFound)
		r.schedule("ann", inBerlin+"0 9 * * * | 0 5 * * *", "news")
		for _, text := range []string{"", "soon", "0 10 * * *", inBerlin + "@at 1990-01-01T00:00:00Z"} {
			r.call("POST", path, apijson.Reschedule{Group: "ann", Schedule: text}).problem(http.StatusBadRequest, codeInvalid, "schedule")
		}
		r.as(allowing(func(a Access) bool { return a.Action == ActionRead })).call("POST", path, daily).want(http.StatusForbidden)
		blind := r.as(allowing(func(a Access) bool { return a.Action == ActionTrigger || a.Job == "" }))
		blind.call("POST", previewOfAnn, apijson.Schedule{Schedule: "@daily"}).want(http.StatusForbidden)
		got := blind.reschedule(daily.Schedule)
		equal(t, "shown to a caller who may not read", got.Former+got.Schedule+got.InWords, "")
	})
}

func TestChangesShowTheOldSchedule(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		listed := func() string {
			var all []string
			for _, c := range decode[apijson.NotableChanges](r.get(base + "/changes:notable?kind=group.scheduled")).Items {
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
			duringEdit("@weekly", func() { r.call("POST", digestPath+":unschedule", apijson.Group{Group: "ann"}) })
			r.get(digestPath + ":schedule?group=ann").want(http.StatusNotFound)
		}
	})
}

func TestRescheduleKeepsTheDays(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		const days = "; until=2050-01-01; short=last; except=12-31"
		const quarterly = "; every=3 months from 2000-01-01; business-day=2; holidays=01-01"
		const refused = ""
		const inAuckland = "CRON_TZ=Pacific/Auckland "
		for _, c := range []struct{ old, text, drop, want string }{
			{"0 12 31 * *" + days, "0 9 31 * *", "", "0 9 31 * *" + days},
			{"0 12 31 * *" + days, "0 9 1 * * | 0 9 2 * *", "", "0 9 1 * *" + days + " | 0 9 2 * *" + days},
			{"0 12 31 * *" + days, "0 9 31 * *", "until except", "0 9 31 * *; short=last"},
			{"0 12 31 * *" + days, "0 9 31 * *; until=2040-01-01T00:00:00Z; short=skip", "", "0 9 31 * *; until=2040-01-01T00:00:00Z; except=12-31"},
			{"0 12 31 * *" + days, "@every 1h", "", "@every 1h0m0s; until=2050-01-01; except=12-31"},
			{"0 12 31 * *" + days, "@after 1h", "", refused},
			{"0 12 31 * *" + days, "0 9 31 * *", "end", refused},
			{"0 12 31 * *" + days, "0 9 31 * *" + days, "until", refused},
			{"0 12 * * *" + quarterly, "0 9 * * *", "", "0 9 * * *" + quarterly},
			{"0 12 1 * *; until=1999-01-01", "0 9 1 * *", "", "0 9 1 * *; until=1999-01-01"},
			{"0 12 1 * *; until=2050-01-01 | 0 12 2 * *", "0 9 1 * *", "", refused},
			{"0 12 1 * *; until=2050-01-01 | 0 12 2 * *", "0 9 1 * *; until=2050-01-01 | 0 9 2 * *", "", "0 9 1 * *; until=2050-01-01 | 0 9 2 * *"},
			{"0 12 1 * *; until=2050-01-01 | 0 12 2 * *; until=2051-01-01", "0 9 1 * *; until=2050-01-01 | 0 9 2 * *", "", refused},
			// The run of a bound's day stays on its side of the bound.
			{"0 12 1 * *; until=2050-03-01T11:59:59Z", "0 9 1 * *", "", "0 9 1 * *; until=2050-02-28T23:59:59Z"},
			{inBerlin + "0 12 1 * *; until=2050-03-01T10:59:59Z", "0 9 1 * *", "", inBerlin + "0 9 1 * *; until=2050-02-28T22:59:59Z"},
			{"0 12 1 * *; until=2050-03-01T11:59:59Z", "0 15 1 * *", "", "0 15 1 * *; until=2050-03-01T11:59:59Z"},
			{"0 12 2 * *; until=2050-03-01T11:59:59Z", "0 9 1 * *", "", "0 9 1 * *; until=2050-03-01T11:59:59Z"},
			{"0 12 1 * *; until=2050-03-01T12:00:00Z", "0 9 1 * *", "", "0 9 1 * *; until=2050-03-01T12:00:00Z"},
			{"0 12 1 * *; from=2050-03-01T12:00:00Z", "0 9 1 * *", "", "0 9 1 * *; from=2050-03-01T00:00:00Z"},
			{"0 12 1 * *; from=2000-02-01; until=2000-02-01T11:59:59Z", "0 9 1 2 *", "", "0 9 1 2 *; until=2000-01-31T23:59:59Z"},
			{"0 9 1 * *; until=2050-03-01T09:00:00Z", "0 12 1 * *", "", "0 12 1 * *; until=2050-03-01T23:59:59Z"},
			{"0 9 1 * *; from=2050-03-01T09:00:01Z", "0 12 1 * *", "", "0 12 1 * *; from=2050-03-02T00:00:00Z"},
			{"0 12 1 * *; until=2050-03-01T11:59:59Z", inAuckland + "0 9 1 * *", "", inAuckland + "0 9 1 * *; until=2050-02-28T10:59:59Z"},
			{"0 12 1 * *; until=2050-02-28T23:59:59Z", inAuckland + "0 9 1 * *", "", inAuckland + "0 9 1 * *; until=2050-02-28T10:59:59Z"},
			{inAuckland + "0 20 1 * *; until=2050-03-01T11:00:00Z", "CRON_TZ=UTC 0 20 1 * *", "", "0 20 1 * *; until=2050-03-01T23:59:59Z"},
			{"0 9,18 * * *; until=2050-03-01T15:30:00Z", "0 16 * * *", "", "0 16 * * *; until=2050-03-01T15:30:00Z"}, // the day has runs on both sides
			{"@after 1h; until=2050-03-01T00:30:00Z", "0 0 * * *", "", "0 0 * * *; until=2050-03-01T00:30:00Z"},      // a delay has no days
			{"0 12,18 1 * *; until=2050-03-01T11:59:59Z", "0 9,18 1 * *", "", "0 9,18 1 * *; until=2050-02-28T23:59:59Z"},
			{"0 6,9 1 * *; until=2050-03-01T09:00:00Z", "0 6,12 1 * *", "", "0 6,12 1 * *; until=2050-03-01T23:59:59Z"},
			{"0 9 1 * *; until=2050-03-01T12:00:00Z", "0 9,18 1 * *", "", "0 9,18 1 * *; until=2050-03-01T12:00:00Z"}, // an added run is no moved one
			{"0 18 1 * *; from=2050-03-01T12:00:00Z", "0 9,18 1 * *", "", "0 9,18 1 * *; from=2050-03-01T12:00:00Z"},
			{"0 12 1 * *; until=2050-03-01T11:59:59Z", "0 9,12 1 * *", "", "0 9,12 1 * *; until=2050-02-28T23:59:59Z"},
			{"0 9 1 * *; from=2050-03-01T12:00:00Z", "0 9,18 1 * *", "", "0 9,18 1 * *; from=2050-03-02T00:00:00Z"},
			{"0 23 * * *; until=2000-01-01T22:59:59Z", inBerlin + "0 22 * * *", "", inBerlin + "0 22 * * *; until=1999-12-31T23:00:00Z"}, // that bill stays due
			{"0 23 * * *; until=2050-01-01T22:59:59Z", inBerlin + "0 22 * * *", "", inBerlin + "0 22 * * *; until=2049-12-31T22:59:59Z"},
			{"0 12 1 * *; until=2050-03-01T11:59:59Z", "0 9 * * *", "", "0 9 * * *; until=2050-02-28T23:59:59Z"},
			{"0 12 1 * *", "0 9 1 * *; from=2051-01-01; until=2050-01-01", "", refused},
			{"0 9 1 * *; until=1999-03-01T09:30:00Z", "0 12 1 * *", "", "0 12 1 * *; until=1999-03-01T09:30:00Z"}, // the bill has been sent
			{"0 12 1 * *", "0 9 1 * *; until=2050-03-01T11:59:59Z", "", "0 9 1 * *; until=2050-03-01T11:59:59Z"},
		} {
			_, err := r.s.Schedule(t.Context(), "digest", "ann", chronos.Cron(c.old), nil)
			equal(t, "error", err, nil)
			drop := strings.Fields(c.drop)
			preview := r.call("POST", strings.Join(append([]string{previewOfAnn}, drop...), "&drop="), apijson.Schedule{Schedule: c.text})
			edit := r.call("POST", digestPath+":reschedule", apijson.Reschedule{Group: "ann", Schedule: c.text, Drop: drop})
			if c.want == refused {
				preview.want(http.StatusBadRequest)
				edit.want(http.StatusBadRequest)
				continue
			}
			equal(t, "preview of "+c.text, decode[apijson.SchedulePreview](preview.want(http.StatusOK)).Schedule, c.want)
			equal(t, c.text, decode[apijson.Rescheduled](edit.want(http.StatusOK)).Schedule, c.want)
		}
	})
}

func TestRescheduleRevivesNoHashedBill(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		for _, group := range []string{"ann", "bob", "cy", "dee"} {
			for _, c := range [][2]string{{"H H 2 * *", "0 7 2 * *"}, {"0 7 2 * *", "H H 2 * *"}, {"0 4 2 * *", "H H 2 * *"}} {
				end := r.schedule(group, c[0], "").NextDue.Add(-time.Second)
				r.schedule(group, chronos.Cron(c[0]).Until(end).String(), "")
				preview := r.call("POST", strings.Replace(previewOfAnn, "ann", group, 1), apijson.Schedule{Schedule: c[1]})
				edit := r.call("POST", digestPath+":reschedule", apijson.Reschedule{Group: group, Schedule: c[1]})
				got := decode[apijson.Rescheduled](edit.want(http.StatusOK))
				equal(t, "next of "+got.Schedule, got.NextDue, time.Time{})
				equal(t, "preview", decode[apijson.SchedulePreview](preview.want(http.StatusOK)).Schedule, got.Schedule)
			}
		}
	})
}
