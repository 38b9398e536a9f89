package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var eachMinute = chronos.Cron("* * * * *")

// customers is a scheduler whose job "job" has groups with schedules.
type customers struct{ *rig.Node }

// withCustomers runs a parallel test with a running scheduler that has a job and its handler.
func withCustomers(t *testing.T, job chronos.Job, h chronos.Handler, test func(r customers)) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{DrainTimeout: time.Millisecond}, func(r *rig.Node) {
		r.MustPut(job)
		r.MustHandle(h)
		r.Start()
		test(customers{r})
	})
}

// schedule gives groups a schedule, with their names as payloads.
func (r customers) schedule(schedule chronos.Schedule, groups ...string) (changed int) {
	r.T.Helper()
	var all []chronos.GroupSchedule[[]byte]
	for _, group := range groups {
		all = append(all, chronos.GroupSchedule[[]byte]{Group: group, Schedule: schedule, Payload: []byte(group)})
	}
	changed, err := r.ScheduleAll(r.Ctx, "job", all)
	r.Must(err)
	return changed
}

func (r customers) read(group string) chronos.GroupSchedule[[]byte] {
	r.T.Helper()
	g, err := r.ScheduleOf(r.Ctx, "job", group)
	r.Must(err)
	return g
}

// wantRecords compares the executions of a group, oldest first.
func (r customers) wantRecords(group string, want ...string) {
	r.T.Helper()
	var got []string
	for x, err := range r.Executions(r.Ctx, chronos.Query{Job: "job", Group: group}) {
		r.Must(err)
		got = slices.Insert(got, 0, rig.RecordText(x))
	}
	rig.WantSame(r.T, "group "+group, got, want)
}

// wantCalls compares the time and payload of the handler's calls since the last comparison.
func (r customers) wantCalls(want ...string) {
	r.T.Helper()
	var got []string
	for i, x := range r.Calls() {
		got = append(got, rig.ClockText(r.CallTimes()[i])+" "+string(x.Payload))
	}
	r.ForgetCalls()
	slices.Sort(got)
	rig.WantSame(r.T, "calls", got, want)
}

func customerNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("customer/%04d", i))
	}
	return names
}

func failFirstAttempt(_ context.Context, x chronos.Execution) error {
	if x.Attempt == 1 {
		return chronos.RetryAfter(10*time.Second, rig.ErrBoom)
	}
	return nil
}

func TestGroupSchedulesShareTheCurrentLimit(t *testing.T) {
	withCustomers(t, chronos.Job{Parallel: 1}, rig.Busy(time.Second), func(r customers) {
		r.schedule(eachMinute, "a", "b", "c")
		r.AdvanceTo("00:01:30")
		r.MustPut(chronos.Job{Parallel: 2})
		r.AdvanceTo("00:02:30")
		r.WantStarts("00:01:00 00:01:01 00:01:02 00:02:00 00:02:00 00:02:01")
		r.wantRecords("c", "00:01:00 succeeded", "00:02:00 succeeded")
	})
}

func TestGroupScheduleRetriesWithTheNewestPayload(t *testing.T) {
	withCustomers(t, chronos.Job{}, failFirstAttempt, func(r customers) {
		r.schedule(eachMinute, "a")
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}, Payload: []byte("of the job")})
		r.AdvanceTo("00:01:05")
		r.Must(errOf(r.Schedule(r.Ctx, "job", "a", eachMinute, nil)))
		r.AdvanceTo("00:01:30")
		r.wantCalls("00:01:00 a", "00:01:10 of the job")
	})
}

func TestGroupSchedulesOverlapByThemselves(t *testing.T) {
	job := chronos.Job{Schedule: chronos.After(70 * time.Second), Payload: []byte("own")}
	withCustomers(t, job, rig.Busy(90*time.Second), func(r customers) {
		r.schedule(eachMinute, "a")
		r.schedule(chronos.Cron("2 * * * *"), "b")
		r.AdvanceTo("00:03:55")
		r.wantCalls("00:01:00 a", "00:01:10 own", "00:02:00 b", "00:03:00 a", "00:03:50 own")
	})
}

func TestGroupSchedulesSpread(t *testing.T) {
	for name, schedule := range map[string]chronos.Schedule{"H": chronos.Cron("H 1 * * * *"), "jitter": chronos.Cron("1 * * * *").Jitter(time.Minute)} {
		t.Run(name, func(t *testing.T) {
			withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
				names := customerNames(10)
				r.schedule(schedule, names...)
				g := r.read(names[0])
				if next, _ := g.Schedule.Next(time.Now()); !next.Equal(g.NextDue) || r.schedule(g.Schedule, g.Group) != 0 {
					r.T.Errorf("%q is due at %v, and is not what the group has: %v", g.Schedule, next, g.NextDue)
				}
				r.AdvanceTo("00:02:00")
				if starts := r.CallTimes(); len(starts) != 10 || len(slices.Compact(starts)) < 7 {
					r.T.Errorf("starts: %s", r.StartText())
				}
			})
		})
	}
}

func TestGroupScheduleDuringItsJitter(t *testing.T) {
	outage := func(r customers) {
		r.StopFor(5 * time.Minute)
		r.MustHandle(rig.Succeed)
		r.Start()
	}
	for name, c := range map[string]struct {
		misfire chronos.Misfire
		act     func(r customers)
		want    string
	}{
		"outage":         {"", outage, "00:01:00 succeeded"},
		"skipped outage": {chronos.MisfireSkip, outage, "00:01:00 missed(catch_up)"},
		"pause":          {"", func(r customers) { r.Must(r.Pause(r.Ctx, "job", "")) }, "00:01:00 pending[paused]"},
		"group's pause":  {"", func(r customers) { r.Must(r.PauseGroup(r.Ctx, "job", "a", "")) }, "00:01:00 pending[paused]"},
		"unschedule":     {"", func(r customers) { r.Must(r.Unschedule(r.Ctx, "job", "a")) }, "00:01:00 canceled(request)"},
		"cancel":         {"", func(r customers) { r.Must(errOf(r.CancelGroup(r.Ctx, "job", "a"))) }, "00:01:00 canceled(request)"},
		"trigger": {
			"", func(r customers) { r.MustTrigger("job", chronos.TriggerRequest{Group: "a"}) },
			"00:01:00 succeeded, trigger 00:01:01 succeeded",
		},
		"replace": {
			"", func(r customers) { r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Replace: true}) },
			"00:01:00 succeeded, trigger 00:01:01 succeeded",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCustomers(t, chronos.Job{Misfire: c.misfire}, rig.Succeed, func(r customers) {
				r.schedule(chronos.Cron("1 * * * *").Jitter(3*time.Minute), "a")
				r.AdvanceTo("00:01:01")
				r.wantCalls()
				c.act(r)
				r.AdvanceTo("00:10:00")
				r.wantRecords("a", strings.Split(c.want, ", ")...)
			})
		})
	}
}

func TestGroupScheduleWritesNothingIfUnchanged(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(chronos.After(time.Minute), "a", "b")
		r.AdvanceTo("00:00:30")
		before := r.Status().AppliedIndex
		next, err := r.Schedule(r.Ctx, "job", "a", chronos.After(time.Minute), []byte("a"))
		r.Must(errors.Join(err, r.Unschedule(r.Ctx, "job", "absent")))
		if written := r.Status().AppliedIndex - before; written != 0 || !next.Equal(rig.At("00:01:00")) {
			r.T.Errorf("%d log entries; due at %v", written, next)
		}
		if changed := r.schedule(chronos.After(time.Minute), "a", "b", "c"); changed != 1 {
			r.T.Errorf("%d have changed", changed)
		}
	})
}

func TestGroupSchedulesWithAnyNameInPages(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		odd := []string{" ", "Ada+1@example.com", "a", "a:b/../c", "job", "~1", strings.Repeat("é", 128)}
		r.schedule(eachMinute, odd...)
		r.schedule(chronos.Cron("@daily"), customerNames(600)...)
		r.MustPut(chronos.Job{ID: "job2"})
		r.Must(errOf(r.Schedule(r.Ctx, "job2", "a", chronos.Cron("@daily"), nil)))
		r.AdvanceTo("00:01:30")
		for _, group := range odd {
			r.wantRecords(group, "00:01:00 succeeded")
		}
		var got []string
		for g, err := range r.Schedules(r.Ctx, "job", "a") {
			r.Must(err)
			got = append(got, string(g.Payload))
		}
		rig.WantSame(r.T, "list", got, slices.Concat(odd[3:4], customerNames(600), odd[4:]))
	})
}

func TestGroupSchedulesAreCheckedBeforeAnyIsStored(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		for field, wrong := range map[string][]chronos.GroupSchedule[[]byte]{
			"group":    {{}, {Group: "a"}, {Group: "b\x00c"}, {Group: "\xff"}, {Group: strings.Repeat("x", 257)}},
			"payload":  {{Group: "b", Schedule: eachMinute, Payload: make([]byte, 256<<10+1)}},
			"schedule": {{Group: "b"}, {Group: "b", Schedule: chronos.Cron("61 * * * *")}, {Group: "b", Schedule: chronos.At(rig.Epoch.Add(-time.Hour))}},
		} {
			for _, one := range wrong {
				rig.WantField(r.T, errOf(r.ScheduleAll(r.Ctx, "job", []chronos.GroupSchedule[[]byte]{{Group: "a", Schedule: eachMinute}, one})), field)
			}
		}
		rig.WantError(r.T, errOf(r.ScheduleOf(r.Ctx, "job", "a")), chronos.ErrNotFound)
		rig.WantError(r.T, errOf(r.Schedule(r.Ctx, "absent", "a", eachMinute, nil)), chronos.ErrNotFound)
		rig.WantError(r.T, r.Unschedule(r.Ctx, "absent", "a"), chronos.ErrNotFound)
	})
}

func TestTypedGroupScheduleBeforeRun(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Define(r.Scheduler, chronos.Job{ID: "job"}, func(context.Context, chronos.Execution, int) error { return nil })
		r.Must(errOf(job.Schedule(r.Ctx, "b", eachMinute, 47)))
		customers{r}.schedule(eachMinute, "a") // its payload is no number
		r.Start()
		r.AdvanceTo("00:01:50")
		var got []string
		for g, err := range job.Schedules(r.Ctx, "") {
			got = append(got, fmt.Sprintf("%s %d %v %v", g.Group, g.Payload, g.Last != nil && g.Last.Status == chronos.StatusSucceeded, errors.Is(err, chronos.ErrInvalid)))
		}
		rig.WantSame(r.T, "list", got, []string{"a 0 false true", "b 47 true false"})
	})
}

func TestGroupScheduleKeepsItsOwnPause(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.Must(r.PauseGroup(r.Ctx, "job", "a", ""))
		r.schedule(eachMinute, "a", "b")
		r.schedule(chronos.After(80*time.Second), "delay")
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At("00:03:00"), HoldAll: true}))
		r.AdvanceTo("00:03:30")
		if g := r.read("a"); !g.Paused || !g.NextDue.IsZero() || g.Last != nil {
			r.T.Errorf("%+v", g)
		}
		r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("00:04:30")
		r.wantRecords("a", "00:01:00-00:03:00 x3 skipped(paused)", "00:04:00 succeeded")
		r.wantRecords("b", "00:01:00-00:02:00 x2 skipped(paused)", "00:03:00 succeeded", "00:04:00 succeeded")
		if due := r.read("delay").Last.Due; !due.Equal(rig.At("00:04:20")) {
			r.T.Errorf("the delay has ended at %v", due)
		}
	})
}

func TestGroupScheduleEditedInAnOutageAfterItsPause(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(eachMinute, "a")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.StopFor(90 * time.Second)
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:02:30")
		if changed := r.schedule(chronos.Cron("*/2 * * * *"), "new", "a"); changed != 2 {
			r.T.Errorf("%d have changed", changed)
		}
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:03:30")
		r.wantRecords("a", "00:01:00 skipped(paused)", "00:02:00 succeeded")
	})
}

func TestGroupSchedulePausesUntilItsFailureIsRepaired(t *testing.T) {
	withCustomers(t, chronos.Job{PauseGroupOnFailure: true}, failFirstAttempt, func(r customers) {
		r.schedule(eachMinute, "a", "gone")
		r.AdvanceTo("00:02:30")
		if failures, err := r.UnrepairedFailures(r.Ctx, "job"); failures["job"].Count != 2 {
			r.T.Errorf("unrepaired: %v, %v", failures, err)
		}
		r.Must(r.Unschedule(r.Ctx, "job", "gone"))
		if n, err := r.RedriveAll(r.Ctx, chronos.Query{Job: "job"}); n != 1 || err != nil {
			r.T.Errorf("RedriveAll: %d, %v", n, err)
		}
		r.AdvanceTo("00:03:30")
		r.wantCalls("00:01:00 a", "00:01:00 gone", "00:02:30 a", "00:03:00 a")
	})
}

func TestGroupScheduleContinuesWhenMaxRunsIsRaised(t *testing.T) {
	withCustomers(t, chronos.Job{MaxRuns: 1, RemoveAfter: true}, rig.Succeed, func(r customers) {
		r.schedule(eachMinute, "a")
		r.schedule(chronos.After(time.Minute), "b")
		r.AdvanceTo("00:03:30")
		if next := r.read("a").NextDue; !next.IsZero() {
			r.T.Errorf("due at %v", next)
		}
		r.MustPut(chronos.Job{MaxRuns: 2})
		r.AdvanceTo("00:05:30")
		r.WantLedger("00:01:00 succeeded", "00:01:00 succeeded", "00:04:00 succeeded", "00:04:00 succeeded")
	})
}

func TestTriggerRunsAGroupScheduleNow(t *testing.T) {
	withCustomers(t, chronos.Job{Payload: []byte("of the job")}, rig.Succeed, func(r customers) {
		r.schedule(eachMinute, "a", "b")
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		r.Must(errOf(r.TriggerAll(r.Ctx, "job", []chronos.TriggerRequest{{Group: "b"}, {Group: "b", Payload: []byte("own")}, {Group: "c"}})))
		r.AdvanceTo("00:01:30")
		r.wantCalls("00:00:00 a", "00:00:00 b", "00:00:00 of the job", "00:00:00 own", "00:01:00 a", "00:01:00 b")

		r.Must(errOf(r.Schedule(r.Ctx, "job", "large", eachMinute, make([]byte, 256<<10))))
		r.Must(errOf(r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Group: "large"}}, 20))))
		r.AdvanceTo("00:01:50")
		if calls := r.Calls(); len(calls) != 20 || len(calls[19].Payload) != 256<<10 {
			r.T.Errorf("%d calls with more payloads than a log entry holds", len(calls))
		}
	})
}

func TestTriggerDoesNotWaitForTheJitterOfItsGroup(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(chronos.Cron("1 * * * *").Jitter(30*time.Minute), "a", "b")
		r.AdvanceTo("00:01:01")
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Payload: []byte("now")})
		r.AdvanceTo("00:01:02")
		r.wantCalls("00:01:01 a", "00:01:01 now")
	})
}

func TestTriggerWaitsForTheSweepOfItsScheduledGroup(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(eachMinute, "a")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.Must(errOf(r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Group: "a"}}, 1200))))
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Payload: []byte("last"), Overlap: chronos.OverlapCancelOther})
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:00:30")
		r.wantCalls("00:00:00 last")
	})
}

func TestReplaceLeavesTheRunsOfASchedule(t *testing.T) {
	failRuns := func(_ context.Context, x chronos.Execution) error {
		if x.Origin == chronos.OriginSchedule {
			return chronos.RetryAfter(10*time.Second, rig.ErrBoom)
		}
		return nil
	}
	withCustomers(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}, failRuns, func(r customers) {
		r.schedule(eachMinute, "a")
		for _, at := range []string{"00:01:01", "00:01:02", "00:01:20"} {
			r.AdvanceTo(at)
			r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Payload: []byte("of " + at), Replace: true})
		}
		r.AdvanceTo("00:01:30")
		r.Must(errOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job"})))
		r.AdvanceTo("00:01:35")
		r.wantCalls("00:01:00 a", "00:01:10 a", "00:01:10 of 00:01:02", "00:01:20 of 00:01:20", "00:01:30 a")
	})
}

func TestGroupScheduleMovesWestDuringItsPause(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		moveTo := func(zone string) { r.schedule(chronos.Cron("1,3-5 0 * * *").In(rig.Zone(zone)), "a") }
		moveTo("UTC")
		r.AdvanceTo("00:02:00")
		r.Must(r.PauseGroup(r.Ctx, "job", "a", ""))
		r.AdvanceTo("00:04:30")
		r.wantCalls("00:01:00 a")
		r.StopFor(time.Minute)
		moveTo("Europe/Berlin")
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:06:00")
		moveTo("Atlantic/Azores")
		r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("01:04:30")
		r.wantRecords("a", "00:01:00 succeeded", "00:03:00-00:05:00 x3 skipped(paused)", "01:03:00 succeeded", "01:04:00 succeeded")
	})
}

func TestGroupScheduleRemovedByItsHandler(t *testing.T) {
	var s *chronos.Scheduler
	h := func(ctx context.Context, x chronos.Execution) error {
		if err := errors.Join(s.Unschedule(ctx, "job", "a"), s.Unschedule(ctx, "job", "b")); err != nil {
			return err
		}
		time.Sleep(time.Second)
		return errors.Join(ctx.Err(), failFirstAttempt(ctx, x))
	}
	withCustomers(t, chronos.Job{Parallel: 1, Retry: chronos.Retry{MaxAttempts: 2}}, h, func(r customers) {
		s = r.Scheduler
		r.schedule(eachMinute, "a", "b")
		r.AdvanceTo("00:02:30")
		r.wantCalls("00:01:00 a", "00:01:11 a")
		r.WantLedger("00:01:00 succeeded #2", "00:01:00 canceled(request)")
		r.Must(r.Delete(r.Ctx, "job"))
	})
}

func TestRemovedGroupScheduleIsNotListedDuringItsRun(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Busy(time.Hour), func(r customers) {
		r.schedule(eachMinute, "a", "b")
		r.AdvanceTo("00:01:30")
		r.Must(r.Unschedule(r.Ctx, "job", "a"))
		var listed []string
		for g, err := range r.Schedules(r.Ctx, "job", "") {
			r.Must(err)
			listed = append(listed, g.Group)
		}
		rig.WantSame(r.T, "schedules", listed, []string{"b"})
	})
}

func TestGroupScheduleWithAFixedDelayEnds(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(chronos.After(time.Minute).Until(rig.At("00:02:30")), "a")
		r.AdvanceTo("00:02:10")
		if next := r.read("a").NextDue; !next.IsZero() {
			r.T.Errorf("the next run is at %v, after the end of the schedule", next)
		}
		r.AdvanceTo("00:05:00")
		r.wantCalls("00:01:00 a", "00:02:00 a")
	})
}

// A date that has just passed still runs, but only once.
func TestGroupScheduleDoesNotRepeatADate(t *testing.T) {
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		date := chronos.At(rig.At("00:01:00"))
		r.schedule(date, "a")
		r.AdvanceTo("00:02:00")
		r.schedule(date, "a", "b")
		r.Must(r.Unschedule(r.Ctx, "job", "a"))
		rig.WantField(r.T, errOf(r.Schedule(r.Ctx, "job", "a", date, nil)), "schedule")
		r.AdvanceTo("00:03:00")
		r.wantCalls("00:01:00 a", "00:02:00 b")
	})
}

func TestGroupSchedulesGoWithTheirJob(t *testing.T) {
	withCustomers(t, chronos.Job{Parallel: 1}, rig.Busy(time.Hour), func(r customers) {
		r.schedule(eachMinute, customerNames(1_100)...)
		rig.WantError(r.T, r.Delete(r.Ctx, "job"), chronos.ErrTriggersWaiting)
		r.AdvanceTo("00:01:30")
		r.Must(r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{DropTriggers: true}))
		r.MustPut(chronos.Job{})
		r.AdvanceTo("00:02:30")
		r.WantStarts("00:01:00")
		if state := r.MustGet("job").State; state.Schedules+state.Unfinished != 0 {
			r.T.Errorf("%+v", state)
		}
	})
}

func TestGroupScheduleKeepsItsResults(t *testing.T) {
	for name, keep := range map[string]chronos.Retention{"count": {Count: 2}, "age": {Age: 10 * time.Minute}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rig.PassesDays(t)
			rig.InMemory(t, chronos.Options{Retention: keep}, func(n *rig.Node) {
				r := customers{n}
				r.MustPut(chronos.Job{})
				r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					previous, _ := chronos.PreviousSuccess(ctx)
					chronos.SetOutput(ctx, []byte(rig.ClockText(previous.Due)))
					if x.Due.Minute() == 3 {
						return rig.ErrBoom
					}
					return nil
				})
				r.Start()
				r.schedule(eachMinute, "busy")
				r.schedule(chronos.Cron("1-3 0 * * *"), "quiet")
				r.AdvanceTo("03:00:00")
				r.wantRecords("quiet", "00:02:00 succeeded", "00:03:00 failed")
				r.MustTrigger("job", chronos.TriggerRequest{Group: "quiet"})
				r.AdvanceTo("06:00:00")
				r.wantRecords("quiet", "trigger 03:00:00 succeeded")
				if last := r.read("quiet").Last; string(last.Output) != "00:02:00" {
					r.T.Errorf("the previous success was due at %s", last.Output)
				}
				r.Must(r.Unschedule(r.Ctx, "job", "quiet"))
				r.AdvanceTo("09:00:00")
				r.wantRecords("quiet")
			})
		})
	}
}

func TestGroupScheduleCallsAWebhook(t *testing.T) {
	t.Parallel()
	rig.WithReceiver(t, chronos.Options{}, rig.AnswerWith(200), func(r *rig.Node, rc *rig.Receiver) {
		r.MustPut(chronos.Job{Webhook: &chronos.Webhook{URL: "http://receiver.test/"}})
		r.Start()
		customers{r}.schedule(eachMinute, "a", "b")
		r.AdvanceTo("00:01:30")
		rig.WantSame(r.T, "bodies", slices.Sorted(slices.Values(rc.Body)), []string{"a", "b"})
	})
}

func TestGroupScheduleAfterRestore(t *testing.T) {
	for name, c := range map[string]struct {
		delivery chronos.Delivery
		options  chronos.RestoreOptions
		want     string
	}{
		"hold":         {"", chronos.RestoreOptions{Hold: true}, "00:01:00 missed(restore), 00:02:00 skipped(paused)"},
		"carry on":     {"", chronos.RestoreOptions{CarryOn: true}, "00:01:00 succeeded, 00:02:00 succeeded"},
		"at most once": {chronos.AtMostOnce, chronos.RestoreOptions{CarryOn: true}, "00:01:00 missed(restore), 00:02:00 succeeded"},
	} {
		t.Run(name, func(t *testing.T) {
			withCustomers(t, chronos.Job{Delivery: c.delivery}, rig.Succeed, func(r customers) {
				r.schedule(eachMinute, "a")
				var backup bytes.Buffer
				r.Must(r.Backup(r.Ctx, &backup))
				r.Opts.Dir = r.T.TempDir()
				r.StopFor(90 * time.Second)
				r.Must(r.RestoreWith(r.Ctx, &backup, c.options))
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("00:02:30")
				r.wantRecords("a", strings.Split(c.want, ", ")...)
				r.ForgetCalls()
				r.Must(r.Resume(r.Ctx, "job"))
				r.AdvanceTo("00:03:30")
				r.wantCalls("00:03:00 a")
			})
		})
	}
}

func TestGroupScheduleOnAFullDisk(t *testing.T) {
	full := rig.FullDisks(t)
	withCustomers(t, chronos.Job{}, rig.Succeed, func(r customers) {
		r.schedule(eachMinute, "a")
		node := r.Status().Node
		full.Store(&node)
		r.AdvanceTo("00:02:10")
		r.wantCalls()
		full.Store(nil)
		r.AdvanceTo("00:03:30")
		r.wantRecords("a", "00:01:00 missed(catch_up)", "00:02:00 succeeded", "00:03:00 succeeded")
	})
}

func TestGroupSchedulesOutliveTheLeader(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "one", Handler: "h"}, chronos.Job{ID: "every", Handler: "h", Placement: chronos.Placement{EveryNode: true}})
		for _, job := range []string{"one", "every"} {
			s := c.Nodes[c.Follower()]
			err := errOf(s.Schedule(t.Context(), job, "g", chronos.After(time.Hour), nil))
			time.Sleep(time.Second)
			if err := errors.Join(err, s.Pause(t.Context(), job, ""), s.Resume(t.Context(), job)); err != nil {
				t.Fatal(err)
			}
			if next, err := s.Schedule(t.Context(), job, "g", eachMinute, nil); !next.Equal(rig.At("00:01:00")) {
				t.Fatal(next, err)
			}
		}
		time.Sleep(time.Until(rig.At("00:01:59")))
		c.Kill(c.Leader())
		time.Sleep(50 * time.Second)
		starts := map[string]int{}
		for _, start := range c.Starts() {
			starts[start.Job]++
		}
		if starts["one"] != 2 || starts["every"] != 5 {
			t.Errorf("starts: %v", starts)
		}
	})
}
