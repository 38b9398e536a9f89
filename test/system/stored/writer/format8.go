//go:build !before8

package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

// In format 8, an Until in the past does not end a run that already waits.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "plans", Overlap: chronos.OverlapQueue})
	ahead := w.running(w.itemWith("plans", "block the last bill", chronos.TriggerRequest{Group: "ann"}))
	plan := yearlyFromSoon()
	must(w.Schedule(ctx, "plans", "ann", plan, []byte("bill")))
	await("the bill does not come due", func() bool { return must(w.CountExecutions(ctx, chronos.Query{Job: "plans"})) == 2 })
	must(w.Schedule(ctx, "plans", "ann", plan.Until(time.Now().Add(-time.Hour)), []byte("bill")))
	w.unblock(ahead)
})

// In format 8, a due time that a person's pause of its group has skipped is still owed.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "bills", Misfire: chronos.MisfireAll})
	check(w.PauseGroup(ctx, "bills", "bob", "on holiday"))
	must(w.Schedule(ctx, "bills", "bob", yearlyFromSoon(), []byte("bill")))
	await("the bill is not skipped", func() bool { return must(w.CountExecutions(ctx, chronos.Query{Job: "bills"})) == 1 })
	check(w.ResumeGroup(ctx, "bills", "bob"))
})

func yearlyFromSoon() chronos.Schedule {
	return chronos.Every(365 * 24 * time.Hour).StartingAt(time.Now().Truncate(time.Second).Add(2 * time.Second))
}
