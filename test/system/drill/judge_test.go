package drill

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// journal returns when the nodes have noted something about each item.
func (d *drill) journal(what string) map[string][]time.Time {
	text, err := os.ReadFile(d.path("journal"))
	d.must(err)
	out := map[string][]time.Time{}
	for line := range strings.Lines(string(text)) {
		var item string
		var at int64
		if !strings.HasPrefix(line, what) || !strings.HasSuffix(line, "\n") {
			continue
		}
		_, err := fmt.Sscanf(line, what+" %s %d\n", &item, &at)
		d.must(err)
		out[item] = append(out[item], time.Unix(0, at))
	}
	return out
}

// nodeOf returns the process that has added an item.
func nodeOf(item string) string {
	_, id, _ := strings.Cut(item, "/")
	node, _, _ := strings.Cut(id, "-")
	return node
}

// owed lists the acknowledged calls that must not be lost.
func (d *drill) owed() (items []string) {
	for item, at := range d.journal("accepted") {
		if from, excused := d.excusedFrom[nodeOf(item)]; !excused || at[0].Before(from) {
			items = append(items, item)
		}
	}
	return items
}

// awaitSavedWork waits until a backup has so many calls that some processes have acknowledged.
func (d *drill) awaitSavedWork(group []*process, calls int) {
	d.t.Helper()
	d.await("a backup with new work", func() bool {
		saved, n := d.newestBackup(), 0
		for item, at := range d.journal("accepted") {
			if at[0].Before(saved) && slices.ContainsFunc(group, func(p *process) bool { return p.Name == nodeOf(item) }) {
				n++
			}
		}
		return n >= calls
	})
}

// queued counts the items of the queue that are owed, and have not run.
func (d *drill) queued() (n int) {
	ran := d.journal("ran")
	for _, item := range d.owed() {
		if strings.HasPrefix(item, "queue/") && ran[item] == nil {
			n++
		}
	}
	return n
}

// finish lets the last processes work off the queue, stops them, and judges the whole drill.
func (d *drill) finish(last []*process, restores int) {
	d.set(loadFile, false)
	time.Sleep(300 * time.Millisecond) // for calls that are under way
	// It gives up when nothing moves, so that checkState names what is lost.
	left, moved := -1, time.Now()
	d.await("the queued work", func() bool {
		if n := d.queued(); n != left {
			left, moved = n, time.Now()
		}
		return left == 0 || time.Since(moved) > 20*time.Second
	})
	d.stop(last)
	d.checkState()
	for item, times := range d.journal("ran") {
		if strings.HasPrefix(item, "once") && len(times) > 1 {
			d.t.Errorf("%s ran %d times", item, len(times))
		}
	}
	log := d.readLog()
	if n := strings.Count(log, "a backup was restored"); n != restores {
		d.t.Errorf("%d restores, want %d", n, restores)
	}
	if strings.Contains(log, "another scheduler") && strings.Contains(log, "writing none") || strings.Contains(log, "a copy of this scheduler") {
		d.t.Error("there were two writers, or a node has thought so")
	}
}

// checkState looks in the last backup for all that is owed, and for a record of each due time.
func (d *drill) checkState() {
	ctx := d.t.Context()
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), Backups: &chronos.Backups{
		Store: d.store, Restore: &chronos.RestoreOptions{CarryOn: true}, ReadOnly: true,
	}})
	d.must(err)
	defer s.Close()
	found, ticks := map[string]bool{}, 0
	var first, last time.Time
	for x, err := range s.Executions(ctx, chronos.Query{}) {
		d.must(err)
		found[x.Key] = x.Job == "once" || x.Status == chronos.StatusSucceeded
		if x.Job != "tick" {
			continue
		}
		ticks += x.Count
		for _, due := range []time.Time{x.Due, x.RangeTo} {
			if !due.IsZero() && (first.IsZero() || due.Before(first)) {
				first = due
			}
			if due.After(last) {
				last = due
			}
		}
	}
	for j, err := range s.Jobs(ctx, nil) {
		d.must(err)
		found["job/"+j.ID] = true
	}
	owed, lost := d.owed(), map[string]int{}
	for _, item := range owed {
		if !found[item] {
			lost[nodeOf(item)]++
		}
	}
	for _, node := range slices.Sorted(maps.Keys(lost)) {
		d.t.Errorf("%d calls that %s has acknowledged are lost, or have not succeeded", lost[node], node)
	}
	if want := int(last.Sub(first)/time.Second) + 1; ticks != want {
		d.t.Errorf("the history has %d of %d due times", ticks, want)
	}
	d.t.Logf("%d calls were acknowledged, %d had to survive; %d due times", len(d.journal("accepted")), len(owed), ticks)
}
