package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

var billing = chronos.Job{Parallel: 2, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapQueue, Retry: chronos.Retry{MaxAttempts: 2}}

func declineCard(context.Context, chronos.Execution) error {
	return chronos.RetryAfter(10*time.Second, rig.ErrBoom)
}

// runIntoDebt gives group a an owed bill, a failed bill, a failed item, a retry with an item behind it, and a reminder.
func (r customers) runIntoDebt() {
	r.schedule(eachMinute, "a")
	r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Key: "first"})
	r.AdvanceTo("00:01:30")
	r.Must(r.Pause(r.Ctx, "job", ""))
	r.AdvanceTo("00:02:30")
	r.Must(r.Resume(r.Ctx, "job"))
	r.AdvanceTo("00:03:01")
	r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
	r.MustTrigger("job", chronos.TriggerRequest{Group: "a", At: rig.At("00:04:00")})
	r.ForgetCalls()
}

// wantNothingToRepair makes the bulk repairs, and fails if they find work or the handler is called in the next minutes.
func (r customers) wantNothingToRepair() {
	r.T.Helper()
	for _, q := range []chronos.Query{{Job: "job", Stage: chronos.StageFailed}, {Job: "job", NeverRan: true}} {
		if n, err := r.RedriveAll(r.Ctx, q); n != 0 || err != nil {
			r.T.Errorf("RedriveAll(%+v) = %d, %v", q, n, err)
		}
	}
	time.Sleep(2 * time.Minute)
	r.wantCalls()
	if found, err := r.Findings(r.Ctx); len(found) > 0 || err != nil {
		r.T.Errorf("findings: %+v, %v", found, err)
	}
}

func (r customers) wantEnded() {
	r.T.Helper()
	r.wantNothingToRepair()
	rig.WantError(r.T, errOf(r.ScheduleOf(r.Ctx, "job", "a")), chronos.ErrNotFound)
	for pause := range r.PausedGroups(r.Ctx, "job") {
		r.T.Errorf("a pause stays: %+v", pause)
	}
}

func TestEndGroupLeavesHistoryAndKeys(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	withCustomers(t, billing, declineCard, func(r customers) {
		r.runIntoDebt()
		other := r.MustTrigger("job", chronos.TriggerRequest{Group: "a/b", At: rig.At("01:00:00")})
		rig.WantField(r.T, r.EndGroup(r.Ctx, "job", ""), "group")
		rig.WantError(r.T, r.EndGroup(r.Ctx, "absent", "a"), chronos.ErrNotFound)
		r.Must(r.EndGroup(r.Ctx, "job", "a"))
		r.wantEnded()
		var got []string
		for x, err := range r.Executions(r.Ctx, chronos.Query{Job: "job", Group: "a"}) {
			r.Must(err)
			got = append(got, fmt.Sprint(x.Status, " ", x.Dismissed))
		}
		rig.WantSame(r.T, "history", got, []string{"canceled false", "canceled false", "canceled false", "skipped true", "failed true", "failed true"})
		if !r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Key: "first"}).Duplicate {
			r.T.Error("the key is gone")
		}
		if x := r.MustExecution(other.ID); x.Status != chronos.StatusPending {
			r.T.Errorf("the item of another group is %s", x.Status)
		}
	})
}

func TestEndGroupWithoutSchedule(t *testing.T) {
	fail := func(r customers) { r.MustTrigger("job", chronos.TriggerRequest{Group: "a"}) }
	for name, prepare := range map[string]func(customers){
		"failure": fail,
		"pause":   func(r customers) { r.Must(r.PauseGroup(r.Ctx, "job", "a", "")) },
		"paused by a failure": func(r customers) {
			r.MustPut(chronos.Job{PauseGroupOnFailure: true})
			fail(r)
			fail(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCustomers(t, billing, declineCard, func(r customers) {
				prepare(r)
				r.AdvanceTo("00:00:30")
				r.ForgetCalls()
				r.Must(r.EndGroup(r.Ctx, "job", "a"))
				r.wantEnded()
			})
		})
	}
}

// The running attempt ends as soon as it is canceled, so only the pause keeps the line from moving.
func TestEndGroupStartsNothingInBetween(t *testing.T) {
	rig.SlowLog(t)
	rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
		r := customers{n}
		r.MustPut(billing)
		r.MustHandle(rig.Busy(time.Hour))
		r.Start()
		items := make([]chronos.TriggerRequest, testlong.Size(1_500, 100_000))
		for i := range items {
			items[i].Group = "a"
		}
		stored, err := r.TriggerAll(r.Ctx, "job", items)
		r.Must(err)
		time.Sleep(time.Second)
		r.ForgetCalls()
		r.Must(r.EndGroup(r.Ctx, "job", "a"))
		r.wantEnded()
		if stopped := r.MustExecution(stored[0].ID).Attempts[0].Ended; stopped.After(r.MustExecution(stored[1].ID).EndedAt) {
			r.T.Error("the attempt has run until the whole line was canceled")
		}
	})
}

func TestAttemptFailsAfterEndGroup(t *testing.T) {
	withCustomers(t, chronos.Job{PauseGroupOnFailure: true}, rig.IgnoreContext(2*time.Second, chronos.Permanent(rig.ErrBoom)), func(r customers) {
		r.schedule(eachMinute, "a")
		r.AdvanceTo("00:01:01")
		r.ForgetCalls()
		r.Must(r.EndGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("00:01:10")
		r.wantEnded()
		r.wantRecords("a", "00:01:00 canceled(request)")
	})
}

func TestHandlerEndsItsOwnGroup(t *testing.T) {
	rig.SlowLog(t)
	rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
		r := customers{n}
		r.MustPut(billing)
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error { return r.EndGroup(ctx, "job", x.Group) })
		r.Start()
		r.schedule(eachMinute, "a")
		r.AdvanceTo("00:01:30")
		r.ForgetCalls()
		r.wantEnded()
		r.wantRecords("a", "00:01:00 succeeded")
	})
}

func TestEndGroupStopsItemsThatEnqueueTheNext(t *testing.T) {
	rig.SlowLog(t)
	rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
		r := customers{n}
		r.MustPut(billing)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			for ctx.Err() == nil {
				_, _ = r.Trigger(ctx, "job", chronos.TriggerRequest{Group: "a"})
			}
			return nil
		})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		for len(r.Calls()) == 0 {
			time.Sleep(time.Millisecond)
		}
		r.ForgetCalls()
		r.Must(r.EndGroup(r.Ctx, "job", "a"))
		if counts, err := r.CancelGroup(r.Ctx, "job", "a"); counts > 0 || err != nil {
			r.T.Fatalf("%d items are left, %v", counts, err)
		}
		r.wantEnded()
	})
}

// The process dies after each of the call's log entries in turn.
func TestEndGroupIsRepeatedAfterCrash(t *testing.T) {
	rig.SlowLog(t)
	for entries, finished := 0, false; !finished && !t.Failed(); entries++ {
		rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
			r := customers{n}
			r.MustPut(billing)
			r.MustHandle(declineCard)
			r.Start()
			r.runIntoDebt()
			ctx, cancel := context.WithTimeout(r.Ctx, time.Duration(entries)*logDelay+logDelay/2)
			defer cancel()
			err := r.EndGroup(ctx, "job", "a")
			finished = err == nil
			if !finished && !errors.Is(err, chronos.ErrUncertain) {
				r.T.Errorf("after %d entries: %v", entries, err)
			}
			time.Sleep(time.Second)
			r.wantCalls()
			r = customers{r.Crash()}
			defer r.Stop()
			r.MustHandle(declineCard)
			r.Start()
			r.AdvanceTo("00:15:00")
			for g := range r.Schedules(r.Ctx, "job", "") { // as a program does that compares them with its table
				found, _ := r.Findings(r.Ctx)
				if !slices.ContainsFunc(found, func(f chronos.Finding) bool { return strings.HasPrefix(f.Repair, "chronos end-group job --group a;") }) {
					r.T.Errorf("after %d entries, the findings are %+v", entries, found)
				}
				r.Must(r.EndGroup(r.Ctx, "job", g.Group))
			}
			r.wantEnded()
		})
	}
}

// interruptEndGroup ends the call after its pause.
func (r customers) interruptEndGroup() {
	ctx, cancel := context.WithTimeout(r.Ctx, logDelay/2)
	defer cancel()
	rig.WantError(r.T, r.EndGroup(ctx, "job", "a"), chronos.ErrUncertain)
	time.Sleep(time.Second)
}

func TestInterruptedEndGroupIsReportedAfterAnyPause(t *testing.T) {
	rig.SlowLog(t)
	for _, actor := range []string{"", "account page"} {
		rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
			r := customers{n}
			r.MustPut(billing)
			r.MustHandle(rig.Succeed)
			r.Start()
			r.schedule(chronos.Cron("@daily"), "a")
			r.Must(r.PauseGroup(chronos.WithActor(r.Ctx, actor), "job", "a", "holiday"))
			r.interruptEndGroup()
			r.AdvanceTo("00:10:00")
			const repair = "chronos end-group job --group a; or, if the customer is back: chronos resume job --group a"
			if found, err := r.Findings(r.Ctx); len(found) != 1 || found[0].Repair != repair {
				r.T.Errorf("after a pause by %q: %+v, %v", actor, found, err)
			}
		})
	}
}

func TestCustomerReturnsAfterInterruptedEndGroup(t *testing.T) {
	rig.SlowLog(t)
	rig.OnDisk(t, chronos.Options{}, func(n *rig.Node) {
		r := customers{n}
		r.MustPut(billing)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.schedule(eachMinute, "a")
		r.Must(r.PauseGroup(r.Ctx, "job", "a", "holiday"))
		r.AdvanceTo("00:01:30")
		r.interruptEndGroup()
		r.schedule(chronos.Cron("0 */1 * * * *"), "a")
		r.AdvanceTo("00:03:30")
		r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		subscriber{r, "a"}.wantRedriven(owedBills, 2) // and not the bill of the holiday
	})
}

const logDelay = time.Millisecond // of rig.SlowLog

// The failed bill keeps the record of the removed schedule, which must pass nothing on to the new one.
func TestCustomerReturnsAfterEndGroup(t *testing.T) {
	rig.InMemory(t, chronos.Options{Node: "n"}, func(n *rig.Node) {
		r := customers{n}
		r.MustPut(billing)
		r.MustHandle(declineCard)
		r.Start()
		r.schedule(chronos.Cron("@yearly"), "stays")
		r.runIntoDebt()
		r.Must(r.PauseGroup(r.Ctx, "job", "a", "holiday"))
		r.AdvanceTo("00:04:30")
		r.Must(r.EndGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("00:08:30")
		r.schedule(eachMinute, "a")
		if next := r.read("a").NextDue; !next.Equal(rig.At("00:09:00")) {
			r.T.Errorf("next due at %v", next)
		}
		r.Must(errOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job", Stage: chronos.StageFailed})))
		r.Must(errOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job", NeverRan: true})))
		r.AdvanceTo("00:09:05")
		r.wantCalls("00:09:00 a")
	})
}

func TestEndGroupWithAHandlerOnAnotherNode(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		s := c.Nodes["a"]
		r := customers{&rig.Node{T: t, Ctx: t.Context(), Scheduler: s}}
		r.Must(c.Nodes["c"].Handle("hangs", func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			time.Sleep(300 * time.Millisecond) // a slow network delays its last call
			return errors.Join(ctx.Err(), errOf(s.Trigger(r.Ctx, "job", chronos.TriggerRequest{Group: "a"})))
		}))
		c.Run("c")
		c.MustPut(chronos.Job{ID: "job", Handler: "hangs"})
		r.schedule(eachMinute, "a")
		running := r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		waiting := r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		time.Sleep(2 * time.Second)
		r.Must(s.EndGroup(r.Ctx, "job", "a"))
		time.Sleep(2 * time.Second)
		for attempts, id := range []string{waiting.ID, running.ID} {
			if x := r.MustExecution(id); x.Status != chronos.StatusCanceled || x.Attempt != attempts {
				t.Errorf("%s after %d attempts, want %d", x.Status, x.Attempt, attempts)
			}
		}
		if left, err := s.CancelGroup(r.Ctx, "job", "a"); left > 0 || err != nil {
			t.Errorf("%d items are left, %v", left, err)
		}
	})
}
