package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A group with a schedule keeps its last result and its newest success, however many records the other groups of
// its job write. These records are marked, so that retention passes them once, without a look at the schedule.
// When a newer result takes the place of one, that goes into the index of ended triggers. Otherwise retention would
// have to pass the marked records again to reach it.

// keptBy returns the keys of the records that a schedule keeps.
func keptBy(g *store.GroupSchedule) []string {
	keys := slices.Clone(g.State.NewestSuccesses)
	if g.LastResult != "" && !slices.Contains(keys, g.LastResult) {
		keys = append(keys, g.LastResult)
	}
	return keys
}

// scheduleOfGroup returns the schedule of an execution's group, nil if there is none.
func (e *entry) scheduleOfGroup(job *jobState, x *store.Execution) (*store.GroupSchedule, error) {
	if x.Group == "" || job.state.GroupSchedules == 0 {
		return nil, nil
	}
	g, err := e.loadGroupSchedule(job, x.Group)
	if g.GetRemoved() {
		return nil, err
	}
	return g, err
}

// keepAsLastResult makes an execution that has just ended the last result of its group, if it has run and the group
// has a schedule. The caller writes x.
func (e *entry) keepAsLastResult(job *jobState, exec string, x *store.Execution) error {
	g, err := e.scheduleOfGroup(job, x)
	if g == nil || !wasAttempted(x) {
		return err
	}
	earlier := keptBy(g)
	g.State.LastEnd = e.now
	g.LastResult = exec
	if x.Status == store.Status_STATUS_SUCCEEDED && !e.belongsToFormer(g, exec, x) {
		g.State.NewestSuccesses = e.withSuccess(g.State.NewestSuccesses, exec, func(string) {})
	}
	x.KeptForGroup = true
	return e.releaseResults(job, slices.DeleteFunc(earlier, func(key string) bool { return slices.Contains(g.State.NewestSuccesses, key) }))
}

// belongsToFormer reports whether an execution belongs to a schedule that was removed before its group got g. A run belongs
// to the schedule whose payload it has, and an item to the one under which it was triggered, or else first assigned.
func (e *entry) belongsToFormer(g *store.GroupSchedule, exec string, x *store.Execution) bool {
	if store.IsGroupRun(x) {
		return !store.IsRunOf(g, exec, x) && e.follows(successStaysWithItsSchedule)
	}
	under := cmp.Or(x.TriggeredUnder, x.ScheduleCreatedAt)
	return under != never && under != g.GetCreatedAt()
}

// passToNewSchedule gives a run that is being assigned to its group's new schedule, if it will get that one's payload. It
// then works for the new account, and continues from its success.
func (e *entry) passToNewSchedule(job *jobState, exec string, x *store.Execution) (err error) {
	if !store.IsGroupRun(x) || !e.follows(successStaysWithItsSchedule) {
		return nil
	}
	g := job.groupSchedules[x.Group]
	if g == nil {
		g, err = e.tx.GroupSchedule(job.id, x.Group) // loadGroupSchedule would have it written again
	}
	if !store.MustPassTo(g, exec, x) {
		return err
	}
	if hasPreviousSuccessKey(x) {
		if err := e.removeFromActiveIndex(job, exec, x); err != nil { // its entry pins the old success; the assignment lists it again
			return err
		}
	}
	x.ScheduleCreatedAt = g.CreatedAt
	x.PreviousSuccessUpTo = cmp.Or(newestSuccessOn(g.State, x.Target), NoPreviousSuccess)
	return nil
}

// scheduleOfTrigger returns Execution.TriggeredUnder for the item of a trigger.
func (e *entry) scheduleOfTrigger(job *jobState, c *command.Trigger) (createdAt int64, err error) {
	if c.Group == "" || job.state.GroupSchedules == 0 || !e.follows(successStaysWithItsSchedule) {
		return never, nil
	}
	g, err := e.tx.GroupSchedule(job.id, c.Group) // loadGroupSchedule would have it written again
	if g.GetRemoved() {
		return never, err
	}
	return g.GetCreatedAt(), err
}

// releaseResults leaves records that a schedule has kept to retention.
func (e *entry) releaseResults(job *jobState, keys []string) error {
	for _, exec := range keys {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("the result %s:%s of a group %w", job.id, exec, errNoRecord)
		}
		e.removedBytes += x.SizeVT()
		job.unmarkKept(x)
		if !x.InEndedTriggers {
			err = e.indexEndedTrigger(job, exec, x)
		}
		if err := cmp.Or(err, e.tx.PutExecution(job.id, exec, x)); err != nil {
			return err
		}
	}
	return nil
}

// forgetResult has a schedule stop keeping an execution that is redriven or erased. The caller writes or removes x.
func (e *entry) forgetResult(job *jobState, exec string, x *store.Execution) error {
	if !x.KeptForGroup {
		return nil
	}
	job.unmarkKept(x)
	g, err := e.scheduleOfGroup(job, x)
	if g == nil {
		return err
	}
	g.State.NewestSuccesses = slices.DeleteFunc(g.State.NewestSuccesses, func(key string) bool { return key == exec })
	if g.LastResult == exec {
		g.LastResult = ""
	}
	return nil
}

func (job *jobState) unmarkKept(x *store.Execution) {
	if !x.InEndedTriggers {
		job.state.KeptForGroups--
	}
	x.KeptForGroup = false
}

// expireKeptTrigger is what retention does in place of removing a trigger that a schedule keeps. Its key expires.
func (e *entry) expireKeptTrigger(job *jobState, one ledgerRecord) error {
	if err := e.removeTriggerKey(job, one.x.Key, one.exec); err != nil {
		return err
	}
	if err := e.unindexEndedTrigger(job, one.exec, one.x); err != nil {
		return err
	}
	job.state.KeptForGroups++
	return e.tx.PutExecution(job.id, one.exec, one.x)
}
