package machine

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// put creates or edits a job.
func (e *entry) put(c *command.Put) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if res := e.refusePut(job, c); res != nil {
		return res, nil
	}
	oldVersion, isNew := job.version(), job.record == nil
	if !job.exists() {
		err = e.createJob(job, c)
	} else {
		err = e.editJob(job, c)
	}
	if err != nil {
		return nil, err
	}
	canBeOverdue := job.mustSucceed() // if so, the nodes begin to watch for that
	err = e.reportJob(job, command.Change{Kind: command.JobPut, Version: job.record.Version, Limited: canBeOverdue,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Replaces: oldVersion})
	if err != nil {
		return nil, err
	}
	res := &command.Result{Version: job.record.Version, Changed: true}
	job.deferRemoval = false // the edit is complete, so a job with RemoveAfter may be removed now
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	err = e.saveJob(job)
	if isNew && err == nil {
		e.tx.EvictNewJob(job.id, job.state) // keeps many new jobs out of the cache
	}
	return res, err
}

// refusePut returns the answer to a Put that is refused or changes nothing, and nil if it can be applied.
// A conflict means that the job is not at the version that the user expects. Stale means that the proposer
// has to try again, as when the job differs from what it has read (the Base fields).
func (e *entry) refusePut(job *jobState, c *command.Put) *command.Result {
	cur := job.version()
	if c.HasExpect && c.ExpectVersion != cur {
		return &command.Result{
			Code:    command.Code_CODE_CONFLICT,
			Version: cur,
			Text:    versionText(c.Job, cur, c.ExpectVersion),
		}
	}
	if job.exists() && proto.Equal(job.live.Definition, c.Definition) {
		return &command.Result{Version: cur}
	}
	if !job.exists() && job.countUnfinished() > 0 {
		return &command.Result{Code: command.Code_CODE_STALE, Count: job.countUnfinished()} // a deleted job with this ID still has Count executions to end
	}
	if c.BaseVersion != cur || job.exists() && job.changedSince(c.BaseVersion, c.BaseDue, c.BaseWithdrawn) {
		return &command.Result{Code: command.Code_CODE_STALE, Version: cur}
	}
	return nil
}

// versionText explains that a job has another version than the caller expects. 0 means no job.
func versionText(job string, is, want uint64) string {
	switch {
	case want == 0:
		return fmt.Sprintf("job %q exists already, at version %d", job, is)
	case is == 0:
		return fmt.Sprintf("job %q does not exist; version %d was expected", job, want)
	}
	return fmt.Sprintf("job %q is at version %d, not %d", job, is, want)
}

// createJob writes the first version of a job, or the next one if a deleted job had the same ID.
func (e *entry) createJob(job *jobState, c *command.Put) error {
	last := uint64(0)
	if job.record != nil {
		last = job.record.Version
		if err := e.forgetBackfills(job); err != nil {
			return err
		}
	}
	job.record = &store.Job{
		Generation: e.nextToken(), Version: last + 1, CreatedAt: e.now, UpdatedAt: e.now,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Definition: c.Definition,
	}
	job.live = job.record
	// The ledger of a deleted job with this ID stays. So keep its counts of records (Rows) and of ended
	// triggers (Keyed, Timed), and the position of retention in it (LedgerFrom).
	*job.state = store.Schedule{
		Generation: job.record.Generation, Rows: job.state.Rows, EndedKeyedTriggers: job.state.EndedKeyedTriggers, EndedTimedTriggers: job.state.EndedTimedTriggers, PruneFrom: job.state.PruneFrom,
	}
	e.restartSuccessTimer(job)
	if err := e.changeRate(nil, c.Definition); err != nil { // registers its rate limit, if any
		return err
	}
	if err := e.setNextDue(job, c.NextDue); err != nil {
		return err
	}
	job.state.Exhausted = c.NextDue == 0 && c.Definition.Schedule != "" // a schedule without any due time left
	if err := e.setFollow(job); err != nil {                            // records after which other jobs it runs
		return err
	}
	return e.writeVersion(job, c.RollbackTo)
}

// editJob writes a new version of a job. It recalls executions that were fired ahead of their due
// time, and moves queued ones to the queue that the new definition calls for.
func (e *entry) editJob(job *jobState, c *command.Put) error {
	job.deferRemoval = true // a job with RemoveAfter must stay, even if the edit withdraws its last execution
	job.makeRecordWritable()
	job.record.Version++
	job.record.UpdatedAt, job.record.Actor, job.record.Note = e.now, e.cmd.Actor, e.cmd.Note
	old := job.record.Definition
	job.record.Definition = c.Definition
	if err := e.changeRate(old, c.Definition); err != nil { // registers a changed rate limit
		return err
	}
	e.editSuccessTimer(job, old)
	if err := e.setFollow(job); err != nil { // records after which other jobs it runs
		return err
	}
	if err := e.recordPassedDueTimes(job, c.Overdue); err != nil { // those of the old schedule
		return err
	}
	if err := e.recallAhead(job); err != nil {
		return err
	}
	if err := e.requeueEdited(job); err != nil {
		return err
	}
	if err := e.rescheduleEdited(job, c); err != nil {
		return err
	}
	return e.writeVersion(job, c.RollbackTo)
}

// rescheduleEdited gives an edited job the next due time that the proposer has computed. The job gets none
// if it has reached MaxRuns, or if its fixed delay has yet to begin.
func (e *entry) rescheduleEdited(job *jobState, c *command.Put) error {
	next := c.NextDue
	// A fixed delay begins when the active execution ends, unless the edit keeps one that has begun.
	awaitsEnd := c.Definition.FixedDelay > 0 && job.state.Active > 0 && !e.editKeepsDue(c)
	if exhausted, err := e.hadAllRuns(job); err != nil {
		return err
	} else if exhausted || awaitsEnd {
		next = 0
	}
	// A job that is running missed due times late (CatchingUp) continues only if next has passed, too.
	stillBehind := next != 0 && next <= e.now
	if !stillBehind || e.belowLevel(command.Level3) { // in older releases, every edit ends a catch-up
		job.state.CatchingUp, job.state.CaughtUp = false, 0
	}
	if job.state.Paused {
		job.state.PausedDue = next // kept for the resume
	} else if err := e.setNextDue(job, next); err != nil {
		return err
	}
	job.state.Exhausted = next == 0 && !awaitsEnd && c.Definition.Schedule != "" // the schedule has ended
	return nil
}

// editKeepsDue reports whether an edit keeps the next due time. Then a fixed delay that has begun
// continues, even while an execution is active. Releases below feature level 3 always wait for that
// execution to end.
func (e *entry) editKeepsDue(c *command.Put) bool {
	return e.usesLevel(command.Level3) && c.BaseDue != 0 && c.NextDue == c.BaseDue
}

// hadAllRuns reports whether the job has had as many runs as MaxRuns allows. Executions that are
// being recalled do not count, because they may be withdrawn.
func (e *entry) hadAllRuns(job *jobState) (bool, error) {
	limit := uint64(job.live.Definition.MaxRuns)
	if limit == 0 || job.state.Runs < limit {
		return false, nil
	}
	recalled, err := e.listUnfinished(job, func(x *store.Execution) bool {
		return x.RecallAt != 0 && withdrawable(x, x.RecallAt)
	})
	return job.state.Runs-uint64(len(recalled)) >= limit, err
}

// writeVersion writes the job's record, and adds its definition to the history of versions. rolledBackTo
// is the version that a rollback has restored, else 0.
//
// To save a write per new job, version 1 enters the history only with version 2. Until then the store
// reads it from the job's record.
func (e *entry) writeVersion(job *jobState, rolledBackTo uint64) error {
	// The retention limits may have changed, so retention scans from the oldest records again.
	job.state.PruneFrom, job.state.PruneVersionsFrom = "", 0
	omitFirst := e.usesLevel(command.Level4) // older releases in the cluster write every version
	if omitFirst && job.record.Version == 2 {
		if err := e.tx.StoreFirstVersion(job.id); err != nil {
			return err
		}
	}
	if err := e.tx.PutJob(job.id, job.record); err != nil {
		return err
	}
	// A large version 1 is written now: command.Cells allows the first edit only MaxImplicitVersionSize bytes for
	// it.
	if omitFirst && job.record.Version == 1 && rolledBackTo == 0 && job.record.Definition.SizeVT() <= command.MaxImplicitVersionSize {
		return nil
	}
	// This saves the store a lookup. The version is new: versions only grow, and removeJob removes
	// them before the record of the job.
	if err := e.tx.NoVersion(job.id, job.record.Version); err != nil {
		return err
	}
	return e.tx.PutVersion(job.id, job.record.Version, &store.Version{
		Generation: job.record.Generation, At: e.now, Actor: e.cmd.Actor, Note: e.cmd.Note,
		Deleted: job.record.Deleted, RolledBackTo: rolledBackTo, Definition: job.record.Definition,
	})
}

// requeueEdited moves queued executions to the queue that the edited job calls for, because
// there may be no node with the old handler.
func (e *entry) requeueEdited(job *jobState) error {
	def := job.live.Definition
	if err := e.recheckKey(def.ConcurrencyKey); err != nil { // its limit may be higher now
		return err
	}
	// x.Class names the queue that x is in, and x.Slot the concurrency key of which it holds a slot.
	moved, err := e.listUnfinished(job, func(x *store.Execution) bool {
		switch x.Wait {
		case store.Wait_WAIT_ROOM: // for a node: has the handler, the placement or the concurrency key changed?
			return x.Class != encodeNodeNeeds(def, x) || x.Slot != def.ConcurrencyKey
		case store.Wait_WAIT_KEY: // at a concurrency key: has the job another one now?
			return x.Class != keyQueue(def.ConcurrencyKey) && x.Class != rateQueue(def.ConcurrencyKey)
		}
		return false
	})
	if err != nil {
		return err
	}
	for _, one := range moved {
		if err := e.requeue(job, one.exec, one.x); err != nil {
			return err
		}
	}
	return nil
}

// delete removes the job and ends its unfinished executions, as many as one entry may.
// Result.Count is how many are left; the same command ends the next ones.
func (e *entry) delete(c *command.Delete) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() && job.countUnfinished() == 0 {
		return notFound("job", c.Job), nil
	}
	if c.HasExpect && c.ExpectVersion != job.version() {
		return &command.Result{
			Code:    command.Code_CODE_CONFLICT,
			Version: job.version(),
			Text:    versionText(c.Job, job.version(), c.ExpectVersion),
		}, nil
	}
	if job.exists() && c.BaseVersion != 0 && job.changedSince(c.BaseVersion, c.BaseDue, c.BaseWithdrawn) { // c.Overdue is from an older state
		return &command.Result{Code: command.Code_CODE_STALE, Version: job.version()}, nil
	}
	if n := job.state.WaitingTriggers; job.exists() && n > 0 && !c.DropTriggers {
		text := fmt.Sprintf("job %q has %d triggers that wait for their time; drop them with it, or cancel them", c.Job, n)
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: job.version(), Count: n, Text: text}, nil
	}
	if job.exists() {
		if c.Overdue != nil { // due times that have passed without a record
			if err := e.recordRange(job, c.Overdue); err != nil {
				return nil, err
			}
		}
		if err := e.markDeleted(job); err != nil {
			return nil, err
		}
	}
	if err := e.cancelUnfinished(job); err != nil {
		return nil, err
	}
	return &command.Result{Version: job.record.Version, Changed: true, Count: job.countUnfinished()}, e.saveJob(job)
}

// cancelUnfinished ends the unfinished executions of a deleted job, as many as one log entry may.
func (e *entry) cancelUnfinished(job *jobState) error {
	activeOrBuffered, err := e.listSomeUnfinished(job, e.countWorkIfFits)
	if err != nil {
		return err
	}
	queued, err := e.listQueued(job, e.countWorkIfFits)
	if err != nil {
		return err
	}
	triggers, err := e.listTriggers(job, e.countWorkIfFits)
	if err != nil {
		return err
	}
	for _, one := range slices.Concat(activeOrBuffered, queued, triggers) {
		if e.removedBytes >= removedBytesMax { // their payloads and checkpoints have a limit of their own
			break
		}
		e.revokeToken(job.id, one.exec, one.x, store.Reason_REASON_DELETED)
		if err := e.endExecution(job, one.exec, one.x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED); err != nil {
			return err
		}
	}
	return nil
}

// markDeleted marks a job as deleted, in a new version, and removes all that would make it due. Its record
// stays until retention has removed its history. The caller ends unfinished executions.
func (e *entry) markDeleted(job *jobState) error {
	if err := e.clearNextDue(job); err != nil {
		return err
	}
	if err := e.setPauseEnd(job, 0); err != nil {
		return err
	}
	if err := e.changeRate(job.record.Definition, nil); err != nil { // unregisters its rate limit
		return err
	}
	// Executions that wait at its concurrency key end when the key is checked.
	if err := e.recheckKey(job.record.Definition.ConcurrencyKey); err != nil {
		return err
	}
	job.makeRecordWritable()
	job.record.Deleted = true
	job.record.Version++
	// Keep only the limits that retention needs. The previous version has the whole definition.
	job.record.Definition = &store.Definition{KeepAge: job.record.Definition.KeepAge, KeepCount: job.record.Definition.KeepCount}
	job.record.UpdatedAt, job.record.Actor, job.record.Note = e.now, e.cmd.Actor, e.cmd.Note
	job.live = nil
	if err := e.setNextTrigger(job, 0); err != nil {
		return err
	}
	if err := e.setFollow(job); err != nil { // it no longer runs after other jobs
		return err
	}
	job.state.Paused, job.state.PausedDue, job.state.Exhausted = false, 0, true
	byPolicy := e.cmd.GetDelete() == nil // RemoveAfter, not a request
	if err := e.reportJob(job, command.Change{Kind: command.JobDeleted, Version: job.record.Version,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Self: byPolicy}); err != nil {
		return err
	}
	return e.writeVersion(job, 0)
}
