package findings

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestPollerMayUseItsTimeout(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Due.Minute() == 0 {
				return rig.Busy(29*time.Minute)(ctx, x)
			}
			return nil
		})
		s.MustPut(chronos.Job{Schedule: chronos.Every(5 * time.Minute), Timeout: 30 * time.Minute})
		wantLooks(s, 7*time.Minute, strings.Repeat(".", 50))
	})
}

func TestOnlyPausesOfPeopleAreForgotten(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{})
		s.Must(s.PauseGroup(s.Ctx, "job", "g0", "holiday"))
		enqueue(s.Node, "job", 1, 1)
		wantLooks(s, 13*time.Hour, "..")
		for _, group := range []string{"c", "a", "b"} {
			s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", group, ""))
			s.Pass(13 * time.Hour)
		}
		f := want(s.T, s.Scheduler, "groups-paused job")[0]
		if !strings.HasPrefix(f.Text, "2 groups") || f.Repair != "chronos resume job --groups-before 2000-01-02T15:00:00Z" || f.Since.Hour() != 2 {
			t.Errorf("the finding is %+v", f)
		}
	})
}

func TestLaptopCatchesUpQuietly(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{ID: "latest", Schedule: chronos.Every(time.Hour), CatchUpWindow: 3 * time.Hour})
		s.MustPut(chronos.Job{ID: "skip", Schedule: chronos.Every(time.Hour), Misfire: chronos.MisfireSkip})
		s.StopRun()
		s.AdvanceTo("10:10:00")
		s.Start()
		wantLooks(s, 10*time.Minute, "........")
	})
}

func TestMissedDueTimeCountsUntilTheNext(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{Schedule: chronos.Cron("0 1 1,4 * *"), CatchUpWindow: time.Hour})
		s.StopRun()
		s.AdvanceTo("10:00:00")
		s.Start()
		wantLooks(s, 18*time.Hour, "www.")
	})
}
