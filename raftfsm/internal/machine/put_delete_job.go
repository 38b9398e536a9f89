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
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if res := e.refusePut(s, c); res != nil {
		return res, nil
	}
	replaces, isNew := s.version(), s.rec == nil
	if s.job == nil {
		err = e.createJob(s, c)
	} else {
		err = e.editJob(s, c)
	}
	if err != nil {
		return nil, err
	}
	err = e.reportJob(command.Change{Kind: command.JobPut, Job: s.id, Version: s.rec.Version, Limited: s.mustSucceed(),
		Actor: e.cmd.Actor, Note: e.cmd.Note, Replaces: replaces})
	if err != nil {
		return nil, err
	}
	res := &command.Result{Version: s.rec.Version, Changed: true}
	s.keep = false
	if err := e.removeIfDone(s); err != nil {
		return nil, err
	}
	err = e.saveJob(s)
	if isNew && err == nil {
		e.tx.NotNeeded(s.id, s.st) // keeps many new jobs out of the cache
	}
	return res, err
}

// refusePut returns the answer to a Put that changes nothing, and nil if it changes the job.
func (e *entry) refusePut(s *jobState, c *command.Put) *command.Result {
	cur := s.version()
	if c.HasExpect && c.ExpectVersion != cur {
		return &command.Result{
			Code:    command.Code_CODE_CONFLICT,
			Version: cur,
			Text:    versionText(c.Job, cur, c.ExpectVersion),
		}
	}
	if s.job != nil && proto.Equal(s.job.Definition, c.Definition) {
		return &command.Result{Version: cur}
	}
	if s.job == nil && s.countUnfinished() > 0 {
		return &command.Result{Code: command.Code_CODE_STALE, Count: s.countUnfinished()} // its executions are still being deleted
	}
	if c.BaseVersion != cur || s.job != nil && (c.BaseDue != s.nextDue() || c.BaseWithdrawn != s.st.Withdrawn) {
		return &command.Result{Code: command.Code_CODE_STALE, Version: cur}
	}
	return nil
}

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
func (e *entry) createJob(s *jobState, c *command.Put) error {
	last := uint64(0)
	if s.rec != nil {
		last = s.rec.Version
	}
	s.rec = &store.Job{
		Generation: e.nextToken(), Version: last + 1, CreatedAt: e.now, UpdatedAt: e.now,
		Actor: e.cmd.Actor, Note: e.cmd.Note, Definition: c.Definition,
	}
	s.job = s.rec
	s.st = &store.Schedule{
		Generation: s.rec.Generation, Rows: s.st.Rows, Keyed: s.st.Keyed, Timed: s.st.Timed, LedgerFrom: s.st.LedgerFrom,
	}
	e.restartSuccessTimer(s)
	if err := e.changeRate(nil, c.Definition); err != nil {
		return err
	}
	if err := e.setNextDue(s, c.NextDue); err != nil {
		return err
	}
	s.st.Exhausted = c.NextDue == 0 && c.Definition.Schedule != ""
	if err := e.setFollow(s); err != nil {
		return err
	}
	return e.writeVersion(s, c.RollbackTo)
}

// editJob writes a new version of a job. It recalls executions that were fired ahead of their due
// time, and moves queued ones to the queue that the new definition calls for.
func (e *entry) editJob(s *jobState, c *command.Put) error {
	s.keep = true
	s.copyRecord()
	s.rec.Version++
	s.rec.UpdatedAt, s.rec.Actor, s.rec.Note = e.now, e.cmd.Actor, e.cmd.Note
	old := s.rec.Definition
	s.rec.Definition = c.Definition
	if err := e.changeRate(old, c.Definition); err != nil {
		return err
	}
	e.editSuccessTimer(s, old)
	if err := e.setFollow(s); err != nil {
		return err
	}
	if c.Overdue != nil {
		if err := e.recordRange(s, c.Overdue); err != nil {
			return err
		}
	}
	if err := e.dropLateRecalls(s); err != nil {
		return err
	}
	if err := e.recallAhead(s); err != nil {
		return err
	}
	if err := e.requeueEdited(s); err != nil {
		return err
	}
	next := c.NextDue
	waits := c.Definition.FixedDelay > 0 && s.st.Active > 0 && !e.staysDue(c)
	if used, err := e.hadAllRuns(s); err != nil {
		return err
	} else if used || waits {
		next = 0
	}
	if next == 0 || next > e.now || command.LevelOf(e.applied) < command.Level3 { // otherwise a catch-up continues
		s.st.CatchingUp, s.st.CaughtUp = false, 0
	}
	if s.st.Paused {
		s.st.PausedDue = next
	} else if err := e.setNextDue(s, next); err != nil {
		return err
	}
	s.st.Exhausted = next == 0 && !waits && c.Definition.Schedule != ""
	return e.writeVersion(s, c.RollbackTo)
}

// staysDue reports whether an edit keeps the next due time. Then a fixed delay that has begun
// continues, even while an execution is active.
func (e *entry) staysDue(c *command.Put) bool {
	return command.LevelOf(e.applied) >= command.Level3 && c.BaseDue != 0 && c.NextDue == c.BaseDue
}

// hadAllRuns reports whether the job has had as many runs as MaxRuns allows. Executions that are
// being recalled do not count, because they may be withdrawn.
func (e *entry) hadAllRuns(s *jobState) (bool, error) {
	limit := uint64(s.job.Definition.MaxRuns)
	if limit == 0 || s.st.Runs < limit {
		return false, nil
	}
	back, err := e.listUnfinished(s, func(x *store.Execution) bool {
		return x.RecallAt != 0 && withdrawable(x, x.RecallAt)
	})
	return s.st.Runs-uint64(len(back)) >= limit, err
}

// writeVersion writes the job's record, and the record of its newest version. It leaves out the
// first version, which would only repeat the job's record, and writes that together with the
// second.
func (e *entry) writeVersion(s *jobState, rolledBackTo uint64) error {
	s.st.LedgerFrom, s.st.VersionsFrom = "", 0 // new limits: retention begins again with the oldest records
	omitFirst := command.LevelOf(e.applied) >= command.Level4
	if omitFirst && s.rec.Version == 2 {
		if err := e.tx.StoreFirstVersion(s.id); err != nil {
			return err
		}
	}
	if err := e.tx.PutJob(s.id, s.rec); err != nil {
		return err
	}
	if omitFirst && s.rec.Version == 1 && rolledBackTo == 0 && proto.Size(s.rec.Definition) <= command.FirstVersionMax {
		return nil
	}
	if err := e.tx.NoVersion(s.id, s.rec.Version); err != nil { // versions only grow, and removeJob removes them before the record
		return err
	}
	return e.tx.PutVersion(s.id, s.rec.Version, &store.Version{
		Generation: s.rec.Generation, At: e.now, Actor: e.cmd.Actor, Note: e.cmd.Note,
		Deleted: s.rec.Deleted, RolledBackTo: rolledBackTo, Definition: s.rec.Definition,
	})
}

// requeueEdited moves queued executions to the queue that the edited job calls for, because
// there may be no node with the old handler.
func (e *entry) requeueEdited(s *jobState) error {
	def := s.job.Definition
	if err := e.recheckKey(def.ConcurrencyKey); err != nil { // its limit may be higher now
		return err
	}
	moved, err := e.listUnfinished(s, func(x *store.Execution) bool {
		switch x.Wait {
		case store.Wait_WAIT_ROOM:
			return x.Class != classOf(def, x) || x.Slot != def.ConcurrencyKey
		case store.Wait_WAIT_KEY:
			return x.Class != keyQueue(def.ConcurrencyKey) && x.Class != rateQueue(def.ConcurrencyKey)
		}
		return false
	})
	if err != nil {
		return err
	}
	for _, one := range moved {
		if err := e.requeue(s, one.exec, one.x); err != nil {
			return err
		}
	}
	return nil
}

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
