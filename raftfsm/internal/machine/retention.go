package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pruneAgain is the Result.Count of a Prune that may have left something to remove. The planner then
// sends the command again. Any lower count is the number of ledger records removed.
const pruneAgain = command.MaxEndedPerCommand

// prune applies the retention limits to a job. It removes the oldest ledger records, versions of the
// definition, and records of who changed the job. One command removes only so many; Result.Count is
// pruneAgain if the planner has to send another. A deleted job is removed once it is past the age limit
// and its history is empty.
func (e *entry) prune(c *command.Prune) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if job.record == nil {
		return notFound("job", c.Job), nil
	}
	limit := command.MaxEndedPerCommand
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
	rest, err := e.removeSelected(job, found.selected, limit)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 { // the command is full
		return e.pruneLater(job, rest)
	}
	deletedLongAgo := !job.exists() && c.Before > job.record.UpdatedAt
	changesRemoved, changesLeft, err := e.pruneChanges(job.id, func(change *store.JobChange) bool {
		return deletedLongAgo || changeExpired(job, c, change)
	}, limit)
	if err != nil {
		return nil, err
	}
	res := &command.Result{Count: uint64(len(found.selected)), Changed: len(found.selected) > 0 || changesRemoved > 0}
	if found.more || moreVersions || changesRemoved == limit {
		res.Count = pruneAgain
	}
	historyEmpty := job.state.Rows == 0 && job.state.Active == 0 && !changesLeft
	if deletedLongAgo && historyEmpty {
		return res, e.removeJob(job)
	}
	return res, e.saveJob(job)
}

// changeExpired reports whether a record of who changed a job is past the age limit (c.Before). Without
// such a limit, it expires with the version of the definition that it refers to.
func changeExpired(job *jobState, c *command.Prune, change *store.JobChange) bool {
	versionRemoved := c.Before == 0 && c.KeepVersions > 0 && change.Version < job.state.PruneVersionsFrom
	return change.At < c.Before || versionRemoved
}

// removeSelected removes executions from the ledger, each with the records that belong to it. These are
// its attachments (payload, checkpoint, logs), and a note on each execution of another job that caused
// it (Job.Follow). Both have a budget, so that the command fits into one transaction. When one is used
// up, rest is left to the next command. limit is the most executions that the command may select.
func (e *entry) removeSelected(job *jobState, selected []ledgerRecord, limit int) (rest []ledgerRecord, err error) {
	const causesPerExecution = 2 // on average; one execution may use the whole budget
	causeBudget, attachmentBudget := causesPerExecution*limit, attachmentsMax
	for i, one := range selected {
		if attachmentBudget -= e.countAttachments(one.x); attachmentBudget < 0 {
			return selected[i:], nil
		}
		causesGone, err := e.removeCauses(job, one, &causeBudget)
		if err != nil {
			return nil, err
		}
		if !causesGone {
			return selected[i:], nil
		}
		if err := e.removeRecord(job, one); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// pruneLater ends a Prune command that is full. rest holds the records that it has selected but not
// removed. The result asks the planner for another command, which has to find them again.
func (e *entry) pruneLater(job *jobState, rest []ledgerRecord) (*command.Result, error) {
	for _, one := range rest {
		// Move the start of the next ledger scan back to the record. Those in the index of ended triggers
		// (Kept) are found there.
		if !one.x.InEndedTriggers {
			job.revisitInRetention(one.exec)
		}
	}
	return &command.Result{Count: pruneAgain, Changed: true}, e.saveJob(job)
}

// removeRecord removes a record from the ledger, with the idempotency key that refers to it.
func (e *entry) removeRecord(job *jobState, one ledgerRecord) error {
	job.state.Rows--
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
		return len(versions) <= command.MaxEndedPerCommand, nil
	})
	if err != nil {
		return err
	}
	for i, n := range versions {
		if i == command.MaxEndedPerCommand { // more are left, for the next command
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

// indexForRetention makes sure that retention finds an execution that has ended. Retention scans the
// ledger for most. A trigger with an idempotency key (x.Key) or a start time (x.At) goes into a separate
// index instead (Kept), which is sorted by the time of the end.
func (e *entry) indexForRetention(job *jobState, exec string, x *store.Execution) error {
	if e.belowLevel(command.Level4) { // older releases have no such index, and always scan from the oldest record
		return nil
	}
	if x.Key == "" && x.TriggerTime == 0 {
		job.revisitInRetention(exec) // its scan may have skipped the record while that was unfinished
		return nil
	}
	x.InEndedTriggers = true // marks it as being in that index
	*job.endedTriggerCounter(x)++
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

// skippedMax is how many records one Prune skips in the ledger before it stops. If it has skipped
// skippedWorthSaving, it saves its position for the next one. Below feature level 4, neither applies.
const (
	skippedMax         = 5_000
	skippedWorthSaving = 100
)

// pruning lists the records that a Prune command removes.
type pruning struct {
	before   int64
	excess   uint64 // how many records are too many, whatever their age
	limit    int
	selected []ledgerRecord
	more     bool // there are records that the command has not looked at
}

// wants reports whether a record is old enough or one too many.
func (p *pruning) wants(end int64) bool {
	return len(p.selected) < p.limit && (p.before > 0 && end < p.before || p.excess > 0)
}

// take selects a record for removal.
func (p *pruning) take(exec string, x *store.Execution) {
	p.selected = append(p.selected, ledgerRecord{exec, x})
	p.excess -= min(p.excess, 1)
}

// selectForRemoval selects up to limit ended records of a job: those that ended before c.Before, and
// the oldest beyond the number c.Keep. A value of 0 turns that rule off.
func (e *entry) selectForRemoval(job *jobState, c *command.Prune, limit int) (*pruning, error) {
	p := &pruning{before: c.Before, limit: limit}
	if err := e.selectExpiredKeys(job, p); err != nil {
		return nil, err
	}
	ended := job.state.Rows - min(job.state.Rows, job.countUnfinished())
	if c.Before > 0 { // triggers with an idempotency key then expire by age only, and do not count
		ended -= min(ended, job.state.EndedKeyedTriggers)
	}
	if c.Keep > 0 && ended > c.Keep {
		p.excess = ended - c.Keep
	}
	endedTriggers, err := e.listEndedTriggers(job, p)
	if err != nil {
		return nil, err
	}
	return p, e.selectOldest(job, p, endedTriggers)
}

// selectExpiredKeys selects for removal the triggers with an idempotency key that ended before the age
// limit.
func (e *entry) selectExpiredKeys(job *jobState, p *pruning) error {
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

// selectEndedTrigger adds an ended trigger to the records that retention removes (p). The record stays if
// a handler may still ask for it as the job's previous success.
func (e *entry) selectEndedTrigger(job *jobState, p *pruning, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil || x == nil {
		return err
	}
	switch {
	case !e.isNeededSuccess(job, exec):
		p.take(exec, x)
	case p.before > 0:
		// With an age limit, its idempotency key still expires. Otherwise a job that is always triggered
		// with that key would never run again.
		return e.removeTriggerKey(job, ledgerRecord{exec, x})
	}
	return nil
}

// listEndedTriggers lists ended triggers that retention may remove, oldest end first. It includes
// those with an idempotency key only if there is no age limit: otherwise selectExpiredKeys removes
// them.
func (e *entry) listEndedTriggers(job *jobState, p *pruning) (out []store.TriggerEntry, err error) {
	// Ended triggers are in two indexes (Kept). The counts save the search of an empty one.
	countByKind := map[store.EndedTriggerKind]uint64{store.TimedTrigger: job.state.EndedTimedTriggers} // those with a start time and no key
	if noAgeLimit := p.before == 0; noAgeLimit {
		countByKind[store.KeyedTrigger] = job.state.EndedKeyedTriggers
	}
	for _, kind := range []store.EndedTriggerKind{store.KeyedTrigger, store.TimedTrigger} {
		if countByKind[kind] == 0 {
			continue
		}
		n := 0
		err := e.tx.EndedTriggers(job.id, kind, func(t store.TriggerEntry) (bool, error) {
			if n++; n > p.limit || !p.wants(t.At) {
				return false, nil
			}
			out = append(out, t)
			return true, nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(out, func(a, b store.TriggerEntry) int { return cmp.Compare(a.At, b.At) })
	return out, nil
}

// selectOldest selects a job's oldest records for removal, as long as they are too old or too many
// (p.wants). It scans the ledger, and merges in byEnd: ended triggers from their own index, oldest end
// first. The scan skips records that are unfinished, in that index (x.Kept), or a success that a handler
// may ask for.
//
// After skipping skippedMax records, it leaves the rest to the next command (p.more). Below feature level
// 4 it neither stops early nor saves its position, because all nodes must act like the older releases.
func (e *entry) selectOldest(job *jobState, p *pruning, byEnd []store.TriggerEntry) error {
	// selectUntil selects the triggers of byEnd that ended up to a time.
	selectUntil := func(end int64) error {
		for ; len(byEnd) > 0 && byEnd[0].At <= end && p.wants(byEnd[0].At); byEnd = byEnd[1:] {
			if err := e.selectEndedTrigger(job, p, byEnd[0].Exec); err != nil {
				return err
			}
		}
		return nil
	}
	skipped, lastSeen := 0, ""
	err := e.tx.Executions(job.id, job.state.PruneFrom, func(exec string, x *store.Execution) (bool, error) {
		lastSeen = exec
		if x.Status == store.Status_STATUS_PENDING || x.InEndedTriggers || e.isNeededSuccess(job, exec) {
			skipped++
			p.more = skipped >= skippedMax && e.usesLevel(command.Level4)
			return !p.more, nil
		}
		if err := selectUntil(x.EndedAt); err != nil || !p.wants(x.EndedAt) {
			return false, err
		}
		p.take(exec, x)
		return true, nil
	})
	if err != nil {
		return err
	}
	if skipped >= skippedWorthSaving && e.usesLevel(command.Level4) {
		job.state.PruneFrom = lastSeen // the next command need not skip these records again
	}
	if p.more {
		return nil
	}
	return selectUntil(math.MaxInt64)
}

// pruneVersions removes old versions of a job's definition, as many as one entry may. It keeps the
// newest ones, those that were in force recently, and those that unfinished executions have used. more
// reports whether there is more to remove. Releases below feature level 4 keep all versions.
func (e *entry) pruneVersions(job *jobState, c *command.Prune) (more bool, err error) {
	if c.KeepVersions == 0 || !job.exists() || job.live.Version <= c.KeepVersions || e.belowLevel(command.Level4) {
		return false, nil
	}
	if command.TooBusyForVersions(job.state) { // too many executions to read; a later command removes the versions
		return false, nil
	}
	used, err := e.usedVersions(job)
	if err != nil {
		return false, err
	}
	lastRemovable, previous := job.live.Version-c.KeepVersions, uint64(0)
	var old []uint64
	// Each step decides about the previous version, because only its successor says when it was replaced.
	err = e.tx.Versions(job.id, job.state.PruneVersionsFrom, func(n uint64, v *store.Version) (bool, error) {
		if previous != 0 {
			if v.At >= c.ReplacedBefore { // the previous one was in force too recently
				return false, nil
			}
			if !used[previous] {
				old = append(old, previous)
			}
		}
		previous, job.state.PruneVersionsFrom = n, n // the next command continues here
		more = len(old) == command.MaxEndedPerCommand
		return !more && n <= lastRemovable, nil
	})
	for _, n := range old {
		if err == nil {
			err = e.tx.DeleteVersion(job.id, n)
		}
	}
	return more, err
}

// usedVersions returns the versions that the unfinished executions of a job have used. Those that
// wait for their turn or their time have used none: they start with the newest one.
func (e *entry) usedVersions(job *jobState) (map[uint64]bool, error) {
	used := map[uint64]bool{}
	_, err := e.listUnfinished(job, func(x *store.Execution) bool {
		used[x.Version] = true
		for _, a := range x.History {
			used[a.Version] = true
		}
		return false // only visit them; no list is needed
	})
	return used, err
}
