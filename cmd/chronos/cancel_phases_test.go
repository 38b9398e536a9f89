package main

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestCancelTellsBacklogFromReminders(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.r.MustPut(chronos.Job{ID: "mail", Handler: "nobody", Parallel: 1})
		add := func(n int, req chronos.TriggerRequest) {
			_, err := b.r.TriggerAll(b.r.Ctx, "mail", slices.Repeat([]chronos.TriggerRequest{req}, n))
			b.r.Must(err)
		}
		tomorrow := time.Now().AddDate(0, 0, 1)
		add(10, chronos.TriggerRequest{Group: "a"})
		add(30, chronos.TriggerRequest{Group: "a", At: tomorrow})
		add(20, chronos.TriggerRequest{Group: "b", At: tomorrow})

		b.says(exitDone, "cancel mail --all --status pending --dry-run", "60 runs", "10 due, 50 booked for later, 0 sleeping", "add --due")
		b.says(exitDone, "cancel mail --all --dry-run --json", `"due":10,"booked":50`)
		b.says(exitDone, "erase --job mail --dry-run", "cancels 60 runs: 10 due, 50 booked")
		b.says(exitUsage, "cancel mail --due", "needs --all")
		b.says(exitUsage, "cancel --all --due=false")
		b.says(exitDone, "cancel mail --all --due --dry-run", "10 runs", "!add --due")
		b.says(exitDone, "cancel mail --all --group a --due", "10 runs are canceled", "!booked")
		b.says(exitDone, "cancel mail --all --group a", "30 runs are canceled", "30 booked")
		b.says(exitDone, "erase --job mail", "has canceled 20 runs: 0 due, 20 booked")
	})
}
