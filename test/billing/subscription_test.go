package billing

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// dailyFromNow returns a schedule whose start has just passed, as it has on a real clock.
func dailyFromNow() chronos.Schedule {
	defer pass(time.Millisecond)
	return chronos.Every(day).StartingAt(time.Now())
}

func TestSubscriptionBeginsNow(t *testing.T) {
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.AdvanceTo("09:00:00")
		plan := dailyFromNow()
		s.schedule(plan, "")
		s.wantRuns("09:00")
		s.schedule(plan, "another payload")
		s.schedule(dailyFromNow(), "")
		s.wantRuns("")

		s.schedule(plan.Until(rig.At("12:00:00")), "")
		s.schedule(dailyFromNow().Until(rig.At("12:00:00")), "")
		pass(2*day + time.Hour)
		s.wantRuns("")
		s.schedule(dailyFromNow(), "")
		s.wantRuns("10:00")
	})
}

func TestNewJobBeginsNow(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		s.AdvanceTo("09:00:00")
		s.MustPut(chronos.Job{ID: "old", Schedule: chronos.Every(day).StartingAt(rig.At("08:00:00"))})
		s.MustPut(chronos.Job{ID: "new", Schedule: dailyFromNow()})
		s.wantRuns("09:00")
	})
}

func TestStartIsStoredTwiceBeforeItRuns(t *testing.T) {
	forJobAndGroup(t, billing, rig.Succeed, func(s shop) {
		s.StopRun()
		s.schedule(dailyFromNow(), "")
		s.schedule(dailyFromNow(), "")
		s.Start()
		s.wantRuns("00:00")
		s.wantOwed("")
	})
}

func TestListWithEndedSubscriptions(t *testing.T) {
	inShop(t, billing, rig.Succeed, func(s shop) {
		trial := chronos.Every(time.Hour).StartingAt(rig.At("02:00:00"))
		s.of("trial").schedule(trial, "")
		s.AdvanceTo("00:30:00")
		list := []chronos.GroupSchedule[[]byte]{
			{Group: "gone", Schedule: hourly.UntilDay("1999-06-30")},
			{Group: "trial", Schedule: trial.Until(rig.At("01:59:59"))},
			{Group: "brief", Schedule: hourly.From(rig.At("01:10:00")).Until(rig.At("01:20:00"))},
			{Group: "stays", Schedule: hourly, Payload: []byte("stays")},
		}
		for _, want := range []int{4, 0} {
			if n, err := s.ScheduleAll(s.Ctx, "job", list); n != want || err != nil {
				s.T.Fatalf("ScheduleAll = %d, %v; want %d", n, err, want)
			}
		}
		s.AdvanceTo("02:30:00")
		s.wantRuns("01:00 stays, 02:00 stays")
		for _, wrong := range []chronos.Schedule{chronos.At(rig.Epoch), chronos.Cron("0 0 30 2 *").Until(time.Now())} {
			_, err := s.Schedule(s.Ctx, "job", "typo", wrong, nil)
			rig.WantField(s.T, err, "schedule")
		}
	})
}

var syncNow = chronos.TriggerRequest{Group: "ada", Unique: true}

func TestUniquePassesACanceledRun(t *testing.T) {
	for _, job := range []chronos.Job{{}, {TriggerOverlap: chronos.OverlapSkip}} {
		inShop(t, job, rig.IgnoreContext(5*time.Second, nil), func(s shop) {
			old := s.MustTrigger("job", syncNow)
			pass(time.Second)
			s.Must(s.Cancel(s.Ctx, old.ID))
			fresh := s.MustTrigger("job", syncNow)
			if again := s.MustTrigger("job", syncNow); fresh.ID == old.ID || again.ID != fresh.ID {
				s.T.Errorf("the triggers gave %s, %s and %s", old.ID, fresh.ID, again.ID)
			}
			pass(time.Minute)
			s.wantRuns("00:00, 00:00")
		})
	}
}

func TestUniqueEndsJitter(t *testing.T) {
	inShop(t, chronos.Job{}, rig.Succeed, func(s shop) {
		s.of("ada").schedule(chronos.Cron("0 1 * * *").Jitter(12*time.Hour), "")
		s.AdvanceTo("01:01:00")
		s.wantRuns("")
		s.MustTrigger("job", syncNow)
		s.wantRuns("01:00")
	})
}

func TestDebounceHasItsOwnDeadline(t *testing.T) {
	inShop(t, chronos.Job{StartDeadline: 5 * time.Minute}, rig.Succeed, func(s shop) {
		debounce := func(payload string) {
			s.MustTrigger("job", chronos.TriggerRequest{
				Group: "ada", Replace: true, At: time.Now().Add(10 * time.Second), MaxDelay: time.Minute, Payload: []byte(payload),
			})
		}
		s.Must(s.Pause(s.Ctx, "job", ""))
		debounce("old")
		pass(time.Hour)
		debounce("fresh")
		s.pauseUntil("01:01:00")
		s.wantRuns("00:00 fresh")
	})
}
