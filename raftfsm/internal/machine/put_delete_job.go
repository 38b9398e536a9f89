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
	oldVersion := job.version()
	idWasUnknown := job.record == nil // a deleted job has a record until retention removes it
	switch {
	case c.ReturnsFrom != 0:
		err = e.returnJob(job, c)
	case job.exists():
		err = e.editJob(job, c)
	default:
		err = e.createJob(job, c)
	}
	if err != nil {
		return nil, err
	}
	if err := e.reportPutOrResume(job, command.Change{Kind: command.JobPut, Replaces: oldVersion}); err != nil {
		return nil, err
	}
	res := &command.Result{Version: job.record.Version, Changed: true}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	err = e.saveJob(job)
	if idWasUnknown && err == nil {
		e.tx.EvictJob(job.id, job.state) // keeps many new jobs out of the cache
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
	if job.exists() && proto.Equal(job.definition(), c.Definition) {
		return &command.Result{Version: cur}
	}
	if c.ReturnsFrom != 0 && !job.mayReturnFrom(c.ReturnsFrom) {
		return &command.Result{Code: command.Code_CODE_STALE, Version: cur}
	}
	returnsWithPauses := c.ReturnsFrom != 0 && store.OnlyKeepsPauses(job.state)
	if !job.exists() && job.leftToDelete() > 0 && !returnsWithPauses {
		return &command.Result{Code: command.Code_CODE_STALE, Count: job.leftToDelete()} // the deletion of a job with this ID is under way
	}
	if c.BaseVersion != cur || (job.exists() && job.changedSinceProposed(c)) {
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
		Generation: e.nextSequence(), Version: last + 1, CreatedAt: e.now, UpdatedAt: e.now,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Definition: c.Definition,
	}
	job.resetState()
	e.restartSuccessTimer(job) // the time within which the job must succeed (SucceedWithin) counts from now
	if err := e.registerRateLimit(c.Definition); err != nil {
		return err
	}
	if err := e.setNextDue(job.ownSeries(), c.NextDue); err != nil {
		return err
	}
	job.state.Exhausted = c.NextDue == 0 && c.Definition.Schedule != "" // a schedule without any due time left
	if err := e.updateFollowRule(job); err != nil {
		return err
	}
	return e.writeVersion(job, c.RollbackTo)
}

// resetState gives a new job an empty schedule state. A deleted job with the same ID may have left
// execution records, which retention still has to remove. So the counts of those records are kept, and so
// is the key at which retention continues its scan (PruneFrom).
func (job *jobState) resetState() {
	records := job.ledgerSize()
	pruneFrom := job.state.PruneFrom
	keyed := job.state.EndedKeyedTriggers
	timed := job.state.EndedTimedTriggers
	*job.state = store.Schedule{
		Generation: job.record.Generation,
		Rows:       records, PruneFrom: pruneFrom, EndedKeyedTriggers: keyed, EndedTimedTriggers: timed, Pruned: job.state.Pruned,
		BareKeys: job.state.BareKeys, Owed: job.state.Owed, EndedChildren: job.state.EndedChildren,
	}
}

// editJob writes a new version of a job, and adapts its schedule and its unstarted executions to it.
func (e *entry) editJob(job *jobState, c *command.Put) error {
	// Until it is rescheduled, the job may look finished. RemoveAfter must not delete it then.
	job.autoRemovalSuspended = true
	defer func() { job.autoRemovalSuspended = false }()
	job.makeRecordWritable()
	job.record.Version++
	job.record.UpdatedAt = e.now
	job.record.Actor = e.cmd.Actor
	job.record.Note = e.cmd.Note
	old := job.record.Definition
	job.record.Definition = c.Definition
	job.state.CallLacks = 0
	if err := e.setKind(job); err != nil { // first, because the executions that the edit moves copy the kind
		return err
	}
	e.m.recheckOwnQueues(job.id)
	if err := e.updateRateLimit(old, c.Definition); err != nil {
		return err
	}
	if err := e.advanceGroupsAfterEdit(job, old); err != nil {
		return err
	}
	e.updateSuccessTimer(job, old)
	e.noteIfReturned(job, old)
	if err := e.updateFollowRule(job); err != nil {
		return err
	}
	passedInOldSchedule := c.Overdue
	if err := e.recordPassedDueTimes(job, passedInOldSchedule); err != nil {
		return err
	}
	if old.Schedule != c.Definition.Schedule {
		if err := e.carryRangeOver(job.ownSeries(), c.Definition.Schedule, c.Definition.FixedDelay); err != nil {
			return err
		}
	}
	if err := e.recallAhead(job); err != nil { // takes back runs that were prepared under the old version
		return err
	}
	if err := e.requeueEdited(job, old); err != nil {
		return err
	}
	if err := e.rescheduleEdited(job, c, old); err != nil {
		return err
	}
	if err := e.recordLeftOut(job.ownSeries(), c.LeftOut); err != nil {
		return err
	}
	return e.writeVersion(job, c.RollbackTo)
}

// rescheduleEdited gives an edited job the next due time that the proposer has computed. The job gets none
// if it has reached MaxRuns, or if its fixed delay begins only when the active run ends.
func (e *entry) rescheduleEdited(job *jobState, c *command.Put, old *store.Definition) error {
	if c.MovedDue != 0 && job.state.SkipDue == c.BaseDue { // the same run, in another zone
		job.state.SkipDue = c.MovedDue
	}
	waitsForActiveRun := c.Definition.FixedDelay > 0 && job.state.Active > 0 && !e.editKeepsRunningDelay(c, old)
	next, err := e.dueWithinMaxRuns(job, c.NextDue)
	if err != nil {
		return err
	}
	if waitsForActiveRun {
		next = never
	}
	// A job that is running missed due times late (CatchingUp) continues only if next has passed, too.
	stillBehind := next != never && next <= e.now
	if !stillBehind || !e.follows(editKeepsCatchUp) {
		job.ownSeries().endCatchUp()
	}
	if job.state.Paused {
		job.state.PausedDue = next // kept for the resume
	} else if err := e.setNextDue(job.ownSeries(), next); err != nil {
		return err
	}
	job.state.Exhausted = scheduleHasEnded(c.Definition, next, waitsForActiveRun)
	return nil
}

// scheduleHasEnded reports whether a job has a schedule that will not be due again. next is its next due
// time. waitsForActiveRun says that it gets one when its active run ends, as with a fixed delay.
func scheduleHasEnded(def *store.Definition, next int64, waitsForActiveRun bool) bool {
	return def.Schedule != "" && next == never && !waitsForActiveRun
}

// editKeepsRunningDelay reports whether an edit keeps the next due time, or shortens the fixed delay. Then a delay that
// has begun continues, even while an execution is active.
func (e *entry) editKeepsRunningDelay(c *command.Put, old *store.Definition) bool {
	isNoLater := c.NextDue == c.BaseDue || e.shortensDelay(old.GetFixedDelay(), c.Definition.FixedDelay)
	return e.follows(editKeepsDelay) && c.BaseDue != 0 && isNoLater
}

// shortensDelay reports whether an edit of a fixed delay must not postpone the next run.
func (e *entry) shortensDelay(old, edited int64) bool {
	return edited < old && e.follows(shorterDelayPostponesNothing)
}

// hadAllRuns reports whether the job has had as many runs as MaxRuns allows. Runs are counted when they are
// created, so it subtracts those that an edit or pause is about to delete unstarted.
func (e *entry) hadAllRuns(job *jobState) (bool, error) {
	limit := uint64(job.definition().MaxRuns)
	if limit == 0 || job.state.Runs < limit {
		return false, nil
	}
	recalled, err := e.listAssigned(job, awaitsDeletionByRecall)
	return job.state.Runs-uint64(len(recalled)) >= limit, err
}

// writeVersion writes the job's record, and adds its definition to the history of versions. rolledBackTo
// is the version that a rollback has restored, else 0.
//
// To save a write per new job, version 1 usually enters the history only with version 2 (from feature
// level 4 on). Until then the store reads it from the job's record.
func (e *entry) writeVersion(job *jobState, rolledBackTo uint64) error {
	// The retention limits may have changed, so retention scans from the oldest records again.
	job.state.PruneFrom = ""
	job.state.PruneVersionsFrom = 0
	firstIsImplicit := e.follows(firstVersionIsImplicit)
	if firstIsImplicit && job.record.Version == 2 {
		if err := e.tx.StoreFirstVersion(job.id); err != nil { // copies it from the record that PutJob overwrites
			return err
		}
	}
	if err := e.setKind(job); err != nil {
		return err
	}
	if err := e.tx.PutJob(job.id, job.record); err != nil {
		return err
	}
	// The job's record has no field for a rollback. The copy of a large definition would make the transaction of the
	// first edit larger than its command suggests.
	recordCanServe := firstIsImplicit && job.record.Version == 1 && rolledBackTo == noRollback
	if recordCanServe && job.record.Definition.SizeVT() <= command.MaxImplicitVersionSize {
		return nil
	}
	// insertVersion requires a number that is not stored yet. That holds, because versions only grow while
	// the job's record exists, and removeJob deletes all versions before that record.
	return e.tx.insertVersion(job.id, job.record.Version, &store.Version{
		Generation: job.record.Generation, At: e.now, Actor: e.cmd.Actor, Note: e.cmd.Note,
		Deleted: job.record.Deleted, RolledBackTo: rolledBackTo, Definition: job.record.Definition,
	})
}

// noRollback is the rolledBackTo of a version that restores no earlier one.
const noRollback = 0

// requeueEdited moves queued executions to the queue that the edited job calls for, because
// there may be no node with the old handler. If they are many, a sweep moves them.
func (e *entry) requeueEdited(job *jobState, old *store.Definition) error {
	def := job.definition()
	if err := e.scheduleKeyRecheck(def.ConcurrencyKey); err != nil { // its limit may be higher now
		return err
	}
	addsParallel := old.Parallel == 0 && def.Parallel > 0
	if addsParallel {
		if err := e.unbufferPlain(job); err != nil {
			return err
		}
		if err := e.adoptActivePlain(job); err != nil {
			return err
		}
	}
	mayFreeSlots := addsParallel && def.ConcurrencyKey != "" // with Job.Parallel, retries wait without a slot
	if e.follows(editKeepsSameQueues) && sameQueues(old, def) && !mayFreeSlots && old.Expires == def.Expires {
		return nil
	}
	if !e.tryReserveSweep(job) {
		return e.requeueInSteps(job, old)
	}
	moved, err := e.listActiveOrBuffered(job, func(x *store.Execution) bool { return inWrongQueue(def, x) })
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

// sameQueues reports whether executions wait in the same queues under both definitions.
func sameQueues(a, b *store.Definition) bool {
	return a.ConcurrencyKey == b.ConcurrencyKey && encodeNodeNeeds(a, nil) == encodeNodeNeeds(b, nil) && a.Batch == nil && b.Batch == nil
}

// inWrongQueue reports whether an execution is queued for another kind of node, or under another
// concurrency key, than the definition asks for, has a slot that it must not keep, or waits beyond its expiry.
func inWrongQueue(def *store.Definition, x *store.Execution) bool {
	queue := unhashedQueueName(x)
	key := def.ConcurrencyKey
	if (x.Wait == waitsForNode || x.Wait == waitsAtKey) && sharesCalls(def, x) && !store.IsOpener(x) {
		return true
	}
	switch x.Wait {
	case waitsForCall: // any edit may change when its call is due
		return true
	case waitsForNode:
		keyChanged := keyOfSlot(x) != key && !isOwnQueue(queue) // it took a slot of its concurrency key before it queued for a node
		return nodeNeedsChanged(def, x) || keyChanged
	case waitsAtKey:
		return keyOfQueue(queue) != key
	case waitsForReadyTime:
		return (keyOfSlot(x) != "" && runsInParallel(def, x)) || oversleepsExpiry(def, x)
	}
	return false
}

// delete removes the job and ends its unfinished executions and the pauses and schedules of its groups, as many as
// one entry may. Result.Count is how many are left; the same command ends the next ones.
func (e *entry) delete(c *command.Delete) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if res := refuseDelete(job, c); res != nil {
		return res, nil
	}
	e.keepOrDropPauses(job, c)
	if job.exists() {
		if unrecordedDueTimes := c.Overdue; unrecordedDueTimes != nil {
			if err := e.recordRange(job.ownSeries(), unrecordedDueTimes); err != nil {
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
	if err := e.removeGroupSchedules(job); err != nil {
		return nil, err
	}
	if store.OnlyKeepsPauses(job.state) {
		return &command.Result{Version: job.record.Version, Changed: true}, e.saveJob(job)
	}
	if err := e.removeGroupPauses(job); err != nil {
		return nil, err
	}
	return &command.Result{Version: job.record.Version, Changed: true, Count: job.leftToDelete()}, e.saveJob(job)
}

// refuseDelete returns why a job cannot be deleted, or nil. A conflict goes back to the user. Stale makes
// the node that proposed the command read the job again and retry.
func refuseDelete(job *jobState, c *command.Delete) *command.Result {
	version := job.version()
	triggers := job.state.WaitingTriggers
	userExpectsOtherVersion := c.HasExpect && c.ExpectVersion != version
	changedSinceNodeRead := c.BaseVersion != 0 && job.changedSinceProposed(c) // 0: the node has not read the job
	switch {
	case !job.exists() && job.leftToDelete() == 0:
		return notFound("job", c.Job)
	case userExpectsOtherVersion:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: version, Text: versionText(c.Job, version, c.ExpectVersion)}
	case !job.exists():
		return nil // an earlier Delete has left executions to end
	case changedSinceNodeRead:
		return &command.Result{Code: command.Code_CODE_STALE, Version: version}
	case c.Retired && (job.state.Paused || job.state.PausedGroups > 0) && job.countUnfinished() > 0:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: version, Text: fmt.Sprintf("job %q is paused, and has unfinished executions", c.Job)}
	case job.state.GroupSchedules > 0 && !c.DropTriggers:
		text := fmt.Sprintf("job %q has schedules of groups (%d); drop them with it, or unschedule them", c.Job, job.state.GroupSchedules)
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: version, Count: job.state.GroupSchedules, Text: text}
	case triggers > 0 && !c.DropTriggers:
		text := fmt.Sprintf("job %q has %d triggers that wait for their time; drop them with it, or cancel them", c.Job, triggers)
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: version, Count: triggers, Text: text}
	}
	return nil
}

// cancelUnfinished ends the unfinished executions of a deleted job, as many as one log entry may change.
// Besides the active ones, these are those that wait for other runs of the job to end (buffered or queued),
// and triggers that wait for their start time.
func (e *entry) cancelUnfinished(job *jobState) error {
	activeOrBuffered, err := e.listActiveOrBufferedWhile(job, e.tryReserveBudget)
	if err != nil {
		return err
	}
	queued, err := e.listQueuedWhile(job, e.tryReserveBudget)
	if err != nil {
		return err
	}
	triggers, err := e.listTriggersWhile(job, e.tryReserveBudget)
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
	if err := e.clearNextDue(job.ownSeries()); err != nil {
		return err
	}
	if err := e.setPauseEnd(job, never); err != nil {
		return err
	}
	if err := e.setCallTimer(job, never); err != nil {
		return err
	}
	if err := e.unregisterRateLimit(job.record.Definition); err != nil {
		return err
	}
	// Executions that wait at its concurrency key end when the key is checked.
	if err := e.scheduleKeyRecheck(job.record.Definition.ConcurrencyKey); err != nil {
		return err
	}
	if err := e.endSweep(job.id); err != nil {
		return err
	}
	e.m.recheckOwnQueues(job.id)
	job.makeRecordWritable()
	job.record.Deleted = true
	job.record.Version++
	// Keep only the limits that retention needs. The previous version has the whole definition.
	job.record.Definition = &store.Definition{KeepAge: job.record.Definition.KeepAge, KeepCount: job.record.Definition.KeepCount}
	job.record.UpdatedAt = e.now
	job.record.Actor = e.cmd.Actor
	job.record.Note = e.cmd.Note
	if err := e.setNextTrigger(job, never); err != nil {
		return err
	}
	if err := e.stopFollowing(job); err != nil {
		return err
	}
	job.state.Paused = false
	job.state.PausedDue = 0
	job.state.WithheldDue = never
	job.state.Exhausted = true
	automatic := e.cmd.GetDelete() == nil // RemoveAfter, not a request
	job.state.RemovedByItself = (automatic || e.cmd.GetDelete().Retired) && e.follows(selfRemovalIsNoted)
	if err := e.reportJob(job, command.Change{Kind: command.JobDeleted, Version: job.record.Version,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Self: automatic}); err != nil {
		return err
	}
	return e.writeVersion(job, noRollback)
}
