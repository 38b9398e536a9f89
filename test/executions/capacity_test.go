package executions

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Twenty are due at once where two can run: all run, two at a time.
func TestConcurrencyBelowTheLoad(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 2}, func(r *rig.Node) {
		var running, most atomic.Int32
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if n := running.Add(1); n > most.Load() {
				most.Store(n)
			}
			time.Sleep(10 * time.Second)
			running.Add(-1)
			return nil
		})
		for i := range 20 {
			r.MustPut(chronos.Job{ID: fmt.Sprintf("job-%02d", i), Schedule: chronos.At(rig.At("00:01:00"))})
		}
		r.Start()
		r.AdvanceTo("00:01:05")
		if st := r.Status(); st.Attempts != 2 {
			t.Errorf("status %+v", st)
		}
		waiting := 0
		for x, err := range r.Executions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusPending}}) {
			r.Must(err)
			if x.Waiting == chronos.WaitingCapacity {
				waiting++
			}
		}
		if waiting != 18 {
			t.Errorf("%d wait for room", waiting)
		}
		r.AdvanceTo("00:02:40")
		for i := range 20 {
			rig.WantSame(t, "ledger", r.LedgerText(fmt.Sprintf("job-%02d", i)), []string{"00:01:00 succeeded"})
		}
		if most.Load() != 2 || !strings.HasSuffix(r.StartText(), "00:02:30 00:02:30") {
			t.Errorf("at most %d at once; starts %s", most.Load(), r.StartText())
		}
	})
}

// Higher goes first, whatever the order of the IDs.
func TestPriorityOrder(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Second))
		for i, prio := range []int{0, 5, -3, 7, 2, 100, -100} {
			r.MustPut(chronos.Job{ID: fmt.Sprintf("%c", 'a'+i), Schedule: chronos.At(rig.At("00:01:00")), Priority: prio})
		}
		r.Start()
		r.AdvanceTo("00:01:30")
		order := ""
		for _, x := range r.Calls() {
			order += x.Job
		}
		if order != "fdbeacg" {
			t.Errorf("order %s, want fdbeacg", order)
		}
	})
}

// A minute of waiting outweighs a step of priority: nothing starves.
func TestPriorityAgeing(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(20 * time.Second))
		r.MustPut(chronos.Job{ID: "high", Schedule: chronos.Every(10 * time.Second), Priority: 3, Overlap: chronos.OverlapAllowAll})
		r.MustPut(chronos.Job{ID: "low", Schedule: chronos.At(rig.At("00:01:00"))})
		r.Start()
		r.AdvanceTo("00:20:00")
		low := r.Ledger("low")
		if len(low) != 1 || low[0].Status != chronos.StatusSucceeded {
			t.Fatalf("low: %v", r.LedgerText("low"))
		}
		// Those due before 00:04:00 have the better rank: 23 of them, of 20 s each.
		if began := low[0].Attempts[0].Started; began.Before(rig.At("00:07:00")) || began.After(rig.At("00:08:30")) {
			t.Errorf("low began at %s", rig.ClockText(began))
		}
		r.Must(r.Delete(r.Ctx, "high"))
	})
}

// A handler that nobody has holds up only its own jobs, is visible, and starts
// when it is there.
func TestRegressionDbScheduler233HandlerMissing(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "new", Handler: "new", Schedule: chronos.Every(time.Minute), Overlap: chronos.OverlapBufferOne})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:02:30")
		r.WantLedger("00:01:00 succeeded", "00:02:00 succeeded")
		rig.WantSame(t, "new", r.LedgerText("new"), []string{"00:01:00 pending[room]", "00:02:00 pending[overlap]"})
		r.StopFor(time.Minute)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustHandleAs("new", rig.Succeed)
		r.AdvanceTo("00:04:30")
		rig.WantSame(t, "new", r.LedgerText("new"), []string{"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 skipped(overlap)", "00:04:00 succeeded"})
		if got := r.Status().Handlers; len(got) != 2 {
			t.Errorf("handlers %v", got)
		}
	})
}

// An edit gives what waits for a missing handler another one.
func TestHandlerMissingThenEdited(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Handler: "typo", Schedule: chronos.At(rig.At("00:01:00"))})
		r.Start()
		r.AdvanceTo("00:02:00")
		r.WantLedger("00:01:00 pending[room]")
		r.MustPut(chronos.Job{Handler: "h", Schedule: chronos.At(rig.At("01:00:00"))})
		r.AdvanceTo("00:03:00")
		r.WantLedger("00:01:00 succeeded")
	})
}

// Priority and waiting time also decide which of the runs that an outage has delayed takes a free slot.
func TestPriorityAfterOutage(t *testing.T) {
	for priority, first := range map[int]string{2: "older", 4: "urgent"} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			key := chronos.Concurrency{Key: "db"}
			r.MustHandle(rig.Busy(time.Second))
			r.MustPut(chronos.Job{ID: "older", Schedule: chronos.Cron("1 * * * *"), Concurrency: key})
			r.MustPut(chronos.Job{ID: "urgent", Schedule: chronos.Cron("4 * * * *"), Concurrency: key, Priority: priority})
			r.AdvanceTo("00:05:00")
			r.Start()
			r.AdvanceTo("00:05:10")
			if got := r.Calls()[0].Job; got != first {
				t.Errorf("with priority %d, %s starts first, want %s", priority, got, first)
			}
		})
	}
}
