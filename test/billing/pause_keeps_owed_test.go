package billing

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestPauseKeepsOwedDueTimes(t *testing.T) {
	t.Parallel()
	date := func(clock string) chronos.Schedule { return chronos.At(rig.At(clock)) }
	for name, c := range map[string]struct {
		job        chronos.Job
		schedule   chronos.Schedule
		runs, owed string
	}{
		"an ordinary job":  {chronos.Job{}, hourly, "", ""},
		"a fixed delay":    {billing, chronos.After(time.Hour), "", ""},
		"MisfireAll":       {billing, hourly, "01:00, 02:00, 03:00", ""},
		"a date":           {chronos.Job{}, date("01:00:00"), "01:00", ""},
		"several dates":    {chronos.Job{}, chronos.Union(date("01:00:00"), date("02:00:00"), date("09:00:00")), "01:00, 02:00", ""},
		"a chosen overlap": {chronos.Job{Misfire: chronos.MisfireAll, Overlap: chronos.OverlapSkip}, hourly, "01:00, 02:00, 03:00", ""},
		"CatchUpMax":       {chronos.Job{Misfire: chronos.MisfireAll, CatchUpMax: 2}, hourly, "01:00, 02:00", "1 due time"},
		"Expires":          {chronos.Job{Misfire: chronos.MisfireAll, Expires: time.Hour}, hourly, "03:00", "2 due times"},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, c.job, rig.Busy(time.Second), func(s shop) {
				s.schedule(c.schedule, "")
				s.Must(s.Pause(s.Ctx, "job", ""))
				s.AdvanceTo("03:10:00")
				s.wantRuns("")
				s.Must(s.Resume(s.Ctx, "job"))
				pass(time.Minute)
				s.wantRuns(c.runs)
				s.wantOwed(c.owed)
			})
		})
	}
}

func TestOwedDueTimesRunHoweverThePauseEnds(t *testing.T) {
	t.Parallel()
	until := func(s shop) { s.Must(s.PauseWith(s.Ctx, "job", chronos.PauseOptions{Until: rig.At("02:30:00")})) }
	for name, story := range map[string]func(shop){
		"by itself": until,
		"during an outage": func(s shop) {
			until(s)
			s.StopRun()
			s.AdvanceTo("02:40:00")
			s.Start()
		},
		"ResumeAll": func(s shop) {
			s.must(s.PauseAll(s.Ctx, nil, ""))
			s.AdvanceTo("02:30:00")
			s.must(s.ResumeAll(s.Ctx, nil))
		},
		"after an edit": func(s shop) {
			until(s)
			s.AdvanceTo("02:10:00")
			s.schedule(chronos.Cron("0 0-20 * * *"), "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
				s.schedule(hourly, "")
				story(s)
				s.AdvanceTo("03:30:00")
				s.wantRuns("01:00, 02:00, 03:00")
				s.wantOwed("")
			})
		})
	}
}

func TestDueTimeWaitsBehindThoseOfThePause(t *testing.T) {
	t.Parallel()
	forJobAndGroup(t, billing, rig.Busy(10*time.Minute), func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("02:59:00")
		s.AdvanceTo("03:30:00")
		s.wantRuns("01:00, 02:00, 03:00")
	})
}

func TestPauseAfterAFailureKeepsBills(t *testing.T) {
	t.Parallel()
	forJobAndGroup(t, chronos.Job{Misfire: chronos.MisfireAll, PauseOnFailure: true}, rig.Fail, func(s shop) {
		s.schedule(hourly, "")
		s.AdvanceTo("03:30:00")
		s.wantRuns("01:00")
		for _, next := range []string{"02:00", "03:00"} {
			s.Must(s.Resume(s.Ctx, "job"))
			s.wantRuns(next)
		}
	})
}

func TestFindingNamesAPauseThatKeepsABill(t *testing.T) {
	t.Parallel()
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.Must(s.Pause(s.Ctx, "job", ""))
		for findings, clock := range []string{"00:50:00", "01:10:00"} {
			s.AdvanceTo(clock)
			if found, err := s.Findings(s.Ctx); err != nil || len(found) != findings || (findings > 0 && found[0].Code != "paused") {
				s.T.Errorf("at %s, the findings are %+v, %v", clock, found, err)
			}
		}
	})
}

func TestPauseKeepsNothingThatIsSettled(t *testing.T) {
	t.Parallel()
	ada := func(s shop) { s.of("ada").schedule(hourly, "") }
	own := func(s shop) { s.schedule(hourly, "") }
	for name, c := range map[string]struct {
		before, during func(shop)
		runs           string
	}{
		"SkipRun": {func(s shop) { own(s); s.Must(s.SkipRun(s.Ctx, "job", rig.At("01:00:00"))) }, func(shop) {}, "02:00, 03:00"},
		"a backfill": {own, func(s shop) {
			s.must(s.Backfill(s.Ctx, "job", chronos.BackfillRequest{From: rig.At("01:30:00"), To: time.Now()}))
		}, "02:00, 01:00, 03:00"},
		"a moved date": {func(s shop) { s.schedule(chronos.At(rig.At("01:00:00")), "") }, func(s shop) { s.schedule(chronos.At(rig.At("09:00:00")), "") }, ""},
		"Unschedule":   {ada, func(s shop) { s.Must(s.Unschedule(s.Ctx, "job", "ada")) }, ""},
		"PauseGroup": {ada, func(s shop) {
			s.Must(s.PauseGroup(s.Ctx, "job", "ada", "holiday"))
			s.AdvanceTo("03:10:00")
			s.Must(s.ResumeGroup(s.Ctx, "job", "ada"))
		}, "01:00, 02:00"},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, billing, rig.Succeed, func(s shop) {
				c.before(s)
				s.Must(s.Pause(s.Ctx, "job", ""))
				s.AdvanceTo("02:30:00")
				c.during(s)
				s.pauseUntil("03:30:00")
				s.wantRuns(c.runs)
			})
		})
	}
}

// The backup is from a pause, which may have ended in production before the restore.
func TestOwedDueTimesOfAPauseAfterARestore(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options    chronos.RestoreOptions
		runs, owed string
	}{
		"by default": {chronos.RestoreOptions{}, "02:00", ""},
		"CarryOn":    {chronos.RestoreOptions{CarryOn: true}, "01:00, 02:00", ""},
		"Hold":       {chronos.RestoreOptions{CarryOn: true, Hold: true}, "", "2 due times"},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
				s.schedule(hourly, "")
				s.Must(s.Pause(s.Ctx, "job", ""))
				var backup bytes.Buffer
				s.Must(s.Backup(s.Ctx, &backup))
				s.StopFor(90 * time.Minute)
				s.MustHandle(rig.Succeed)
				s.Must(s.RestoreWith(s.Ctx, &backup, c.options))
				s.Start()
				s.pauseUntil("02:30:00")
				s.wantRuns(c.runs)
				s.wantOwed(c.owed)
			})
		})
	}
}

// Whoever has paused a job under format 9 may have meant to leave its due times out.
func TestPauseOfFormat9GoesOnSkipping(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	upgrade := rig.StoreOldFormat(t, 9)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		s := shop{Node: r}
		s.MustPut(chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll})
		s.Must(s.Pause(s.Ctx, "job", ""))
		upgrade()
		s.StopFor(time.Second)
		s.MustHandle(rig.Succeed)
		s.Start()
		pass(8*day + 30*time.Minute) // the format rises
		s.Must(s.Resume(s.Ctx, "job"))
		s.Must(s.Pause(s.Ctx, "job", ""))
		pass(time.Hour)
		s.Must(s.Resume(s.Ctx, "job"))
		s.wantRuns("01:00")
		s.wantOwed("192 due times")
	})
}

func TestResultsWaitForAPausedFollower(t *testing.T) {
	t.Parallel()
	for each, parents := range map[bool][]int{true: {1, 1, 1}, false: {3}} {
		inShop(t, chronos.Job{Follow: chronos.Follow{Job: "source", Each: each}}, rig.Succeed, func(s shop) {
			s.MustHandleAs("source", rig.Succeed)
			s.MustPut(chronos.Job{ID: "source", Handler: "source"})
			s.Must(s.Pause(s.Ctx, "job", ""))
			s.produce(3, 1, time.Second)
			s.ForgetCalls()
			s.Must(s.Resume(s.Ctx, "job"))
			pass(time.Second)
			calls := s.Calls()
			if len(calls) != len(parents) || calls[0].Parents != parents[0] || calls[0].Due.After(calls[len(calls)-1].Due) {
				s.T.Errorf("with Each = %t, the ledger has %q", each, s.LedgerText("job"))
			}
			s.wantOwed("")
		})
	}
}

func TestSimulateKeepsOwedDueTimes(t *testing.T) {
	t.Parallel()
	forJobAndGroup(t, chronos.Job{Misfire: chronos.MisfireAll, CatchUpMax: 2}, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.Must(s.PauseWith(s.Ctx, "job", chronos.PauseOptions{Until: rig.At("03:30:00")}))
		predicted, err := s.Simulate(s.Ctx, []chronos.Job{s.MustGet("job")}, time.Now().Add(time.Second), rig.At("04:30:00"))
		s.Must(err)
		var want, got []string
		for _, fire := range predicted.Fires {
			got = append(got, rig.ClockText(fire.Due)+" at "+rig.ClockText(fire.Start))
		}
		s.AdvanceTo("04:30:00")
		for i, x := range s.Calls() {
			want = append(want, rig.ClockText(x.Due)+" at "+rig.ClockText(s.CallTimes()[i].Truncate(time.Second)))
		}
		rig.WantSame(s.T, "starts", got, want)
	})
}

func TestSimulateLetsResultsWait(t *testing.T) {
	t.Parallel()
	until := rig.At("02:30:00")
	got, err := chronos.Simulate([]chronos.Job{
		{ID: "source", Schedule: hourly},
		{ID: "job", Follow: chronos.Follow{Job: "source"}, State: chronos.JobState{Paused: true, PausedUntil: until}},
	}, rig.At("00:30:00"), until)
	follows := slices.DeleteFunc(got.Fires, func(f chronos.SimulatedFire) bool { return f.Job != "job" })
	if err != nil || len(follows) != 1 || !follows[0].Start.Equal(until) {
		t.Errorf("the follower has %+v, %v", follows, err)
	}
}
