package sim

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/ledgercheck"
)

// A job's life in the version history is cut into generations, from a put to the
// deletion, and these into spans during which one definition held. Every instant of
// a span has to be in the ledger, in exactly one row.

// lookAhead is how long before its instant an execution may be committed; an edit,
// a pause or a deletion in that time can leave a row for an instant after it, where
// the execution had begun before it was recalled.
const lookAhead = int64(1100 * time.Millisecond)

// lateMost is how old the date of a new job may be that runs all the same.
const lateMost = 15 * time.Minute

// expectedRecords lists the due times that must have a record in the ledger of a job, and those
// that may have one.
func (k *checker) expectedRecords(id string, j *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var g *ledgercheck.Generation
	doubts := k.maybePaused(id, j)
	for i, v := range j.versions {
		if v.Deleted {
			g = nil
			continue
		}
		if g == nil {
			g = ledgercheck.NewGeneration(v.Number)
			out = append(out, g)
		}
		g.Last = v.Number
		if p := k.planOf(j, v.Number); p != nil {
			k.addVersion(g, p, j, i, doubts)
		}
	}
	return out
}

// addVersion adds the due times of one version of a job to those that are expected. A version
// counts from its own time up to that of the next one, because that is when the callers looked at
// the clock.
func (k *checker) addVersion(g *ledgercheck.Generation, p *plan, j *jobDump, i int, doubts []ledgercheck.Interval) {
	from := nanos(j.versions[i].At)
	var until, atMost int64 // up to somewhere in [until, atMost]
	if i+1 < len(j.versions) {
		next := j.versions[i+1]
		until = nanos(next.At)
		atMost = until + lookAhead
		if c := k.calls[next.Actor]; c != nil && c.endPos != 0 {
			atMost = max(atMost, c.end+lookAhead)
			if c.unsure {
				atMost += int64(4 * k.w.pro.Lease)
			}
		}
		g.Last = next.Number
	} else {
		until, atMost = k.completeUntil(j, p)
	}
	if p.MaxRuns > 0 {
		until = min(until, lastRun(j))
	}
	until = max(until, from) // nothing may have been due yet when it was paused
	g.Add(p.dueTimes(until, atMost), false)
	if p.At != 0 { // put a little late, it runs all the same
		g.Add(p.dueTimes(from-int64(lateMost), from), false)
	}
	for _, t := range p.dueTimes(from, until) {
		g.Add([]int64{t}, !ledgercheck.Covered(doubts, t))
	}
}

// lastRun is the newest instant that ran: after as many as there may be, nothing is
// due any more.
func lastRun(j *jobDump) (at int64) {
	for _, r := range j.rows {
		if r.Origin == chronos.OriginSchedule && r.Ran() {
			at = max(at, nanos(r.Due))
		}
	}
	return at
}

// completeUntil returns up to when the ledger of a job must have a record for each due time
// (until), and up to when it may have one (atMost). A job that was paused at the end is up to date.
// In one that somebody had paused before, missed due times may still wait for the resume.
func (k *checker) completeUntil(j *jobDump, p *plan) (until, atMost int64) {
	st := j.job.State
	switch paused := nanos(st.PausedAt); {
	case st.Paused && st.PausedBy == settler:
		return paused - int64(time.Second), paused + lookAhead
	case st.Paused:
		last := int64(0)
		for _, r := range j.rows {
			if r.Origin == chronos.OriginSchedule {
				last = max(last, nanos(r.Due), nanos(r.RangeTo))
			}
		}
		return min(last, paused), paused + lookAhead + int64(4*k.w.pro.Lease)
	case p.At != 0:
		return p.At, p.At
	}
	return k.dumps.at - int64(time.Second), k.dumps.at
}

// maybePaused returns the times in which a job may have been paused without a record that says so.
// There are none between a pause and a resume that were both acknowledged.
func (k *checker) maybePaused(id string, j *jobDump) []ledgercheck.Interval {
	var ops []*call
	for _, c := range k.byJob[id] {
		if c.op == "put" || c.op == "delete" || c.op == "pause" || c.op == "resume" || c.op == "rollback" {
			ops = append(ops, c)
		}
		if c.plan != nil && c.plan.PauseFail {
			return []ledgercheck.Interval{{From: 0, To: k.dumps.at}}
		}
	}
	var out []ledgercheck.Interval
	for i, c := range ops {
		if c.op != "pause" || c.err != nil && !c.unsure {
			continue
		}
		if i+1 < len(ops) && c.acked() && ops[i+1].op == "resume" && ops[i+1].acked() && !pausedBefore(ops[:i]) {
			continue
		}
		v := ledgercheck.Interval{From: c.begin, To: k.dumps.at + int64(time.Hour)}
		for _, later := range ops[i+1:] {
			if c.acked() && later.acked() && (later.op == "resume" || later.op == "delete") {
				v.To = later.end
				break
			}
		}
		out = append(out, v)
	}
	return out
}

// pausedBefore reports whether the job may have been paused already before a pause, which then
// changes nothing.
func pausedBefore(ops []*call) bool {
	for _, c := range slices.Backward(ops) {
		switch {
		case c.op == "put", c.op == "rollback", c.err != nil && !c.unsure:
		case c.op == "pause":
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
	for _, r := range j.rows {
		if p := k.planOf(j, r.Version); r.Origin != chronos.OriginSchedule || p != nil && p.After > 0 {
			continue
		}
		records = append(records, ledgercheck.Record{
			ID: r.ID, Generation: r.Generation, Version: r.Version, Due: nanos(r.Due), To: nanos(r.RangeTo),
			Count: r.Count, CountIsFloor: r.CountIsFloor, Target: r.Target, Text: rowText(r),
		})
	}
	checked := ledgercheck.Check(k.expectedRecords(id, j), records, func(at int64, format string, args ...any) {
		k.fault("ledger", id, at, format, args...)
	})
	k.log.count("due times checked", checked)
}

// rowText is an execution that describes itself.
type rowText chronos.Execution

func (r rowText) String() string { return row(chronos.Execution(r)) }
