package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A run of a group's schedule waits and ends like an item of the group. This file has what differs.

// isStopped reports whether the due times of a group's series get no runs at present.
func (e *entry) isStopped(s series) (bool, error) {
	paused, err := e.isPaused(s)
	return paused || s.reachedMaxRuns(), err
}

// isPaused reports whether a pause of the group, or of its job, skips the due times of a series.
func (e *entry) isPaused(s series) (bool, error) {
	pause, err := e.groupPause(s.job, s.group)
	return pause != nil || (s.job.state.Paused && !s.isKeptByPause()), err
}

// noteFirstSkipped remembers where a pause has stopped a group's series, because a move to another zone continues there.
func (e *entry) noteFirstSkipped(s series) error {
	if !s.isOfGroup() || s.record.FirstSkipped != never {
		return nil
	}
	paused, err := e.isPaused(s)
	if paused {
		s.record.FirstSkipped = s.state.NextDue
	}
	return err
}

// noteIfReturned has the planner take up the schedules of groups again, if an edit has ended their job's retirement.
func (e *entry) noteIfReturned(job *jobState, old *store.Definition) {
	if job.state.GroupSchedules > 0 && command.Retired(old) {
		job.state.ReturnedAt = e.now
		e.eff.Returned = true
	}
}

// noteJobResumed has the schedules of a job's groups skip the due times of its pause that are still to be planned, unless
// the pause has kept them (store.UpdatePauseEnd).
func (e *entry) noteJobResumed(job *jobState) {
	if job.state.GroupSchedules == 0 {
		return
	}
	end := min(e.now, cmp.Or(job.state.PauseUntil, e.now))
	job.state.PausedThrough = end - 1 // a due time at the very end is not in the pause
}

// noteGroupResumed is noteJobResumed for the pause of one group. Call it while that is still stored.
func (e *entry) noteGroupResumed(job *jobState, group string) error {
	if job.state.GroupSchedules == 0 {
		return nil
	}
	g, err := e.loadGroupSchedule(job, group)
	if g == nil {
		return err
	}
	g.PausedThrough = e.now - 1
	g.FirstSkipped = never
	pause, err := e.tx.GroupPause(job.id, group)
	if err != nil {
		return err
	}
	return e.noteIfHolidayEnds(job, group, pause)
}

// leavePause notes that a command has skipped the due times of an ended pause, unless another has ended since.
func (s series) leavePause(through int64) {
	if s.isOfGroup() && s.record.PausedThrough == through {
		s.record.PausedThrough = never
	}
}

// countIfGroupRun counts an execution that becomes unfinished in the series of its group, if it is a run of that.
func (e *entry) countIfGroupRun(job *jobState, x *store.Execution) error {
	if !store.IsGroupRun(x) {
		return nil
	}
	s, err := e.loadSeriesOfRun(job, x)
	if err == nil {
		s.state.Active++
	}
	return err
}

// uncountIfGroupRun reverses countIfGroupRun at the end of an execution, which may begin a fixed delay.
func (e *entry) uncountIfGroupRun(job *jobState, x *store.Execution) error {
	if !store.IsGroupRun(x) {
		return nil
	}
	s, err := e.loadSeriesOfRun(job, x)
	if err != nil {
		return err
	}
	s.state.Active--
	runsOnOtherNodes := boundToNode(x) && s.state.Active > 0
	if !s.exists() || s.fixedDelay() == 0 || s.state.NextDue != never || runsOnOtherNodes {
		return nil
	}
	return e.startFixedDelay(s)
}

// lostItsSchedule reports whether a redrive is refused because the schedule of the execution's group was removed since.
// A run that has started may still be repeated by its ID.
func (e *entry) lostItsSchedule(job *jobState, c *command.Redrive, x *store.Execution) (bool, error) {
	if !store.IsGroupRun(x) {
		return false, nil
	}
	s, err := e.loadSeries(job, x.Group)
	if !c.Queue && wasAttempted(x) && e.follows(removedScheduleServesRedrives) {
		return s.state.GetGeneration() != store.KeyGeneration(c.Execution), err
	}
	return store.HasLeft(s.record, c.Execution, x), err
}

// waitsForJitter reports whether a member of a group is a scheduled run whose start is still to come. A start that a
// fast clock has set does not count.
func (e *entry) waitsForJitter(x *store.Execution) bool {
	return store.IsGroupRun(x) && !wasAttempted(x) && x.ReadyAt > max(x.Due, e.now) && x.CreatedAt <= e.now+rateSlack
}

// waitForJitter has an active run wait for its start, without becoming the contender. It saves the group.
func (e *entry) waitForJitter(job *jobState, g groupState, exec string, x *store.Execution) error {
	if err := e.saveGroup(job, g); err != nil {
		return err
	}
	return e.waitForReadyTime(job, exec, x, x.ReadyAt)
}

// endJitterBefore lets a run start at once if an item of its group would otherwise wait for its jitter.
func (e *entry) endJitterBefore(job *jobState, g groupState, next *store.Execution) error {
	if job.state.GroupSchedules == 0 || store.IsGroupRun(next) || g.Active == g.Running {
		return nil
	}
	run, err := e.firstMember(g, store.ActiveList)
	if err != nil || run.x.Wait != waitsForReadyTime || !e.waitsForJitter(run.x) {
		return err
	}
	return e.shortenJitter(job, run, e.now)
}

// shortenJitter gives a run that waits for its jitter an earlier start.
func (e *entry) shortenJitter(job *jobState, run ledgerRecord, start int64) error {
	if isInLine(run.x) { // the line is not sorted by time
		run.x.ReadyAt = start
		return e.tx.PutExecution(job.id, run.exec, run.x)
	}
	if err := e.stopWaiting(job, run.exec, run.x); err != nil {
		return err
	}
	return e.waitForReadyTime(job, run.exec, run.x, start)
}
