package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// createExecution creates an execution. By the job's overlap policy it starts, is buffered, or
// ends at once with the reason why it did not run.
func (e *entry) createExecution(s *jobState, exec string, x *store.Execution) error {
	def := s.job.Definition
	x.Status = store.Status_STATUS_PENDING
	x.Version = s.job.Version
	x.CreatedAt = e.now
	x.Priority = def.Priority
	s.st.Rows++
	e.reportWithJob(s, command.ExecutionCreated, exec, x)
	if err := e.applyOverlap(s, exec, x); err != nil {
		return err
	}
	if x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Status == store.Status_STATUS_PENDING {
		s.st.Runs++ // a buffered one counts, too
	}
	return nil
}

// bufferDefault bounds the buffer where a request asked for OverlapBufferAll
// and the job itself has no such bound.
const bufferDefault = 1_000

// applyOverlap decides what becomes of a new execution while others of the job are unfinished. By
// the overlap policy it starts, waits, ends as skipped, or ends the others.
func (e *entry) applyOverlap(s *jobState, exec string, x *store.Execution) error {
	def := s.job.Definition
	if def.StartDeadline > 0 {
		x.DeadlineAt = x.ReadyAt + def.StartDeadline
		if e.now > x.DeadlineAt {
			return e.writeEnd(s, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
		}
	}
	overlap := overlapOf(def, x)
	rivals, err := e.countRivals(s, x.Target)
	if err != nil {
		return err
	}
	if overlap == store.Overlap_OVERLAP_QUEUE && (rivals > 0 || e.m.waitingForTurn[turnQueue(s.id, x.Target)] > 0) {
		return e.awaitTurn(s, exec, x)
	}
	if rivals == 0 || overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		return e.start(s, exec, x)
	}
	if x.Origin == store.Origin_ORIGIN_FOLLOW { // further ends join it
		return e.buffer(s, exec, x)
	}
	switch overlap {
	case store.Overlap_OVERLAP_BUFFER_ONE:
		if s.countBuffered(x.Target) > 0 {
			return e.writeEnd(s, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
		}
		return e.buffer(s, exec, x)
	case store.Overlap_OVERLAP_BUFFER_ALL:
		if limit := def.BufferMax; len(s.st.Buffer) >= bufferDefault || limit > 0 && int64(s.countBuffered(x.Target)) >= limit {
			return e.writeEnd(s, exec, x, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER)
		}
		return e.buffer(s, exec, x)
	case store.Overlap_OVERLAP_CANCEL_OTHER:
		return e.cancelOther(s, exec, x)
	case store.Overlap_OVERLAP_TERMINATE_OTHER:
		return e.terminateOther(s, exec, x)
	default:
		return e.writeEnd(s, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
	}
}

// overlapOf returns the overlap policy of an execution. A trigger with a time of its own is never
// skipped because the job is busy.
func overlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	if x.HasOverlap {
		return x.Overlap
	}
	if x.Origin != store.Origin_ORIGIN_TRIGGER {
		return def.Overlap
	}
	overlap := def.Overlap
	if def.HasTriggerOverlap {
		overlap = def.TriggerOverlap
	}
	if x.At != 0 && overlap != store.Overlap_OVERLAP_ALLOW_ALL {
		return store.Overlap_OVERLAP_QUEUE
	}
	return overlap
}

// aheadMax is how long before its start an execution may occupy capacity of a node. One that
// starts later, because of jitter, waits in the due index until then.
const aheadMax = int64(5_000_000_000)

// start makes an execution an active one of its job, and gives it a node when it is ready.
func (e *entry) start(s *jobState, exec string, x *store.Execution) error {
	s.st.Active++
	if x.ReadyAt > e.now+aheadMax {
		return e.waitUntil(s, exec, x, x.ReadyAt)
	}
	if x.At != 0 { // the command is about other triggers, too, and must take effect
		return e.assignOrPostpone(s, exec, x)
	}
	return e.assignOrQueue(s, exec, x)
}

// buffer keeps an execution until the job's others have ended. It does not count as active,
// so it does not block others.
func (e *entry) buffer(s *jobState, exec string, x *store.Execution) error {
	s.st.Buffer = append(s.st.Buffer, exec)
	x.Wait, x.Node, x.Incarnation = store.Wait_WAIT_OVERLAP, "", 0
	if err := e.watchDeadline(s, exec, x); err != nil {
		return err
	}
	if err := e.putActive(s, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(s.id, exec, x)
}

// watchDeadline has the planner end a waiting execution when its start deadline has passed.
func (e *entry) watchDeadline(s *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	e.reportDue(x.DeadlineAt)
	return e.tx.PutDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: s.id, Exec: exec})
}

func (e *entry) unwatchDeadline(s *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	return e.tx.DeleteDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: s.id, Exec: exec})
}

// cancelOther cancels the job's other executions. The new one starts when they have ended,
// and replaces a buffered one.
func (e *entry) cancelOther(s *jobState, exec string, x *store.Execution) error {
	if err := e.skipBuffered(s, x.Target); err != nil {
		return err
	}
	others, err := e.listUnfinished(s, withTarget(x, func(o *store.Execution) bool { return !o.Cancel }))
	if err != nil {
		return err
	}
	if err := e.buffer(s, exec, x); err != nil {
		return err
	}
	for _, o := range others {
		if err := e.requestCancel(s, o.exec, o.x, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// terminateOther ends the job's other executions at once, and starts the new one. Their late
// results will be refused. If that has started a buffered execution, the new one waits for it.
func (e *entry) terminateOther(s *jobState, exec string, x *store.Execution) error {
	if err := e.skipBuffered(s, x.Target); err != nil {
		return err
	}
	others, err := e.listUnfinished(s, withTarget(x, func(*store.Execution) bool { return true }))
	if err != nil {
		return err
	}
	for _, o := range others {
		e.revokeToken(s.id, o.exec, o.x, store.Reason_REASON_OVERLAP)
		if err := e.endExecution(s, o.exec, o.x, store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	if rivals, err := e.countRivals(s, x.Target); err != nil {
		return err
	} else if rivals > 0 {
		return e.buffer(s, exec, x)
	}
	return e.start(s, exec, x)
}

// skipBuffered ends buffered executions as skipped: those that may run on the node target, or all
// of them if that is "".
func (e *entry) skipBuffered(s *jobState, target string) error {
	waiting, rest := splitBuffer(s.st.Buffer, target)
	s.st.Buffer = rest
	for _, exec := range waiting {
		x, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			continue
		}
		if err := e.removeFromBuffer(s, exec, x); err != nil {
			return err
		}
		if err := e.writeEnd(s, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// removeFromBuffer removes the index entries of a buffered execution. The caller has taken
// it out of the buffer.
func (e *entry) removeFromBuffer(s *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(s, exec, x); err != nil {
		return err
	}
	return e.removeActive(s, exec, x)
}

// startBuffered starts the buffered executions that may start now. It looks at each of them
// once. One that still has to wait is buffered again.
func (e *entry) startBuffered(s *jobState) error {
	waiting := s.st.Buffer
	s.st.Buffer, s.unbuffering = nil, map[string]bool{}
	for _, exec := range waiting {
		s.unbuffering[exec] = true
	}
	defer func() { s.unbuffering = nil }()
	full := map[string]bool{} // see mustWait
	for i, exec := range waiting {
		target := store.KeyTarget(exec)
		busy, err := e.mustWait(s, target, full)
		if err == nil && !busy {
			busy, err = e.letQueuedGoFirst(s, exec, full)
		}
		if err != nil {
			return err
		}
		if busy {
			if target == "" { // all of it waits for the whole job
				s.st.Buffer = append(s.st.Buffer, waiting[i:]...)
				return nil
			}
			s.st.Buffer = append(s.st.Buffer, exec)
			continue
		}
		if target == "" { // it shares the job with all others
			clear(full)
		}
		delete(s.unbuffering, exec)
		if err := e.startOneBuffered(s, exec); err != nil {
			return err
		}
	}
	return nil
}

// mustWait reports whether an execution has to wait for others of its job. target is the node that
// it is for, "" if any node may run it. full is true for the targets whose executions are known to
// wait, because mustWait has to read all unfinished executions to find out.
func (e *entry) mustWait(s *jobState, target string, full map[string]bool) (bool, error) {
	if full[target] || s.job.Definition.Overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		return full[target], nil
	}
	rivals, err := e.countRivals(s, target)
	full[target] = rivals > 0
	return full[target], err
}

// startOneBuffered starts a buffered execution, unless its start deadline has passed.
func (e *entry) startOneBuffered(s *jobState, exec string) error {
	x, err := e.tx.Execution(s.id, exec)
	if err != nil {
		return err
	}
	if x == nil {
		return fmt.Errorf("buffered execution %s:%s %w", s.id, exec, errNoRecord)
	}
	if err := e.unwatchDeadline(s, exec, x); err != nil {
		return err
	}
	if x.DeadlineAt > 0 && e.now > x.DeadlineAt {
		if err := e.removeActive(s, exec, x); err != nil {
			return err
		}
		return e.writeEnd(s, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	x.Wait = store.Wait_WAIT_NONE
	if x.ReadyAt > e.now+aheadMax {
		return e.start(s, exec, x)
	}
	s.st.Active++
	return e.assignOrPostpone(s, exec, x)
}
