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
		const old = "CRON_TZ=Europe/Berlin 0 9 * * *; until=2001-01-01; jitter=1s"
		const edit = "schedule book @daily --group ann"
		wantStored := func(payload string) {
			t.Helper()
			g, err := b.r.ScheduleOf(b.r.Ctx, "book", "ann")
			if string(g.Payload) != payload || g.Schedule.String() != "CRON_TZ=Europe/Berlin @daily; until=2001-01-01" {
				t.Errorf("%s, %q, %v", g.Schedule, g.Payload, err)
			}
		}
		b.subscribe("ann", old)
		b.says(exitDone, edit, "23:00:00", "schedule: At 00:00", "was: "+old, "drops jitter=1s", "kept: until=2001-01-01")
		wantStored("of ann")
		b.says(exitDone, "changes", `schedule: was "`+old)
		for _, payload := range []string{"new\xff", ""} {
			b.subscribe("ann", old)
			b.in = payload
			b.says(exitDone, edit+" --payload-file -", "was: "+old, "drops jitter", "kept: until")
			wantStored(payload)
		}
		b.says(exitDone, edit+" --payload-file - --drop until", "!kept", "!Warning")
		b.says(exitDone, "schedules book --json --group ann", "!until")
		b.says(exitUsage, edit+" --drop end", "from, until")
		b.says(exitDone, "schedule book @daily --group anm", "had no schedule", "UTC")
		b.says(exitDone, "unschedule book --group anm", "was: @daily")
		b.says(exitFailed, "schedule boko @daily --group ann", "does not exist")
		b.says(exitFailed, "schedule book soon --group ann")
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

func TestEndGroup(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		b.subscribe("ann", "@hourly")
		time.Sleep(61 * time.Minute)
		b.says(exitDone, "trigger book --group ann")
		b.says(exitUsage, "end-group book", "needs --group")
		b.says(exitUsage, "end-group book --group=", "is empty")
		b.says(exitFailed, "end-group boko --group ann", "does not exist")
		b.says(exitDone, "end-group book --group anm", "Check the name")
		b.says(exitDone, "end-group book --group ann", "is ended", "was: @hourly", "canceled 1 run", "!Warning")
		b.says(exitDone, "end-group book --group ann --json", `"group":"ann"`, "!Warning")
		b.says(exitDone, "why book --group ann", "!redrive", "!paused")
	})
}

func TestNoAdviceRedrivesBeyondUntil(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		b.subscribe("ann", "@hourly")
		time.Sleep(61 * time.Minute)
		id := b.r.Ledger("book")[0].ID
		b.says(exitDone, "why "+id, "redrive "+id)
		b.subscribe("ann", "@hourly; until=2000-01-01T00:59:59Z")
		time.Sleep(2 * time.Minute)
		for _, subject := range []string{"book", "book --group ann", id} {
			b.says(exitDone, "why "+subject, "!redrive "+id, "!redrive book --wait")
		}
		b.says(exitFailed, "redrive book", "no failed run")
	})
}
