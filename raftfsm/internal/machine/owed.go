package machine

import "github.com/chronos-go/chronos/store"

// Work is owed if it never ran, and no later run makes up for it. Its record is in an index of its own, where the
// findings read it, and Retention.Count does not apply. When the record reaches the age limit, retention looks whether the
// work is still open, and then lets its age begin again. So a deletion or an Unschedule need not look for such records.

const (
	unknownObligation = store.Obligation_OBLIGATION_UNKNOWN
	optional          = store.Obligation_OBLIGATION_OPTIONAL
	owed              = store.Obligation_OBLIGATION_OWED
	excused           = store.Obligation_OBLIGATION_EXCUSED
)

// Beyond so many records of owed work, the age limit applies to a job's oldest, or a finding that nobody reads would
// fill the disk.
const (
	owedKeptPerJob      = 1_000
	owedKeptPerSchedule = 12
)

// isOwed reports whether an ended record belongs in the index of owed work.
func isOwed(x *store.Execution) bool {
	return x.Obligation == owed && neverRan(x.Status) && !x.Dismissed
}

// settleObligation decides what it means that an execution has ended without running.
func (e *entry) settleObligation(x *store.Execution) {
	switch {
	case !store.NeverRan(x) || !e.follows(dueTimesHaveObligations):
	case x.Reason == store.Reason_REASON_REQUEST:
		x.Obligation = excused
	case x.Obligation == unknownObligation, x.Reason == store.Reason_REASON_NODE && boundToNode(x): // no other node can do its work
		x.Obligation = optional
	}
}

// indexOwed adds a record to the index of owed work, with an age that counts from since. The caller writes x.
func (e *entry) indexOwed(job *jobState, exec string, x *store.Execution, since int64) error {
	x.OwedSince = max(since, never+1)
	job.countKeptResults(x)
	return e.indexEndedTrigger(job, exec, x)
}

// keepIfStillOwed saves a record from the age limit if its work is owed and open. It reports whether it has.
func (e *entry) keepIfStillOwed(job *jobState, p *pruning, one ledgerRecord) (kept bool, err error) {
	if one.x.OwedSince >= p.endedBefore {
		return true, nil
	}
	if job.state.Owed > owedKeptPerJob+owedKeptPerSchedule*job.state.GroupSchedules {
		return false, nil
	}
	debtor, err := e.tx.Debtor(job.id, job.record, job.state)
	hasLeftProgram := store.IsRetired(debtor.Definition) && job.deletedBefore(p.endedBefore)
	if err != nil || hasLeftProgram {
		return false, err
	}
	if open, err := e.tx.IsOpen(debtor, one.exec, one.x); err != nil || !open {
		return false, err
	}
	if err := e.unindexEndedTrigger(job, one.exec, one.x); err != nil {
		return false, err
	}
	if err := e.indexOwed(job, one.exec, one.x, max(e.now, p.endedBefore)); err != nil {
		return false, err
	}
	return true, e.tx.PutExecution(job.id, one.exec, one.x)
}

// releaseOwed writes a record of owed work that was dismissed, and leaves it to retention.
func (e *entry) releaseOwed(job *jobState, exec string, x *store.Execution) error {
	if err := e.unindexEndedTrigger(job, exec, x); err != nil {
		return err
	}
	if err := e.indexForRetention(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.PutExecution(job.id, exec, x); err != nil {
		return err
	}
	return e.saveJob(job)
}
