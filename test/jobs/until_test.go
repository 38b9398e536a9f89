package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A subscriber has the schedule of a group, or without a group that of the job.
type subscriber struct {
	customers
	group string
}

func (r subscriber) set(s chronos.Schedule) {
	if r.group != "" {
		r.schedule(s, r.group)
		return
	}
	job := billing
	job.Schedule = s
	r.MustPut(job)
}

func (r subscriber) endAt(clock string) {
	r.set(eachMinute.Until(rig.At(clock)))
	r.ForgetCalls()
}

func (r subscriber) wantRedriven(q chronos.Query, want int) {
	r.T.Helper()
	if n, err := r.RedriveAll(r.Ctx, q); n != want || err != nil {
		r.T.Errorf("RedriveAll(%+v) = %d, %v; want %d", q, n, err, want)
	}
}

var (
	failedBills = chronos.Query{Job: "job", Stage: chronos.StageFailed}
	owedBills   = chronos.Query{Job: "job", NeverRan: true}
)

// withSubscribers runs a test for both kinds of schedule. A bill is due each minute, and fails twice within ten seconds.
func withSubscribers(t *testing.T, test func(r subscriber)) {
	for name, group := range map[string]string{"job": "", "group": "a"} {
		t.Run(name, func(t *testing.T) { withSubscriber(t, group, test) })
	}
}

func withSubscriber(t *testing.T, group string, test func(r subscriber)) {
	rig.InMemory(t, chronos.Options{Node: "n"}, func(n *rig.Node) {
		r := subscriber{customers{n}, group}
		r.MustPut(billing)
		r.MustHandle(declineCard)
		r.Start()
		r.set(eachMinute)
		test(r)
	})
}

func TestUntilEndsLaterRetries(t *testing.T) {
	withSubscribers(t, func(r subscriber) {
		r.AdvanceTo("00:01:09")
		time.Sleep(900 * time.Millisecond) // the node may have the retry already
		r.endAt("00:00:59")
		r.wantNothingToRepair()
		x := r.Ledger("job")[0]
		if x.Status != chronos.StatusCanceled || x.Attempt != 1 || !strings.Contains(x.Error, "Until") {
			r.T.Errorf("got %+v", x)
		}
		r.wantRedriven(chronos.Query{Job: "job"}, 0)
		r.Must(errOf(r.Redrive(r.Ctx, x.ID)))
		time.Sleep(time.Second)
		if len(r.Calls()) != 1 {
			r.T.Errorf("a redrive by ID makes %d calls", len(r.Calls()))
		}
	})
}

func TestUntilKeepsItsLastDueTime(t *testing.T) {
	withSubscribers(t, func(r subscriber) {
		r.AdvanceTo("00:01:05")
		r.endAt("00:01:00")
		r.AdvanceTo("00:01:30")
		r.WantStarts("00:01:10")
		r.wantRedriven(failedBills, 1)
		r.MustTrigger("job", chronos.TriggerRequest{Group: r.group, At: rig.At("00:02:00")}) // an item has no due time of the schedule
		r.AdvanceTo("00:02:30")
		r.WantStarts("00:01:10 00:01:30 00:01:40 00:02:00 00:02:10")
		r.wantRedriven(failedBills, 2)
	})
}

// missBills lets the first bill fail, and a pause skip the next two.
func (r subscriber) missBills() {
	r.AdvanceTo("00:01:30")
	r.Must(r.Pause(r.Ctx, "job", ""))
	r.AdvanceTo("00:03:30")
	r.Must(r.Resume(r.Ctx, "job"))
}

func TestUntilEndsLaterRepairs(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withSubscribers(t, func(r subscriber) {
		r.missBills()
		r.endAt("00:00:59")
		r.wantNothingToRepair()
	})
}

func TestUntilDividesRange(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withSubscribers(t, func(r subscriber) {
		r.missBills()
		r.endAt("00:02:30")
		r.wantRedriven(owedBills, 1)
	})
}

func TestRedriveByIDOutlastsOnlyEarlierUntil(t *testing.T) {
	withSubscribers(t, func(r subscriber) {
		r.AdvanceTo("00:01:15")
		id := r.Ledger("job")[0].ID
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{HoldAll: true}))
		r.Must(errOf(r.Redrive(r.Ctx, id)))
		r.endAt("00:00:59")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:02:00")
		r.Must(errOf(r.Redrive(r.Ctx, id)))
		r.AdvanceTo("00:03:00")
		r.WantStarts("00:02:00 00:02:10")
	})
}

func TestMistypedUntilLosesNothing(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withSubscribers(t, func(r subscriber) {
		r.missBills()
		r.endAt("00:00:59")
		r.AdvanceTo("00:03:59")
		r.set(eachMinute)
		r.wantRedriven(failedBills, 1)
		r.wantRedriven(owedBills, 2)
	})
}

func TestCustomerReturnsAfterUntil(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withSubscriber(t, "a", func(r subscriber) {
		r.missBills()
		r.endAt("00:00:58")
		r.endAt("00:00:59")
		r.AdvanceTo("00:04:30")
		r.set(chronos.Cron("10 * * * *"))
		r.wantNothingToRepair()
		r.Must(errOf(r.Redrive(r.Ctx, r.Ledger("job")[1].ID)))
		r.AdvanceTo("00:10:30")
		r.WantStarts("00:06:30 00:06:40 00:06:40 00:06:50 00:10:00 00:10:10")
		r.wantRedriven(failedBills, 1)
	})
}

// Each return comes before the next due time of the old plan.
func TestOnlyAScheduleWithoutAGapTakesAnEndBack(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	started := chronos.Every(time.Minute).StartingAt(rig.At("00:01:00"))
	for name, c := range map[string]struct {
		edits []chronos.Schedule
		owed  int
	}{
		"the same plan":      {[]chronos.Schedule{started}, 3},
		"the right end":      {[]chronos.Schedule{started.Until(rig.At("00:02:30"))}, 2},
		"a second wrong end": {[]chronos.Schedule{started.Until(rig.At("00:00:10")), started}, 3},
		"two corrections":    {[]chronos.Schedule{started.Until(rig.At("00:01:30")), started}, 3},
		"another time":       {[]chronos.Schedule{chronos.Cron("50 * * * * *")}, 0},
		"a longer period":    {[]chronos.Schedule{chronos.Cron("*/3 * * * *")}, 0},
		"a later start":      {[]chronos.Schedule{started.StartingAt(rig.At("00:04:00"))}, 0},
		"a delay":            {[]chronos.Schedule{chronos.After(time.Minute)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, "a", func(r subscriber) {
				r.set(started)
				r.missBills()
				r.set(started.Until(rig.At("00:00:59"))) // before its start, so the stored text has lost the interval
				for _, edit := range c.edits {
					r.set(edit)
				}
				r.wantRedriven(failedBills, min(c.owed, 1))
				r.wantRedriven(owedBills, max(c.owed-1, 0))
			})
		})
	}
}

func TestMistypedUntilAfterAnEditOrADelay(t *testing.T) {
	for _, plan := range []chronos.Schedule{chronos.After(time.Minute), chronos.Cron("10 * * * * *")} {
		for undoneAt, want := range map[string]int{"00:02:05": 1, "00:02:35": 0} {
			withSubscriber(t, "a", func(r subscriber) {
				r.AdvanceTo("00:01:30")
				r.set(plan)
				r.set(plan.Until(rig.At("00:00:59")))
				r.AdvanceTo(undoneAt)
				r.set(plan)
				r.wantRedriven(failedBills, want)
			})
		}
	}
}

func TestMistypedUntilAfterAnOutage(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Node: "n"}, func(n *rig.Node) {
		r := subscriber{customers{n}, "a"}
		r.MustPut(billing)
		r.MustHandle(declineCard)
		r.Start()
		r.set(eachMinute)
		r.AdvanceTo("00:01:30")
		r.StopFor(2 * time.Minute)
		r.endAt("00:00:59")
		r.set(eachMinute)
		r.wantRedriven(failedBills, 1)
	})
}

func TestMistypedUntilWhileADelayWaitsForItsRun(t *testing.T) {
	plan := chronos.After(time.Minute)
	withSubscriber(t, "a", func(r subscriber) {
		job := billing
		job.Retry.MaxAttempts = 10
		r.MustPut(job)
		r.set(plan)
		r.AdvanceTo("00:02:05")
		r.set(plan.Until(rig.At("00:00:30")))
		r.AdvanceTo("00:02:07")
		r.set(plan)
		r.AdvanceTo("00:02:50")
		r.wantRedriven(failedBills, 1)
	})
}

// The returning schedule alone has missed no due time.
func TestLaterReturnWithOtherDaysRevivesNoBill(t *testing.T) {
	rig.PassesDays(t)
	daily := chronos.Cron("0 12 * * *")
	for _, back := range []chronos.Schedule{chronos.Cron("CRON_TZ=Europe/Berlin 0 12 * * *"), daily.ExceptDays("2000-01-01..2000-01-02")} {
		withSubscriber(t, "a", func(r subscriber) {
			r.set(daily)
			r.AdvanceTo("13:00:00")
			r.set(daily.Until(rig.At("11:59:59")))
			time.Sleep(40 * time.Hour)
			r.set(back)
			r.wantRedriven(failedBills, 0)
		})
	}
}

func TestLateCorrectionToAnotherPastEnd(t *testing.T) {
	withSubscriber(t, "a", func(r subscriber) {
		r.AdvanceTo("00:01:30")
		r.endAt("00:00:59")
		r.AdvanceTo("00:05:30")
		r.endAt("00:01:59")
		r.wantRedriven(failedBills, 1)
	})
}

func TestCustomerOwesWhatAPauseSkipsAfterTheReturn(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withSubscriber(t, "a", func(r subscriber) {
		r.AdvanceTo("00:00:30")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:02:30")
		r.endAt("00:00:59")
		r.AdvanceTo("00:03:30")
		r.set(eachMinute)
		r.AdvanceTo("00:05:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.wantRedriven(owedBills, 2)
	})
}

func TestEditsOfAnEndedScheduleKeepEarlierEnds(t *testing.T) {
	withSubscriber(t, "a", func(r subscriber) {
		r.missBills()
		r.endAt("00:00:59")
		r.AdvanceTo("00:04:30")
		r.set(eachMinute)
		r.AdvanceTo("00:05:30")
		for second := range 20 {
			r.set(chronos.Cron(fmt.Sprint(second+1, " * * * * *")).Until(rig.At("00:04:59")))
		}
		r.ForgetCalls()
		r.wantNothingToRepair()
	})
}

func TestUntilEndsBackfills(t *testing.T) {
	withSubscriber(t, "", func(r subscriber) {
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:03:05")
		r.Must(r.Resume(r.Ctx, "job"))
		r.Must(errOf(r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.At("00:01:00"), To: rig.At("00:03:00")})))
		r.AdvanceTo("00:03:20") // the first has failed, the second waits for its retry, and the third for its turn
		r.endAt("00:00:59")
		r.wantNothingToRepair()
		failed := slices.IndexFunc(r.Ledger("job"), func(x chronos.Execution) bool { return x.Status == chronos.StatusFailed })
		r.Must(errOf(r.Redrive(r.Ctx, r.Ledger("job")[failed].ID)))
		r.AdvanceTo("00:06:00")
		r.WantStarts("00:05:20 00:05:30")
	})
}

func TestNoFindingAboutRetriesBeyondUntil(t *testing.T) {
	withSubscribers(t, func(r subscriber) {
		daily := chronos.Cron("1 0 * * *")
		job := chronos.Job{Retry: chronos.Retry{MaxAttempts: 1000}}
		set := func(s chronos.Schedule) {
			if r.group == "" {
				job.Schedule = s
			} else {
				r.set(s)
			}
			r.MustPut(job)
		}
		set(daily)
		r.AdvanceTo("00:20:05")
		if found, err := r.Findings(r.Ctx); len(found) == 0 || err != nil {
			r.T.Fatalf("before the end: %+v, %v", found, err)
		}
		set(daily.Until(rig.At("00:00:59")))
		if found, err := r.Findings(r.Ctx); len(found) > 0 || err != nil {
			r.T.Errorf("after the end: %+v, %v", found, err)
		}
	})
}

// afterSelection returns a context with which a bulk call runs fn after it has read its executions.
func afterSelection(ctx context.Context, fn func()) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) {
		s.Jobs = func(string) (bool, error) {
			fn()
			return true, nil
		}
	})
}

// A bulk repair selects first, and commits in batches. The customer leaves in between.
func TestRepairUnderWaySparesWhoLeaves(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	leaveByUntil := func(r subscriber) { r.endAt("00:00:59") }
	leaveByEndGroup := func(r subscriber) { r.Must(r.EndGroup(r.Ctx, "job", "a")) }
	for name, c := range map[string]struct {
		repair chronos.Query
		leave  func(subscriber)
		item   *chronos.TriggerRequest
	}{
		"failures and Until":     {failedBills, leaveByUntil, nil},
		"owed work and Until":    {owedBills, leaveByUntil, nil},
		"failures and EndGroup":  {failedBills, leaveByEndGroup, &chronos.TriggerRequest{Group: "a"}},
		"owed work and EndGroup": {owedBills, leaveByEndGroup, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, "a", func(r subscriber) {
				if c.item != nil {
					r.MustTrigger("job", *c.item)
				}
				r.AdvanceTo("00:01:30")
				r.Must(r.Pause(r.Ctx, "job", ""))
				r.AdvanceTo("00:02:30") // a range of several due times would be read again
				r.Must(r.Resume(r.Ctx, "job"))
				r.ForgetCalls()
				r.Must(errOf(r.RedriveAll(afterSelection(r.Ctx, func() { c.leave(r) }), c.repair)))
				r.wantNothingToRepair()
			})
		})
	}
}

func TestFindingRedrivesNoBillOfCustomerWhoHasLeft(t *testing.T) {
	for name, leave := range map[string]func(subscriber){
		"stays":      func(subscriber) {},
		"until":      func(r subscriber) { r.endAt("00:00:59") },
		"unschedule": func(r subscriber) { r.Must(r.Unschedule(r.Ctx, "job", "a")) },
	} {
		withSubscriber(t, "a", func(r subscriber) {
			r.MustPut(chronos.Job{PauseGroupOnFailure: true})
			r.AdvanceTo("00:01:30")
			leave(r)
			r.AdvanceTo("00:03:30")
			found, err := r.Findings(r.Ctx)
			if err != nil || len(found) != 1 || strings.Contains(found[0].Repair, "redrive") != (name == "stays") {
				r.T.Errorf("%s: %+v, %v", name, found, err)
			}
		})
	}
}
