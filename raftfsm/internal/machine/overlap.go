package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// createExecution creates an execution. The job's overlap policy decides whether it starts, waits for
// earlier executions of the job, or ends at once with the reason why it did not run.
func (e *entry) createExecution(job *jobState, exec string, x *store.Execution) error {
	def := job.definition()
	x.Status = store.Status_STATUS_PENDING
	x.Version = job.version()
	x.CreatedAt = e.now
	x.Priority = def.Priority
	job.countNewRecord()
	e.reportWithJob(job, command.ExecutionCreated, exec, x)
	if err := e.applyOverlap(job, exec, x); err != nil {
		return err
	}
	if x.Origin == store.Origin_ORIGIN_SCHEDULE && isUnfinished(x) {
		job.state.Runs++ // counts toward MaxRuns, even if it has to wait
	}
	return nil
}

// bufferDefault bounds the buffer where a request asked for OverlapBufferAll
// and the job itself has no such bound.
const bufferDefault = 1_000

// applyOverlap decides what becomes of a new execution while others of the job are unfinished. By
// the overlap policy it starts, waits, ends as skipped, or ends the others.
func (e *entry) applyOverlap(job *jobState, exec string, x *store.Execution) error {
	def := job.definition()
	if def.StartDeadline > 0 {
		x.DeadlineAt = x.ReadyAt + def.StartDeadline
		if e.now > x.DeadlineAt {
			return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
		}
	}
	overlap := overlapOf(def, x)
	overlapping, err := e.countOverlapping(job, x.Target) // x.Target: the node that x is bound to, "" for any
	if err != nil {
		return err
	}
	if overlap == store.Overlap_OVERLAP_QUEUE && (overlapping > 0 || e.m.waitingInJobQueue[jobQueue(job.id, x.Target)] > 0) {
		return e.enterJobQueue(job, exec, x)
	}
	if overlapping == 0 || overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		return e.start(job, exec, x)
	}
	if x.Origin == store.Origin_ORIGIN_FOLLOW { // a run after another job is never skipped for overlap
		return e.buffer(job, exec, x)
	}
	switch overlap {
	case store.Overlap_OVERLAP_BUFFER_ONE:
		if job.countBuffered(x.Target) > 0 {
			return e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
		}
		return e.buffer(job, exec, x)
	case store.Overlap_OVERLAP_BUFFER_ALL:
		if job.bufferIsFull(x.Target) {
			return e.writeEnd(job, exec, x, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER)
		}
		return e.buffer(job, exec, x)
	case store.Overlap_OVERLAP_CANCEL_OTHER, store.Overlap_OVERLAP_TERMINATE_OTHER:
		return e.replaceOthers(job, exec, x, overlap)
	default:
		return e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
	}
}

// bufferIsFull reports whether a job may buffer no further execution for boundNode ("" for any). The
// job's own limit applies to each node, and bufferDefault to all together.
func (job *jobState) bufferIsFull(boundNode string) bool {
	limit := job.definition().BufferMax
	return len(job.state.Buffer) >= bufferDefault || limit > 0 && int64(job.countBuffered(boundNode)) >= limit
}

// overlapOf returns the overlap policy that applies to an execution. Its own policy overrides those of its
// job.
func overlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	if x.HasOverlap {
		return x.Overlap
	}
	if x.Origin == store.Origin_ORIGIN_TRIGGER {
		return triggerOverlapOf(def, x)
	}
	return def.Overlap
}

// triggerOverlapOf returns the overlap policy that a job gives to the trigger x. A trigger with a start
// time is queued while the job is busy, unless overlaps are allowed.
func triggerOverlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	overlap := def.Overlap
	if def.HasTriggerOverlap {
		overlap = def.TriggerOverlap
	}
	if isTimedTrigger(x) && overlap != store.Overlap_OVERLAP_ALLOW_ALL {
		return store.Overlap_OVERLAP_QUEUE
	}
	return overlap
}

// aheadMax is how long before its start an execution may occupy capacity of a node. One that
// starts later, because of jitter, waits in the due index until then.
const aheadMax = 5 * second

// start makes an execution an active one of its job, and gives it a node when it is ready.
func (e *entry) start(job *jobState, exec string, x *store.Execution) error {
	job.state.Active++
	if x.ReadyAt > e.now+aheadMax { // too early to occupy a node
		return e.waitUntil(job, exec, x, x.ReadyAt)
	}
	if isTimedTrigger(x) { // one command starts many of these, and one oversized record must not fail them all
		return e.assignOrPostponeIfTooBig(job, exec, x)
	}
	return e.assignOrQueue(job, exec, x)
}

// buffer keeps an execution until the job's others have ended. It does not count as active,
// so it does not block others.
func (e *entry) buffer(job *jobState, exec string, x *store.Execution) error {
	job.state.Buffer = append(job.state.Buffer, exec)
	x.Wait, x.Node, x.Incarnation = waitsInBuffer, "", 0
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	if err := e.putInActiveIndex(job, exec, x); err != nil { // that index lists buffered executions, too
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// watchDeadline has the planner end a waiting execution when its start deadline has passed.
func (e *entry) watchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	e.wakePlannerAt(x.DeadlineAt)
	return e.tx.PutDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec})
}

func (e *entry) unwatchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	return e.tx.DeleteDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec})
}

// replaceOthers applies the two overlap policies under which a new execution, x, ends the job's earlier
// ones. Buffered ones end as skipped, and active ones are canceled or terminated.
func (e *entry) replaceOthers(job *jobState, exec string, x *store.Execution, policy store.Overlap) error {
	// Between their end and the start of x, the job may look finished. RemoveAfter must not delete it then.
	job.autoRemovalSuspended = true
	defer func() { job.autoRemovalSuspended = false }()
	if err := e.skipBuffered(job, x.Target); err != nil {
		return err
	}
	if policy == store.Overlap_OVERLAP_CANCEL_OTHER {
		return e.cancelOther(job, exec, x)
	}
	return e.terminateOther(job, exec, x)
}

// cancelOther cancels the job's executions that the new one, x, would overlap with. x waits in the job's
// buffer until they have ended.
func (e *entry) cancelOther(job *jobState, exec string, x *store.Execution) error {
	others, err := e.listActiveOrBuffered(job, onSameNode(x, func(o *store.Execution) bool { return !cancelRequested(o) }))
	if err != nil {
		return err
	}
	if err := e.buffer(job, exec, x); err != nil { // first, so that the end of the others starts it
		return err
	}
	for _, o := range others {
		if err := e.requestCancel(job, o.exec, o.x, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// terminateOther ends the job's executions that the new one, x, would overlap with, and starts x without
// waiting for their handlers to return.
func (e *entry) terminateOther(job *jobState, exec string, x *store.Execution) error {
	inAnyState := func(*store.Execution) bool { return true }
	others, err := e.listActiveOrBuffered(job, onSameNode(x, inAnyState))
	if err != nil {
		return err
	}
	for _, o := range others {
		e.revokeToken(job.id, o.exec, o.x, store.Reason_REASON_OVERLAP) // its late result is refused
		if err := e.endExecution(job, o.exec, o.x, store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	// Ending them may have started another, such as one from the job's queue. Then x waits for that one.
	if overlapping, err := e.countOverlapping(job, x.Target); err != nil {
		return err
	} else if overlapping > 0 {
		return e.buffer(job, exec, x)
	}
	return e.start(job, exec, x)
}

// skipBuffered is for a new execution that replaces the job's earlier ones. It ends, as skipped, those
// that still wait in the job's buffer for another run to end. If the new one may run only on boundNode,
// those bound to other nodes keep waiting. If boundNode is "", all are skipped.
func (e *entry) skipBuffered(job *jobState, boundNode string) error {
	waiting, rest := splitBuffer(job.state.Buffer, boundNode)
	job.state.Buffer = rest
	for _, exec := range waiting {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			continue
		}
		if err := e.removeFromBuffer(job, exec, x); err != nil {
			return err
		}
		if err := e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// removeFromBuffer removes the index entries of a buffered execution. The caller has taken
// it out of the buffer.
func (e *entry) removeFromBuffer(job *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	return e.removeFromActiveIndex(job, exec, x)
}

// startBuffered goes through the job's buffer: the executions that the overlap policy has made wait for
// earlier ones. It takes them all out, starts those that may start now, and puts the others back.
func (e *entry) startBuffered(job *jobState) error {
	waiting := job.takeBuffer()
	defer job.endTakeBuffer()
	knownBusy := map[string]bool{} // nodes where the job was found active; others are checked each time
	for i, exec := range waiting {
		boundNode := boundNodeOf(exec) // "" for any node
		stays, err := e.staysBuffered(job, exec, knownBusy)
		if err != nil {
			return err
		}
		if stays {
			if boundNode == "" { // it waits for the whole job, and later ones must not overtake it
				job.state.Buffer = append(job.state.Buffer, waiting[i:]...)
				return nil
			}
			job.state.Buffer = append(job.state.Buffer, exec)
			continue
		}
		if boundNode == "" { // it may go to any node, so the cache is out of date
			clear(knownBusy)
		}
		job.noteLeftBuffer(exec)
		if err := e.startOneBuffered(job, exec); err != nil {
			return err
		}
	}
	return nil
}

// noteLeftBuffer notes that an execution from takeBuffer starts or ends, so it no longer counts as
// buffered.
func (job *jobState) noteLeftBuffer(exec string) { delete(job.takenFromBuffer, exec) }

// takeBuffer empties and returns the job's buffer: the list of executions that wait for an earlier one to
// end. The caller starts them or puts them back, and then calls endTakeBuffer. Meanwhile
// job.takenFromBuffer lists them, so that countOverlapping knows that they are still waiting.
func (job *jobState) takeBuffer() []string {
	taken := job.state.Buffer
	job.state.Buffer, job.takenFromBuffer = nil, map[string]bool{}
	for _, exec := range taken {
		job.takenFromBuffer[exec] = true
	}
	return taken
}

// endTakeBuffer notes that each execution from takeBuffer has started, ended or is buffered again.
func (job *jobState) endTakeBuffer() { job.takenFromBuffer = nil }

// staysBuffered reports whether a buffered execution still has to wait: for active ones, or for older
// ones from the job's queue, which this call starts. knownBusy is the cache of mustWait.
func (e *entry) staysBuffered(job *jobState, exec string, knownBusy map[string]bool) (bool, error) {
	if waits, err := e.mustWait(job, boundNodeOf(exec), knownBusy); err != nil || waits {
		return waits, err
	}
	return e.letQueuedGoFirst(job, exec, knownBusy)
}

// mustWait reports whether an execution has to wait for others of its job. boundNode is the node that it
// is for, "" for any. knownBusy remembers the nodes for which the answer was yes, which saves counting
// again.
func (e *entry) mustWait(job *jobState, boundNode string, knownBusy map[string]bool) (bool, error) {
	if knownBusy[boundNode] {
		return true, nil
	}
	if job.definition().Overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		return false, nil
	}
	overlapping, err := e.countOverlapping(job, boundNode)
	knownBusy[boundNode] = overlapping > 0
	return knownBusy[boundNode], err
}

// startOneBuffered starts a buffered execution, unless its start deadline has passed.
func (e *entry) startOneBuffered(job *jobState, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil {
		return err
	}
	if x == nil {
		return fmt.Errorf("buffered execution %s:%s %w", job.id, exec, errNoRecord)
	}
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	if e.pastStartDeadline(x) {
		if err := e.removeFromActiveIndex(job, exec, x); err != nil { // that index lists buffered executions, too
			return err
		}
		return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	return e.startAfterWaiting(job, exec, x)
}

// startAfterWaiting activates an execution that was buffered or queued behind others of its job, and
// gives it a node when it is ready.
func (e *entry) startAfterWaiting(job *jobState, exec string, x *store.Execution) error {
	x.Wait = store.Wait_WAIT_NONE
	job.state.Active++
	if x.ReadyAt > e.now+aheadMax { // too early to occupy a node
		return e.waitUntil(job, exec, x, x.ReadyAt)
	}
	return e.assignOrPostponeIfTooBig(job, exec, x)
}

// pastStartDeadline reports whether it is too late to start an execution (Job.StartDeadline).
func (e *entry) pastStartDeadline(x *store.Execution) bool {
	return x.DeadlineAt > 0 && e.now > x.DeadlineAt
}
