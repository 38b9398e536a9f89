package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

const digestPath = base + "/jobs/digest"

func (r *rig) schedule(group, schedule, payload string) apijson.Scheduled {
	r.t.Helper()
	body := apijson.ScheduleGroup{Group: group, Schedule: schedule, Payload: &payload}
	return decode[apijson.Scheduled](r.call("POST", digestPath+":schedule", body).want(http.StatusOK))
}

func TestSchedulesOfGroupsWithAnyName(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		groups := []string{" ", "..", "100%2F;&", "a/../b:schedule", "ann+x@example.com"}
		for _, group := range groups {
			equal(t, "next", r.schedule(group, "* * * * *", group).NextDue, epoch.Add(time.Minute))
		}
		r.pass(90 * time.Second)
		equal(t, "count", decode[apijson.Job](r.get(digestPath)).State.Schedules, len(groups))
		r.call("DELETE", digestPath, nil).problem(http.StatusConflict, codeConflict, "")
		cursor := ""
		for _, group := range groups {
			page := decode[apijson.GroupSchedules](r.get(digestPath + ":schedules?limit=1&cursor=" + url.QueryEscape(cursor)))
			equal(t, "listed", page.Items[0].Group, group)
			cursor = page.NextCursor
		}
		equal(t, "last cursor", cursor, "")
		for _, group := range groups {
			path := digestPath + ":schedule?group=" + url.QueryEscape(group)
			equal(t, "output", *decode[apijson.GroupSchedule](r.get(path)).Last.Output, "got "+group)
			r.call("POST", digestPath+":unschedule", apijson.Group{Group: group}).want(http.StatusNoContent)
			r.get(path).want(http.StatusNotFound)
		}
	})
}

func TestCustomerLeavesBeforeThePlanBegins(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		start := epoch.Add(time.Hour)
		plan := chronos.Every(time.Hour).StartingAt(start)
		canceled := plan.Until(start.Add(-time.Second)).String()
		equal(t, "next", r.schedule("ann", plan.String(), "").NextDue, start)
		equal(t, "next after leaving", r.schedule("ann", canceled, "").NextDue, time.Time{})
		r.call("POST", digestPath+":schedule-all", apijson.ScheduleAll{Schedules: []apijson.ScheduleGroup{{Group: "bob", Schedule: canceled}}}).want(http.StatusOK)
	})
}

func TestWrongSchedulesOfGroups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.get(digestPath + ":schedules").want(http.StatusNotFound)
		r.call("POST", digestPath+":schedule", `{"group": "a", "schedule": "@daily"}`).want(http.StatusNotFound)
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		r.get(digestPath+":schedule").problem(http.StatusBadRequest, codeInvalid, "group")
		r.call("POST", digestPath+":unschedule", `{}`).problem(http.StatusBadRequest, codeInvalid, "group")
		for second, field := range map[string]string{
			`{"group": "a", "schedule": "@daily"}`:     "group",
			`{"group": "b"}`:                           "schedule",
			`{"group": "b", "schedule": "soon"}`:       "schedules[1].schedule",
			`{"group": "b", "schedule": "0 0 30 2 *"}`: "schedules[1].schedule",
		} {
			r.call("POST", digestPath+":schedule-all", `{"schedules": [{"group": "a", "schedule": "@daily"}, `+second+`]}`).problem(http.StatusBadRequest, codeInvalid, field)
		}
		equal(t, "stored", decode[apijson.Job](r.get(digestPath)).State.Schedules, 0)
	})
}

func TestPayloadsOfSchedules(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		for i := range 9 {
			r.schedule(fmt.Sprint(i), "@daily", strings.Repeat("x", pageBytes/8))
		}
		check := func(r *rig, query string, shown bool, pageSize int) {
			t.Helper()
			page := decode[apijson.GroupSchedules](r.get(digestPath + ":schedules?" + query))
			equal(t, "page", len(page.Items), pageSize)
			for _, g := range append(page.Items, decode[apijson.GroupSchedule](r.get(digestPath+":schedule?group=0&"+query))) {
				equal(t, "shown", g.Payload != nil, shown)
				equal(t, "hidden", g.PayloadHidden, !shown)
			}
		}
		check(r, "payloads=true", false, 9)
		r.h.config.AllowPayloads = true
		check(r, "payloads=true", true, 8)
		check(r, "", false, 9)
		check(r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Action != ActionRead {
				return "", errors.New("only reads")
			}
			return "bob", nil
		}), "payloads=true", false, 9)
	})
}

func TestWeekAheadHasSchedulesOfGroups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		r.schedule("ann", "0 9 * * *", "")
		r.schedule("bob", "0 9 * * MON", "")
		r.schedule("eager", "@every 1s", "")
		week := decode[apijson.Simulation](r.call("POST", base+"/simulate", `{"skip_frequent": true}`))
		equal(t, "week", fmt.Sprint(week.Total, week.Busiest[0].Count, week.FrequentSchedules, week.Complete, week.Sampled), "8 2 1 true false")
		equal(t, "fifth due time", week.Jobs[0].First[4], epoch.Add((4*24+9)*time.Hour))

		const draft = `{"skip_frequent": true, "drafts": [{"id": "digest", "definition": {"handler": "ok", "max_runs": 2}}]}`
		equal(t, "draft", decode[apijson.Simulation](r.call("POST", base+"/simulate", draft)).Total, 3)
		restricted := r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job != "" {
				return "", errors.New("not yours")
			}
			return "eve", nil
		})
		equal(t, "draft of a caller without access", decode[apijson.Simulation](restricted.call("POST", base+"/simulate", draft)).Total, 0)

		many := apijson.ScheduleAll{Schedules: []apijson.ScheduleGroup{{Group: "ann", Schedule: "0 9 * * MON"}, {Group: "eager", Schedule: "0 9 * * MON"}}}
		for i := range 5000 {
			many.Schedules = append(many.Schedules, apijson.ScheduleGroup{Group: fmt.Sprint(i), Schedule: "0 9 * * MON"})
		}
		equal(t, "changed", decode[apijson.ScheduledAll](r.call("POST", digestPath+":schedule-all", many)).Changed, 5002)
		week = decode[apijson.Simulation](r.call("POST", base+"/simulate", nil))
		equal(t, "estimate", fmt.Sprint(week.Total, week.Busiest[0].Count, len(week.Cut), week.Complete, week.Sampled), "5003 5003 1 false true")
	})
}

func TestEndGroupNeedsTheActionsOfItsParts(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "digest", Handler: "ok"})
		r.schedule("ann", "@daily", "news")
		const path = digestPath + ":end-group"
		parts := map[Action]bool{ActionCancel: true, ActionRedrive: true, ActionResume: true}
		for lacking := range parts {
			r.as(allowing(func(a Access) bool { return a.Action != lacking })).call("POST", path, apijson.Group{Group: "ann"}).want(http.StatusForbidden)
		}
		r.call("POST", path, `{}`).problem(http.StatusBadRequest, codeInvalid, "group")
		equal(t, "payload after the refusals", r.payloadOfAnn(), "news")
		r.as(allowing(func(a Access) bool { return parts[a.Action] && a.Job == "digest" })).call("POST", path, apijson.Group{Group: "ann"}).want(http.StatusNoContent)
		r.call("GET", digestPath+":schedule?group=ann", nil).want(http.StatusNotFound)
		for kind, want := range map[string]int{"group.unscheduled": 1, "group.paused": 0, "group.resumed": 0} {
			equal(t, kind, len(decode[apijson.NotableChanges](r.get(base+"/changes:notable?kind="+kind)).Items), want)
		}
	})
}

func TestScheduleAllParsesASharedTextOnce(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const n = 50
		beyondGo := func(job, text string) float64 {
			r.put(chronos.Job{ID: job})
			var body apijson.ScheduleAll
			var all []chronos.GroupSchedule[[]byte]
			schedule := chronos.Cron(text)
			for i := range n {
				body.Schedules = append(body.Schedules, apijson.ScheduleGroup{Group: fmt.Sprint(i), Schedule: text})
				all = append(all, chronos.GroupSchedule[[]byte]{Group: fmt.Sprint(i), Schedule: schedule})
			}
			overHTTP := testing.AllocsPerRun(5, func() { r.call("POST", base+"/jobs/"+job+":schedule-all", body).want(http.StatusOK) })
			return overHTTP - testing.AllocsPerRun(5, func() {
				_, err := r.s.ScheduleAll(t.Context(), job, all)
				equal(t, "error", err, nil)
			})
		}
		plain, wordy := beyondGo("plain", "@every 24h"), beyondGo("wordy", "CRON_TZ=Europe/Berlin 0 9,12,15 1-7 JAN,JUL MON")
		if wordy-plain > 20*n {
			t.Errorf("the API adds %v allocations for a plain schedule, and %v for a wordy one", plain, wordy)
		}
	})
}
