package machine

import (
	"cmp"
	"math"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// prune removes a job's old records of executions, and old versions of its definition. One command may
// remove only so much; the result then asks the planner for another.
func (e *entry) prune(c *command.Prune) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if job.record == nil {
		return notFound("job", c.Job), nil
	}
	found, err := e.selectForRemoval(job, c)
	if err != nil {
		return nil, err
	}
	moreVersions, err := e.pruneVersions(job, c)
	if err != nil {
		return nil, err
	}
	rest, err := e.removeSelected(job, found)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return e.leaveToNextPrune(job, rest)
	}
	res := &command.Result{Count: uint64(len(found.selected)), Changed: len(found.selected) > 0}
	if found.stoppedEarly || found.keysLeft || moreVersions {
		res.Count = pruneAgain
	}
	return res, e.finishPrune(job, c, res)
}

// finishPrune removes old records of who changed a job (audit records) and old bare keys, notes that in res, and saves the
// job. A job that was deleted before the age limit is removed instead, once its history is empty.
func (e *entry) finishPrune(job *jobState, c *command.Prune, res *command.Result) error {
	deletedLongAgo := job.deletedBefore(c.Before)
	isOld := func(change *store.JobChange) bool { return deletedLongAgo || auditRecordExpired(job, c, change) }
	removed, anyLeft, err := e.pruneAuditRecords(job.id, isOld, pruneLimit(c))
	if err != nil {
		return err
	}
	expired, err := e.expireBareKeys(job, c.Before, pruneLimit(c))
	if err != nil {
		return err
	}
	anyLeft = anyLeft || job.state.BareKeys > 0
	res.Changed = res.Changed || removed+expired > 0
	if max(removed, expired) == pruneLimit(c) {
		res.Count = pruneAgain
	}
	historyEmpty := job.ledgerSize() == 0 && job.state.Active == 0 && job.state.PausedGroups == 0 && job.state.GroupSchedules == 0 && !anyLeft
	if deletedLongAgo && historyEmpty {
		return e.removeJob(job)
	}
	return e.saveJob(job)
}

// pruneLimit returns how many records of executions, and how many audit records, a Prune may remove.
func pruneLimit(c *command.Prune) int {
	if c.Limit > 0 {
		return min(int(c.Limit), command.MaxRecordsPerCommand)
	}
	return command.MaxRecordsPerCommand
}

// pruneAgain is the Result.Count after which the planner repeats a Prune command: the highest possible.
const pruneAgain = command.MaxRecordsPerCommand

// auditRecordExpired reports whether a record of who changed a job is past the age limit (c.Before). Without
// such a limit, it expires with the version of the definition that it refers to.
func auditRecordExpired(job *jobState, c *command.Prune, change *store.JobChange) bool {
	versionRemoved := c.Before == 0 && c.KeepVersions > 0 && change.Version < job.state.PruneVersionsFrom
	return change.At < c.Before || versionRemoved
}

// removeSelected removes the executions that p has selected, each with its attachments (payload, checkpoint, logs)
// and the records of its parents (the runs that caused it, see Job.Follow). Both have a budget, so that the command
// fits into one transaction. When one is used up, rest is left to the next command.
func (e *entry) removeSelected(job *jobState, p *pruning) (rest []ledgerRecord, err error) {
	selected := p.selected
	left := &p.removalBudget
	for i, one := range selected {
		keep := e.keepIfOnlyTooMany
		if one.x.OwedSince != never {
			keep = e.keepIfStillOwed
		}
		if kept, err := keep(job, p, one); err != nil {
			return nil, err
		} else if kept {
			continue
		}
		if more, err := e.removeFormerKeys(job, one, &left.formerKeys); more || err != nil {
			return selected[i:], err
		}
		if one.x.KeptForGroup {
			if err := e.expireKeptTrigger(job, one); err != nil {
				return nil, err
			}
			continue
		}
		left.attachments -= e.countAttachments(one.x)
		if left.attachments < 0 || (one.x.HasAwaits && e.changedLists >= changedListsMax) {
			return selected[i:], nil
		}
		parents := store.StoredParents(one.x)
		if err := e.removeParents(job, one, min(parents, left.parents)); err != nil {
			return nil, err
		}
		if parents > left.parents {
			return selected[i:], e.tx.PutExecution(job.id, one.exec, one.x) // saves how many parents are left
		}
		left.parents -= parents
		if err := e.notePruned(job, one.x); err != nil {
			return nil, err
		}
		if err := e.removeRecord(job, one); err != nil {
			return nil, err
		}
		e.eff.Pruned++
	}
	return nil, nil
}

// leaveToNextPrune ends a Prune command that has selected more records than it could remove. It asks the
// planner for another, and makes sure that its scan finds the rest again.
func (e *entry) leaveToNextPrune(job *jobState, rest []ledgerRecord) (*command.Result, error) {
	for _, one := range rest {
		if !one.x.InEndedTriggers { // those are found by their own index, not by the scan of the ledger
			job.revisitInRetention(one.exec)
		}
	}
	return &command.Result{Changed: true, Count: pruneAgain}, e.saveJob(job)
}

// removeRecord removes a record from the ledger, with the idempotency key that refers to it.
func (e *entry) removeRecord(job *jobState, one ledgerRecord) error {
	job.countRemovedRecord()
	if IsSuccessOf(one.x, job.state.Generation, one.x.Target) && e.follows(removedSuccessIsNoted) {
		job.state.SuccessRemoved = true
	}
	if job.state.LastRange == one.exec { // later missed due times must not be added to this record
		job.state.LastRange = ""
	}
	if err := e.forgetResult(job, one.exec, one.x); err != nil {
		return err
	}
	if err := e.removeTriggerKey(job, one.x.Key, one.exec); err != nil {
		return err
	}
	if err := e.removeAttachments(job, one.exec, one.x); err != nil {
		return err
	}
	if err := cmp.Or(e.removeAwaits(job, one.exec, one.x), e.leaveList(one)); err != nil {
		return err
	}
	if err := e.unindexEndedTrigger(job, one.exec, one.x); err != nil {
		return err
	}
	if err := tally.UnindexFailure(e.tx.Tx, job.id, one.exec, one.x); err != nil {
		return err
	}
	if one.x.UnsuccessfulPosition != 0 {
		if err := cmp.Or(e.unlistUnsuccessful(job, one.exec, one.x), e.dropRemovedSchedule(job, one.x.Group)); err != nil {
			return err
		}
	}
	if err := e.noteBeyondRepair(job, one.x); err != nil {
		return err
	}
	return e.tx.DeleteExecution(job.id, one.exec)
}

// removeTriggerKey removes an idempotency key of an execution, unless a newer trigger uses it.
func (e *entry) removeTriggerKey(job *jobState, key, exec string) error {
	if key == "" {
		return nil
	}
	ref, err := e.tx.TriggerKey(job.id, key)
	if err != nil || ref.GetExecution() != exec {
		return err
	}
	return e.tx.DeleteTriggerKey(job.id, key)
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

// pruneVersions removes old versions of a job's definition, as many as one entry may. It keeps the
// newest ones, those that were in force recently, and those that unfinished executions have used. more
// reports whether there is more to remove.
func (e *entry) pruneVersions(job *jobState, c *command.Prune) (more bool, err error) {
	if c.KeepVersions == 0 || !job.exists() || job.version() <= c.KeepVersions || !e.follows(pruneRemovesVersions) {
		return false, nil
	}
	if command.TooBusyForVersions(job.state) { // too many executions to read; a later command removes the versions
		return false, nil
	}
	used, err := e.usedVersions(job)
	if err != nil {
		return false, err
	}
	old, resumeAt, err := e.selectOldVersions(job, c, used)
	job.state.PruneVersionsFrom = resumeAt // versions skipped as used are seen again only after an edit
	for _, n := range old {
		if err == nil {
			err = e.tx.DeleteVersion(job.id, n)
		}
	}
	return len(old) == command.MaxRecordsPerCommand, err
}

// selectOldVersions lists versions of a job that were replaced before c.ReplacedBefore, except the newest
// c.KeepVersions and those in used. resumeAt is the version at which the next scan begins.
func (e *entry) selectOldVersions(job *jobState, c *command.Prune, used map[uint64]bool) (old []uint64, resumeAt uint64, err error) {
	lastRemovable := job.version() - c.KeepVersions
	resumeAt = job.state.PruneVersionsFrom
	// A version stores when it was written, but not when it was replaced. So the scan must read version 4
	// (the successor) to learn when version 3 (the candidate for removal) was replaced.
	candidate := uint64(0) // none until the first version is read
	err = e.tx.Versions(job.id, resumeAt, func(successorNumber uint64, successor *store.Version) (more bool, _ error) {
		if candidate != 0 {
			if replacedAt := successor.At; replacedAt >= c.ReplacedBefore {
				return false, nil
			}
			if !used[candidate] {
				old = append(old, candidate)
			}
		}
		candidate = successorNumber
		resumeAt = successorNumber
		return candidate <= lastRemovable && len(old) < command.MaxRecordsPerCommand, nil
	})
	return old, resumeAt, err
}

// usedVersions returns the versions of a job's definition that its active and buffered executions use, or
// used in earlier attempts. Retention must keep them.
func (e *entry) usedVersions(job *jobState) (map[uint64]bool, error) {
	used := map[uint64]bool{}
	err := e.eachActiveOrBuffered(job, math.MaxInt, func(_ string, x *store.Execution) bool {
		used[x.Version] = true
		for _, a := range x.History {
			used[a.Version] = true
		}
		return true
	})
	return used, err
}
