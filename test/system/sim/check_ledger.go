package sim

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/ledgercheck"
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

// expectedRecords lists the due times that must or may have a record in a job's ledger. It groups
// them by generation: the versions from a creation of the job up to its deletion.
func (k *checker) expectedRecords(id string, dump *jobDump) []*ledgercheck.Generation {
	var out []*ledgercheck.Generation
	var generation *ledgercheck.Generation
	maybePaused := k.maybePaused(id, dump)
	for i, v := range dump.versions {
		if v.Deleted {
			generation = nil
			continue
		}
		if generation == nil {
			generation = ledgercheck.NewGeneration(v.Number)
			out = append(out, generation)
		}
		generation.Last = v.Number
		if p := k.planOf(dump, v.Number); p != nil {
			if i+1 < len(dump.versions) {
				generation.Last = dump.versions[i+1].Number // also if that is the deletion
			}
			k.addVersion(generation, p, dump, i, maybePaused)
		}
	}
	return out
}

// addVersion adds the due times of dump.versions[i], defined by p, to the expected records. A record is
// required while the version was certainly current, except in the maybePaused intervals. Around the
// version's end, a record is allowed but not required.
func (k *checker) addVersion(expected *ledgercheck.Generation, p *plan, dump *jobDump, i int, maybePaused []ledgercheck.Interval) {
	putAt := nanos(dump.versions[i].At)
	requiredUntil, allowedUntil := k.versionEnd(dump, i, p)
	if p.MaxRuns > 0 { // the schedule may have ended with the last run
		requiredUntil = min(requiredUntil, lastRun(dump))
	}
	requiredUntil = max(requiredUntil, putAt)
	expected.Require(p.dueTimes(putAt, requiredUntil), maybePaused)
	expected.Allow(p.dueTimes(requiredUntil, allowedUntil))
	if p.At != 0 { // a one-time job also runs if it is put shortly after its time
		expected.Allow(p.dueTimes(putAt-int64(maxLatePut), putAt))
	}
}

// versionEnd returns until when the due times of dump.versions[i] must have a record, and until when
// they may. They must until the next version's time. They may for longer, because that edit takes
// time to commit, and records are created up to lookAhead early.
func (k *checker) versionEnd(dump *jobDump, i int, p *plan) (requiredUntil, allowedUntil int64) {
	if i == len(dump.versions)-1 {
		return k.completeUntil(dump, p)
	}
	next := dump.versions[i+1]
	committedBy := nanos(next.At)
	if edit := k.calls[next.Actor]; edit != nil && edit.endPos != 0 {
		committedBy = max(committedBy, edit.end)
		if edit.uncertain { // it may take effect after it has returned
			committedBy += int64(4 * k.w.profile.Lease)
		}
	}
	return nanos(next.At), committedBy + lookAhead
}

// lastRun returns the latest due time at which the job ran by its schedule, 0 if there is none.
func lastRun(dump *jobDump) (at int64) {
	for _, r := range dump.records {
		if r.Origin == chronos.OriginSchedule && r.Ran() {
			at = max(at, nanos(r.Due))
		}
	}
	return at
}

// completeUntil returns until when the due times of a job's last version must have a record, and
// until when they may. Records can lie after a pause, because they are created up to lookAhead
// early.
func (k *checker) completeUntil(dump *jobDump, p *plan) (requiredUntil, allowedUntil int64) {
	state := dump.job.State
	switch pausedAt := nanos(state.PausedAt); {
	case state.Paused && state.PausedBy == finalPauseActor: // it was active until the simulation ended
		return pausedAt - int64(time.Second), max(pausedAt+lookAhead, restoredAt(dump, p))
	case state.Paused: // paused earlier: missed due times may get their records only at a resume
		lastRecorded := int64(0)
		for _, r := range dump.records {
			if r.Origin == chronos.OriginSchedule {
				lastRecorded = max(lastRecorded, nanos(r.Due), nanos(r.RangeTo))
			}
		}
		return min(lastRecorded, pausedAt), max(pausedAt+lookAhead+int64(4*k.w.profile.Lease), restoredAt(dump, p))
	case p.At != 0: // a one-time job
		return p.At, p.At
	}
	return k.dumps.at - int64(time.Second), k.dumps.at
}

// restoredAt returns when a restore has left out the due times that waited in a job's pause, 0 if none has.
func restoredAt(dump *jobDump, p *plan) (at int64) {
	for _, r := range dump.records {
		if r.Reason == chronos.ReasonRestore && (p.Misfire == chronos.MisfireAll || p.At != 0) {
			at = max(at, nanos(r.EndedAt))
		}
	}
	return at
}

// maybePaused returns the intervals in which the job may have been paused, so that its due times
// need no record. A pause is left out if the job was active and the next call resumed it, both
// acknowledged. The ledger must have records for such a pause.
func (k *checker) maybePaused(id string, dump *jobDump) []ledgercheck.Interval {
	var ops []*call
	for _, c := range k.byJob[id] {
		if c.op == "put" || c.op == "delete" || c.op == "pause" || c.op == "resume" || c.op == "rollback" {
			ops = append(ops, c)
		}
		if c.plan != nil && c.plan.PauseFail { // the job may pause itself at any time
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
		case c.op == "put", c.op == "rollback", c.refused(): // these neither pause nor resume: look further back
		case c.op == "pause":
			return true
		case c.acked(): // a resume or a delete
			return false
		}
	}
	return false
}

// checkLedger checks that every due time of a job has exactly one record in its history (ledger). It
// ignores unscheduled executions, and After schedules, whose due times depend on the previous run.
func (k *checker) checkLedger(id string, dump *jobDump) {
	var records []ledgercheck.Record
	for _, r := range dump.records {
		if p := k.planOf(dump, r.Version); r.Origin != chronos.OriginSchedule || p != nil && p.After > 0 {
			continue
		}
		records = append(records, ledgercheck.Record{
			ID: r.ID, Generation: r.Generation, Version: r.Version, Due: nanos(r.Due), To: nanos(r.RangeTo),
			Count: r.Count, CountIsFloor: r.CountIsFloor, IsRemoved: r.Reason == chronos.ReasonEdit, Target: r.Target, Text: rowText(r),
		})
	}
	checked := ledgercheck.Check(k.expectedRecords(id, dump), records, func(at int64, format string, args ...any) {
		k.violation("ledger", id, at, format, args...)
	})
	k.log.count("due times checked", checked)
}

// rowText is an execution that describes itself.
type rowText chronos.Execution

func (r rowText) String() string { return formatRecord(chronos.Execution(r)) }
