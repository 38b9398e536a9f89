package machine

import (
	"slices"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// This file creates, edits and removes the schedules of groups. docs/design.md has their design.

const (
	// formerMax is how many of its earlier timings a schedule keeps for the planner.
	formerMax = 8
	// formerMatterFor is how long after an edit they can affect due times. Zones differ by less.
	formerMatterFor = 48 * 60 * minute
)

// loadGroupSchedule reads the schedule of a group for a change, nil if it has no record. All steps of a command get
// the same value, because a new run can end an earlier one.
func (e *entry) loadGroupSchedule(job *jobState, group string) (*store.GroupSchedule, error) {
	if g := job.groupSchedules[group]; g != nil {
		return g, nil
	}
	g, err := e.tx.GroupSchedule(job.id, group)
	if g != nil {
		store.UpdatePauseEnd(g, job.definitionOrNil(), job.state, e.now)
		job.keepForSave(group, g)
	}
	return g, err
}

// keepForSave has saveJob write the schedule of a group.
func (job *jobState) keepForSave(group string, g *store.GroupSchedule) {
	if job.groupSchedules == nil {
		job.groupSchedules = map[string]*store.GroupSchedule{}
	}
	job.groupSchedules[group] = g
}

// saveGroupSchedules writes the schedules that a command has loaded.
func (e *entry) saveGroupSchedules(job *jobState) error {
	if len(job.groupSchedules) == 0 {
		return nil
	}
	groups := make([]string, 0, 1) // most commands load one, which then needs no allocation
	for group := range job.groupSchedules {
		groups = append(groups, group)
	}
	slices.Sort(groups)
	for _, group := range groups {
		if err := e.saveGroupSchedule(job, group, job.groupSchedules[group]); err != nil {
			return err
		}
	}
	job.groupSchedules = nil
	return nil
}

// saveGroupSchedule writes a schedule. It deletes a removed one once no run needs its payload.
func (e *entry) saveGroupSchedule(job *jobState, group string, g *store.GroupSchedule) error {
	needed, err := e.isScheduleNeeded(job, group, g)
	if err != nil {
		return err
	}
	if !needed {
		if err := e.setSharedPayload(job, g, nil); err != nil {
			return err
		}
		return e.tx.DeleteGroupSchedule(job.id, group)
	}
	if min(g.State.NextDue, e.now) > g.Timing.Since+formerMatterFor {
		g.Former = nil
	}
	return e.tx.PutGroupSchedule(job.id, group, g)
}

// isScheduleNeeded reports whether a schedule has due times, unfinished runs, or a run that a redrive can repeat. In a
// group with many unsuccessful executions, it assumes the last.
func (e *entry) isScheduleNeeded(job *jobState, group string, g *store.GroupSchedule) (bool, error) {
	if !g.Removed || g.State.Active > 0 {
		return true, nil
	}
	jobRemains := job.exists() || job.state.RemovedByItself
	if !jobRemains || !job.state.ListsUnsuccessful || !e.follows(removedScheduleServesRedrives) {
		return false, nil
	}
	keys, err := e.firstUnsuccessful(store.GroupID{Job: job.id, Name: group}, 0)
	if err != nil || len(keys) >= failuresReadMax {
		return true, err
	}
	for _, exec := range keys {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil || (x != nil && store.IsGroupRun(x) && wasAttempted(x)) {
			return true, err
		}
	}
	return false, nil
}

// dropRemovedSchedule deletes a group's removed schedule, if it has stayed only for an execution that is being removed.
func (e *entry) dropRemovedSchedule(job *jobState, group string) error {
	if !e.follows(removedScheduleServesRedrives) || job.groupSchedules[group] != nil { // saveJob looks at that one
		return nil
	}
	g, err := e.tx.GroupSchedule(job.id, group)
	if !g.GetRemoved() {
		return err
	}
	return e.saveGroupSchedule(job, group, g)
}

// setSharedPayload replaces the payload of a schedule. With an empty one, its runs get the job's.
func (e *entry) setSharedPayload(job *jobState, g *store.GroupSchedule, payload []byte) error {
	key := store.SharedPayloadKey(g.State.Generation)
	e.removedBytes += int(g.PayloadSize)
	g.PayloadSize = uint32(len(payload))
	if len(payload) == 0 {
		return e.tx.DeletePayload(job.id, key)
	}
	return e.tx.PutPayload(job.id, key, payload)
}

// scheduleGroup creates or edits the schedule of a group.
func (e *entry) scheduleGroup(job *jobState, c *command.ScheduleGroup) (*command.Result, error) {
	if c.Group == "" || strings.ContainsRune(c.Group, 0) || c.Timing.GetSchedule() == "" {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the group or the schedule is empty, or the group contains a zero byte"}, nil
	}
	if command.Retired(job.definition()) {
		return refusalOfRetired(job), nil
	}
	s, err := e.loadSeries(job, c.Group)
	if err != nil {
		return nil, err
	}
	keepsPayload := c.KeepPayload && s.exists()
	if !s.exists() || s.record.Timing.Schedule != c.Timing.Schedule {
		if s.differsFromBaseOf(c) {
			return &command.Result{Code: command.Code_CODE_STALE}, nil
		}
		if s, err = e.setTiming(s, c); err != nil {
			return nil, err
		}
	}
	if !keepsPayload {
		if err := e.setSharedPayload(job, s.record, c.Payload); err != nil {
			return nil, err
		}
	}
	if _, err := e.pauseOrInherit(job, c.Group); err != nil { // the planner reads only the job's own record
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveAndReleaseJob(job)
}

// differsFromBaseOf reports whether a group's series has changed since the proposer of c has read it.
func (s series) differsFromBaseOf(c *command.ScheduleGroup) bool {
	if !s.exists() {
		return c.BaseVersion != 0
	}
	return c.BaseGeneration != s.state.Generation || c.BaseVersion != s.version() || c.BaseDue != s.state.NextDue
}

// setTiming gives a group new due times, and returns its series, which it creates if needed.
func (e *entry) setTiming(s series, c *command.ScheduleGroup) (series, error) {
	isEdit := s.exists()
	if !isEdit {
		s = e.beginSeries(s)
		if err := e.takeOverStart(s, c.NextDue); err != nil {
			return s, err
		}
	}
	for _, span := range c.Passed {
		if err := e.recordRange(s, span); err != nil {
			return s, err
		}
	}
	if err := e.carryRangeOver(s, c.Timing.Schedule, c.Timing.FixedDelay); err != nil {
		return s, err
	}
	if isEdit {
		e.noteLapse(s, c)
		s.record.Former = slices.Insert(s.record.Former[:min(len(s.record.Former), formerMax-1)], 0, s.record.Timing)
	}
	if err := e.recordLeftOut(s, c.LeftOut); err != nil {
		return s, err
	}
	delayGoesOn := s.state.NextDue != never && e.shortensDelay(s.record.Timing.GetFixedDelay(), c.Timing.FixedDelay)
	s.record.Version++
	s.record.FirstSkipped = c.FirstSkipped
	s.record.Timing = &store.Timing{Schedule: c.Timing.Schedule, FixedDelay: c.Timing.FixedDelay, Until: c.Timing.Until, Since: e.now}
	e.eff.Scheduled = append(e.eff.Scheduled, command.Scheduled{Job: s.job.id, Group: s.group, At: e.now})
	s.leavePause(c.PausedThrough)
	if c.NextDue == never || c.NextDue > e.now {
		s.endCatchUp()
	}
	if s.fixedDelay() > 0 && s.state.Active > 0 && !delayGoesOn { // the end of the run begins the delay
		return s, e.makeDueAgain(s, never)
	}
	return s, e.makeDueAgain(s, c.NextDue)
}

// beginSeries gives a group a series without a timing. A removed one that still has runs keeps its generation, and
// so their count.
func (e *entry) beginSeries(s series) series {
	if s.record == nil {
		s.state = &store.Schedule{Generation: e.nextSequence()}
		s.record = &store.GroupSchedule{State: s.state, JobPausedThrough: s.job.state.PausedThrough}
		s.job.keepForSave(s.group, s.record)
	}
	s.record.Removed = false
	s.record.Former = nil
	s.record.CreatedAt = e.now
	s.state.Runs = 0
	s.job.state.GroupSchedules++
	return s
}

// unscheduleGroup removes the schedule of a group, and cancels its runs that have not started.
func (e *entry) unscheduleGroup(job *jobState, c *command.UnscheduleGroup) (*command.Result, error) {
	s, err := e.loadSeries(job, c.Group)
	if err != nil || s.record == nil || s.record.Removed {
		return &command.Result{}, err
	}
	if c.Overdue != nil && c.BaseDue == s.state.NextDue && job.exists() {
		if err := e.recordRange(s, c.Overdue); err != nil {
			return nil, err
		}
	}
	if err := e.removeSeries(s); err != nil {
		return nil, err
	}
	if err := e.sweepUnstartedRuns(s); err != nil {
		return nil, err
	}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// removeSeries ends the due times of a group, and leaves its results to retention.
func (e *entry) removeSeries(s series) error {
	if s.record.Removed {
		return nil
	}
	s.record.Removed = true
	s.job.state.GroupSchedules--
	s.setWaitedInVain(0)
	if e.follows(removedScheduleServesRedrives) {
		s.record.LeftAfter = min(s.state.LastDue, e.now+rateSlack) // a fast clock must not end later due times
		s.state.LastRange = ""
		s.job.state.HadGroupSchedules = true
	}
	if err := e.releaseResults(s.job, keptBy(s.record)); err != nil {
		return err
	}
	s.record.LastResult = ""
	s.state.NewestSuccesses = nil
	s.endCatchUp()
	return e.clearNextDue(s)
}

// sweepUnstartedRuns begins the sweeps that call cancelIfUnstartedRun for each member of a series' group.
func (e *entry) sweepUnstartedRuns(s series) error {
	if s.state.Active == 0 {
		return nil
	}
	ids, err := e.tx.GroupsNamed(s.job.id, s.group)
	for i := 0; i < len(ids) && err == nil; i++ {
		err = e.sweepGroup(s.job, store.GroupSweepID{Group: ids[i], Kind: store.SweepUnschedule}, &store.GroupSweep{})
	}
	return err
}

// cancelIfUnstartedRun cancels a member of a group if it is a scheduled run that has not started. Of a first attempt,
// only its node knows that.
func (e *entry) cancelIfUnstartedRun(job *jobState, exec string, x *store.Execution) error {
	switch {
	case !store.IsGroupRun(x):
	case !wasAttempted(x):
		return e.endWithoutStartingNext(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REQUEST)
	case x.Wait == onNode && x.Attempts == 1:
		x.CancelIfUnstarted = true
		return e.recallFromNode(job, exec, x)
	}
	return nil
}

// removeGroupSchedules removes the schedules of a deleted job's groups, as many as one command may. They go after
// the job's executions.
func (e *entry) removeGroupSchedules(job *jobState) error {
	if job.state.GroupSchedules == 0 || job.countUnfinished() > 0 {
		return nil
	}
	if err := e.saveGroupSchedules(job); err != nil { // deletes those that were removed already
		return err
	}
	groups, err := e.tx.ScheduledGroups(job.id, "", command.MaxRecordsPerCommand)
	if err != nil {
		return err
	}
	for i := 0; i < len(groups) && e.removedBytes < removedBytesMax; i++ {
		s, err := e.loadSeries(job, groups[i])
		if err != nil {
			return err
		}
		if err := e.removeSeries(s); err != nil {
			return err
		}
		if err := e.saveGroupSchedules(job); err != nil {
			return err
		}
	}
	return nil
}
