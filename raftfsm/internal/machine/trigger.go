package machine

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// trigger creates an execution outside the schedule, because somebody asked for it. If an earlier
// trigger had the same idempotency key, it returns the execution of that one instead.
func (e *entry) trigger(job *jobState, c *command.Trigger) (*command.Result, error) {
	if command.Retired(job.definition()) && e.follows(retiredJobRefusesTriggers) {
		return refusalOfRetired(job), nil
	}
	if err := e.noteTriggerKey(job, c); err != nil {
		return nil, err
	}
	if first, err := e.findTriggered(job, c); first != nil || err != nil {
		return first, err
	}
	if refusal := refuseLateRepeat(job, c); refusal != nil {
		return refusal, nil
	}
	if strings.ContainsRune(c.Group, 0) { // it separates the parts of keys
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the group contains a zero byte"}, nil
	}
	if c.Timeout != 0 && job.definition().Batch != nil && e.bearing == 0 { // AwaitAll has checked a child
		return invalid("TriggerRequest.Timeout is not possible in job %q, whose items share calls; set Job.Timeout", job.id), nil
	}
	if res, err := e.awaitStandby(job, c); res != nil || err != nil {
		return res, err
	}
	if c.Unique && c.Group != "" {
		if earlier, err := e.answerUnique(job, c); earlier != nil || err != nil {
			return earlier, err
		}
	}
	startsLater := c.At != 0 && (c.At > e.now || job.state.Paused) // without c.At, even a paused job runs
	if c.Replace && c.Group != "" {
		if res, err := e.replace(job, c, startsLater); res != nil || err != nil {
			return res, err
		}
	}
	if behind, err := e.isBehindOverdue(job, c); err != nil {
		return nil, err
	} else if behind {
		return e.triggerLater(job, c, e.placeBehindOverdue(job, c))
	}
	if startsLater {
		return e.triggerLater(job, c, c.At)
	}
	return e.triggerNow(job, c)
}

// triggerNow creates the execution of a trigger that starts at once, or one per node if the job runs on
// every node. The answer names the first.
func (e *entry) triggerNow(job *jobState, c *command.Trigger) (*command.Result, error) {
	execs, firstNew, err := e.createTriggered(job, c)
	if err != nil {
		return nil, err
	}
	if len(execs) == 0 {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("job %q is for every node, and no node is there to run it", c.Job)}, nil
	}
	exec := execs[0]
	if allExisted := firstNew == nil; allExisted { // a repeated trigger; findTriggered misses some below feature level 4
		x, err := e.tx.Execution(job.id, exec)
		return &command.Result{Execution: exec, Status: x.GetStatus()}, err
	}
	if idempotencyKey := c.Key; idempotencyKey != "" {
		if err := e.tx.PutTriggerKey(job.id, idempotencyKey, exec); err != nil {
			return nil, err
		}
	}
	return &command.Result{Execution: exec, Status: firstNew.Status, Changed: true}, e.saveAndReleaseJob(job)
}

// createTriggered creates the execution that a trigger asks for, or one per node if the job runs on every
// node. keys is empty if such a job has no node. first is the first new execution, whose status goes
// into the answer; it is nil if all existed before.
func (e *entry) createTriggered(job *jobState, c *command.Trigger) (keys []string, first *store.Execution, err error) {
	under, err := e.scheduleOfTrigger(job, c)
	if err != nil {
		return nil, nil, err
	}
	newAndRememberFirst := func() *store.Execution {
		x := e.newTriggered(job, c)
		x.TriggeredUnder = under
		e.queueIfUnique(job, c, x)
		if first == nil {
			first = x
		}
		return x
	}
	savePayload := func(exec string) error {
		if !c.HasPayload {
			return nil
		}
		return e.tx.PutPayload(job.id, exec, c.Payload)
	}
	keys, _, err = e.createExecutions(job, c.Execution, newAndRememberFirst, savePayload)
	return keys, first, err
}

// newTriggered returns the execution of a trigger.
func (e *entry) newTriggered(job *jobState, c *command.Trigger) *store.Execution {
	x := &store.Execution{
		Generation: job.generation(), Due: cmp.Or(c.Due, e.cmd.Now), ReadyAt: cmp.Or(c.At, e.cmd.Now), TriggerTime: c.At, Origin: store.Origin_ORIGIN_TRIGGER,
		HasPayload: c.HasPayload, HasOverlap: c.HasOverlap, Overlap: c.Overlap,
		Key: c.Key, Group: c.Group, Actor: e.cmd.Actor, Note: e.cmd.Note, Trace: c.Trace, IsReplacement: c.Replace && e.follows(replaceReachesStarted),
		KeysAreTemporary: c.TemporaryKey, MaxAttempts: c.MaxAttempts, Timeout: c.Timeout, PayloadIsImplied: c.PayloadIsImplied,
	}
	if e.bearing != 0 {
		x.ChildOf = e.bearing
		x.Holders = 1
	}
	e.noteIfWorkWaits(job, x)
	return x
}

// triggerLater creates an execution that waits for a time. If the job is paused, it waits for the resume.
func (e *entry) triggerLater(job *jobState, c *command.Trigger, at int64) (*command.Result, error) {
	under, err := e.scheduleOfTrigger(job, c)
	if err != nil {
		return nil, err
	}
	x := e.newTriggered(job, c)
	x.TriggeredUnder = under
	x.Status = store.Status_STATUS_PENDING
	x.Version = job.version()
	x.CreatedAt = e.now
	x.ReadyAt = at
	e.setPriority(x, job.definition())
	job.countNewRecord()
	e.reportWithJob(job, command.ExecutionCreated, c.Execution, x)
	if c.HasPayload {
		if err := e.tx.PutPayload(job.id, c.Execution, c.Payload); err != nil {
			return nil, err
		}
	}
	if c.Key != "" {
		if err := e.tx.PutTriggerKey(job.id, c.Key, c.Execution); err != nil {
			return nil, err
		}
	}
	if err := e.waitForTriggerTime(job, c.Execution, x); err != nil {
		return nil, err
	}
	return &command.Result{Execution: c.Execution, Status: x.Status, Changed: true}, e.saveAndReleaseJob(job)
}

// noteTriggerKey tells the store if a trigger is certainly new, because its key is higher than the key of every
// earlier trigger. That saves a search of all tables. It applies to most triggers, because a key begins with the
// time of its command.
func (e *entry) noteTriggerKey(job *jobState, c *command.Trigger) error {
	if e.m.highestTriggerKey == "" || c.Execution <= e.m.highestTriggerKey {
		return nil
	}
	e.m.highestTriggerKey = c.Execution // an undo may leave it: it is only a bound
	if !strings.HasPrefix(c.Execution, store.ExecutionKey(cmp.Or(c.Due, e.now), store.Origin_ORIGIN_TRIGGER, "")) {
		return nil
	}
	return e.tx.assumeNoExecution(job.id, c.Execution)
}

// findTriggered returns the answer to a trigger that was carried out before, and nil for a new one.
// It knows a trigger by its idempotency key, or else by the key of its execution.
func (e *entry) findTriggered(job *jobState, c *command.Trigger) (*command.Result, error) {
	proposedExec := c.Execution
	exec := proposedExec
	if c.Key != "" {
		ref, err := e.tx.TriggerKey(job.id, c.Key)
		if err != nil {
			return nil, err
		}
		if ref != nil {
			exec = ref.Execution
		} else if answer, err := e.findByBareKey(job, c.Key); answer != nil || err != nil {
			return answer, err
		}
	}
	x, err := e.tx.Execution(job.id, exec)
	if err != nil {
		return nil, err
	}
	if x != nil && x.Generation == job.generation() { // one of a deleted job with the same ID does not count
		return &command.Result{Execution: exec, Status: x.Status}, nil
	}
	if x == nil && exec != proposedExec { // the key of a replaced trigger, which has copies by now
		if answer, err := e.findCopy(job, exec); answer != nil || err != nil {
			return answer, err
		}
	}
	// A job that runs on every node has no record under the proposed key itself, but one per node.
	return e.findTriggeredPerNode(job, proposedExec)
}

// findTriggeredPerNode detects a repeated trigger of a job that runs on every node. The first call created
// one execution per node, each under keyWithoutNode plus the node's name. It scans for that prefix,
// because the nodes or the job may have changed since. It returns the first match as the answer, or nil.
func (e *entry) findTriggeredPerNode(job *jobState, keyWithoutNode string) (answer *command.Result, err error) {
	if !mayHaveRecordPerNode(job, e.cmd.Now) || !e.follows(repeatedTriggerFindsCopies) {
		return nil, nil
	}
	return e.findCopy(job, keyWithoutNode)
}

// findCopy returns the answer that names the first execution under keyWithoutNode, for whichever node, or nil.
func (e *entry) findCopy(job *jobState, keyWithoutNode string) (answer *command.Result, err error) {
	answerIfOfThisJob := func(exec string, x *store.Execution) (stop bool) {
		if x.Generation == job.generation() {
			answer = &command.Result{Execution: exec, Status: x.Status}
		}
		return answer != nil
	}
	_, err = e.hasRecord(job, keyWithoutNode, answerIfOfThisJob)
	return answer, err
}

// A trigger can name the time at which it starts. Until then it is not active, and is only in an
// index of its job (later/). The due index has one entry for all triggers of a job: the time of
// the first. So the planner sees one entry for 100,000 triggers, and a pause removes one.

func triggerEntry(exec string, x *store.Execution) store.TriggerEntry {
	return store.TriggerEntry{At: x.ReadyAt, Exec: exec}
}

// isTimedTrigger reports whether x is a trigger that names its start time.
func isTimedTrigger(x *store.Execution) bool { return x.TriggerTime != 0 }

// scheduleFirstTrigger has the planner start the first waiting trigger of a job when its time has come,
// unless the job is paused.
func (e *entry) scheduleFirstTrigger(job *jobState) error {
	if !job.exists() || job.state.Paused || job.state.WaitingTriggers == 0 {
		return e.setNextTrigger(job, never)
	}
	first, err := e.firstTriggers(job, 1, math.MaxInt64)
	if err != nil {
		return err
	}
	if len(first) == 0 {
		return fmt.Errorf("the first of %d waiting triggers of job %s %w", job.state.WaitingTriggers, job.id, errNoRecord)
	}
	return e.setNextTrigger(job, first[0].At)
}

// setNextTrigger sets the time at which the first waiting trigger of a job starts, also in the due
// index; 0 removes it.
func (e *entry) setNextTrigger(job *jobState, at int64) error {
	if old := job.state.NextTrigger; old != 0 && old != at {
		if err := e.tx.DeleteDue(store.DueEntry{At: old, Kind: store.DueTrigger, Job: job.id}); err != nil {
			return err
		}
	}
	job.state.NextTrigger = at
	if at == 0 {
		return nil
	}
	return e.putDue(store.DueEntry{At: at, Kind: store.DueTrigger, Job: job.id}, job.definitionOrNil())
}

// firstTriggers lists the earliest waiting triggers of a job whose start time is not after until. most
// limits their number.
func (e *entry) firstTriggers(job *jobState, most int, until int64) (out []store.TriggerEntry, err error) {
	err = e.tx.WaitingTriggers(job.id, store.TriggerEntry{At: math.MinInt64}, func(t store.TriggerEntry) (bool, error) {
		if t.At > until {
			return false, nil
		}
		out = append(out, t)
		return len(out) < most, nil
	})
	return out, err
}

// startTriggers starts the triggers of a job whose time has come, as many as one entry may. If there
// are more, the planner proposes the command again.
func (e *entry) startTriggers(c *command.StartTriggers) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() || !e.firstTriggerIsDueAt(job, c.ExpectAt) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	due, err := e.firstTriggers(job, command.MaxRecordsPerCommand, e.now)
	if err != nil {
		return nil, err
	}
	for _, t := range due {
		if e.atWorkLimit() {
			break
		}
		x, err := e.loadWaiting(job.id, t.Exec, waitsForTriggerTime)
		if err != nil {
			return nil, err
		}
		if err := e.stopWaitingForTime(job, t.Exec, x); err != nil {
			return nil, err
		}
		if err := e.startTrigger(job, t.Exec, x); err != nil {
			return nil, err
		}
		e.countWork(x)
	}
	if err := e.scheduleFirstTrigger(job); err != nil {
		return nil, err
	}
	if err := e.removeIfDone(job); err != nil { // its last trigger may have ended as missed
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// firstTriggerIsDueAt reports whether the job's earliest waiting trigger still has the start time that the
// planner saw, and that time has come.
func (e *entry) firstTriggerIsDueAt(job *jobState, plannedAt int64) bool {
	return plannedAt != never && job.state.NextTrigger == plannedAt && plannedAt <= e.now
}

// startTrigger starts a trigger whose time has come, under the definition that the job has now.
func (e *entry) startTrigger(job *jobState, exec string, x *store.Execution) error {
	e.setPriority(x, job.definition())
	if isTimedTrigger(x) && e.follows(triggersWaitBehindOverdue) { // it may have waited for a later time
		x.ReadyAt = x.TriggerTime
	}
	if replaced, err := e.awaitsReplacement(job, exec, x); err != nil {
		return err
	} else if replaced {
		return e.writeEnd(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	}
	if e.lostItsNode(x) {
		return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_NODE)
	}
	if job.definition().EveryNode && !boundToNode(x) && !isInWorkflow(x) {
		return e.startOnEachNode(job, exec, x)
	}
	return e.applyOverlap(job, exec, x)
}

// startOnEachNode starts a waiting trigger of a job that runs on every node. Only now are the nodes known,
// so it replaces the record x by one copy for each. Without any node, x ends as missed.
func (e *entry) startOnEachNode(job *jobState, exec string, x *store.Execution) error {
	payload, err := e.payloadOf(job, exec, x)
	if err != nil {
		return err
	}
	copyTrigger := func() *store.Execution {
		e.countWork(x)
		formerKey := x.FormerKey
		x.FormerKey = "" // the first copy owns the keys
		return &store.Execution{
			Generation: x.Generation, Due: x.Due, ReadyAt: x.ReadyAt, TriggerTime: x.TriggerTime, Origin: x.Origin, HasPayload: x.HasPayload,
			HasOverlap: x.HasOverlap, Overlap: x.Overlap, Key: x.Key, FormerKey: formerKey, Group: x.Group, Actor: x.Actor, Note: x.Note, Trace: x.Trace,
			IsReplacement: x.IsReplacement, KeysAreTemporary: x.KeysAreTemporary, TriggeredUnder: x.TriggeredUnder,
			ReplacedAt: x.ReplacedAt, IgnoresExpiry: x.IgnoresExpiry, MaxAttempts: x.MaxAttempts, Timeout: x.Timeout,
			PayloadIsImplied: x.PayloadIsImplied, WaitsForTurn: x.WaitsForTurn,
		}
	}
	copyPayload := func(exec string) error {
		if !x.HasPayload {
			return nil
		}
		e.workBytes += len(payload)
		return e.tx.PutPayload(job.id, exec, payload)
	}
	keys, _, err := e.createExecutions(job, exec, copyTrigger, copyPayload)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_NODE)
	}
	if x.Key != "" { // the idempotency key now refers to the first copy
		if err := e.tx.PutTriggerKey(job.id, x.Key, keys[0]); err != nil {
			return err
		}
	}
	if x.HasPayload {
		if err := e.tx.DeletePayload(job.id, exec); err != nil {
			return err
		}
	}
	if err := e.unwatchExpiry(job, exec, x); err != nil {
		return err
	}
	job.countRemovedRecord()
	e.report(command.ExecutionWithdrawn, job.id, exec, x)
	return e.tx.DeleteExecution(job.id, exec)
}

// moveTrigger changes the time of a trigger that has not started.
func (e *entry) moveTrigger(c *command.MoveTrigger) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	switch {
	case x == nil:
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	case job.deletedSince(x):
		return notFound("job", c.Job), nil
	case mayBeUnstarted(x):
		return e.recallAndAskAgain(job, c.Execution, x)
	case wasAttempted(x), x.MayHaveRun:
		return conflict("execution %s has started or ended (%s)", store.JoinID(c.Job, c.Execution), x.Status), nil
	case !e.isMovableTrigger(x):
		return conflict("execution %s cannot be moved: it is not a trigger that waits (%s)", store.JoinID(c.Job, c.Execution), x.Status), nil
	}
	if err := e.parkAgain(job, c.Execution, x, c.At); err != nil {
		return nil, err
	}
	return &command.Result{Execution: c.Execution, Status: x.Status, Changed: true}, e.saveJob(job)
}

// isMovableTrigger reports whether x is a trigger whose time may still be changed.
func (e *entry) isMovableTrigger(x *store.Execution) bool {
	waits := x.Wait == waitsForTriggerTime || x.Wait == waitsInJobQueue
	if e.follows(anyWaitingTriggerMoves) && (isTimedTrigger(x) || isGrouped(x) || x.Wait == waitsForResume) {
		waits = isUnfinished(x)
	}
	return x.Origin == store.Origin_ORIGIN_TRIGGER && waits
}

// parkAgain has an unstarted trigger wait for a time, wherever it waits now. What waited for it may start.
func (e *entry) parkAgain(job *jobState, exec string, x *store.Execution, at int64) error {
	wasActive := isActive(x)
	if err := e.withdrawUnstarted(job, exec, x); err != nil {
		return err
	}
	x.TriggerTime = at
	x.ReadyAt = at
	if err := e.waitForTriggerTime(job, exec, x); err != nil || !wasActive {
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x))
}

// listTriggersWhile lists the triggers of a job that wait for their start time, earliest first, until fits
// returns false. It lists at most as many as one log entry may change.
func (e *entry) listTriggersWhile(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	if job.state.WaitingTriggers == 0 {
		return nil, nil
	}
	first, err := e.firstTriggers(job, workMax, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	for _, t := range first {
		x, err := e.loadWaiting(job.id, t.Exec, waitsForTriggerTime)
		if err != nil || !fits(x) {
			return out, err
		}
		out = append(out, ledgerRecord{t.Exec, x})
	}
	return out, nil
}
