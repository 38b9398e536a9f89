package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// report describes the first 12 violations. For the first three jobs among them, it adds the events
// around the violation.
func (w *world) report() string {
	var b strings.Builder
	shown := map[string]bool{}
	for i, v := range w.log.violations {
		if i == 12 {
			fmt.Fprintf(&b, "... and %d more\n", len(w.log.violations)-i)
			break
		}
		fmt.Fprintf(&b, "%s: %s: %s\n", v.kind, v.job, v.text)
		if !shown[v.job] && len(shown) < 3 {
			shown[v.job] = true
			b.WriteString(w.timeline(v))
		}
	}
	return b.String()
}

// briefly returns one line for each of the first five violations, for the end of the test output.
func (w *world) briefly() string {
	var b strings.Builder
	for _, v := range w.log.violations[:min(len(w.log.violations), 5)] {
		fmt.Fprintf(&b, "%s: %s: %s\n", v.kind, v.job, v.text)
	}
	return b.String()
}

// timeline returns the logged events around the time of a violation, or the last events if it has no
// time. It leaves out events of other jobs.
func (w *world) timeline(v violation) string {
	window := int64(max(4*w.profile.Unit, w.profile.Lease))
	at := v.at
	if at == 0 && len(w.log.lines) > 0 {
		at = w.log.lines[len(w.log.lines)-1].at
	}
	var b strings.Builder
	for _, l := range w.log.lines {
		if l.job != "" && l.job != v.job || l.at < at-2*window || l.at > at+window {
			continue
		}
		fmt.Fprintf(&b, "    %s %-5s %s\n", formatTime(l.at), l.node, l.text)
	}
	return b.String()
}

// formatCounts formats the counters for the report, one per line. It leaves out those that begin with
// "named ", which only serve to number the calls.
func formatCounts(counts map[string]int) string {
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		if !strings.HasPrefix(what, "named ") {
			fmt.Fprintf(&b, "  %-36s %d\n", what, counts[what])
		}
	}
	return b.String()
}

// total adds up simulations.
type total struct {
	seeds  int
	hours  float64 // of clusters
	nodes  float64 // of nodes
	began  time.Time
	counts map[string]int
}

func (t *total) add(w *world) {
	t.seeds++
	t.hours += w.profile.Length.Hours()
	t.nodes += w.profile.Length.Hours() * float64(len(w.founders))
	for what, n := range w.log.counts {
		t.counts[what] += n
	}
}

func (t *total) String() string {
	return fmt.Sprintf("%d seeds, %.1f simulated cluster-hours (%.1f node-hours), %v of real time\n%s",
		t.seeds, t.hours, t.nodes, time.Since(t.began).Round(time.Second), formatCounts(t.counts))
}
