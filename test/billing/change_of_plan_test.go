package billing

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// payFirstBill stores a schedule that is due at 01:00, and returns just after 01:30.
func (s shop) payFirstBill(schedule chronos.Schedule) {
	s.schedule(schedule, "")
	s.AdvanceTo("01:30:00")
	s.wantRuns("01:00")
}

func TestStartOfANewPlanIsOwed(t *testing.T) {
	for _, old := range []chronos.Schedule{hourly, chronos.After(time.Hour), chronos.Every(time.Hour).StartingAt(rig.At("01:00:00"))} {
		forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
			s.payFirstBill(old)
			plan := dailyFromNow()
			s.schedule(plan, "")
			s.schedule(plan, "daily")
			s.schedule(plan.Until(time.Now().Add(3*day)), "daily")
			s.schedule(dailyFromNow(), "daily") // a second click
			s.wantRuns("")
			s.wantOwed("1 due time")
			pass(time.Minute)
			s.schedule(chronos.Every(7*day).StartingAt(time.Now()), "weekly")
			s.wantRedriven(neverRan, 2)
			s.wantRuns("01:30 weekly, 01:31 weekly")
			s.wantOwed("")
		})
	}
}

func TestWhichStartsAreOwed(t *testing.T) {
	daily := chronos.Every(day)
	for name, c := range map[string]struct {
		job            chronos.Job
		old, next      chronos.Schedule
		ofJob, ofGroup int
	}{
		"before the last bill": {billing, hourly, daily.StartingAt(rig.At("00:58:00")), 1, 1},
		"at the last bill":     {billing, hourly, daily.StartingAt(rig.At("01:00:00")), 0, 0},
		"an import":            {billing, hourly, daily.StartingAt(rig.At("00:30:00")), 0, 0},
		"without MisfireAll":   {chronos.Job{}, hourly, daily.StartingAt(rig.At("01:05:00")), 0, 0},
		"the same interval":    {billing, daily.StartingAt(rig.At("00:10:00")), daily.StartingAt(rig.At("01:05:00")), 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, c.job, rig.Succeed, func(s shop) {
				s.schedule(c.old, "")
				s.AdvanceTo("01:05:01")
				s.schedule(c.next, "")
				s.wantRedriven(neverRan, map[string]int{"": c.ofJob, "ada": c.ofGroup}[s.group])
			})
		})
	}
}

func TestChangeOfPlanDuringAPause(t *testing.T) {
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.payFirstBill(hourly)
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.AdvanceTo("02:30:00")
		s.schedule(dailyFromNow(), "")
		pass(day + time.Hour)
		s.Must(s.Resume(s.Ctx, "job"))
		pass(time.Second)
		if s.group == "" { // the edit has found the job overdue
			s.wantRedriven(neverRan, 2)
			s.wantRuns("02:30, 02:00, 02:30")
			return
		}
		s.wantRedriven(neverRan, 1) // the start of the plan
		s.wantRuns("02:00, 02:30, 02:30")
	})
}

func TestChangeOfPlanDuringAHoliday(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		s = s.of("ada")
		s.payFirstBill(hourly)
		s.Must(s.PauseGroup(s.Ctx, "job", "ada", ""))
		s.schedule(dailyFromNow(), "")
		s.Must(s.ResumeGroup(s.Ctx, "job", "ada"))
		s.wantOwed("")
		s.must(s.Redrive(s.Ctx, s.Ledger("job")[1].ID))
		s.wantRuns("01:30")
	})
}

var oneBill = chronos.Job{Misfire: chronos.MisfireAll, MaxRuns: 1}

func (s shop) allowRuns(n int) {
	job := s.MustGet("job")
	job.MaxRuns = n
	s.MustPut(job)
}

func TestWhichSchedulesWithoutRunsAreReported(t *testing.T) {
	old := hourly.UntilDay("2000-01-01")
	for name, c := range map[string]struct {
		next chronos.Schedule
		want string
	}{
		"other times":  {chronos.Cron("15 * * * *"), "1 new schedule"},
		"a new start":  {old.From(rig.At("01:30:00")), "1 new schedule"},
		"a renewal":    {hourly.UntilDay("2000-01-02"), "1 new schedule"},
		"no end":       {hourly, "1 new schedule"},
		"a delay":      {chronos.After(time.Hour), "1 new schedule"},
		"equal":        {old, ""},
		"canceled":     {hourly.Until(rig.At("06:00:00")), ""},
		"ended":        {chronos.Cron("15 * * * *").Until(rig.At("01:20:00")), ""},
		"a break":      {old.ExceptDays("07-01"), ""},
		"another zone": {old.In(rig.Zone("America/New_York")), ""},
	} {
		t.Run(name, func(t *testing.T) {
			test := func(s shop) {
				s.payFirstBill(old)
				s.schedule(c.next, "edited")
				s.wantOwed(c.want)
				s.AdvanceTo("04:00:00")
				s.wantOwed(c.want)
				s.wantRedriven(neverRan, 0)
			}
			forJobAndGroup(t, oneBill, rig.Succeed, test)
			inShop(t, chronos.Job{MaxRuns: 1}, rig.Succeed, func(s shop) { test(s.of("ada")) })
		})
	}
}

// Each start of the program gives the job another schedule, and MaxRuns is there to keep that from running.
func TestJobThatRunsOnceAfterTheFirstStartStaysQuiet(t *testing.T) {
	for name, schedule := range map[string]func() chronos.Schedule{
		"date":     func() chronos.Schedule { return chronos.At(time.Now().Add(time.Minute)) },
		"interval": func() chronos.Schedule { return chronos.Every(time.Hour).StartingAt(time.Now().Add(time.Minute)) },
	} {
		t.Run(name, func(t *testing.T) {
			inProgram(t, chronos.Job{MaxRuns: 1}, rig.Succeed, func(p *program) {
				for range 3 {
					p.StopFor(time.Second)
					p.job.Schedule = schedule()
					p.start(true)
					pass(5 * time.Minute)
				}
				p.wantOwed("")
				p.wantSuccesses(1)
				if n := p.CountRecords("job"); n != 1 {
					p.T.Errorf("the ledger has %q", p.LedgerText("job"))
				}
			})
		})
	}
}

// An older release writes the record under every policy.
func TestRecordOfAScheduleWithoutRunsFollowsThePolicy(t *testing.T) {
	inShop(t, oneBill, rig.Succeed, func(s shop) {
		s.payFirstBill(hourly)
		s.schedule(chronos.Cron("15 * * * *"), "")
		s.wantOwed("1 new schedule")
		job := s.MustGet("job")
		job.Misfire = chronos.MisfireLatest
		s.MustPut(job)
		s.wantOwed("")
	})
}

func TestRepairsOfAScheduleWithoutRuns(t *testing.T) {
	for name, c := range map[string]struct {
		repair func(shop)
		runs   string
	}{
		"a dismissal":    {func(s shop) { s.must(s.DismissAll(s.Ctx, neverRan)) }, ""},
		"a higher limit": {func(s shop) { s.allowRuns(2) }, "02:15"},
		"a removal": {func(s shop) {
			s.of("").schedule(chronos.Schedule{}, "")
			s.Must(s.Unschedule(s.Ctx, "job", "ada"))
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, oneBill, rig.Succeed, func(s shop) {
				s.payFirstBill(hourly)
				s.schedule(chronos.Cron("15 * * * *"), "")
				s.wantOwed("1 new schedule")
				c.repair(s)
				s.wantOwed("")
				_, err := s.Redrive(s.Ctx, s.Ledger("job")[1].ID)
				rig.WantError(s.T, err, chronos.ErrConflict)
				s.AdvanceTo("04:00:00")
				s.wantRuns(c.runs)
				s.wantOwed("")
			})
		})
	}
}

func TestHigherMaxRunsOwesTheStartOfThePlan(t *testing.T) {
	forJobAndGroup(t, oneBill, rig.Succeed, func(s shop) {
		s.payFirstBill(hourly.Until(rig.At("01:10:00")))
		s.schedule(chronos.Every(day).StartingAt(time.Now()), "")
		s.wantOwed("1 new schedule")
		s.allowRuns(2)
		s.wantOwed("1 due time")
		s.wantRedriven(neverRan, 1)
		s.wantRuns("01:30")
		s.wantOwed("")
	})
}

func TestUnscheduleLetsAPlanCountAnew(t *testing.T) {
	inShop(t, oneBill, rig.Succeed, func(s shop) {
		s = s.of("ada")
		s.payFirstBill(hourly)
		plan := dailyFromNow()
		s.schedule(plan, "")
		s.Must(s.Unschedule(s.Ctx, "job", "ada"))
		s.schedule(plan, "")
		s.wantRuns("01:30")
		s.wantOwed("")
	})
}

// The failed bill keeps the removed schedule, and with it the record of the start that never ran.
func TestPlanStartsAfterUnscheduleDespiteAFailedBill(t *testing.T) {
	inShop(t, billing, rig.Fail, func(s shop) {
		s = s.of("ada")
		s.payFirstBill(hourly)
		plan := dailyFromNow()
		s.schedule(plan, "")
		s.Must(s.Unschedule(s.Ctx, "job", "ada"))
		s.schedule(plan, "")
		s.wantRuns("01:30")
		s.wantRedriven(chronos.Query{Job: "job", Stage: chronos.StageFailed}, 1)
		s.wantRuns("01:30")
	})
}

func TestShorterDelayNeverPostponesARun(t *testing.T) {
	shorter := chronos.After(14 * time.Minute)
	for name, c := range map[string]struct {
		editedAfter time.Duration
		next        chronos.Schedule
		want        string
	}{
		"early":           {2 * time.Minute, shorter, "00:16, 00:30"},
		"late":            {28 * time.Minute, shorter, "00:30"},
		"about to start":  {30*time.Minute - 100*time.Millisecond, shorter, "00:30"},
		"with an end":     {28 * time.Minute, shorter.Until(rig.At("00:35:00")), "00:30"},
		"with a past end": {28 * time.Minute, shorter.Until(rig.At("00:29:00")), ""},
		"longer":          {2 * time.Minute, chronos.After(35 * time.Minute), "00:37"},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, chronos.Job{}, rig.Succeed, func(s shop) {
				s.schedule(chronos.After(30*time.Minute), "")
				pass(c.editedAfter)
				s.schedule(c.next, "")
				s.AdvanceTo("00:40:00")
				s.wantRuns(c.want)
			})
		})
	}
}

func TestShorterDelayKeepsAnOverdueRun(t *testing.T) {
	forJobAndGroup(t, chronos.Job{}, rig.Succeed, func(s shop) {
		s.schedule(chronos.After(30*time.Minute), "")
		s.StopRun()
		s.AdvanceTo("00:40:00")
		s.schedule(chronos.After(14*time.Minute), "")
		s.Start()
		s.wantRuns("00:30")
	})
}

func TestShorterDelayDoesNotWaitForARedrive(t *testing.T) {
	slowRepair := func(ctx context.Context, x chronos.Execution) error {
		if x.Attempt == 1 {
			return rig.ErrBoom
		}
		return rig.Busy(20*time.Minute)(ctx, x)
	}
	forJobAndGroup(t, chronos.Job{Overlap: chronos.OverlapQueue}, slowRepair, func(s shop) {
		s.schedule(chronos.After(30*time.Minute), "")
		s.AdvanceTo("00:35:00")
		s.must(s.Redrive(s.Ctx, s.Ledger("job")[0].ID))
		s.wantRuns("00:30, 00:30")
		s.schedule(chronos.After(22*time.Minute), "")
		s.AdvanceTo("01:01:00")
		s.wantRuns("00:57")
	})
}

// A retry works for the new schedule, so its failure is one of that schedule.
func TestFailureThatHasPassedToANewSchedule(t *testing.T) {
	job := chronos.Job{Misfire: chronos.MisfireAll, Retry: chronos.Retry{MaxAttempts: 2, Initial: 10 * time.Minute, NoJitter: true}}
	for then, want := range map[string]int{"stays": 1, "reconnects": 0, "leaves": 0} {
		inShop(t, job, rig.Fail, func(s shop) {
			s.of("ada").schedule(hourly, "old")
			s.AdvanceTo("01:05:00")
			s.reconnect("new")
			s.AdvanceTo("01:30:00")
			switch then {
			case "reconnects":
				s.reconnect("newer")
			case "leaves":
				s.Must(s.Unschedule(s.Ctx, "job", "ada"))
			}
			if found, err := s.Findings(s.Ctx); len(found) != want || err != nil {
				s.T.Errorf("the findings are %+v, %v", found, err)
			}
			s.wantRedriven(chronos.Query{Job: "job", Stage: chronos.StageFailed}, want)
		})
	}
}
