package machine

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The index of failures has an entry for each execution that ended without success. A state from an
// older release or a backup has none, and gets it in steps, in the order of jobs and keys. Until it
// is complete, the index covers the executions up to the last one that a step has seen. It is exact
// for these at any time, because ends, redrives and retention change it only there.

// These bound how much of the ledger one step reads, so that other entries need not wait long.
const (
	indexReadMax  = 2_000
	indexReadSize = 4 << 20
)

// failureIndexProgress is the stored position up to which the index of failures is built.
type failureIndexProgress = store.FailureIndex

// failureOf returns the entry that the index of failures has for an execution.
func failureOf(job, exec string, x *store.Execution) store.Failure {
	return store.Failure{Status: x.Status, Due: x.Due, Job: job, Exec: exec}
}

// belongsInFailureIndex reports whether the index of failures must list an execution. After an upgrade or
// a restore, that index is built in steps, in the order of jobs and keys. An execution that the steps have
// not reached is left to them.
func (e *entry) belongsInFailureIndex(job, exec string, x *store.Execution) (bool, error) {
	if !store.InFailureIndex(x.Status) {
		return false, nil
	}
	progress, err := e.tx.FailureIndex()
	if progress == nil { // no step was made yet
		return false, err
	}
	reached := cmp.Or(cmp.Compare(job, progress.Job), cmp.Compare(exec, progress.Execution)) <= 0
	return progress.Complete || reached, err
}

// indexFailure adds an execution that has ended to the index of failures, if it belongs there.
func (e *entry) indexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.belongsInFailureIndex(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.PutFailure(failureOf(job, exec, x))
}

// unindexFailure removes an execution from the index of failures, because it runs again or its record
// goes.
func (e *entry) unindexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.belongsInFailureIndex(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.DeleteFailure(failureOf(job, exec, x))
}

// indexFailures adds the next part of the ledger to the index of failed executions, and stores where
// the next command continues. A state from an older release or from a backup lacks that index.
func (e *entry) indexFailures(c *command.IndexFailures) (*command.Result, error) {
	if e.m.loading != nil { // a backup is being restored
		return &command.Result{Code: command.Code_CODE_BUSY}, nil
	}
	progress, err := e.tx.FailureIndex() // how far the index is built
	if err != nil || progress.GetComplete() {
		return &command.Result{}, err
	}
	if progress == nil {
		progress = &failureIndexProgress{}
	}
	limit := indexReadMax
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	var found []store.Failure
	read, size := 0, 0
	newProgress := &failureIndexProgress{Complete: true}
	err = e.tx.AllExecutions(progress.Job, progress.Execution, func(job, exec string, x *store.Execution) (bool, error) {
		read++
		size += proto.Size(x)
		if store.InFailureIndex(x.Status) {
			found = append(found, failureOf(job, exec, x))
		}
		if read < limit && size < indexReadSize && len(found) < command.MaxRecordsPerCommand {
			return true, nil
		}
		newProgress = &failureIndexProgress{Job: job, Execution: exec}
		return false, nil
	})
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		if err := e.tx.PutFailure(f); err != nil {
			return nil, err
		}
	}
	return &command.Result{Changed: true}, e.tx.PutFailureIndex(newProgress)
}

// restartFailureIndex has the index of failures begin again. The ledger is empty, and a backup that
// follows brings executions of which the index does not know.
func (e *entry) restartFailureIndex() error {
	if i, err := e.tx.FailureIndex(); err != nil || i == nil {
		return err
	}
	return e.tx.DeleteFailureIndex()
}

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
	boundNode := x.Target
	overlapping, err := e.countOverlapping(job, boundNode)
	if isGrouped(x) && err == nil {
		overlapping, err = e.countInWayOfRedrive(job, x)
	}
	if err != nil {
		return nil, err
	}
	tooEarly := x.TriggerTime > e.now // a canceled trigger whose start time is still ahead: it waits for that again
	wouldOverlap := overlapping > 0 && !tooEarly
	if res, err := e.refuseRedrive(job, c, x, wouldOverlap); res != nil || err != nil {
		return res, err
	}
	if !tooEarly && needsCopyPerNode(job.definition(), x) {
		return e.redriveOnEachNode(job, c, x)
	}
	queues := wouldOverlap && (usesJobQueue(job.definition(), x) || x.KeptForRedrive)
	if err := e.reopenExecution(job, c, x); err != nil {
		return nil, err
	}
	switch {
	case tooEarly:
		x.ReadyAt = x.TriggerTime
		err = e.parkTrigger(job, c.Execution, x)
	case isGrouped(x):
		err = e.joinGroup(job, c.Execution, x)
	case queues:
		err = e.enterJobQueue(job, c.Execution, x)
	default:
		e.countActivated(job, x)
		err = e.assignOrQueue(job, c.Execution, x)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Execution: c.Execution, Status: x.Status, Changed: true}, e.saveJob(job)
}

// needsCopyPerNode reports whether x is a trigger with a start time that ended before it was copied for
// each node. Such triggers exist from feature level 4 on.
func needsCopyPerNode(def *store.Definition, x *store.Execution) bool {
	return def.EveryNode && isTimedTrigger(x) && x.Attempts == 0 && !boundToNode(x)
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
	case !isRedrivable(x):
		return conflict("execution %s is %s: only one that ended without success can be run again", id, x.Status), nil
	case wouldOverlap && !allowsOrQueuesOverlap(job.definition(), x) && !x.KeptForRedrive: // that one waits for its turn
		return conflict("execution %s has to wait: the job has another one unfinished (%s)", id, job.state.LastStatus), nil
	case boundToNode(x) && e.m.sessions[x.Target] == nil:
		return conflict("execution %s was for a node that is no member any more (%s): trigger the job anew", id, x.Status), nil
	case x.HasPayload && e.belowLevel(command.Level4): // older releases delete a payload at the end
		return conflict("execution %s had a payload of its own, which is not kept after the end (%s): trigger the job anew", id, x.Status), nil
	}
	if lost, err := e.lostPayload(c, x); lost || err != nil { // it may have ended before the upgrade
		return conflict("execution %s had a payload of its own, which an older release did not keep after the end (%s): trigger the job again", id, x.Status), err
	}
	return nil, nil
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
	}
	if err := e.unindexEndedTrigger(job, c.Execution, x); err != nil {
		return err
	}
	if err := e.unindexFailure(c.Job, c.Execution, x); err != nil {
		return err
	}
	if err := e.countInBackfill(job, x, -1); err != nil { // its backfill has counted how it ended
		return err
	}
	x.Status, x.Reason, x.Cancel = store.Status_STATUS_PENDING, store.Reason_REASON_NONE, false
	x.Output, x.Truncated, x.KeptForRedrive = nil, false, false
	if e.usesLevel(command.Level4) { // older releases in the cluster do not know the field
		// Remember the attempts so far. Jobs that run after this one run again only after a further
		// attempt.
		x.AttemptsBeforeRedrive = x.Attempts
	}
	job.noteAccepted(x)
	x.Failures, x.Losses, x.FirstStart, x.EndedAt, x.ReadyAt = 0, 0, 0, 0, e.now
	return nil
}
