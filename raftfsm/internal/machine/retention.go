package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// prune removes the part of a job's history that is beyond the retention limits: records of executions (the
// ledger), versions of the definition, and audit records (who changed the job). One command may remove only
// so much; the result then asks the planner for another. A deleted job is itself removed once its deletion
// is older than the age limit (c.Before) and its history is empty.
func (e *entry) prune(c *command.Prune) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if job.record == nil {
		return notFound("job", c.Job), nil
	}
	limit := command.MaxRecordsPerCommand
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	found, err := e.selectForRemoval(job, c, limit)
	if err != nil {
		return nil, err
	}
	moreVersions, err := e.pruneVersions(job, c)
	if err != nil {
		return nil, err
	}
	// An execution that runs of other jobs have caused (Job.Follow) has a record for each of them, its
	// parents. Those records are removed with it, and have a limit of their own.
	rest, err := e.removeSelected(job, found.selected, parentsPerExecution*limit)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return e.leaveToNextPrune(job, rest)
	}
	deletedLongAgo := job.deletedBefore(c.Before)
	auditRemoved, auditLeft, err := e.pruneAuditRecords(job.id, func(change *store.JobChange) bool {
		return deletedLongAgo || auditRecordExpired(job, c, change)
	}, limit)
	if err != nil {
		return nil, err
	}
	res := &command.Result{Count: uint64(len(found.selected)), Changed: len(found.selected) > 0 || auditRemoved > 0}
	if hitLimit := found.stoppedEarly || moreVersions || auditRemoved == limit; hitLimit {
		askForAnotherPrune(res)
	}
	historyEmpty := job.ledgerSize() == 0 && job.state.Active == 0 && !auditLeft
	if deletedLongAgo && historyEmpty {
		return res, e.removeJob(job)
	}
	return res, e.saveJob(job)
}

// askForAnotherPrune has the planner repeat a Prune command, which it does after the highest possible
// Count.
func askForAnotherPrune(res *command.Result) { res.Count = command.MaxRecordsPerCommand }

// auditRecordExpired reports whether a record of who changed a job is past the age limit (c.Before). Without
// such a limit, it expires with the version of the definition that it refers to.
func auditRecordExpired(job *jobState, c *command.Prune, change *store.JobChange) bool {
	versionRemoved := c.Before == 0 && c.KeepVersions > 0 && change.Version < job.state.PruneVersionsFrom
	return change.At < c.Before || versionRemoved
}

// removeSelected removes executions from the ledger, each with the records that belong to it. These are
// its attachments (payload, checkpoint, logs), and a record of each parent: an execution that caused
// it (Job.Follow). Both have a budget, so that the command fits into one transaction. When one is used
// up, rest is left to the next command.
func (e *entry) removeSelected(job *jobState, selected []ledgerRecord, parentBudget int) (rest []ledgerRecord, err error) {
	attachmentBudget := attachmentsMax
	for i, one := range selected {
		if attachmentBudget -= e.countAttachments(one.x); attachmentBudget < 0 {
			return selected[i:], nil
		}
		parentsGone, err := e.removeParents(job, one.exec, one.x, &parentBudget)
		if err != nil {
			return nil, err
		}
		if !parentsGone {
			return selected[i:], nil
		}
		if err := e.removeRecord(job, one); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// leaveToNextPrune ends a Prune command, which removes old records, when it has reached its limit of work.
// rest holds the records that it has selected but not removed. The result asks the planner for another
// Prune. That one scans from a saved position, which is moved back here so that it finds rest again.
func (e *entry) leaveToNextPrune(job *jobState, rest []ledgerRecord) (*command.Result, error) {
	for _, one := range rest {
		if !one.x.InEndedTriggers { // those are found by their own index, not by the scan of the ledger
			job.revisitInRetention(one.exec)
		}
	}
	res := &command.Result{Changed: true}
	askForAnotherPrune(res)
	return res, e.saveJob(job)
}

// removeRecord removes a record from the ledger, with the idempotency key that refers to it.
func (e *entry) removeRecord(job *jobState, one ledgerRecord) error {
	job.countRemovedRecord()
	if job.state.LastRange == one.exec { // later missed due times must not be added to this record
		job.state.LastRange = ""
	}
	if err := e.removeTriggerKey(job, one); err != nil {
		return err
	}
	if err := e.removeAttachments(job, one.exec, one.x); err != nil {
		return err
	}
	if err := e.unindexEndedTrigger(job, one.exec, one.x); err != nil {
		return err
	}
	if err := e.unindexFailure(job.id, one.exec, one.x); err != nil {
		return err
	}
	return e.tx.DeleteExecution(job.id, one.exec)
}

// removeTriggerKey removes the idempotency key of a record, unless a newer trigger uses it.
func (e *entry) removeTriggerKey(job *jobState, one ledgerRecord) error {
	if one.x.Key == "" {
		return nil
	}
	ref, err := e.tx.TriggerKey(job.id, one.x.Key)
	if err != nil || ref.GetExecution() != one.exec {
		return err
	}
	return e.tx.DeleteTriggerKey(job.id, one.x.Key)
}

// removeJob removes what is left of a deleted job. It begins with the oldest versions, as many as
// one entry may remove. The job's record comes last.
func (e *entry) removeJob(job *jobState) error {
	var versions []uint64
	err := e.tx.Versions(job.id, 0, func(n uint64, _ *store.Version) (bool, error) {
		versions = append(versions, n)
		return len(versions) <= command.MaxRecordsPerCommand, nil
	})
	if err != nil {
		return err
	}
	for i, n := range versions {
		if i == command.MaxRecordsPerCommand { // more are left, for the next command
			return e.saveJob(job)
		}
		if err := e.tx.DeleteVersion(job.id, n); err != nil {
			return err
		}
	}
	if err := e.forgetBackfills(job); err != nil {
		return err
	}
	if err := e.tx.DeleteSchedule(job.id); err != nil {
		return err
	}
	return e.tx.DeleteJob(job.id)
}

// Retention removes the oldest records of a ledger, and the ledger is in the order of due times. For
// a trigger that is the time of the call, which may be months before its end. So ended triggers with a
// time or an idempotency key of their own are in an index by their end. A key lasts as long as
// Retention.Age says, and its record with it, however many newer ones there are.

// indexForRetention makes sure that retention, which removes old records, finds an execution that has ended.
//
// Retention scans the job's records by due time. That order does not suit two kinds of triggers. One with
// a start time may end months after the call, which is its due time. One with an idempotency key must stay
// until the age limit, however many newer records exist. Both go into an index sorted by end time.
func (e *entry) indexForRetention(job *jobState, exec string, x *store.Execution) error {
	if e.belowLevel(command.Level4) { // older releases have no such index, and always scan from the oldest record
		return nil
	}
	if hasIdempotencyKey := x.Key != ""; !hasIdempotencyKey && !isTimedTrigger(x) {
		job.revisitInRetention(exec) // an earlier scan may have moved past x while x was unfinished
		return nil
	}
	x.InEndedTriggers = true
	counter := job.endedTriggerCounter(x)
	*counter++
	return e.tx.PutEndedTrigger(job.id, store.EndedTriggerKindOf(x), store.TriggerEntry{At: x.EndedAt, Exec: exec})
}

// unindexEndedTrigger removes a trigger from the index of ended triggers, if it is there.
func (e *entry) unindexEndedTrigger(job *jobState, exec string, x *store.Execution) error {
	if !x.InEndedTriggers {
		return nil
	}
	x.InEndedTriggers = false
	*job.endedTriggerCounter(x)--
	return e.tx.DeleteEndedTrigger(job.id, store.EndedTriggerKindOf(x), store.TriggerEntry{At: x.EndedAt, Exec: exec})
}

// endedTriggerCounter returns the job's counter for ended triggers like this one: those with an
// idempotency key, or those with only a time of their own.
func (job *jobState) endedTriggerCounter(x *store.Execution) *uint64 {
	if store.EndedTriggerKindOf(x) == store.KeyedTrigger {
		return &job.state.EndedKeyedTriggers
	}
	return &job.state.EndedTimedTriggers
}

// revisitInRetention moves the start of retention's next scan back to a record, if it would skip that
// record.
func (job *jobState) revisitInRetention(exec string) {
	if exec < job.state.PruneFrom {
		job.state.PruneFrom = exec
	}
}

// skipsBeforeStop is how many records one Prune skips in the ledger before it stops. If it has skipped
// skipsBeforeSavingPosition, it saves its position for the next one. Below feature level 4, neither applies.
const (
	skipsBeforeStop           = 5_000
	skipsBeforeSavingPosition = 100
)

// pruning lists the records that a Prune command removes.
type pruning struct {
	before       int64
	excess       uint64 // how many records are too many, whatever their age
	limit        int
	triggers     []store.TriggerEntry // ended triggers that are still to be looked at, oldest end first
	selected     []ledgerRecord
	stoppedEarly bool // there are records that the command has not looked at
}

// shouldRemove reports whether a record is old enough or one too many.
func (p *pruning) shouldRemove(end int64) bool {
	return len(p.selected) < p.limit && (p.before > 0 && end < p.before || p.excess > 0)
}

// take selects a record for removal.
func (p *pruning) take(exec string, x *store.Execution) {
	p.selected = append(p.selected, ledgerRecord{exec, x})
	p.excess -= min(p.excess, 1)
}

// selectForRemoval selects up to limit ended records of a job: those that ended before c.Before, and
// the oldest beyond the number c.Keep. A value of 0 turns that rule off.
//
// Ended triggers with an idempotency key (keyed) or a start time are found through indexes of their own.
// If there is an age limit, only that limit removes the keyed ones.
func (e *entry) selectForRemoval(job *jobState, c *command.Prune, limit int) (*pruning, error) {
	p := &pruning{before: c.Before, limit: limit}
	if err := e.selectExpiredKeyedTriggers(job, p); err != nil {
		return nil, err
	}
	p.excess = job.recordsOverLimit(c)
	if err := e.loadTriggerCandidates(job, p); err != nil {
		return nil, err
	}
	return p, e.selectOldest(job, p)
}

// recordsOverLimit returns how many more ended records a job has than c.Keep allows, if that is set.
func (job *jobState) recordsOverLimit(c *command.Prune) uint64 {
	if c.Keep == 0 {
		return 0
	}
	minus := func(a, b uint64) uint64 { return a - min(a, b) } // stops at 0
	ended := minus(job.ledgerSize(), job.countUnfinished())
	if hasAgeLimit := c.Before > 0; hasAgeLimit { // triggers with an idempotency key then expire by age only
		ended = minus(ended, job.state.EndedKeyedTriggers)
	}
	return minus(ended, c.Keep)
}

// selectExpiredKeyedTriggers selects for removal the triggers with an idempotency key that ended before the age
// limit.
func (e *entry) selectExpiredKeyedTriggers(job *jobState, p *pruning) error {
	if job.state.EndedKeyedTriggers == 0 || p.before == 0 { // no such triggers, or no age limit
		return nil
	}
	var old []string
	err := e.tx.EndedTriggers(job.id, store.KeyedTrigger, func(t store.TriggerEntry) (bool, error) { // oldest end first
		if t.At >= p.before || len(old) == p.limit {
			return false, nil
		}
		old = append(old, t.Exec)
		return true, nil
	})
	for _, exec := range old {
		if err == nil {
			err = e.selectEndedTrigger(job, p, exec)
		}
	}
	return err
}

// selectEndedTrigger selects a triggered execution that has ended for removal, by adding it to p. There is
// one exception: a handler can ask for its job's previous successful run, so a record that may be the
// answer stays.
func (e *entry) selectEndedTrigger(job *jobState, p *pruning, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil || x == nil {
		return err
	}
	if !e.neededAsPreviousSuccess(job, exec) {
		p.take(exec, x)
		return nil
	}
	// The record stays, but the age limit still applies to its idempotency key. Otherwise new triggers
	// with that key would keep being ignored as duplicates.
	if hasAgeLimit := p.before > 0; hasAgeLimit {
		return e.removeTriggerKey(job, ledgerRecord{exec, x})
	}
	return nil
}

// loadTriggerCandidates fills p.triggers with the ended triggers that retention may remove, oldest end first.
// It includes those with an idempotency key only if there is no age limit: otherwise selectExpiredKeyedTriggers
// selects them.
func (e *entry) loadTriggerCandidates(job *jobState, p *pruning) error {
	kinds := make([]store.EndedTriggerKind, 0, 2) // each has an index of its own
	if noAgeLimit := p.before == 0; noAgeLimit && job.state.EndedKeyedTriggers > 0 {
		kinds = append(kinds, store.KeyedTrigger)
	}
	if job.state.EndedTimedTriggers > 0 {
		kinds = append(kinds, store.TimedTrigger)
	}
	for _, kind := range kinds {
		n := 0
		err := e.tx.EndedTriggers(job.id, kind, func(t store.TriggerEntry) (bool, error) {
			if n++; n > p.limit || !p.shouldRemove(t.At) {
				return false, nil
			}
			p.triggers = append(p.triggers, t)
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(p.triggers, func(a, b store.TriggerEntry) int { return cmp.Compare(a.At, b.At) })
	return nil
}

// selectOldest adds a job's oldest execution records to p for removal, as long as they are too old or too
// many. Ended triggers with an idempotency key or a start time are listed separately (p.triggers). The
// scan skips them, and takes them from that list in the order of their end.
//
// The scan also skips records that must stay. After many skips it saves its position (PruneFrom), so that
// the next Prune command need not read them again. At skipsBeforeStop it leaves the rest to that command.
func (e *entry) selectOldest(job *jobState, p *pruning) error {
	canResume := e.usesLevel(command.Level4) // older releases in the cluster always scan in one go
	skipped, lastSeen := 0, ""
	err := e.tx.Executions(job.id, job.state.PruneFrom, func(exec string, x *store.Execution) (bool, error) {
		lastSeen = exec
		mustKeep := isUnfinished(x) || e.neededAsPreviousSuccess(job, exec)
		if mustKeep || x.InEndedTriggers {
			skipped++
			p.stoppedEarly = canResume && skipped >= skipsBeforeStop
			return !p.stoppedEarly, nil
		}
		if err := e.selectTriggersEndedBy(job, p, x.EndedAt); err != nil {
			return false, err
		}
		if !p.shouldRemove(x.EndedAt) {
			return false, nil
		}
		p.take(exec, x)
		return true, nil
	})
	if err != nil {
		return err
	}
	if canResume && skipped >= skipsBeforeSavingPosition {
		job.state.PruneFrom = lastSeen
	}
	if p.stoppedEarly {
		return nil
	}
	return e.selectTriggersEndedBy(job, p, math.MaxInt64)
}

// selectTriggersEndedBy takes the triggers that ended up to a time from p.triggers, oldest first, and
// selects them for removal, as long as they are too old or too many.
func (e *entry) selectTriggersEndedBy(job *jobState, p *pruning, until int64) error {
	for ; len(p.triggers) > 0; p.triggers = p.triggers[1:] {
		exec, endedAt := p.triggers[0].Exec, p.triggers[0].At
		if endedAt > until || !p.shouldRemove(endedAt) {
			break
		}
		if err := e.selectEndedTrigger(job, p, exec); err != nil {
			return err
		}
	}
	return nil
}
