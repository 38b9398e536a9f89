package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// endExecution ends an execution, and starts what waited for it. The caller saves the job.
func (e *entry) endExecution(s *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	if err := e.endQuietly(s, exec, x, status, reason); err != nil {
		return err
	}
	if s.job != nil && failed(status) {
		if err := e.pauseAfterFailure(s, exec); err != nil {
			return err
		}
	}
	return e.continueAfterEnd(s, x)
}

// endQuietly ends an execution. Unlike endExecution, it neither starts buffered ones, nor pauses or
// removes the job.
func (e *entry) endQuietly(s *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	active, listed := isActive(x), isListed(x)
	if err := e.stopWaiting(s, exec, x); err != nil {
		return err
	}
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	if active {
		s.st.Active--
		e.countOutcome(s, status)
	}
	if err := e.writeEnd(s, exec, x, status, reason); err != nil || !listed {
		return err
	}
	return e.removeActive(s, exec, x)
}

// stopWaiting removes an execution from where it is: a queue, the due index, the buffer of its job,
// or its node.
func (e *entry) stopWaiting(s *jobState, exec string, x *store.Execution) error {
	switch x.Wait {
	case store.Wait_WAIT_ROOM, store.Wait_WAIT_KEY:
		return e.dequeue(s, exec, x)
	case store.Wait_WAIT_INSTANT:
		return e.tx.DeleteDue(store.DueEntry{At: x.ReadyAt, Kind: store.DueReady, Job: s.id, Exec: exec})
	case store.Wait_WAIT_OVERLAP:
		s.st.Buffer = without(s.st.Buffer, exec)
	case store.Wait_WAIT_TURN:
		return e.leaveTurn(s, exec, x)
	case store.Wait_WAIT_TRIGGER:
		return e.stopAwaitingTime(s, exec, x)
	case store.Wait_WAIT_ASSIGNED:
		return e.releaseAttempt(s, exec, x)
	default:
		return nil
	}
	return e.unwatchDeadline(s, exec, x)
}

func without(list []string, one string) []string {
	out := list[:0:0]
	for _, s := range list {
		if s != one {
			out = append(out, s)
		}
	}
	return out
}

func failed(s store.Status) bool {
	return s == store.Status_STATUS_FAILED || s == store.Status_STATUS_TIMED_OUT || s == store.Status_STATUS_LOST
}

// countOutcome notes how the newest execution of a job ended.
func (e *entry) countOutcome(s *jobState, status store.Status) {
	s.st.LastStatus, s.st.LastEnd = status, e.now
	switch {
	case status == store.Status_STATUS_SUCCEEDED:
		s.st.LastSuccess, s.st.Failures, s.st.FailuresAtResume = e.now, 0, 0
	case failed(status):
		s.st.Failures++
	}
}

// scheduleAfterDelay sets the next due time of a job with a fixed delay, which counts from
// the end of an execution.
func (e *entry) scheduleAfterDelay(s *jobState, x *store.Execution) error {
	if s.job == nil || s.job.Definition.FixedDelay == 0 || s.job.Generation != x.Generation || s.st.NextDue != 0 {
		return nil
	}
	if x.Origin != store.Origin_ORIGIN_SCHEDULE { // the delay counts from the end of the schedule's run, if there is one
		if waits, err := e.runWaits(s); s.st.Active > 0 || waits || err != nil {
			return err
		}
	}
	def := s.job.Definition
	next := e.now + def.FixedDelay
	if def.Until != 0 && next > def.Until || def.MaxRuns > 0 && s.st.Runs >= uint64(def.MaxRuns) {
		s.st.Exhausted = true
		return nil
	}
	if s.st.Paused {
		s.st.PausedDue = next
		return nil
	}
	return e.setNextDue(s, next)
}

// runWaits reports whether the newest run of the schedule is buffered or in the queue of the job.
func (e *entry) runWaits(s *jobState) (bool, error) {
	if command.LevelOf(e.applied) < command.Level4 {
		return false, nil
	}
	return e.hasRecord(s, store.ScheduledKey(s.st.LastDue, s.job.Generation), func(_ string, x *store.Execution) bool {
		return x.Wait == store.Wait_WAIT_OVERLAP || x.Wait == store.Wait_WAIT_TURN
	})
}

// continueAfterEnd starts buffered executions when another one has ended, if the overlap
// policy allows it now. A job without further executions may be removed.
func (e *entry) continueAfterEnd(s *jobState, x *store.Execution) error {
	if s.st.Active > 0 && x.Target == "" && !s.buffersPerNode() {
		return nil
	}
	if s.job != nil {
		if err := e.startBuffered(s); err != nil {
			return err
		}
	}
	if s.st.Active == 0 {
		e.eff.Freed = append(e.eff.Freed, s.id)
		return e.removeIfDone(s)
	}
	return nil
}

// removeIfDone deletes a job with RemoveAfter, once it has no further due time and no
// unfinished execution.
func (e *entry) removeIfDone(s *jobState) error {
	if s.keep || s.job == nil || !s.job.Definition.RemoveAfter || !s.st.Exhausted || s.st.NextDue != 0 ||
		s.st.Paused || s.countUnfinished() > 0 {
		return nil
	}
	return e.markDeleted(s)
}

// revokeToken makes the token of an attempt void, and has its node end it. The history keeps
// the attempt, because it may have started.
func (e *entry) revokeToken(job, exec string, x *store.Execution, reason store.Reason) {
	if x.Wait != store.Wait_WAIT_ASSIGNED {
		return
	}
	e.eff.Revoked = append(e.eff.Revoked, holding(job, exec, x, reason))
	if command.LevelOf(e.applied) < command.Level2 {
		return // as older members do
	}
	addAttempt(x, &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: min(x.ReadyAt, e.now), Ended: e.now, Status: store.Status_STATUS_TERMINATED, Reason: reason,
	})
}

func holding(job, exec string, x *store.Execution, reason store.Reason) command.Holding {
	return command.Holding{Job: job, Exec: exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token, Reason: reason}
}

// writeEnd records how an execution ended.
func (e *entry) writeEnd(s *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	x.Status, x.Reason, x.Wait, x.EndedAt, x.DeadlineAt = status, reason, store.Wait_WAIT_NONE, e.now, 0
	if n := s.outcomeCounter(x); n != nil {
		*n++
	}
	if err := e.removeUnneeded(s, exec, x); err != nil {
		return err
	}
	if status == store.Status_STATUS_SUCCEEDED {
		e.noteSuccess(s, exec)
	}
	if err := e.keepByEnd(s, exec, x); err != nil {
		return err
	}
	e.report(command.ExecutionEnded, s.id, exec, x)
	if err := e.noteEnd(s, exec, x); err != nil {
		return err
	}
	if err := e.scheduleAfterDelay(s, x); err != nil {
		return err
	}
	if err := e.indexFailure(s.id, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(s.id, exec, x)
}

// cancel ends an execution. A waiting one ends at once. A running one has its context canceled,
// or ends in the ledger at once when Terminate is set.
func (e *entry) cancel(c *command.Cancel) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil {
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	}
	if c.UnlessStarted && x.Status != store.Status_STATUS_CANCELED && (x.Status != store.Status_STATUS_PENDING || x.Attempts > 0) {
		return conflict("execution %s has started or ended (%s)", c.Job, c.Execution, x.Status), nil
	}
	if x.Status != store.Status_STATUS_PENDING {
		return &command.Result{Status: x.Status}, nil
	}
	if x.Wait == store.Wait_WAIT_ASSIGNED && c.Terminate {
		e.revokeToken(c.Job, c.Execution, x, store.Reason_REASON_REQUEST)
		err = e.endExecution(s, c.Execution, x, store.Status_STATUS_TERMINATED, store.Reason_REASON_REQUEST)
	} else {
		err = e.requestCancel(s, c.Execution, x, store.Reason_REASON_REQUEST)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveJob(s)
}

// requestCancel ends a waiting execution, and has the context of a running one canceled.
func (e *entry) requestCancel(s *jobState, exec string, x *store.Execution, reason store.Reason) error {
	if x.Wait != store.Wait_WAIT_ASSIGNED {
		return e.endExecution(s, exec, x, store.Status_STATUS_CANCELED, reason)
	}
	if x.Cancel {
		return nil
	}
	x.Cancel, x.Reason = true, reason
	e.eff.Canceled = append(e.eff.Canceled, holding(s.id, exec, x, reason))
	return e.tx.PutExecution(s.id, exec, x)
}
