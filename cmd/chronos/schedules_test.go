package main

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestSchedulesOfGroups(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		const ann = " --group ann+1%@x.org"
		b.says(exitDone, "schedules book", "no group")
		b.says(exitFailed, "schedules boko", "does not exist")
		b.says(exitUsage, "schedule book @hourly", "needs --group")
		b.says(exitUsage, "unschedule book --group=", "is empty")
		b.says(exitDone, "schedule book @hourly"+ann, "due next at 2000-01-01 01:00:00")
		b.says(exitDone, "jobs", "1 group schedule", "by group", "!when triggered")
		b.says(exitDone, "why book", "chronos schedules book", "!chronos trigger", "!no schedule")
		b.says(exitDone, "resume book", "1 group schedule", "!no next due time")
		time.Sleep(61 * time.Minute)
		b.says(exitDone, "schedules book", "ann+1%@x.org", "failed", "!dismissed")
		b.says(exitDone, "why book", "chronos redrive book")
		b.mend()
		time.Sleep(time.Hour)
		b.says(exitDone, "why book", "!chronos redrive book --wait") // a later run has done its work
		b.says(exitDone, "pause book"+ann)
		time.Sleep(time.Hour)
		b.says(exitDone, "schedules book --json"+ann, `"paused":true`)
		b.says(exitDone, "runs book", "skipped", "group or job")
		b.says(exitDone, "unschedule book"+ann, "is removed")
		b.says(exitDone, "unschedule book"+ann, "nothing was removed")
		b.says(exitFailed, "schedules book"+ann, "no schedule")
	})
}

func TestScheduleKeepsLevelAndPayload(t *testing.T) {
	rig.Upgraded(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "digest", Handler: "h"})
		w := terminalOf(r.T, r.Scheduler)
		w.in = "news"
		w.says(exitFailed, "schedule digest @daily --group ann", "--raise-level")
		w.says(exitDone, "schedule digest @daily --group ann --payload-file - --raise-level")
		w.withoutRoute(":reschedule").says(exitFailed, "schedule digest @hourly --group ann", "--payload-file")

		h, err := chronoshttp.New(chronoshttp.Config{
			Scheduler: r.Scheduler, AllowPayloads: true,
			Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "ann", nil },
		})
		r.Must(err)
		w.transport = inProcess{http.StripPrefix("/chronos", h)}
		w.withoutRoute(":reschedule").says(exitDone, "schedule digest @hourly --group ann", "01:00:00")
		if g, err := r.ScheduleOf(r.Ctx, "digest", "ann"); string(g.Payload) != "news" {
			t.Errorf("payload %q, %v", g.Payload, err)
		}
	})
}
