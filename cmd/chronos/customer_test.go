package main

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func (b *bank) subscribe(group, text string) {
	_, err := b.r.Schedule(b.r.Ctx, "book", group, chronos.Cron(text), []byte("of "+group))
	b.r.Must(err)
}

func TestScheduleKeepsTheZone(t *testing.T) {
	inBank(t, chronos.Job{}, func(t *testing.T, b *bank) {
		const old = "CRON_TZ=Europe/Berlin 0 9 * * *; until=2001-01-01"
		const edit = "schedule book @daily --group ann"
		wantStored := func(payload string) {
			t.Helper()
			g, err := b.r.ScheduleOf(b.r.Ctx, "book", "ann")
			if string(g.Payload) != payload || g.Schedule.String() != "CRON_TZ=Europe/Berlin @daily" {
				t.Errorf("%s, %q, %v", g.Schedule, g.Payload, err)
			}
		}
		b.subscribe("ann", old)
		b.says(exitDone, edit, "23:00:00", "schedule: At 00:00", "was: "+old, "drops until=2001-01-01")
		wantStored("of ann")
		b.says(exitDone, "changes", `schedule: was "`+old)
		older := b.withoutRoute(":reschedule")
		older.says(exitFailed, edit, "--payload-file")
		for _, w := range []*terminal{b.terminal, older} {
			for _, payload := range []string{"new\xff", ""} {
				b.subscribe("ann", old)
				w.in = payload
				w.says(exitDone, edit+" --payload-file -", "was: "+old, "drops until")
				wantStored(payload)
			}
			w.says(exitDone, "schedule book @daily --group anm", "had no schedule", "UTC")
			w.says(exitDone, "unschedule book --group anm", "was: @daily")
			w.says(exitFailed, "schedule boko @daily --group ann", "does not exist")
			w.says(exitFailed, "schedule book soon --group ann")
		}
	})
}

func TestMistypedCustomer(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.says(exitDone, "trigger book --group anm", "!Warning")
		b.subscribe("ann", "@daily")
		b.says(exitDone, "trigger book --group ann", "!Warning")
		b.says(exitDone, "trigger book --group anm", `Warning: group "anm" has no schedule`, "was triggered")
		b.says(exitDone, "trigger book --group=", "Warning", "--group is empty")
		b.says(exitDone, "pause book --group anm", "Warning")
		b.says(exitDone, "pause book --group ann", "!Warning")
		b.in = "own"
		b.says(exitDone, "trigger book --group bob --payload-file -", "!Warning")
	})
}

func TestWhyOfAGroup(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.subscribe("ann", "CRON_TZ=Europe/Berlin 0 9 * * *")
		b.subscribe("bob", "@hourly")
		time.Sleep(61 * time.Minute)
		b.says(exitDone, "why book --group bob", "the bank is down", "chronos redrive book:", "!Nothing keeps")
		b.says(exitDone, "pause book --group bob")
		time.Sleep(time.Hour)
		b.says(exitDone, "why book --group bob", "chronos resume book --group bob", "Nothing ran", "!has ended")
		b.says(exitDone, "why book --group ann", "Europe/Berlin", "Nothing keeps it", "08:00:00", "!bob", "!bank")
		b.says(exitDone, "why book --group ann --json", `"group":"ann"`)
		b.says(exitDone, "why book --group an\u202e", "no schedule and no runs", "!\u202e")
		b.says(exitDone, "pause book")
		b.says(exitDone, "why book --group ann", "chronos resume book", "!Nothing keeps")
		b.says(exitUsage, "why book --group=", "is empty")
		b.says(exitUsage, "why book:1 --group ann", "--group")
	})
}
