package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A trigger joins its group or its job's queue when the planner says that its time has come. During a pause or an
// outage the planner says nothing, and afterward more triggers may be overdue than one command can start. A new
// trigger must not overtake them. So it waits among them, for a time that sorts it behind them, and the planner
// starts all in order.

// timedReadMax is how many waiting triggers of a group are read to find an overdue one. Their list is not sorted by
// time. If it is longer, a new trigger waits in any case.
const timedReadMax = 8

// isBehindOverdue reports whether a trigger whose time has come has to wait for overdue ones.
func (e *entry) isBehindOverdue(job *jobState, c *command.Trigger) (bool, error) {
	if c.At > e.now || job.state.WaitingTriggers == 0 || !e.follows(triggersWaitBehindOverdue) {
		return false, nil
	}
	by := max(e.now, e.lastBehindOverdue(job))
	if !job.state.Paused && job.state.NextTrigger > by { // no trigger is overdue
		return false, nil
	}
	if c.Group == "" && !e.keepsOrderOfJob(job, c) {
		return false, nil
	}
	if job.state.Paused { // it has no NextTrigger
		if first, err := e.firstTriggers(job, 1, by); err != nil || len(first) == 0 {
			return false, err
		}
	}
	if c.Group == "" {
		return true, nil
	}
	return e.mayHaveOverdue(store.GroupID{Job: job.id, Name: c.Group}, by)
}

// keepsOrderOfJob reports whether a trigger without a group must start after the earlier triggers of its job.
func (e *entry) keepsOrderOfJob(job *jobState, c *command.Trigger) bool {
	def := job.definition()
	if def.EveryNode { // the caller gets the ID of a copy, so the copies are made at once
		return false
	}
	x := e.newTriggered(job, c)
	if runsInParallel(def, x) {
		return true
	}
	passesPause := job.state.Paused && !job.state.PauseHoldsAll && (isRunByHand(def, x) || !e.follows(pauseHoldsEveryAttempt))
	return usesJobQueue(def, x) && !passesPause
}

// mayHaveOverdue reports whether a group may have a waiting trigger whose time is not after by.
func (e *entry) mayHaveOverdue(id store.GroupID, by int64) (bool, error) {
	var execs []string
	err := e.tx.Members(store.Member{Group: id, List: store.TimedList}, func(m store.Member) bool {
		execs = append(execs, m.Exec)
		return len(execs) <= timedReadMax
	})
	if err != nil {
		return false, err
	}
	if len(execs) > timedReadMax {
		return true, nil
	}
	for _, exec := range execs {
		member, err := e.loadMember(id, exec)
		if err != nil {
			return false, err
		}
		if member.x.ReadyAt <= by {
			return true, nil
		}
	}
	return false, nil
}

// lastBehindOverdue returns the time of the newest trigger that has waited behind overdue ones, unless a clock that
// ran far ahead has set it.
func (e *entry) lastBehindOverdue(job *jobState) int64 {
	if last := job.state.LastBehindOverdue; last <= e.now+rateSlack {
		return last
	}
	return never
}

// placeBehindOverdue returns the time for which a new trigger waits behind overdue triggers. These times follow the
// order of the log, even if the clocks of the callers differ. Triggers with equal times start in the order of their
// keys, which is the order of the calls. The key of a relayed one is by another clock, so that needs a time of its own.
func (e *entry) placeBehindOverdue(job *jobState, c *command.Trigger) int64 {
	if last := e.lastBehindOverdue(job); last > e.now || (last == e.now && c.Due != 0) {
		job.state.LastBehindOverdue = last + 1
	} else {
		job.state.LastBehindOverdue = e.now
	}
	return job.state.LastBehindOverdue
}
