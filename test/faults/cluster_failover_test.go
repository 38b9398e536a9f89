package faults

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// failovers is how long the deaths of nodes were felt. Nothing is demanded of it.
type failovers struct {
	kills, leaderKills int
	startupKills       int             // killed on their way up
	untilAnyStart      []time.Duration // death of a leader to the next start on another node
	untilNewWork       []time.Duration // … to the first start of what was committed after it
	untilRetry         []time.Duration // death of any node to the next attempt of what it ran
	untilAllJobs       []time.Duration // death of any node until each job has started again on another one
}

// failoversOf measures from the event log how soon the cluster started work again after each kill
// of a node. The Text of a kill event is "opening" if the node was still starting up, and "leader"
// if it led the cluster.
func failoversOf(k *checker) *failovers {
	f := &failovers{}
	created := k.dump.creationTimes()
	for i, e := range k.journal {
		if e.Kind != "kill" {
			continue
		}
		f.measureTakeOver(k.journal, i)
		f.measureAllJobs(k.journal, i)
		if e.Text == "opening" {
			f.startupKills++
			continue
		}
		f.kills++
		if e.Text != "leader" {
			continue
		}
		f.leaderKills++
		anyStart := func(event) bool { return true }
		createdAfterKill := func(start event) bool { return created[start.Exec] > e.T }
		f.measureFirstStart(&f.untilAnyStart, k.journal, i, anyStart)
		f.measureFirstStart(&f.untilNewWork, k.journal, i, createdAfterKill)
	}
	return f
}

// measureFirstStart appends to a list the time from the kill at journal[at] to the first start on another node
// for which counts is true.
func (f *failovers) measureFirstStart(to *[]time.Duration, journal []event, at int, counts func(event) bool) {
	dead := journal[at]
	for _, s := range journal[at+1:] {
		if s.Kind == "start" && s.Node != dead.Node && counts(s) {
			*to = append(*to, time.Duration(s.Mono-dead.Mono))
			return
		}
	}
}

// measureTakeOver finds the executions that a node was running when it was killed, at
// journal[killPos]. For each, it measures the time until it started again.
func (f *failovers) measureTakeOver(journal []event, killPos int) {
	running := map[string]bool{}
	for _, e := range journal[:killPos] {
		switch {
		case e.Node != journal[killPos].Node:
		case e.Kind == "start":
			running[e.Exec] = true
		case e.Kind == "end":
			delete(running, e.Exec)
		case e.Kind == "down": // an earlier death of the same node
			clear(running)
		}
	}
	for _, e := range journal[killPos+1:] {
		if e.Kind == "start" && running[e.Exec] {
			f.untilRetry = append(f.untilRetry, time.Duration(e.Mono-journal[killPos].Mono))
			delete(running, e.Exec)
		}
	}
}

// measureAllJobs measures how long it took, after the kill of a node at journal[killPos], until
// every job that had run before had started on another node. If one never did, it adds no
// measurement.
func (f *failovers) measureAllJobs(journal []event, killPos int) {
	awaited := map[string]bool{}
	for _, e := range journal[:killPos] {
		if e.Kind == "start" {
			awaited[e.Job] = true
		}
	}
	for _, e := range journal[killPos+1:] {
		if e.Kind != "start" || e.Node == journal[killPos].Node || !awaited[e.Job] {
			continue
		}
		delete(awaited, e.Job)
		if len(awaited) == 0 {
			f.untilAllJobs = append(f.untilAllJobs, time.Duration(e.Mono-journal[killPos].Mono))
			return
		}
	}
}

func (f *failovers) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d kills, %d of leaders; %d more while opening\n", f.kills, f.leaderKills, f.startupKills)
	fmt.Fprintf(&b, "leader's death to the next start on another node: %s\n", distribution(f.untilAnyStart))
	fmt.Fprintf(&b, "leader's death to the first start committed after it: %s\n", distribution(f.untilNewWork))
	fmt.Fprintf(&b, "a node's death to the next attempt of what it ran: %s\n", distribution(f.untilRetry))
	fmt.Fprintf(&b, "a node's death until every job had started on another node: %s", distribution(f.untilAllJobs))
	return b.String()
}

func distribution(all []time.Duration) string {
	if len(all) == 0 {
		return "none"
	}
	all = slices.Sorted(slices.Values(all))
	at := func(p float64) time.Duration { return all[int(p*float64(len(all)-1))].Round(time.Millisecond) }
	return fmt.Sprintf("min %v, p50 %v, p90 %v, p99 %v, max %v (n = %d)", at(0), at(.5), at(.9), at(.99), at(1), len(all))
}
