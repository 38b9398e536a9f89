package machine

import (
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// redrive runs an execution again that ended without success. The execution keeps its ID and gets new
// attempts. It may first have to wait for its start time, or for other executions of its job.
//
// A trigger for every node is a special case. If it ended while it waited for its start time, the nodes
// have no copies of it yet. If that time has come, they get their copies now.
func (e *entry) redrive(c *command.Redrive) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil {
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	}
	if err := e.planComeback(job, x); err != nil {
		return nil, err
	}
	if x.RedrivenUnder, err = e.redrivenUnder(job, x, c.Queue); err != nil {
		return nil, err
	}
	e.noteRedriven(x, c.Queue)
	return e.runAgain(job, c, x)
}

// runAgain is redrive for an execution that the caller has read.
func (e *entry) runAgain(job *jobState, c *command.Redrive, x *store.Execution) (_ *command.Result, err error) {
	if x.InPlainGroup, err = e.belongsInPlainGroup(job, x); err != nil {
		return nil, err
	}
	returns, err := e.returnsToPlace(job, x)
	if err != nil {
		return nil, err
	}
	overlapping := e.countOverlapping(job, x.Target)
	if isGrouped(x) {
		if overlapping, err = e.countInWayOfRedrive(job, x); err != nil {
			return nil, err
		}
	}
	tooEarly := x.TriggerTime > e.now // a canceled trigger whose start time is still ahead: it waits for that again
	passes, err := e.redrivePassesDelayedRetries(job, x)
	if err != nil {
		return nil, err
	}
	wouldOverlap := overlapping > 0 && !tooEarly && !returns && !passes
	if res, err := e.refuseRedrive(job, c, x, wouldOverlap); res != nil || err != nil {
		return res, err
	}
	if !tooEarly && e.needsCopyPerNode(job.definition(), x) {
		return e.redriveOnEachNode(job, c, x)
	}
	// The job's queue moves on only at the end of the entry, so it can have waiters while the job looks idle.
	othersAreQueued := e.follows(redriveStaysBehindQueue) && e.m.waitingInJobQueue[jobQueue(job.id, x.Target)] > 0
	mustWait := wouldOverlap || (othersAreQueued && !passes)
	queues := mustWait && (usesJobQueue(job.definition(), x) || redriveWaitsForTurn(c, x))
	if err := e.reopenExecution(job, c, x); err != nil {
		return nil, err
	}
	switch {
	case tooEarly:
		x.ReadyAt = x.TriggerTime
		err = e.waitForTriggerTime(job, c.Execution, x)
	case returns:
		err = e.returnToPlace(job, c.Execution, x)
	case x.InPlainGroup:
		err = e.joinPlainGroup(job, c.Execution, x)
	case isGrouped(x):
		err = e.joinGroup(job, c.Execution, x)
	case queues:
		err = e.waitInJobQueue(job, c.Execution, x)
	default:
		e.activate(job, x)
		err = e.assignOrQueue(job, c.Execution, x)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Execution: c.Execution, Status: x.Status, Changed: true}, e.saveJob(job)
}

// redrivePassesDelayedRetries is passesDelayedRetries for an execution that is about to be reopened.
func (e *entry) redrivePassesDelayedRetries(job *jobState, x *store.Execution) (bool, error) {
	if !job.state.Paused || job.deletedSince(x) {
		return false, nil
	}
	reopened := proto.CloneOf(x)
	reopened.AttemptsBeforeRedrive = x.Attempts
	job.noteAccepted(reopened)
	return e.passesDelayedRetries(job, reopened)
}

// returnsToPlace reports whether a redrive puts x back at its position in its group, and not at the end. So a group
// that waits for the repair of x keeps its order.
func (e *entry) returnsToPlace(job *jobState, x *store.Execution) (bool, error) {
	hadPlace := x.LeftLine || store.HasStarted(x) // below feature level 6, LeftLine is not set
	if x.Group == "" || !hadPlace || !job.exists() {
		return false, nil
	}
	if e.m.isSweptToEnd(groupOf(job, x)) { // the sweep would end x at its old position
		return false, nil
	}
	pause, err := e.groupPause(job, x.Group)
	return pause != nil || job.definition().PauseGroupOnFailure, err
}

// needsCopyPerNode reports whether x is a trigger that waited for a time, and ended before it was copied for
// each node. Such triggers exist from feature level 4 on.
func (e *entry) needsCopyPerNode(def *store.Definition, x *store.Execution) bool {
	waited := isTimedTrigger(x) || (x.Group != "" && !store.IsGroupRun(x) && e.follows(triggersWaitBehindOverdue))
	return def.EveryNode && waited && !wasAttempted(x) && !boundToNode(x) && !isInWorkflow(x)
}

// redriveOnEachNode runs an ended trigger again (a redrive), for a job that runs on every node. The trigger x
// ended before it was copied for each node, and its start time has passed. So x is replaced by those copies
// now, and the answer names the first. Without any node the command is refused: x would end as missed, and
// could then never be redriven.
func (e *entry) redriveOnEachNode(job *jobState, c *command.Redrive, x *store.Execution) (*command.Result, error) {
	nodes := e.eligibleNodes(job.definition())
	if len(nodes) == 0 {
		return conflict("execution %s is for every node, and no node is there to run it (%s)", store.JoinID(c.Job, c.Execution), x.Status), nil
	}
	if err := e.reopenExecution(job, c, x); err != nil {
		return nil, err
	}
	if err := e.startOnEachNode(job, c.Execution, x); err != nil {
		return nil, err
	}
	return &command.Result{Execution: store.TargetKey(c.Execution, nodes[0]), Status: x.Status, Changed: true}, e.saveJob(job)
}

// refuseRedrive returns why an execution cannot run again, or nil if it can. wouldOverlap says that it
// would start while others of its job are active. Each conflict also quotes a status for information: that
// of x or, for an overlap, how the job last ended.
func (e *entry) refuseRedrive(job *jobState, c *command.Redrive, x *store.Execution, wouldOverlap bool) (*command.Result, error) {
	id := store.JoinID(c.Job, c.Execution)
	switch {
	case job.deletedSince(x):
		return notFound("job", c.Job), nil
	case !IsRedrivable(x):
		return conflict("execution %s is %s: only one that ended without success can be run again", id, x.Status), nil
	case x.Dismissed && c.UnlessDismissed:
		return conflict("execution %s is dismissed (%s)", id, x.Status), nil
	case wouldOverlap && !allowsOrQueuesOverlap(job.definition(), x) && !redriveWaitsForTurn(c, x):
		return conflict("execution %s has to wait: the job has another one unfinished (%s)", id, job.state.LastStatus), nil
	case e.lostItsNode(x):
		return conflict("execution %s was for a node that is no member any more (%s): trigger the job anew", id, x.Status), nil
	case x.HasPayload && !e.follows(redriveLooksForPayload):
		return conflict("execution %s had a payload of its own, which is not kept after the end (%s): trigger the job anew", id, x.Status), nil
	}
	superseded, err := e.isSuperseded(job, c.Execution, x)
	if err != nil {
		return nil, err
	}
	if superseded && c.Queue && e.follows(unsuccessfulAreListed) { // a redrive of this execution alone is still allowed
		return conflict("execution %s was replaced by a later trigger (%s)", id, x.Status), nil
	}
	if lost, err := e.lostItsSchedule(job, c, x); lost || err != nil {
		return conflict("execution %s is of a schedule that was removed, with its payload (%s)", id, x.Status), err
	}
	if lost, err := e.lostPayload(c, x); lost || err != nil { // it may have ended before the upgrade
		return conflict("execution %s had a payload of its own, which an older release did not keep after the end (%s): trigger the job again", id, x.Status), err
	}
	return nil, nil
}

// redriveWaitsForTurn reports whether a redrive waits while its job is busy, whatever the overlap policy. A request
// for that does not apply to the items of a group, where the policy says whether there may be a second execution.
func redriveWaitsForTurn(c *command.Redrive, x *store.Execution) bool {
	return x.KeptForRedrive || (c.Queue && (!isGrouped(x) || store.IsGroupRun(x)))
}

// allowsOrQueuesOverlap reports whether an execution's policy lets it start, or wait in its job's queue,
// while others of the job are active.
func allowsOrQueuesOverlap(def *store.Definition, x *store.Execution) bool {
	if isGrouped(x) {
		return groupOverlapOf(def, x) != store.Overlap_OVERLAP_SKIP
	}
	return usesJobQueue(def, x) || overlapOf(def, x) == store.Overlap_OVERLAP_ALLOW_ALL
}

// reopenExecution makes an ended execution pending again for a redrive, with a fresh retry budget. It
// removes the end from indexes and counts.
func (e *entry) reopenExecution(job *jobState, c *command.Redrive, x *store.Execution) error {
	if err := e.completeComeback(job); err != nil {
		return err
	}
	if err := e.forgetRemovedSuccess(job, x); err != nil {
		return err
	}
	if c.StartOver {
		if err := e.removeCheckpoint(job, c.Execution, x); err != nil {
			return err
		}
		if err := e.restartAwaits(job, c.Execution, x); err != nil {
			return err
		}
	}
	if err := e.forgetResult(job, c.Execution, x); err != nil {
		return err
	}
	if err := e.unindexEndedTrigger(job, c.Execution, x); err != nil {
		return err
	}
	if err := tally.UnindexFailure(e.tx.Tx, c.Job, c.Execution, x); err != nil {
		return err
	}
	if err := e.countInBackfill(job, x, -1); err != nil { // its backfill has counted how it ended
		return err
	}
	if err := e.unlistUnsuccessful(job, c.Execution, x); err != nil {
		return err
	}
	if err := e.noteRepair(job, c.Execution, x); err != nil {
		return err
	}
	if err := e.countIfGroupRun(job, x); err != nil {
		return err
	}
	x.Status = store.Status_STATUS_PENDING
	x.Reason = store.Reason_REASON_NONE
	x.Cancel = false
	x.CancelIfUnstarted = false
	x.Superseded = false
	x.OnlySlept = false
	x.LeftLine = false
	x.IsReplacement = false
	x.Output = nil
	x.Truncated = false
	x.CanceledBy = ""
	x.Dismissed = false
	x.DismissedBy = ""
	x.RedrivenBy = e.actorForExecution()
	x.IgnoresExpiry = job.definition().Expires > 0
	x.RepeatsFailedSteps = c.FailedSteps
	if e.follows(redriveRemembersAttempts) {
		// Remember the attempts so far. Jobs that run after this one run again only after a further
		// attempt.
		x.AttemptsBeforeRedrive = x.Attempts
	}
	if e.follows(redriveClearsRecall) { // it may have ended before its node answered a recall
		x.RecallAt = notRecalled
		x.Replaced = false
	}
	job.noteAccepted(x)
	x.Failures = 0
	x.Losses = 0
	clearSuspicion(x)
	x.TurnedAwayAt = never
	x.FirstStart = 0
	x.EndedAt = 0
	x.ReadyAt = e.now
	if e.follows(newestCallSetsDeadline) {
		x.DeadlineAt = e.startDeadlineOf(job, x)
	}
	return nil
}
