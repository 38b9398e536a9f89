package clock

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func (r *wrongClock) mustSchedule(group string, schedule chronos.Schedule) {
	r.T.Helper()
	_, err := r.Schedule(r.Ctx, "job", group, schedule, nil)
	r.Must(err)
}

// The clock runs half an hour ahead for two minutes. A group runs the same due times as a job.
func TestGroupScheduleAfterFastClock(t *testing.T) {
	t.Parallel()
	schedules := map[string]chronos.Schedule{
		"cron": chronos.Cron("*/10 * * * *"), "delay": chronos.After(10 * time.Minute), "date": chronos.At(rig.At("00:20:00")),
		"ending": chronos.After(10 * time.Minute).Until(rig.At("00:35:00")), "later": chronos.Cron("42 * * * *"),
	}
	setPaused := func(r *wrongClock, paused bool) {
		for job, err := range r.Jobs(r.Ctx, chronos.Selector{}) {
			r.Must(err)
			if paused {
				r.Must(r.Pause(r.Ctx, job.ID, ""))
			} else {
				r.Must(r.Resume(r.Ctx, job.ID))
			}
		}
	}
	for _, pause := range []string{"no pause", "throughout", "ends early"} {
		t.Run(pause, func(t *testing.T) {
			withClock(t, func(r *wrongClock) {
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{})
				for name, schedule := range schedules {
					r.MustPut(chronos.Job{ID: name, Schedule: schedule})
					r.mustSchedule(name, schedule)
				}
				r.Start()
				r.AdvanceTo("00:11:00")
				setPaused(r, pause != "no pause")
				r.Set(30 * time.Minute)
				r.AdvanceTo("00:12:30")
				setPaused(r, pause == "throughout")
				r.AdvanceTo("00:13:00")
				r.Set(0)
				r.AdvanceTo("00:15:00")
				setPaused(r, false)
				r.AdvanceTo("00:59:00")
				ran := map[string][]string{}
				for _, x := range r.Calls() {
					ran[x.Job+x.Group] = append(ran[x.Job+x.Group], rig.ClockText(x.Due))
				}
				for name := range schedules {
					if (name == "delay" || name == "ending") && pause == "ends early" {
						continue // a group ignores a resume that is dated in the future, so its delay does not begin again
					}
					rig.WantSame(r.T, name, ran["job"+name], ran[name])
				}
			})
		})
	}
}

// The other groups go on, and do not hide the trouble.
func TestGroupScheduleWithoutItsZone(t *testing.T) {
	moveZone(t, time.Hour)
	withClock(t, func(r *wrongClock) {
		r.MustPut(chronos.Job{})
		r.mustSchedule("a", chronos.Cron("CRON_TZ=Test/Moving * * * * *"))
		r.mustSchedule("b", chronos.Cron("CRON_TZ=Test/Moving */2 * * * *"))
		r.mustSchedule("c", chronos.Cron("10 * * * * *"))
		r.Must(os.Remove(filepath.Join(os.Getenv("ZONEINFO"), "Test", "Moving")))
		r.StopFor(0)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:03:30")
		r.WantStarts("00:00:10 00:01:10 00:02:10 00:03:10")
		if trouble, lines := r.Status().Trouble, r.log.count("cannot be scheduled"); trouble["job"] == "" || lines != 1 {
			r.T.Errorf("%d lines in the log; trouble: %v", lines, trouble)
		}
		r.mustSchedule("a", chronos.Cron("@daily"))
		r.Must(r.Unschedule(r.Ctx, "job", "b"))
		r.AdvanceTo("00:04:30")
		if trouble := r.Status().Trouble; len(trouble) > 0 {
			r.T.Errorf("after the repair: %v", trouble)
		}
	})
}
