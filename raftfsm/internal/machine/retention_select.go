package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Retention removes the oldest records of a ledger, and the ledger is in the order of due times. For
// a trigger that is the time of the call, which may be months before its end. So ended triggers with a
// time or an idempotency key of their own are in an index by their end. A key lasts as long as
// Retention.Age says, and its record with it, however many newer ones there are. So does an unsuccessful
// trigger whose work nothing else records (staysUntilAge). A temporary key keeps its record only for minutes (temporary_keys.go).

// indexForRetention makes sure that retention, which scans old records by due time, finds an execution that
// has ended. Two kinds of triggers go into an index by end time instead. One with a start time may end
// months after its creation, and one with an idempotency key must stay until the age limit.
func (e *entry) indexForRetention(job *jobState, exec string, x *store.Execution) error {
	if !e.follows(retentionFollowsEnds) {
		return nil
	}
	x.KeptUntilAge = e.staysUntilAge(x) || isCursorOfGroup(x)
	switch {
	case isOwed(x):
		return e.indexOwed(job, exec, x, e.now)
	case x.Key != "" || isTimedTrigger(x) || x.KeptUntilAge || x.Holders > 0:
		return e.indexEndedTrigger(job, exec, x)
	case x.KeptForGroup:
		job.state.KeptForGroups++
	default:
		job.revisitInRetention(exec) // an earlier scan may have moved past x while x was unfinished
	}
	return nil
}

// indexEndedTrigger adds a record to the index by end time. The caller writes x.
func (e *entry) indexEndedTrigger(job *jobState, exec string, x *store.Execution) error {
	x.InEndedTriggers = true
	kind := store.EndedTriggerKindOf(x)
	*job.endedTriggerCounter(kind)++
	return e.tx.PutEndedTrigger(job.id, kind, store.EndedTriggerEntry(exec, x))
}

// staysUntilAge reports whether an ended execution is an unsuccessful trigger with its own payload or group, or
// an owed run that has failed. Retention keeps it until the age limit, however many newer records there are. It
// reports false for a trigger with a lasting key, which stays that long anyway.
func (e *entry) staysUntilAge(x *store.Execution) bool {
	hasOwnWork := x.HasPayload || (x.Group != "" && !store.IsGroupRun(x)) || (x.Obligation == owed && failed(x.Status))
	return x.Status != store.Status_STATUS_SUCCEEDED && hasOwnWork && !store.HasLastingKey(x) && e.follows(failedTriggersStayUntilAge)
}

// keepIfOnlyTooMany saves a record from removal if it has to stay until the age limit, but has ended before
// the feature level rose, and so was counted like any other. It reports whether it has.
func (e *entry) keepIfOnlyTooMany(job *jobState, p *pruning, one ledgerRecord) (kept bool, err error) {
	if tooOld := one.x.EndedAt < p.endedBefore; tooOld || one.x.KeptUntilAge || !e.staysUntilAge(one.x) {
		return false, nil
	}
	if err := e.unindexEndedTrigger(job, one.exec, one.x); err != nil {
		return false, err
	}
	if err := e.indexForRetention(job, one.exec, one.x); err != nil {
		return false, err
	}
	return true, e.tx.PutExecution(job.id, one.exec, one.x)
}

// unindexEndedTrigger removes a trigger from the index of ended triggers, if it is there.
func (e *entry) unindexEndedTrigger(job *jobState, exec string, x *store.Execution) error {
	if !x.InEndedTriggers {
		return nil
	}
	kind := store.EndedTriggerKindOf(x)
	listed := store.EndedTriggerEntry(exec, x)
	if kind == store.OwedWork {
		job.uncountKeptResults(x)
	}
	x.OwedSince = never
	x.InEndedTriggers = false
	x.KeptUntilAge = false
	*job.endedTriggerCounter(kind)--
	return e.tx.DeleteEndedTrigger(job.id, kind, listed)
}

// endedTriggerCounter returns the job's counter for the ended triggers of a kind.
func (job *jobState) endedTriggerCounter(kind store.EndedTriggerKind) *uint64 {
	switch kind {
	case store.KeyedTrigger:
		return &job.state.EndedKeyedTriggers
	case store.OwedWork:
		return &job.state.Owed
	case store.EndedChild:
		return &job.state.EndedChildren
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

// pruning lists the records that a Prune or PruneExpired command removes.
type pruning struct {
	endedBefore  int64  // the age limit; 0 if there is none
	excess       uint64 // how many records are too many, whatever their age
	maxSelected  int
	triggers     []store.TriggerEntry // ended triggers that are still to be looked at, oldest end first
	selected     []ledgerRecord
	stoppedEarly bool // there are records that the command has not looked at
	keyBudget    int  // how many former keys of records that stay it may still remove
	keysLeft     bool // that budget was too small

	removalBudget removalBudget
}

// removalBudget is how much a command may still remove along with the records that it has selected.
type removalBudget struct {
	attachments, formerKeys int
	parents                 uint64
}

// newPruning begins the work of a command that removes at most limit records.
func newPruning(endedBefore int64, limit int) *pruning {
	return &pruning{
		endedBefore: endedBefore, maxSelected: limit, keyBudget: command.MaxRecordsPerCommand,
		removalBudget: removalBudget{attachments: attachmentsMax, formerKeys: command.MaxRecordsPerCommand, parents: uint64(parentsPerExecution * limit)},
	}
}

// shouldRemove reports whether a record is too old or one too many, and the command may select another.
func (p *pruning) shouldRemove(endedAt int64) bool {
	tooOld := p.endedBefore > 0 && endedAt < p.endedBefore
	return (tooOld || p.excess > 0) && len(p.selected) < p.maxSelected
}

// selectForRemoval adds a record to those that this command removes.
func (p *pruning) selectForRemoval(exec string, x *store.Execution) {
	p.selected = append(p.selected, ledgerRecord{exec, x})
	p.excess -= min(p.excess, 1)
}

// selectForRemoval selects the records of a job that ended before c.Before, and the oldest ended ones beyond
// the number c.Keep. A value of 0 turns that rule off.
func (e *entry) selectForRemoval(job *jobState, c *command.Prune) (p *pruning, err error) {
	p = newPruning(c.Before, pruneLimit(c))
	byAgeOrNumber := []store.EndedTriggerKind{store.KeyedTrigger, store.TimedTrigger}
	keysOutlastCount := p.hasAgeLimit() || e.follows(keysAlwaysOutlastCount)
	if keysOutlastCount {
		byAgeOrNumber = []store.EndedTriggerKind{store.TimedTrigger}
		if err := e.selectExpiredKeyedTriggers(job, p); err != nil {
			return nil, err
		}
	}
	p.excess = job.recordsOverLimit(c, keysOutlastCount)
	if p.triggers, err = e.oldestEndedTriggers(job, p.maxSelected, p.shouldRemove, byAgeOrNumber...); err != nil {
		return nil, err
	}
	return p, e.selectOldest(job, p)
}

// recordsOverLimit returns how many more ended records a job has than c.Keep allows, if that is set.
func (job *jobState) recordsOverLimit(c *command.Prune, keysOutlastCount bool) uint64 {
	if c.Keep == 0 {
		return 0
	}
	minus := func(a, b uint64) uint64 { return a - min(a, b) } // stops at 0
	ended := minus(job.ledgerSize(), job.countUnfinished()+job.state.KeptForGroups+job.state.Owed+job.state.EndedChildren)
	if keysOutlastCount {
		ended = minus(ended, job.state.EndedKeyedTriggers)
	}
	return minus(ended, c.Keep)
}

// selectExpiredKeyedTriggers selects for removal the triggers with an idempotency key that ended before the
// age limit, and owed work of that age.
func (e *entry) selectExpiredKeyedTriggers(job *jobState, p *pruning) error {
	tooOld := func(endedAt int64) bool { return endedAt < p.endedBefore }
	expired, err := e.oldestEndedTriggers(job, p.maxSelected, tooOld, store.KeyedTrigger, store.OwedWork)
	if err != nil {
		return err
	}
	for _, t := range expired[:min(len(expired), p.maxSelected)] {
		if err := e.selectEndedTrigger(job, p, t.Exec); err != nil {
			return err
		}
	}
	return nil
}

// selectEndedTrigger selects for removal a trigger that the caller has found too old or one too many. Its
// record stays if a handler may still ask for it as the job's previous success. Then only an expired
// idempotency key is removed, so that new triggers can use that key.
func (e *entry) selectEndedTrigger(job *jobState, p *pruning, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil || x == nil {
		return err
	}
	if e.isKeptByTemporaryKey(x) {
		p.excess = 0 // or newer records would go in its place
		return nil
	}
	if x.KeysAreTemporary {
		job.noteExpiredKeys(x.EndedAt)
	}
	if !e.neededAsPreviousSuccess(job, exec) {
		p.selectForRemoval(exec, x)
		return nil
	}
	if !p.hasAgeLimit() { // with one, the caller passes a trigger with a key only once that has expired
		return nil
	}
	// The planner asks for more while the newest key is there, so that goes last.
	if more, err := e.removeFormerKeys(job, ledgerRecord{exec, x}, &p.keyBudget); more || err != nil {
		p.keysLeft = true
		return err
	}
	return e.removeTriggerKey(job, x.Key, exec)
}

func (p *pruning) hasAgeLimit() bool { return p.endedBefore > 0 }

// oldestEndedTriggers lists a job's ended triggers of some kinds, oldest end first. It reads the index of
// each kind until want returns false, and takes at most limit from it.
func (e *entry) oldestEndedTriggers(job *jobState, limit int, want func(endedAt int64) bool, kinds ...store.EndedTriggerKind) (out []store.TriggerEntry, err error) {
	for _, kind := range kinds {
		if *job.endedTriggerCounter(kind) == 0 {
			continue
		}
		end := len(out) + limit
		err := e.tx.EndedTriggers(job.id, kind, func(t store.TriggerEntry) (bool, error) {
			if !want(t.At) {
				return false, nil
			}
			out = append(out, t)
			return len(out) < end, nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(out, func(a, b store.TriggerEntry) int { return cmp.Compare(a.At, b.At) })
	return out, nil
}

// selectOldest selects a job's oldest records for removal, as long as they are too old or too many. It
// merges two lists by end time: the ledger, and the triggers that have an index of their own (p.triggers).
func (e *entry) selectOldest(job *jobState, p *pruning) (err error) {
	p.stoppedEarly, err = e.eachRemovable(job, func(exec string, x *store.Execution) (bool, error) {
		if err := e.selectTriggersEndedBy(job, p, x.EndedAt); err != nil {
			return false, err
		}
		if !p.shouldRemove(x.EndedAt) {
			return false, nil
		}
		p.selectForRemoval(exec, x)
		e.tx.WillChangeScanned()
		return true, nil
	})
	if err != nil || p.stoppedEarly {
		return err
	}
	return e.selectTriggersEndedBy(job, p, math.MaxInt64)
}

// eachRemovable calls fn with the records that retention may remove from a job's ledger, oldest first, until
// fn returns false. After skipping many others, it saves its position so that the next scan need not read
// them again. After very many, it stops early.
func (e *entry) eachRemovable(job *jobState, fn func(exec string, x *store.Execution) (bool, error)) (stoppedEarly bool, err error) {
	canResume := e.follows(pruneResumes)
	skipped := 0
	seen := 0
	lastSeen := ""
	err = e.tx.Executions(job.id, job.state.PruneFrom, func(exec string, x *store.Execution) (bool, error) {
		seen++
		lastSeen = exec
		mustKeep := isUnfinished(x) || x.KeptForGroup || e.neededAsPreviousSuccess(job, exec)
		if mustKeep || x.InEndedTriggers { // retention finds those triggers through their own index
			skipped++
			stoppedEarly = canResume && skipped >= skipsBeforeStop
			return !stoppedEarly, nil
		}
		return fn(exec, x)
	})
	if e.follows(pruneResumesAfterRemoved) {
		skipped = seen
	}
	if err == nil && canResume && skipped >= skipsBeforeSavingPosition {
		job.state.PruneFrom = lastSeen
	}
	return stoppedEarly, err
}

// selectTriggersEndedBy takes the triggers that ended up to a time from p.triggers, oldest first, and
// selects them for removal, as long as they are too old or too many.
func (e *entry) selectTriggersEndedBy(job *jobState, p *pruning, until int64) error {
	for ; len(p.triggers) > 0; p.triggers = p.triggers[1:] {
		exec := p.triggers[0].Exec
		endedAt := p.triggers[0].At
		if endedAt > until || !p.shouldRemove(endedAt) {
			break
		}
		if err := e.selectEndedTrigger(job, p, exec); err != nil {
			return err
		}
	}
	return nil
}
