package jobs

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// readAfter reads events until nothing comes for a second.
func readAfter(r *rig.Node, cursor string) (kinds map[chronos.EventKind]int, last string) {
	ctx, cancel := context.WithCancel(r.Ctx)
	defer cancel()
	kinds = map[chronos.EventKind]int{}
	events := r.EventsAfter(ctx, cursor)
	for {
		select {
		case ev := <-events:
			kinds[ev.Kind]++
			if ev.Cursor != "" {
				last = ev.Cursor
			}
		case <-time.After(time.Second):
			return kinds, last
		}
	}
}

// What retention or Restore keeps from a reader is a gap, never silence.
func TestEventGaps(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustPut(chronos.Job{})
		_, start := readAfter(r, "")
		for range 10 {
			r.MustTrigger("job", chronos.TriggerRequest{})
		}
		kinds, end := readAfter(r, start)
		if kinds[chronos.EventExecutionEnded] != 10 || kinds[chronos.EventGap] != 0 {
			t.Errorf("at once: %v", kinds)
		}
		r.Stop()
		r.Open()
		r.Start()
		if kinds, _ := readAfter(r, start); kinds[chronos.EventExecutionEnded] != 10 || kinds[chronos.EventGap] != 0 {
			t.Errorf("after a restart: %v", kinds)
		}
		time.Sleep(2 * time.Hour)
		if kinds, _ := readAfter(r, end); kinds[chronos.EventGap] != 0 {
			t.Errorf("a reader that has seen all: %v", kinds)
		}
		kinds, gap := readAfter(r, start)
		if kinds[chronos.EventGap] != 1 || len(kinds) != 1 {
			t.Errorf("after retention: %v", kinds)
		}
		if kinds, _ := readAfter(r, gap); len(kinds) != 0 {
			t.Errorf("after the gap: %v", kinds)
		}
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		other := &rig.Node{T: t, Opts: chronos.Options{InMemory: true}, Ctx: r.Ctx}
		other.Open()
		defer other.Stop()
		follows := other.EventsAfter(r.Ctx, "")
		other.Must(other.Restore(r.Ctx, &backup))
		if kinds, _ := readAfter(other, end); kinds[chronos.EventGap] != 1 {
			t.Errorf("a reader of the old scheduler: %v", kinds)
		}
		other.MustPut(chronos.Job{ID: "next"})
		if ev := <-follows; ev.Kind != chronos.EventGap {
			t.Errorf("a reader during Restore: %+v", ev)
		}
	})
}

// A reader loses nothing, however slow it is and however many events one log entry has.
func TestEventsAfterManyChanges(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "first", PauseAfterFailures: 1}) // raises the feature level
		cursor := r.Status().Cursor
		slow := r.EventsAfter(r.Ctx, cursor)
		jobs := make([]chronos.Job, 3_000)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprintf("job-%04d", i), Handler: "h"}
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		late, seen := r.EventsAfter(r.Ctx, cursor), map[string]bool{}
		for i := range jobs {
			a, b := <-slow, <-late
			if a.Kind != chronos.EventJobPut || a != b {
				t.Fatalf("event %d: the slow reader has %+v, the late one %+v", i, a, b)
			}
			seen[a.Job] = true
		}
		if len(seen) != len(jobs) {
			t.Errorf("events of %d jobs, want %d", len(seen), len(jobs))
		}
	})
}
