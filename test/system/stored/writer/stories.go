package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

// The file of each format adds the features that it has brought, and what a later format does differently. So a replay by
// the wrong rules shows.
var (
	stories  = []func(*writer){ends, waits, edits, schedules}
	handlers = map[string]chronos.Handler{}
)

var (
	retryBeforeKill = chronos.Retry{MaxAttempts: 2, Initial: 4 * time.Second, NoJitter: true}
	retryAfterKill  = chronos.Retry{MaxAttempts: 2, Initial: time.Hour, Max: time.Hour, NoJitter: true}
)

// tellAround tells all stories, and calls fallBehind near the beginning, while an attempt runs.
func (w *writer) tellAround(fallBehind func()) {
	w.put(chronos.Job{ID: "early"})
	w.ended(w.item("early", "succeed early"))
	across := w.running(w.item("early", "block for a while"))
	w.settle()
	fallBehind()
	w.unblock(across)
	for _, tell := range stories {
		tell(w)
	}
}

func ends(w *writer) {
	w.put(chronos.Job{ID: "ends", Labels: map[string]string{"team": "mail"}, Timeout: time.Hour})
	w.ended(w.item("ends", "succeed"))
	w.ended(w.item("ends", "fail"))
	check(w.Terminate(ctx, w.running(w.item("ends", "block until terminated"))))
	canceled := w.running(w.item("ends", "block until canceled"))
	w.item("ends", "overlap")
	check(w.Cancel(ctx, canceled))
	w.ended(canceled)

	w.put(chronos.Job{ID: "redriven", Payload: []byte("stumble")})
	failed := w.ended(must(w.Trigger(ctx, "redriven", chronos.TriggerRequest{})).ID)
	w.ended(must(w.Redrive(ctx, failed)).ID)
}

func waits(w *writer) {
	w.put(chronos.Job{ID: "buffered", Overlap: chronos.OverlapBufferAll})
	w.running(w.item("buffered", "block until the kill"))
	w.item("buffered", "wait first")
	w.item("buffered", "wait second")
	w.put(chronos.Job{ID: "retried", Retry: retryAfterKill})
	w.resting(w.item("retried", "stumble before the kill"))
	w.put(chronos.Job{ID: "unhandled", Handler: "new"})
	w.item("unhandled", "wait for a handler")
}

func edits(w *writer) {
	w.put(chronos.Job{ID: "early", Description: "edited"})
	w.put(chronos.Job{ID: "paused", Schedule: chronos.Cron("CRON_TZ=UTC 15 * * * *")})
	check(w.Pause(ctx, "paused", "for the audit"))
	w.put(chronos.Job{ID: "deleted"})
	w.ended(w.item("deleted", "succeed before the deletion"))
	check(w.Delete(ctx, "deleted"))
}

func schedules(w *writer) {
	w.put(chronos.Job{ID: "hourly", Schedule: chronos.Every(time.Hour), Payload: []byte("succeed each hour")})
	w.put(chronos.Job{ID: "twice", Schedule: chronos.Every(time.Second), MaxRuns: 2})
	w.put(chronos.Job{ID: "yearly", Schedule: chronos.Cron("CRON_TZ=UTC 0 0 1 7 *")})
	must(w.Backfill(ctx, "yearly", chronos.BackfillRequest{From: year(2023), To: year(2025), Key: "two years"}))
}

// backlog stores more executions than two steps of a migration cover.
func backlog(w *writer) {
	w.put(chronos.Job{ID: "backlog", Handler: "new", Schedule: chronos.Every(24 * time.Hour), Overlap: chronos.OverlapAllowAll})
	for y := 2019; y < 2025; y++ {
		must(w.Backfill(ctx, "backlog", chronos.BackfillRequest{From: year(y), To: year(y + 1).Add(-time.Second), Overlap: chronos.OverlapAllowAll}))
	}
}

func year(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }

// story adds a story. Its result lets a file call it in a declaration.
func story(tell func(*writer)) bool {
	stories = append(stories, tell)
	return true
}
