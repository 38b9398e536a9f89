//go:build campaign

package billing

import (
	"context"
	"flag"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var customersInCrowd = flag.Int("customers", 10_000, "how many customers TestCostOfAPause bills")

// The resume must reach each customer. The times depend on the machine, so the test only prints them.
func TestCostOfAPause(t *testing.T) {
	ordinary := billCrowd(t, false)
	repaired := billCrowd(t, true)
	t.Logf("ordinary run: %.1f s; pause and resume: %.1f s; ratio: %.2f", ordinary.Seconds(), repaired.Seconds(), repaired.Seconds()/ordinary.Seconds())
}

// billCrowd returns the real time from a due time of all customers to the last of their bills.
func billCrowd(t *testing.T, isPaused bool) time.Duration {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := chronos.New(chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet})
	check(err)
	defer s.Close()
	var bills atomic.Int64
	job := chronos.Job{ID: "job", Parallel: 10_000, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapQueue}
	bill := chronos.Define(s, job, func(context.Context, chronos.Execution, int) error {
		bills.Add(1)
		return nil
	})
	go s.Run(ctx)

	all := make([]chronos.GroupSchedule[int], *customersInCrowd)
	due := time.Now().Add(3*time.Second + time.Duration(len(all))*120*time.Microsecond).Truncate(time.Second)
	monthly := chronos.Every(30 * day).StartingAt(due)
	for i := range all {
		all[i] = chronos.GroupSchedule[int]{Group: customer(i), Schedule: monthly, Payload: i}
	}
	_, err = bill.ScheduleAll(ctx, all)
	check(err)
	if isPaused {
		check(s.Pause(ctx, "job", ""))
	}
	if time.Now().After(due) {
		t.Fatal("storing the schedules has lasted beyond their due time; run this on an idle machine")
	}
	time.Sleep(time.Until(due) + time.Millisecond)

	if isPaused {
		for !s.Status().NextDue.After(due) { // the runs are being created
			time.Sleep(10 * time.Millisecond)
		}
		check(s.Resume(ctx, "job"))
		t.Logf("resumed after %.1f s", time.Since(due).Seconds())
	}
	for bills.Load() < int64(*customersInCrowd) {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(due)
}
