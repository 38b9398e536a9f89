package billing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var billing = chronos.Job{Misfire: chronos.MisfireAll}

func TestRedriveRunsARangeOnce(t *testing.T) {
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "box")
		s.pauseUntil("03:30:00")
		s.wantOwed("3 due times")
		s.wantRedriven(chronos.Query{Job: "job", Status: []chronos.Status{chronos.StatusSkipped}}, 0)

		id := s.Ledger("job")[0].ID
		if x, err := s.Redrive(s.Ctx, id); err != nil || x.ID != id {
			s.T.Fatalf("Redrive = %s, %v", x.ID, err)
		}
		s.wantRuns("01:00 box, 02:00 box, 03:00 box")
		_, err := s.Redrive(s.Ctx, id)
		rig.WantError(s.T, err, chronos.ErrConflict)
		s.wantRedriven(neverRan, 0)
		s.wantOwed("")
	})
}

func TestRedriveAllTakesAPartOfARange(t *testing.T) {
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("07:30:00")
		middle := chronos.Query{NeverRan: true, From: rig.At("03:00:00"), To: rig.At("04:00:00")}
		if n, err := s.DismissAll(s.Ctx, middle); n != 0 || err != nil {
			s.T.Errorf("DismissAll has taken more than its period: %d, %v", n, err)
		}
		s.wantRedriven(middle, 2)
		s.wantRuns("03:00, 04:00")
		if n, err := s.CountExecutions(s.Ctx, middle); n != 0 || err != nil {
			s.T.Errorf("%d records are left in the period, %v", n, err)
		}
		s.wantOwed("5 due times")
		s.wantRedriven(chronos.Query{NeverRan: true, Limit: 3}, 3)
		s.wantRuns("01:00, 02:00, 05:00")
		s.wantRedriven(neverRan, 2)
		s.wantRuns("06:00, 07:00")
	})
}

func TestConcurrentRepairsOfALongRange(t *testing.T) {
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Fail, func(s shop) {
		s.schedule(chronos.Every(time.Second).Until(rig.At("00:05:00")), "")
		s.pauseUntil("00:06:00")
		var repairs sync.WaitGroup
		for range 3 {
			repairs.Go(func() { s.must(s.RedriveAll(s.Ctx, neverRan)) })
		}
		repairs.Wait()
		pass(time.Minute)
		calls := s.Calls()
		if len(calls) != 300 || !slices.IsSortedFunc(calls, func(a, b chronos.Execution) int { return a.Due.Compare(b.Due) }) {
			s.T.Errorf("%d calls, want 300 in order", len(calls))
		}
	})
}

func TestRangesOutliveTheirSchedule(t *testing.T) {
	letPausesSkip(t)
	job := chronos.Job{Misfire: chronos.MisfireAll, Retention: chronos.Retention{Age: time.Hour, Count: 1, Versions: 1}}
	forJobAndGroup(t, job, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.AdvanceTo("03:10:00")
		s.schedule(chronos.Cron("20,40 * * * *"), "")
		s.pauseUntil("04:30:00")
		s.schedule(chronos.Cron("5 * * * *"), "")
		pass(3 * day)
		s.ForgetCalls()
		s.wantOwed("6 due times")
		s.wantRedriven(neverRan, 6)
		s.wantRuns("01:00, 02:00, 03:00, 03:20, 03:40, 04:20")
	})
}

func TestRangeAcrossAnEditInAnOutage(t *testing.T) {
	forJobAndGroup(t, chronos.Job{Misfire: chronos.MisfireSkip}, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.StopRun()
		s.AdvanceTo("02:10:00")
		s.schedule(chronos.Cron("0,30 * * * *"), "")
		s.AdvanceTo("03:10:00")
		s.Start()
		s.wantRuns("")
		s.wantRedriven(neverRan, 4)
		s.wantRuns("01:00, 02:00, 02:30, 03:00")
	})
}

func TestOptionalDueTimesRunOnlyOnRequest(t *testing.T) {
	for name, c := range map[string]struct {
		job      chronos.Job
		schedule chronos.Schedule
		want     int
	}{
		"default":     {chronos.Job{}, hourly, 3},
		"every node":  {chronos.Job{Placement: chronos.Placement{EveryNode: true}}, hourly, 3},
		"MaxRuns":     {chronos.Job{MaxRuns: 2}, hourly, 2},
		"fixed delay": {billing, chronos.After(time.Hour), 1},
		"deadline":    {chronos.Job{StartDeadline: time.Second, Overlap: chronos.OverlapCancelOther}, hourly, 3},
	} {
		t.Run(name, func(t *testing.T) {
			forJobAndGroup(t, c.job, rig.Busy(time.Minute), func(s shop) {
				s.schedule(c.schedule, "")
				s.pauseUntil("03:30:00")
				s.wantOwed("")
				s.wantRedriven(neverRan, c.want)
				pass(10 * time.Minute)
				if n, err := s.CountExecutions(s.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusSucceeded}}); n != c.want {
					s.T.Errorf("%v: %q", err, s.LedgerText("job"))
				}
				s.wantRedriven(neverRan, 0)
			})
		})
	}
}

func TestOverlapOwesADueTimeButNoTrigger(t *testing.T) {
	forJobAndGroup(t, billing, rig.Busy(70*time.Minute), func(s shop) {
		s.schedule(hourly.Until(rig.At("02:00:00")), "")
		s.AdvanceTo("02:05:00")
		s.MustTrigger("job", chronos.TriggerRequest{Group: s.group, Overlap: chronos.OverlapSkip})
		s.wantOwed("1 due time")
		s.wantRedriven(neverRan, 1)
		s.AdvanceTo("05:00:00")
		s.wantRuns("01:00, 02:00")
	})
}

func TestDateIsOwedAfterRemoveAfter(t *testing.T) {
	letPausesSkip(t)
	job := chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), RemoveAfter: true, Payload: []byte("once"), Retention: chronos.Retention{Age: time.Hour}}
	inShop(t, job, rig.Succeed, func(s shop) {
		s.pauseUntil("01:30:00")
		pass(2 * day)
		s.wantOwed("1 due time")
		s.wantRedriven(neverRan, 1)
		s.wantRuns("01:00 once")
		_, err := s.Get(s.Ctx, "job")
		rig.WantError(s.T, err, chronos.ErrNotFound)
	})
}

func TestSettledWorkExpires(t *testing.T) {
	letPausesSkip(t)
	for name, settle := range map[string]func(shop){
		"dismissed":   func(s shop) { s.must(s.DismissAll(s.Ctx, neverRan)) },
		"unscheduled": func(s shop) { s.Must(s.Unschedule(s.Ctx, "job", "ada")) },
		"deleted":     func(s shop) { s.Must(s.DeleteWith(s.Ctx, "job", chronos.DeleteOptions{DropTriggers: true})) },
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, chronos.Job{Retention: chronos.Retention{Age: time.Hour}}, rig.Succeed, func(s shop) {
				s.of("ada").schedule(chronos.At(rig.At("01:00:00")), "")
				s.pauseUntil("09:00:00")
				s.wantOwed("1 due time")
				settle(s)
				s.wantOwed("")
				s.wantRedriven(neverRan, 0)
				pass(day)
				s.WantLedger()
			})
		})
	}
}

func TestUnreadDebtIsBounded(t *testing.T) {
	job := chronos.Job{Schedule: chronos.Every(time.Second).Until(rig.At("00:20:00")), Misfire: chronos.MisfireAll, Retention: chronos.Retention{Age: time.Hour}}
	inShop(t, job, rig.Busy(time.Hour), func(s shop) {
		pass(4 * time.Hour)
		s.wantOwed("1000 due times")
	})
}

func TestBackfilledDueTimesDoNotRunAgain(t *testing.T) {
	letPausesSkip(t)
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("03:30:00")
		s.must(s.Backfill(s.Ctx, "job", chronos.BackfillRequest{From: rig.At("01:30:00"), To: rig.At("02:30:00")}))
		s.wantRedriven(neverRan, 2)
		s.wantRuns("02:00, 01:00, 03:00")
		s.wantOwed("")
	})
}

func TestSkipRunIsNotOwed(t *testing.T) {
	letPausesSkip(t)
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.Must(s.SkipRun(s.Ctx, "job", rig.At("01:00:00")))
		s.AdvanceTo("01:30:00")
		s.wantOwed("")
		s.Must(s.SkipRun(s.Ctx, "job", rig.At("02:00:00")))
		s.pauseUntil("04:30:00")
		s.wantRedriven(neverRan, 2)
		s.wantRuns("03:00, 04:00")
		s.must(s.Redrive(s.Ctx, s.Ledger("job")[0].ID))
		s.wantRuns("01:00")
	})
}

// Only the due times within the pause of the group are excused, whenever the planner gets to them.
func TestHolidayInsideAPauseOfTheJob(t *testing.T) {
	letPausesSkip(t)
	for _, isDown := range []bool{false, true} {
		inShop(t, billing, rig.Succeed, func(s shop) {
			s.of("ada").schedule(hourly, "")
			s.Must(s.Pause(s.Ctx, "job", ""))
			if isDown {
				s.StopRun()
			}
			s.AdvanceTo("01:30:00")
			s.Must(s.PauseGroup(s.Ctx, "job", "ada", "holiday"))
			s.AdvanceTo("03:30:00")
			s.Must(s.ResumeGroup(s.Ctx, "job", "ada"))
			s.pauseUntil("04:30:00")
			if isDown {
				s.Start()
			}
			s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", "ada", "a closer look"))
			s.AdvanceTo("05:30:00")
			s.Must(s.ResumeGroup(s.Ctx, "job", "ada"))
			s.wantOwed("2 due times")
			s.wantRedriven(neverRan, 2)
			s.wantRuns("01:00, 04:00")
		})
	}
}

func TestCustomerWhoHasLeft(t *testing.T) {
	letPausesSkip(t)
	for _, returns := range []bool{false, true} {
		inShop(t, billing, failFirst, func(s shop) {
			s.of("ada").schedule(hourly, "box")
			s.AdvanceTo("01:30:00")
			s.pauseUntil("02:30:00")
			s.Must(s.Unschedule(s.Ctx, "job", "ada"))
			if returns {
				s.of("ada").schedule(hourly, "box")
			}
			s.wantRuns("01:00 box")
			s.wantOwed("")
			s.wantRedriven(neverRan, 0)
			s.wantRedriven(chronos.Query{Job: "job"}, 0)
			_, err := s.Redrive(s.Ctx, s.Ledger("job")[1].ID)
			rig.WantError(s.T, err, chronos.ErrConflict)
			s.must(s.Redrive(s.Ctx, s.Ledger("job")[0].ID))
			s.wantRuns("01:00 box")
			if payload, err := s.Payload(s.Ctx, s.Ledger("job")[0].ID); err != nil || (payload != nil) != returns {
				s.T.Errorf("the payload is %q after the repair, %v", payload, err)
			}
		})
	}
}

// The schedule of a customer who has left can outlast its job, beside a failed run. A new job with that ID owes
// nothing for it.
func TestCustomerReturnsToANewJob(t *testing.T) {
	letPausesSkip(t)
	inShop(t, billing, failFirst, func(s shop) {
		s.of("ada").schedule(hourly, "box")
		s.AdvanceTo("01:30:00")
		s.pauseUntil("02:30:00")
		s.Must(s.Unschedule(s.Ctx, "job", "ada"))
		s.Must(s.Delete(s.Ctx, "job"))
		s.wantRuns("01:00 box")

		s.MustPut(billing)
		s.of("ada").schedule(hourly, "crate")
		s.wantOwed("")
		s.wantRedriven(neverRan, 0)
		_, err := s.Redrive(s.Ctx, s.Ledger("job")[0].ID)
		rig.WantError(s.T, err, chronos.ErrNotFound)
		s.AdvanceTo("03:30:00")
		s.wantRuns("03:00 crate")
	})
}

func TestPausedFollowerGetsItsResults(t *testing.T) {
	letPausesSkip(t)
	const results = 260 // more than one record takes
	for each, runs := range map[bool]int{true: results, false: 2} {
		var got, want []string
		collect := func(ctx context.Context, _ chronos.Execution) error {
			for parent := range chronos.Parents(ctx) {
				got = append(got, string(parent.Output))
			}
			return nil
		}
		inShop(t, chronos.Job{Follow: chronos.Follow{Job: "source", Each: each}}, collect, func(s shop) {
			s.Must(s.Handle("echo", func(ctx context.Context, x chronos.Execution) error {
				chronos.SetOutput(ctx, x.Payload)
				return nil
			}))
			s.MustPut(chronos.Job{ID: "source", Handler: "echo"})
			s.Must(s.Pause(s.Ctx, "job", ""))
			for i := range results {
				want = append(want, fmt.Sprint(i))
				s.MustTrigger("source", chronos.TriggerRequest{Payload: []byte(want[i])})
				pass(time.Second)
			}
			s.Must(s.Resume(s.Ctx, "job"))
			s.wantOwed("260 results")
			s.wantRedriven(neverRan, runs)
			pass(time.Minute)
			s.wantOwed("")
			rig.WantSame(s.T, "results", got, want)
		})
	}
}

func TestRestoreWithHoldLosesNoBill(t *testing.T) {
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "box")
		s.pauseUntil("02:30:00")
		var backup bytes.Buffer
		s.Must(s.Backup(s.Ctx, &backup))
		s.Stop()
		s.Open()
		s.MustHandle(rig.Succeed)
		s.Must(s.RestoreWith(s.Ctx, &backup, chronos.RestoreOptions{Hold: true}))
		s.Start()
		s.pauseUntil("03:30:00")
		s.wantOwed("3 due times")
		s.wantRedriven(neverRan, 3)
		s.wantRuns("01:00 box, 02:00 box, 03:00 box")
	})
}

func TestMoveDuringAPauseBillsOnce(t *testing.T) {
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		nine := chronos.Cron("0 9 * * *")
		s.schedule(nine.In(rig.Zone("Europe/Berlin")), "")
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.AdvanceTo("10:00:00")
		s.schedule(nine.In(rig.Zone("America/New_York")), "")
		s.pauseUntil("11:00:00")
		s.AdvanceTo("23:00:00")
		s.must(s.RedriveAll(s.Ctx, neverRan))
		pass(time.Minute)
		if len(s.Calls()) != 1 {
			s.T.Errorf("the ledger has %q", s.LedgerText("job"))
		}
	})
}

func TestNothingIsOwedAfterTheEndOfASubscription(t *testing.T) {
	letPausesSkip(t)
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.of("ada").schedule(hourly, "")
		s.pauseUntil("03:30:00")
		s.of("ada").schedule(hourly.Until(rig.At("01:00:00")), "")
		s.wantRedriven(neverRan, 1)
		s.wantRuns("01:00")
		s.wantOwed("")
	})
}

func TestHolidayReplacesAPauseBySupport(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.of("ada").schedule(hourly, "")
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", "ada", ""))
		s.AdvanceTo("01:30:00")
		s.Must(s.PauseGroup(s.Ctx, "job", "ada", "holiday"))
		pass(2 * day)
		if found, err := s.Findings(s.Ctx); len(found) > 0 || err != nil {
			s.T.Errorf("the findings are %+v, %v", found, err)
		}
	})
}

func TestManySmallBackfillsSettleARange(t *testing.T) {
	letPausesSkip(t)
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("23:10:00")
		for hour := range 23 {
			due := rig.At("01:00:00").Add(time.Duration(hour) * time.Hour)
			s.must(s.Backfill(s.Ctx, "job", chronos.BackfillRequest{From: due.Add(-time.Minute), To: due.Add(time.Minute)}))
			pass(time.Second)
		}
		s.wantOwed("")
		for x := range s.Executions(s.Ctx, neverRan) {
			_, err := s.Redrive(s.Ctx, x.ID)
			rig.WantError(s.T, err, chronos.ErrConflict)
		}
	})
}

func TestBillsSkippedInFormat7(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	upgrade := rig.StoreOldFormat(t, 7)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		s := shop{Node: r}
		s.MustPut(billing)
		s.Start()
		for _, name := range []string{"ada", "bob"} {
			s.of(name).schedule(hourly, name)
		}
		s.Must(s.PauseGroup(s.Ctx, "job", "bob", "holiday"))
		s.pauseUntil("02:30:00")

		upgrade()
		s.StopFor(time.Second)
		s.MustHandle(rig.Succeed)
		s.Start()
		s.wantOwed("2 due times")
		s.wantRedriven(neverRan, 2)
		s.wantRuns("01:00 ada, 02:00 ada")
		s.wantOwed("")
	})
}

func TestBackfillSettlesOneDueTime(t *testing.T) {
	t.Parallel()
	letPausesSkip(t)
	failsOnSchedule := func(_ context.Context, x chronos.Execution) error {
		if x.Origin == chronos.OriginSchedule {
			return rig.ErrBoom
		}
		return nil
	}
	inShop(t, billing, failsOnSchedule, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("01:30:00")
		skipped := s.Ledger("job")[0].ID
		s.AdvanceTo("02:30:00")
		s.must(s.Backfill(s.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:30:00"), To: time.Now()}))
		if _, err := s.Redrive(s.Ctx, skipped); !errors.Is(err, chronos.ErrConflict) {
			s.T.Errorf("Redrive: %v", err)
		}
		s.wantRuns("02:00, 01:00, 02:00")
		if found, err := s.Findings(s.Ctx); len(found) > 0 || err != nil {
			s.T.Errorf("a repair would bill again: %+v, %v", found, err)
		}
	})
}

func TestFindingCountsTheOpenPartOfARange(t *testing.T) {
	t.Parallel()
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("05:30:00")
		if s.group != "" {
			s.schedule(hourly.Until(rig.At("02:30:00")), "")
		} else {
			s.must(s.Backfill(s.Ctx, "job", chronos.BackfillRequest{From: rig.At("02:30:00"), To: time.Now()}))
		}
		s.wantOwed("2 due times")
		s.wantRedriven(neverRan, 2)
		s.wantOwed("")
	})
}

func TestDismissalDoesNotCoverTheNextPause(t *testing.T) {
	letPausesSkip(t)
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.pauseUntil("02:30:00")
		s.must(s.DismissAll(s.Ctx, neverRan))
		s.pauseUntil("04:30:00")
		s.wantOwed("2 due times")
		s.wantRedriven(neverRan, 2)
		s.wantRuns("03:00, 04:00")
	})
}

func TestDueTimesOutliveAnEditToAFixedDelay(t *testing.T) {
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.StopRun()
		s.AdvanceTo("02:10:00")
		s.schedule(chronos.After(day), "")
		s.Start()
		s.wantRedriven(neverRan, 2)
		s.wantRuns("01:00, 02:00")
	})
}

func TestSkipRunExcusesOneDueTimeOfAnOutage(t *testing.T) {
	inShop(t, chronos.Job{Misfire: chronos.MisfireLatest, CatchUpWindow: 2 * time.Hour}, rig.Succeed, func(s shop) {
		s.schedule(hourly, "")
		s.Must(s.SkipRun(s.Ctx, "job", rig.At("01:00:00")))
		s.StopRun()
		s.AdvanceTo("05:30:00")
		s.Start()
		s.wantRuns("05:00")
		s.wantRedriven(neverRan, 3)
		s.wantRuns("02:00, 03:00, 04:00")
	})
}

func TestPauseBySupportStaysInAJobWithoutSchedules(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", "ada", ""))
		s.Must(s.PauseGroup(s.Ctx, "job", "ada", "holiday"))
		var actors []string
		for g, err := range s.PausedGroups(s.Ctx, "job") {
			s.Must(err)
			actors = append(actors, g.PausedBy)
		}
		rig.WantSame(s.T, "paused by", actors, []string{"support"})
	})
}
