package main

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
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
