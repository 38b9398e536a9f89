package chronostest_test

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// withDigests gives three customers a schedule at every start. Their payloads say how long they take.
func withDigests() chronostest.Options {
	return chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
		digest := chronos.Define(s, chronos.Job{ID: "digest"}, func(ctx context.Context, x chronos.Execution, d time.Duration) error {
			return busy(d)(ctx, x)
		})
		_, err := digest.ScheduleAll(context.Background(), []chronos.GroupSchedule[time.Duration]{
			{Group: "eve", Schedule: chronos.Cron("30 * * * *")},
			{Group: "bob", Schedule: chronos.Cron("10 * * * *"), Payload: time.Second},
			{Group: "ada", Schedule: chronos.Cron("10 * * * *"), Payload: time.Minute},
		})
		return err
	}}
}

func TestGroupsShareADueTime(t *testing.T) {
	bubble(t, withDigests(), func(_ *testing.T, k *chronostest.Kit) {
		due := k.AdvanceToDue("digest")
		k.AdvanceToEnd("digest")
		k.AssertRan("digest", due)
		k.AssertRan("digest", k.AdvanceToDue())
		k.AssertLedger("digest",
			`2000-01-01T00:10:00Z for "ada" succeeded`,
			`2000-01-01T00:10:00Z for "bob" succeeded`,
			`2000-01-01T00:30:00Z for "eve" succeeded`)
	})
}

func TestGroupsMissDueTimesInAnOutage(t *testing.T) {
	observed(t, withDigests(), func(t *testing.T, f *fake, k *chronostest.Kit) {
		k.Kill("node-1")
		k.Advance(4 * time.Hour)
		k.Restart("node-1")
		k.Advance(time.Minute)
		missed := at(t, "2000-01-01T01:30:00Z")
		f.passes(t, func() {
			k.AssertStatus("digest", missed, chronos.StatusMissed, chronos.ReasonCatchUp)
			k.AssertNotDue("digest", missed.Add(time.Minute))
			k.AssertRan("digest", at(t, "2000-01-01T03:10:00Z"))
		})
		f.fails(t, func() { k.AssertNotDue("digest", missed) }, "was due")
	})
}

func TestMessagesKnowTheSchedulesOfGroups(t *testing.T) {
	observed(t, withDigests(), func(t *testing.T, f *fake, k *chronostest.Kit) {
		pause := func(group string) {
			if err := k.Scheduler().PauseGroup(t.Context(), "digest", group, ""); err != nil {
				t.Fatal(err)
			}
		}
		due := at(t, "2000-01-01T00:10:00Z")
		f.fails(t, func() { k.AssertNotDue("digest", due) }, "will be due", "schedules of 3 groups; it is next due at 2000-01-01T00:10:00Z")
		f.fails(t, func() { k.AssertRan("digest", due) }, "still ahead")
		f.fails(t, func() { k.AssertRan("digest", due.Add(time.Minute)) }, "none of its groups")
		f.fails(t, func() { k.AssertRan("digest", due.Add(-time.Hour)) }, `"ada" got its schedule later`)

		pause("bob")
		k.Advance(15 * time.Minute)
		f.fails(t, func() { k.AssertRan("digest", due) }, `for "bob" skipped(paused): the group or its job was paused`)
		pause("ada")
		pause("eve")
		f.fails(t, func() { k.AdvanceToDue() }, "paused, have ended")
	})
}
