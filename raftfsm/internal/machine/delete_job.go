package machine

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// delete removes the job and ends its unfinished executions, as many as one entry may.
// Result.Count is how many are left; the same command ends the next ones.
func (e *entry) delete(c *command.Delete) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil && s.countUnfinished() == 0 {
		return notFound("job", c.Job), nil
	}
	if c.HasExpect && c.ExpectVersion != s.version() {
		return &command.Result{
			Code:    command.Code_CODE_CONFLICT,
			Version: s.version(),
			Text:    versionText(c.Job, s.version(), c.ExpectVersion),
		}, nil
	}
	if s.job != nil && c.BaseVersion != 0 && (c.BaseVersion != s.version() || c.BaseDue != s.nextDue() || c.BaseWithdrawn != s.st.Withdrawn) {
		return &command.Result{Code: command.Code_CODE_STALE, Version: s.version()}, nil
	}
	if n := s.st.Triggers; s.job != nil && n > 0 && !c.DropTriggers {
		text := fmt.Sprintf("job %q has %d triggers that wait for their time; drop them with it, or cancel them", c.Job, n)
		return &command.Result{Code: command.Code_CODE_CONFLICT, Version: s.version(), Count: n, Text: text}, nil
	}
	if s.job != nil {
		if c.Overdue != nil {
			if err := e.recordRange(s, c.Overdue); err != nil {
				return nil, err
			}
		}
		if err := e.markDeleted(s); err != nil {
			return nil, err
		}
	}
	rest, err := e.listSomeUnfinished(s, e.withinBounds)
	if err != nil {
		return nil, err
	}
	queued, err := e.listQueued(s, e.withinBounds)
	if err != nil {
		return nil, err
	}
	later, err := e.listTriggers(s, e.withinBounds)
	if err != nil {
		return nil, err
	}
	for _, one := range slices.Concat(rest, queued, later) {
		if e.removedBytes >= removedBytesMax {
			break
		}
		e.revokeToken(s.id, one.exec, one.x, store.Reason_REASON_DELETED)
		if err := e.endExecution(s, one.exec, one.x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED); err != nil {
			return nil, err
		}
	}
	return &command.Result{Version: s.rec.Version, Changed: true, Count: s.countUnfinished()}, e.saveJob(s)
}

// markDeleted turns the job's record into a tombstone. Retention removes its history and
// versions later.
func (e *entry) markDeleted(s *jobState) error {
	if err := e.clearNextDue(s); err != nil {
		return err
	}
	if err := e.setPauseEnd(s, 0); err != nil {
		return err
	}
	if err := e.changeRate(s.rec.Definition, nil); err != nil {
		return err
	}
	if err := e.recheckKey(s.rec.Definition.ConcurrencyKey); err != nil { // its queued executions have to end
		return err
	}
	s.copyRecord()
	s.rec.Deleted = true
	s.rec.Version++
	// The version before has the definition. Retention still needs its limits.
	s.rec.Definition = &store.Definition{KeepAge: s.rec.Definition.KeepAge, KeepCount: s.rec.Definition.KeepCount}
	s.rec.UpdatedAt, s.rec.Actor, s.rec.Note = e.now, e.cmd.Actor, e.cmd.Note
	s.job = nil
	if err := e.setNextTrigger(s, 0); err != nil {
		return err
	}
	if err := e.setFollow(s); err != nil {
		return err
	}
	s.st.Paused, s.st.PausedDue, s.st.Exhausted = false, 0, true
	if err := e.reportJob(command.Change{Kind: command.JobDeleted, Job: s.id, Version: s.rec.Version,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Self: e.cmd.GetDelete() == nil}); err != nil {
		return err
	}
	return e.writeVersion(s, 0)
}
