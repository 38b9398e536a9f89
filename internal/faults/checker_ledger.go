package faults

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/ledgercheck"
)

// A job's life in the version history is cut into generations (from a put to
// the deletion), and these into spans during which one definition held. Where
// a span begins and ends is known only up to the duration of the call that did
// it; instants in there may or may not count. All others have to be in the
// ledger, each in exactly one row.

// lookAhead is how long before its instant an execution may be committed; an
// edit or deletion in that time can leave a row for an instant after it.
const lookAhead = int64(1500 * time.Millisecond)

// lateMost is how old the date of a new job may be that runs all the same.
const lateMost = 15 * time.Minute

// expectedRecords lists the due times that must have a record in the ledger of a job, and those
// that may have one.
func (k *checker) expectedRecords(id string, j *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var g *ledgercheck.Generation
	doubts := k.maybePaused(id, j)
	for i, v := range j.Versions {
		if v.Deleted {
			g = nil
			continue
		}
		if g == nil {
			g = ledgercheck.NewGeneration(v.Number)
			out = append(out, g)
		}
		g.Last = v.Number
		c := k.calls[v.Actor]
		if c == nil {
			continue // reported elsewhere
		}
		k.addVersion(id, g, c.begin, v, j, i, doubts)
	}
	return out
}

// addVersion adds the due times of one version of a job to those that are expected. It is not known
// exactly when a version began and ended to count, so due times near these moments may have a
// record.
func (k *checker) addVersion(id string, g *ledgercheck.Generation, put event, v versionDump, j *jobDump, i int, doubts []ledgercheck.Interval) {
	p := put.Plan
	from, surely := put.T, v.At // it holds from somewhere in (put.T, v.At]
	var until, atMost int64     // up to somewhere in [until, atMost]
	if i+1 < len(j.Versions) {
		next := j.Versions[i+1]
		until, atMost = next.At, next.At+lookAhead
		if c := k.calls[next.Actor]; c != nil {
			until = c.begin.T
		}
		if !slices.ContainsFunc(j.Versions[i+1:], func(v versionDump) bool { return v.Deleted }) {
			pending, _ := k.completeUntil(id, j, p) // an edit keeps what is due, and the planner may not have come to it yet
			until = min(until, pending)
		}
		g.Last = next.Number
	} else {
		until, atMost = k.completeUntil(id, j, p)
	}
	until = max(until, surely) // nothing may have come due at all
	g.Add(p.dueTimes(from, surely), false)
	if p.At != 0 { // put a little late, it runs all the same
		g.Add(p.dueTimes(from-int64(lateMost), from), false)
	}
	g.Add(p.dueTimes(until, atMost), false)
	for _, t := range p.dueTimes(surely, until) {
		g.Add([]int64{t}, !ledgercheck.Covered(doubts, t))
	}
}

// completeUntil returns up to when the ledger of a job must have a record for each due time
// (until), and up to when it may have one (atMost).
//
//   - If the job has a next due time, the ledger is complete up to that.
//   - If it was paused at the end of the test, it is complete up to when the test found that
//     nothing missed was left to handle.
//   - If it was paused before, the newest record shows how far it had come.
func (k *checker) completeUntil(id string, j *jobDump, p *plan) (until, atMost int64) {
	switch {
	case j.Paused && k.settled && k.caughtUpAt(id, j) != 0:
		return k.caughtUpAt(id, j) - int64(behindBy), j.PausedAt + lookAhead
	case j.Paused && k.settled:
		return j.PausedAt - int64(time.Second) - lagging(j), j.PausedAt + lookAhead
	case j.Paused:
		last := int64(0)
		for _, r := range j.Rows {
			if r.Origin == chronos.OriginSchedule && (r.To != 0 || r.Created >= j.Versions[len(j.Versions)-1].At) {
				last = max(last, r.Due, r.To)
			}
		}
		return min(last, j.PausedAt), j.PausedAt + lookAhead
	case j.NextDue != 0:
		return j.NextDue - 1, j.NextDue - 1
	case p.At != 0:
		return p.At, p.At
	}
	return k.dump.At, k.dump.At
}

// behindBy is for how long an instant may have passed in a job that is not behind.
const behindBy = time.Second

// caughtUpAt returns when the test found that no job had missed due times left to handle, before it
// paused this one at the end. It returns 0 if the pause is another one.
func (k *checker) caughtUpAt(id string, j *jobDump) (at int64) {
	pos := -1
	for _, e := range k.journal {
		if e.Kind == "even" && e.T <= j.PausedAt {
			at, pos = e.T, e.pos
		}
	}
	for _, e := range k.byJob[id] {
		if e.Kind == "begin" && e.Op != "pause" && e.pos > pos {
			return 0
		}
	}
	return at
}

// lagging is by how much a job's rows came late in the ten seconds before it was
// paused: under a load that is too high as many instants may not have had their
// turn. It is 0 for a job that was fired ahead, as it should be. It is needed for pauses
// in the middle of a campaign only.
func lagging(j *jobDump) (late int64) {
	for _, r := range j.Rows {
		if r.Origin == chronos.OriginSchedule && r.Created > j.PausedAt-int64(10*time.Second) && r.Created <= j.PausedAt {
			late = max(late, r.Created-max(r.Due, r.To))
		}
	}
	return late
}

// maybePaused returns the times in which a job may have been paused without a record that says so.
// There are none between a pause and a resume that were both acknowledged.
func (k *checker) maybePaused(id string, j *jobDump) []ledgercheck.Interval {
	var ops []*call
	for _, e := range k.byJob[id] {
		if e.Kind == "begin" && (e.Op == "put" || e.Op == "delete" || e.Op == "pause" || e.Op == "resume") {
			ops = append(ops, k.calls[e.Seq])
		}
	}
	var out []ledgercheck.Interval
	for i, c := range ops {
		if c.begin.Op != "pause" {
			continue
		}
		if i+1 < len(ops) && c.acked() && ops[i+1].begin.Op == "resume" && ops[i+1].acked() && !k.pausedBefore(ops[:i]) {
			continue
		}
		v := ledgercheck.Interval{From: c.begin.T, To: k.dump.At + int64(time.Hour)}
		for _, later := range ops[i+1:] {
			if later.acked() && later.begin.Op != "pause" && (later.begin.Op != "put" || later.end.Version == 1) {
				v.To = later.end.T
				break
			}
		}
		out = append(out, v)
	}
	return out
}

// pausedBefore reports whether the job may have been paused already before a pause, which then
// changes nothing.
func (k *checker) pausedBefore(ops []*call) bool {
	for _, c := range slices.Backward(ops) {
		switch {
		case c.begin.Op == "put":
		case c.begin.Op == "pause":
			return true
		case c.acked():
			return false
		}
	}
	return false
}

// checkLedger checks that every due time has exactly one record.
func (k *checker) checkLedger(id string, j *jobDump) {
	var records []ledgercheck.Record
	for _, r := range j.Rows {
		if r.Origin == chronos.OriginSchedule {
			records = append(records, ledgercheck.Record{
				ID: r.ID, Generation: r.Gen, Version: r.Version, Due: r.Due, To: r.To, Count: r.Count, CountIsFloor: r.Floor, Text: r,
			})
		}
	}
	ledgercheck.Check(k.expectedRecords(id, j), records, func(at int64, format string, args ...any) {
		k.fault("ledger", id, at, format, args...)
	})
}
