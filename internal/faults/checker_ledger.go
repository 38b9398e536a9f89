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

// maxLatePut is how old the date of a new job may be that runs all the same.
const maxLatePut = 15 * time.Minute

// expectedRecords lists the due times that must have a record in the ledger of a job, and those
// that may have one.
func (k *checker) expectedRecords(id string, j *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var g *ledgercheck.Generation
	maybePaused := k.maybePaused(id, j)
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
		if i+1 < len(j.Versions) {
			g.Last = j.Versions[i+1].Number // also if that is the deletion
		}
		k.addVersion(id, g, c.begin, j, i, maybePaused)
	}
	return out
}

// addVersion tells g which due times of j.Versions[i] need a record: those while the version was
// certainly in force. Those during its put and around its end may have one.
func (k *checker) addVersion(id string, g *ledgercheck.Generation, put event, j *jobDump, i int, maybePaused []ledgercheck.Interval) {
	p, inForceAt := put.Plan, j.Versions[i].At
	requiredUntil, allowedUntil := k.versionEnd(id, j, i, p)
	requiredUntil = max(requiredUntil, inForceAt)
	g.Allow(p.dueTimes(put.T, inForceAt))
	g.Require(p.dueTimes(inForceAt, requiredUntil), maybePaused)
	g.Allow(p.dueTimes(requiredUntil, allowedUntil))
	if p.At != 0 { // a one-time job also runs if it is put shortly after its time
		g.Allow(p.dueTimes(put.T-int64(maxLatePut), put.T))
	}
}

// versionEnd returns up to when the due times of j.Versions[i] must have a record, and up to when
// they may. A replaced version is in force at least until the edit begins, and may have fired
// lookAhead in advance.
func (k *checker) versionEnd(id string, j *jobDump, i int, p *plan) (requiredUntil, allowedUntil int64) {
	later := j.Versions[i+1:]
	if len(later) == 0 {
		return k.completeUntil(id, j, p)
	}
	requiredUntil = later[0].At
	if edit := k.calls[later[0].Actor]; edit != nil {
		requiredUntil = edit.begin.T
	}
	if !slices.ContainsFunc(later, func(v versionDump) bool { return v.Deleted }) {
		// The job still exists, so due times from before the edit may still wait to be fired.
		firedUntil, _ := k.completeUntil(id, j, p)
		requiredUntil = min(requiredUntil, firedUntil)
	}
	return requiredUntil, later[0].At + lookAhead
}

// completeUntil returns up to when the ledger of a job must have a record for each due time
// and up to when it may have one.
//
//   - If the job has a next due time, the ledger is complete up to that.
//   - If it was paused at the end of the test, it is complete up to when the test found that
//     nothing missed was left to handle.
//   - If it was paused before, the newest record shows how far it had come.
func (k *checker) completeUntil(id string, j *jobDump, p *plan) (requiredUntil, allowedUntil int64) {
	switch {
	case j.Paused && k.settled && k.caughtUpAt(id, j) != 0:
		return k.caughtUpAt(id, j) - int64(behindBy), j.PausedAt + lookAhead
	case j.Paused && k.settled:
		return j.PausedAt - int64(time.Second) - lagBeforePause(j), j.PausedAt + lookAhead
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

// lagBeforePause returns the longest delay from a due time to its record in the ten seconds before a job
// was paused, in nanoseconds. An overloaded scheduler may have been that far behind at the pause.
func lagBeforePause(j *jobDump) (late int64) {
	for _, r := range j.Rows {
		if r.Origin == chronos.OriginSchedule && r.Created > j.PausedAt-int64(10*time.Second) && r.Created <= j.PausedAt {
			late = max(late, r.Created-max(r.Due, r.To))
		}
	}
	return late
}

// maybePaused returns the intervals in which due times need no record, because the job may have
// been paused. It leaves out a pause of an active job that a resume follows directly, both
// acknowledged: the ledger must account for that time.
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
		resumedNext := c.acked() && i+1 < len(ops) && ops[i+1].begin.Op == "resume" && ops[i+1].acked()
		if !resumedNext || k.mayLeavePaused(ops[:i]) {
			out = append(out, ledgercheck.Interval{From: c.begin.T, To: k.pauseEnd(ops[i+1:])})
		}
	}
	return out
}

// pauseEnd returns when one of the calls after a pause had certainly ended it, or else a time after
// the test.
func (k *checker) pauseEnd(later []*call) int64 {
	for _, c := range later {
		if !c.acked() {
			continue
		}
		createdJob := c.begin.Op == "put" && c.end.Version == 1
		if createdJob || c.begin.Op == "resume" || c.begin.Op == "delete" {
			return c.end.T
		}
	}
	return k.dump.At + int64(time.Hour)
}

// mayLeavePaused reports whether these calls, oldest first, may have left the job paused.
func (k *checker) mayLeavePaused(ops []*call) bool {
	for _, c := range slices.Backward(ops) {
		switch {
		case c.begin.Op == "put":
		case c.begin.Op == "pause":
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
