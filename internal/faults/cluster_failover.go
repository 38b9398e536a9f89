package faults

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// failovers is how long the deaths of nodes were felt. Nothing is demanded of it.
type failovers struct {
	kills, leaders int
	opening        int             // killed on their way up
	next           []time.Duration // death of a leader to the next start on another node
	planned        []time.Duration // … to the first start of what was committed after it
	again          []time.Duration // death of any node to the next attempt of what it ran
	all            []time.Duration // death of any node until each job has started again on another one
}

// failoversOf measures in the journal how soon the cluster continued after each kill of a node.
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
			f.opening++
			continue
		}
		f.kills++
		if e.Text != "leader" {
			continue
		}
		f.leaders++
		f.note(&f.next, k.journal, i, func(s event) bool { return true })
		f.note(&f.planned, k.journal, i, func(s event) bool { return created[s.Exec] > e.T })
	}
	return f
}

// note appends to a list the time from the kill at journal[at] to the first start on another node
// for which counts is true.
func (f *failovers) note(to *[]time.Duration, journal []event, at int, counts func(event) bool) {
	dead := journal[at]
	for _, s := range journal[at+1:] {
		if s.Kind == "start" && s.Node != dead.Node && counts(s) {
			*to = append(*to, time.Duration(s.Mono-dead.Mono))
			return
		}
	}
}

// measureTakeOver measures when other nodes repeated what a node was running when it was killed.
func (f *failovers) measureTakeOver(journal []event, at int) {
	running := map[string]bool{}
	for _, e := range journal[:at] {
		switch {
		case e.Node != journal[at].Node:
		case e.Kind == "start":
			running[e.Exec] = true
		case e.Kind == "end":
			delete(running, e.Exec)
		case e.Kind == "down":
			clear(running)
		}
	}
	for _, e := range journal[at+1:] {
		if e.Kind == "start" && running[e.Exec] {
			f.again = append(f.again, time.Duration(e.Mono-journal[at].Mono))
			delete(running, e.Exec)
		}
	}
}

// measureAllJobs notes when the last of the jobs that had started before a death started on another node. It
// leaves out a death after which a job never started again, as at the end of the journal.
func (f *failovers) measureAllJobs(journal []event, at int) {
	due := map[string]bool{}
	for _, e := range journal[:at] {
		if e.Kind == "start" {
			due[e.Job] = true
		}
	}
	for _, e := range journal[at+1:] {
		if e.Kind != "start" || e.Node == journal[at].Node || !due[e.Job] {
			continue
		}
		delete(due, e.Job)
		if len(due) == 0 {
			f.all = append(f.all, time.Duration(e.Mono-journal[at].Mono))
			return
		}
	}
}

func (f *failovers) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d kills, %d of leaders; %d more while opening\n", f.kills, f.leaders, f.opening)
	fmt.Fprintf(&b, "leader's death to the next start on another node: %s\n", distribution(f.next))
	fmt.Fprintf(&b, "leader's death to the first start committed after it: %s\n", distribution(f.planned))
	fmt.Fprintf(&b, "a node's death to the next attempt of what it ran: %s\n", distribution(f.again))
	fmt.Fprintf(&b, "a node's death until every job had started on another node: %s", distribution(f.all))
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
