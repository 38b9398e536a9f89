package jobs

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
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
	test := func(r subscriber) {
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
	}
	withSubscribers(t, test)
	rig.PlayOlder(t, raftfsm.Level8, "n")
	withSubscribers(t, test)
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
	withSubscribers(t, func(r subscriber) {
		r.missBills()
		r.endAt("00:00:59")
		r.wantNothingToRepair()
	})
}

func TestUntilDividesRange(t *testing.T) {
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

// A member of the previous release must compute the same state.
func TestUntilLeavesNoLapseAtLevel8(t *testing.T) {
	rig.PlayOlder(t, raftfsm.Level8, "n")
	withSubscriber(t, "a", func(r subscriber) {
		r.missBills()
		r.endAt("00:00:59")
		r.AdvanceTo("00:04:30")
		r.set(eachMinute)
		r.wantRedriven(failedBills, 1)
	})
}
