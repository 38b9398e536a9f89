package faults

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/ledgercheck"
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

// expectedRecords works out from the edit history of a job which due times must have a record, and
// which may. It groups them by generation: the versions from a creation of the job to its deletion.
func (k *checker) expectedRecords(id string, j *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var generation *ledgercheck.Generation
	maybePaused := k.maybePaused(id, j)
	for i, v := range j.Versions {
		if v.Deleted {
			generation = nil
			continue
		}
		if generation == nil {
			generation = ledgercheck.NewGeneration(v.Number)
			out = append(out, generation)
		}
		generation.Last = v.Number
		put := k.calls[v.Actor] // the test passes the ID of each call as its actor
		if put == nil {
			continue // checkVersions reports versions from unknown calls
		}
		if i+1 < len(j.Versions) {
			generation.Last = j.Versions[i+1].Number // also if that is the deletion
		}
		k.addVersion(id, generation, put.begin, j, i, maybePaused)
	}
	return out
}

// addVersion adds the due times of j.Versions[i] to the records that the checker expects. A record
// is required while the version was certainly in force, unless the job may have been paused. It is
// only allowed where that is uncertain: during the call that put the version, and around its
// replacement.
func (k *checker) addVersion(id string, expected *ledgercheck.Generation, put event, j *jobDump, i int, maybePaused []ledgercheck.Interval) {
	p, inForceAt := put.Plan, j.Versions[i].At
	requiredUntil, allowedUntil := k.versionEnd(id, j, i, p)
	requiredUntil = max(requiredUntil, inForceAt)
	expected.Allow(p.dueTimes(put.T, inForceAt))
	expected.Require(p.dueTimes(inForceAt, requiredUntil), maybePaused)
	expected.Allow(p.dueTimes(requiredUntil, allowedUntil))
	if p.At != 0 { // a one-time job also runs if it is put shortly after its time
		expected.Allow(p.dueTimes(put.T-int64(maxLatePut), put.T))
	}
}

// versionEnd returns when the schedule p of j.Versions[i] stopped applying. The exact time is
// unknown, so there are two bounds: due times up to requiredUntil must have a record, and those up
// to allowedUntil may. The scheduler creates records in advance, so allowedUntil is after the next
// edit.
func (k *checker) versionEnd(id string, j *jobDump, i int, p *plan) (requiredUntil, allowedUntil int64) {
	later := j.Versions[i+1:]
	if len(later) == 0 {
		return k.completeUntil(id, j, p)
	}
	requiredUntil = later[0].At
	if edit := k.calls[later[0].Actor]; edit != nil { // the call that made the next version
		requiredUntil = edit.begin.T
	}
	if !slices.ContainsFunc(later, func(v versionDump) bool { return v.Deleted }) {
		// The job still exists, so due times from before the edit may still wait to be fired.
		firedUntil, _ := k.completeUntil(id, j, p)
		requiredUntil = min(requiredUntil, firedUntil)
	}
	return requiredUntil, later[0].At + lookAhead
}

// completeUntil returns how far the scheduler has worked through the schedule of a job, in Unix
// nanoseconds. Due times up to requiredUntil must have a record in its history, and those up to
// allowedUntil may. The two differ only for a paused job: at the pause, the scheduler may have been
// behind, or may have created records in advance.
func (k *checker) completeUntil(id string, j *jobDump, p *plan) (requiredUntil, allowedUntil int64) {
	switch {
	case j.Paused && k.settled && k.caughtUpAt(id, j) != 0:
		// Just before the final pause, the test saw that no job was more than toleratedLag behind.
		return k.caughtUpAt(id, j) - int64(toleratedLag), max(j.PausedAt, k.allPausedAt) + lookAhead
	case j.Paused && k.settled:
		// The test did not observe the lag at this pause. Estimate it, with a second to spare.
		return j.PausedAt - int64(time.Second) - lagBeforePause(j), j.PausedAt + lookAhead
	case j.Paused:
		// The scheduler was interrupted, so only the records show how far it had come.
		newestDue := int64(0)
		for _, r := range j.Rows {
			coversRange := r.To != 0
			if r.Origin == chronos.OriginSchedule && (coversRange || r.Created >= j.lastEditedAt()) {
				newestDue = max(newestDue, r.Due, r.To)
			}
		}
		return min(newestDue, j.PausedAt), j.PausedAt + lookAhead
	case j.NextDue != 0: // everything before the next due time has been handled
		return j.NextDue - 1, j.NextDue - 1
	case p.At != 0: // a one-time job whose only due time has been handled
		return p.At, p.At
	}
	return k.dump.At, k.dump.At // no next due time: up to when the state was read
}

// toleratedLag is for how long an instant may have passed in a job that is not behind.
const toleratedLag = time.Second

// caughtUpAt returns the last time, before job j was paused, at which the test saw that no job was
// behind its schedule. It returns 0 if there is none, or if the job got any call but a pause
// afterwards, which makes that observation stale.
func (k *checker) caughtUpAt(id string, j *jobDump) (at int64) {
	caughtUpPos := -1
	for _, e := range k.caughtUp {
		if e.T <= j.PausedAt {
			at, caughtUpPos = e.T, e.pos
		}
	}
	for _, e := range k.byJob[id] {
		if e.Kind == "begin" && e.Op != "pause" && e.pos > caughtUpPos {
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
			late = max(late, r.Created-max(r.Due, r.To)) // To is set if the record covers a range of due times
		}
	}
	return late
}

// maybePaused returns the intervals in which a job may have been paused, so that its due times need
// no record. One case is left out: an active job is paused and the next call resumes it, both with
// success. Then the scheduler must record the due times in between.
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

// pauseEnd returns the time by which a paused job was certainly no longer paused. later holds the
// calls after the pause; the first successful one that resumes, deletes or creates the job ends it.
// If there is none, the result is an hour after the state was read, which stands for never.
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

// mayLeavePaused reports whether a job may be paused after these calls, oldest first. A call
// without an acknowledgment may or may not have taken effect. So any pause counts, and only an
// acknowledged call undoes it.
func (k *checker) mayLeavePaused(ops []*call) bool {
	for _, c := range slices.Backward(ops) {
		switch {
		case c.begin.Op == "put": // an edit does not resume a job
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
				ID: r.ID, Generation: r.Gen, Version: r.Version, Due: r.Due, To: r.To, Count: r.Count, CountIsFloor: r.Floor,
				IsRemoved: r.Reason == chronos.ReasonEdit, Text: r,
			})
		}
	}
	ledgercheck.Check(k.expectedRecords(id, j), records, func(at int64, format string, args ...any) {
		k.fault("ledger", id, at, format, args...)
	})
}
