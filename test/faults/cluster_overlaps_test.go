package faults

import (
	"fmt"
	"math"
	"slices"

	"github.com/chronos-go/chronos"
)

// overlapTracker is what the checker of a cluster keeps beside that of one node. The
// order of the journal's lines is its clock: all processes append to one file,
// a start before the handler's body and an end after it, and the parent notes a
// node's death once it is dead. So what overlaps there may have overlapped, and
// what does not overlap there has not.
type overlapTracker struct {
	deaths   map[string][]int      // where each node died
	running  map[string][]*attempt // of exclusive jobs, by job and generation
	overlaps []overlap
}

// overlap is two attempts of an exclusive job that were live at once, the older
// of which had been revoked: its node had been given up.
type overlap struct{ older, newer *attempt }

func (o overlap) String() string {
	return fmt.Sprintf("%s, revoked: [%s] beside [%s]", o.older.start.Job, o.older.start, o.newer.start)
}

// newOverlapTracker prepares the check for overlapping attempts in a cluster. It notes at which indexes
// of the event log each node died, because a death ends the node's attempts.
func newOverlapTracker(journal []event) *overlapTracker {
	n := &overlapTracker{deaths: map[string][]int{}, running: map[string][]*attempt{}}
	for i, e := range journal {
		if e.Kind == "down" {
			n.deaths[e.Node] = append(n.deaths[e.Node], i)
		}
	}
	return n
}

// endPos returns the journal position by which an attempt had ended: that of its end, or else of its
// node's next death. It is math.MaxInt if there is neither.
func (n *overlapTracker) endPos(a *attempt) int {
	if a.end != nil {
		return a.end.pos
	}
	for _, at := range n.deaths[a.start.Node] {
		if at > a.start.pos {
			return at
		}
	}
	return math.MaxInt
}

// checkNotFenced checks that an attempt did not start after the ledger had recorded it as lost.
func (k *checker) checkNotFenced(id string, j *jobDump, a *attempt) {
	if how, at := ledgerEnd(j, a); how == chronos.StatusLost && a.start.T > at {
		k.fault("fence", id, a.start.T, "started although its node had been given up at %s: %s", clock(at), a.start)
	}
}

// addAttempt checks an attempt of a job that forbids overlaps against those still running when it
// started. An overlap is legal only if the scheduler revoked the older attempt, the one with the
// lower fencing token. Attempts must be added in the order of their starts.
func (n *overlapTracker) addAttempt(k *checker, id string, j *jobDump, a *attempt) {
	key := fmt.Sprintf("%s %d", id, a.start.Gen)
	var stillRunning []*attempt
	for _, earlier := range n.running[key] {
		if n.endPos(earlier) < a.start.pos {
			continue
		}
		stillRunning = append(stillRunning, earlier)
		o := overlap{older: earlier, newer: a}
		if a.start.Token < earlier.start.Token {
			o = overlap{older: a, newer: earlier}
		}
		if !revoked(j, o.older) {
			k.fault("double", id, a.start.T, "two live attempts, and the older one was not revoked: %s and %s", o.older.start, o.newer.start)
			continue
		}
		n.overlaps = append(n.overlaps, o)
	}
	n.running[key] = append(stillRunning, a)
}

// revoked reports whether the ledger took an attempt away from its node.
func revoked(j *jobDump, a *attempt) bool {
	s, _ := ledgerEnd(j, a)
	return s == chronos.StatusLost || s == chronos.StatusTerminated
}

// ledgerEnd returns the outcome and the end time that the scheduler recorded for an attempt, or
// zero values if there are none. A record's Tokens, Ends and Overs are parallel lists of its
// attempts' fencing tokens, outcomes and end times.
func ledgerEnd(j *jobDump, a *attempt) (outcome chronos.Status, endedAt int64) {
	for _, r := range j.Rows {
		if r.ID != a.start.Exec {
			continue
		}
		if i := slices.Index(r.Tokens, a.start.Token); i >= 0 {
			return r.Ends[i], r.Overs[i]
		}
	}
	return "", 0
}
