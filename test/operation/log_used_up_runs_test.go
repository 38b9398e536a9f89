package operation

import (
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const usedUpRuns = "Schedule has changed the payload of a group that has used up MaxRuns"

func TestLogWarnsOfANewPayloadBeyondMaxRuns(t *testing.T) {
	t.Parallel()
	hourly := chronos.Cron("0 * * * *")
	schedule := func(r *rig.Node, group string, s chronos.Schedule, payload string) {
		_, err := r.Schedule(r.Ctx, "job", group, s, []byte(payload))
		r.Must(err)
	}
	edit := func(s chronos.Schedule, payload string) func(*rig.Node) {
		return func(r *rig.Node) { schedule(r, "ada", s, payload) }
	}
	berlin := hourly.In(rig.Zone("Europe/Berlin"))
	for name, c := range map[string]struct {
		at        string
		change    func(*rig.Node)
		warns     bool
		runsAfter int
	}{
		"Schedule": {"02:30:00", func(r *rig.Node) { schedule(r, "ada", hourly, "invoice 2") }, true, 0},
		"ScheduleAll": {"02:30:00", func(r *rig.Node) {
			_, err := r.ScheduleAll(r.Ctx, "job", []chronos.GroupSchedule[[]byte]{
				{Group: "new", Schedule: hourly, Payload: []byte("invoice 3")}, {Group: "ada", Schedule: hourly, Payload: []byte("invoice 2")},
			})
			r.Must(err)
		}, true, 2},
		"with an actor": {"02:30:00", func(r *rig.Node) {
			_, err := r.Schedule(chronos.WithActor(r.Ctx, "support"), "job", "ada", hourly, nil)
			r.Must(err)
		}, true, 0},
		"twice": {"02:30:00", func(r *rig.Node) {
			schedule(r, "ada", hourly, "invoice 2")
			schedule(r, "ada", hourly, "invoice 3")
		}, true, 0},
		"the advice": {"02:30:00", func(r *rig.Node) {
			r.Must(r.Unschedule(r.Ctx, "job", "ada"))
			schedule(r, "ada", hourly, "invoice 2")
		}, false, 2},
		"another zone":   {"02:30:00", edit(berlin, "invoice 2"), true, 0},
		"an earlier end": {"02:30:00", edit(hourly.Until(rig.At("20:00:00")), "invoice 2"), true, 0},
		"an earlier end, during a pause": {"02:30:00", func(r *rig.Node) {
			r.Must(r.Pause(r.Ctx, "job", ""))
			schedule(r, "ada", hourly.Until(rig.At("20:00:00")), "invoice 2")
		}, true, 0},
		"another zone, the same payload":  {"02:30:00", edit(berlin, "invoice 1"), false, 0},
		"an end that has passed":          {"02:30:00", edit(hourly.Until(rig.At("02:15:00")), "canceled"), false, 0},
		"an end before the next due time": {"02:30:00", edit(hourly.Until(rig.At("02:45:00")), "canceled"), false, 0},
		"another group":                   {"02:30:00", func(r *rig.Node) { schedule(r, "ada/2", hourly, "invoice 2") }, false, 2},
		"the same payload":                {"02:30:00", func(r *rig.Node) { schedule(r, "ada", hourly, "invoice 1") }, false, 0},
		"a run is left":                   {"01:30:00", func(r *rig.Node) { schedule(r, "ada", hourly, "invoice 2") }, false, 1},
		"other times, a finding's job":    {"02:30:00", func(r *rig.Node) { schedule(r, "ada", chronos.Cron("5 * * * *"), "invoice 2") }, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var book logbook
			rig.PassesDays(t)
			rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{MaxRuns: 2})
				r.Start()
				schedule(r, "ada", hourly, "invoice 1")
				r.AdvanceTo(c.at)
				r.ForgetCalls()
				c.change(r)
				r.AdvanceTo("06:30:00")
				if got := len(r.Calls()); got != c.runsAfter {
					t.Errorf("%d runs follow, want %d", got, c.runsAfter)
				}
				var want []string
				if c.warns {
					want = append(want, "WARN "+usedUpRuns+"; the group gets no further due time group=ada job=job max_runs=2")
				}
				wantLines(t, book.about(usedUpRuns), want...)
			})
		})
	}
}
