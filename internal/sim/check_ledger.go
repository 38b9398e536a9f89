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

// maxLatePut is how old the date of a new job may be that runs all the same.
const maxLatePut = 15 * time.Minute

// expectedRecords lists the due times that must have a record in the ledger of a job, and those
// that may have one.
func (k *checker) expectedRecords(id string, j *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var g *ledgercheck.Generation
	maybePaused := k.maybePaused(id, j)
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
			if i+1 < len(j.versions) {
				g.Last = j.versions[i+1].Number // also if that is the deletion
			}
			k.addVersion(g, p, j, i, maybePaused)
		}
	}
	return out
}

// addVersion tells g which due times of j.versions[i], whose plan is p, need a record: those while
// the version was certainly in force. Those around its end may have one.
func (k *checker) addVersion(g *ledgercheck.Generation, p *plan, j *jobDump, i int, maybePaused []ledgercheck.Interval) {
	putAt := nanos(j.versions[i].At)
	requiredUntil, allowedUntil := k.versionEnd(j, i, p)
	if p.MaxRuns > 0 {
		requiredUntil = min(requiredUntil, lastRun(j))
	}
	requiredUntil = max(requiredUntil, putAt)
	g.Require(p.dueTimes(putAt, requiredUntil), maybePaused)
	g.Allow(p.dueTimes(requiredUntil, allowedUntil))
	if p.At != 0 { // a one-time job also runs if it is put shortly after its time
		g.Allow(p.dueTimes(putAt-int64(maxLatePut), putAt))
	}
}

// versionEnd returns up to when the due times of j.versions[i] must have a record, and up to when
// they may. A replaced version can fire, lookAhead in advance, until the edit is committed.
func (k *checker) versionEnd(j *jobDump, i int, p *plan) (requiredUntil, allowedUntil int64) {
	if i == len(j.versions)-1 {
		return k.completeUntil(j, p)
	}
	next := j.versions[i+1]
	committedBy := nanos(next.At)
	if edit := k.calls[next.Actor]; edit != nil && edit.endPos != 0 {
		committedBy = max(committedBy, edit.end)
		if edit.unsure { // it may take effect after it has returned
			committedBy += int64(4 * k.w.pro.Lease)
		}
	}
	return nanos(next.At), committedBy + lookAhead
}

// lastRun returns the latest due time at which the job ran by its schedule, 0 if there is none.
func lastRun(j *jobDump) (at int64) {
	for _, r := range j.rows {
		if r.Origin == chronos.OriginSchedule && r.Ran() {
			at = max(at, nanos(r.Due))
		}
	}
	return at
}

// completeUntil returns up to when the ledger of a job must have a record for each due time
// and up to when it may have one. A job that was paused at the end is up to date.
// In one that somebody had paused before, missed due times may still wait for the resume.
func (k *checker) completeUntil(j *jobDump, p *plan) (requiredUntil, allowedUntil int64) {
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

// maybePaused returns the intervals in which due times need no record, because the job may have
// been paused. It leaves out a pause of an active job that a resume follows directly, both
// acknowledged: the ledger must account for that time.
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
		if c.op != "pause" || c.refused() {
			continue
		}
		resumedNext := c.acked() && i+1 < len(ops) && ops[i+1].op == "resume" && ops[i+1].acked()
		if !resumedNext || mayLeavePaused(ops[:i]) {
			out = append(out, ledgercheck.Interval{From: c.begin, To: k.pauseEnd(c, ops[i+1:])})
		}
	}
	return out
}

// pauseEnd returns when one of the later calls had certainly ended a pause, or else a time after
// the simulation. An uncertain pause has no certain end, because it may take effect at any time.
func (k *checker) pauseEnd(pause *call, later []*call) int64 {
	for _, c := range later {
		if pause.acked() && c.acked() && (c.op == "resume" || c.op == "delete") {
			return c.end
		}
	}
	return k.dumps.at + int64(time.Hour)
}

// mayLeavePaused reports whether these calls, oldest first, may have left the job paused.
func mayLeavePaused(ops []*call) bool {
	for _, c := range slices.Backward(ops) {
		switch {
		case c.op == "put", c.op == "rollback", c.refused():
		case c.op == "pause":
			return true
		case c.acked(): // a resume or a delete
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
