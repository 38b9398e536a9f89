package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recallAhead withdraws executions that were fired ahead of their due time and have not
// started, so that they do not start with the old definition. Only the node of an attempt
// knows whether it has started. The node is asked, and answers with a HandBack.
func (e *entry) recallAhead(s *jobState) error {
	ahead, err := e.listUnfinished(s, func(x *store.Execution) bool {
		return x.ReadyAt > e.now && x.RecallAt == 0 &&
			(x.Wait == store.Wait_WAIT_ASSIGNED || x.Wait != store.Wait_WAIT_OVERLAP && withdrawable(x, e.now))
	})
	if err != nil {
		return err
	}
	for _, one := range ahead {
		if one.x.Wait != store.Wait_WAIT_ASSIGNED {
			err = e.withdraw(s, one.exec, one.x, e.now)
		} else {
			one.x.RecallAt = e.now
			e.eff.Recalled = append(e.eff.Recalled, holding(s.id, one.exec, one.x, store.Reason_REASON_EDIT))
			err = e.tx.PutExecution(s.id, one.exec, one.x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropLateRecalls ends recalls without an answer whose due time has passed. A span up to now
// leaves out due times that have a record, so these records must not be withdrawn later.
func (e *entry) dropLateRecalls(s *jobState) error {
	passed, err := e.listUnfinished(s, func(x *store.Execution) bool { return x.RecallAt != 0 && x.Due <= e.now })
	if err != nil {
		return err
	}
	for _, one := range passed {
		one.x.RecallAt = 0
		if err := e.tx.PutExecution(s.id, one.exec, one.x); err != nil {
			return err
		}
	}
	return nil
}

// withdrawable reports whether an execution can be withdrawn, so that an edited job decides about
// its due time. It must have been fired ahead of a due time after the edit, and never have started.
func withdrawable(x *store.Execution, edit int64) bool {
	return x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Attempts <= 1 && x.Failures+x.Losses == 0 && x.Due > edit
}

// handBack requeues an attempt that its node will not finish, because the node stops or the job was
// edited before the attempt started.
func (e *entry) handBack(c *command.HandBack) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if res := checkToken(x, c.Token); res != nil {
		return res, nil
	}
	if c.Kept {
		x.RecallAt = 0 // it had started before the edit, and goes on
		return &command.Result{}, e.tx.PutExecution(c.Job, c.Execution, x)
	}
	if err := e.releaseAttempt(s, c.Execution, x); err != nil {
		return nil, err
	}
	if err := e.afterHandBack(s, c, x); err != nil {
		return nil, err
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveJob(s)
}

// afterHandBack decides what follows for an execution whose node does not finish it: its end, its
// withdrawal or another attempt.
func (e *entry) afterHandBack(s *jobState, c *command.HandBack, x *store.Execution) error {
	recalled := x.RecallAt
	x.RecallAt = 0
	if c.Started {
		x.Output, x.Truncated = c.Output, c.Truncated
		if err := e.addLog(s, c.Execution, x, c.Log); err != nil {
			return err
		}
		addAttempt(x, &store.Attempt{
			Number: x.Attempts, Node: x.Node, Token: c.Token, Version: x.Version, Started: c.StartedAt, Ended: e.now,
			Status: store.Status_STATUS_CANCELED, Reason: store.Reason_REASON_SHUTDOWN, Error: c.Reason,
		})
	} else {
		x.Attempts--
		if err := e.uncountStart(x); err != nil {
			return err
		}
	}
	switch {
	case s.job == nil || s.job.Generation != x.Generation:
		return e.endExecution(s, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case x.Cancel:
		return e.endExecution(s, c.Execution, x, store.Status_STATUS_CANCELED, cancelReason(x, false))
	case c.Started && s.job.Definition.Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE:
		return e.endExecution(s, c.Execution, x, store.Status_STATUS_LOST, store.Reason_REASON_SHUTDOWN)
	case recalled != 0 && !c.Started && withdrawable(x, recalled):
		return e.withdraw(s, c.Execution, x, recalled)
	case recalled == 0 && !c.Started && withdrawable(x, e.now) && x.Target == "": // one for every node waits for its node
		return e.withdraw(s, c.Execution, x, 0)
	default:
		return e.assignOrPostpone(s, c.Execution, x)
	}
}

// withdraw removes an execution that was fired ahead of its due time and never started. After
// an edit, the new definition decides about the due time. Without one (0), the job is due at
// that time again.
func (e *entry) withdraw(s *jobState, exec string, x *store.Execution, edit int64) error {
	if err := e.stopWaiting(s, exec, x); err != nil {
		return err
	}
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	s.st.Active--
	s.st.Runs--
	s.st.Rows--
	s.st.Withdrawn++ // refuses proposals that were made with the record in view
	if err := e.restoreDue(s, x, edit); err != nil {
		return err
	}
	if s.st.NextDue != 0 {
		e.reportDue(s.st.NextDue)
	}
	e.report(command.ExecutionWithdrawn, s.id, exec, x)
	if err := e.removeActive(s, exec, x); err != nil {
		return err
	}
	if err := e.removeCompanions(s, exec, x); err != nil { // it has none unless a clock was set back
		return err
	}
	if err := e.tx.DeleteExecution(s.id, exec); err != nil {
		return err
	}
	return e.continueAfterEnd(s, x)
}

// restoreDue sets the next due time after a withdrawal. An edit or a resume has set it already,
// unless it had to wait for the end of the execution.
func (e *entry) restoreDue(s *jobState, x *store.Execution, edit int64) error {
	def, due := s.job.Definition, x.Due
	switch {
	case s.st.Paused:
		if s.st.PausedDue == 0 || due < s.st.PausedDue {
			s.st.PausedDue = due
		}
		return nil
	case s.st.NextDue != 0 && (edit != 0 || s.st.NextDue < due), def.Schedule == "":
		return nil
	case edit != 0 && def.FixedDelay > 0:
		if same, err := e.keepsDelay(s, x); err != nil {
			return err
		} else if !same {
			due = edit + def.FixedDelay
		}
	}
	s.st.Exhausted = false
	return e.setNextDue(s, due)
}

// keepsDelay reports whether an execution is from an earlier version of the job with the same
// schedule. Then the edit does not change its due time.
func (e *entry) keepsDelay(s *jobState, x *store.Execution) (bool, error) {
	if command.LevelOf(e.applied) < command.Level3 || x.Version == s.job.Version {
		return false, nil
	}
	v, err := e.tx.Version(s.id, x.Version)
	return v.GetDefinition().GetSchedule() == s.job.Definition.Schedule, err
}
