package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// answerUnique returns the answer to a unique trigger whose group has an unfinished execution, or nil. It prefers an
// active execution to one in the line, and that to one which waits for its time.
func (e *entry) answerUnique(job *jobState, c *command.Trigger) (*command.Result, error) {
	first, err := e.firstDueInGroup(job, c.Group)
	if err == nil && first.x != nil {
		err = e.startNoLaterThan(job, first, max(c.At, e.now))
	}
	if err == nil && first.x == nil && job.state.WaitingTriggers > 0 {
		timed := store.Member{Group: store.GroupID{Job: job.id, Name: c.Group}, List: store.TimedList}
		err = e.tx.Members(timed, func(m store.Member) bool {
			first.exec = m.Exec
			return false
		})
	}
	if err == nil && first.exec != "" && job.definition().Expires > 0 {
		first.exec, err = e.passExpired(job, c.Group, first.exec)
	}
	if err != nil || first.exec == "" {
		return nil, err
	}
	return &command.Result{Execution: first.exec, Status: store.Status_STATUS_PENDING}, nil
}

// passExpired returns exec unless that has expired, or else the first of its group that runs or still can, or "".
func (e *entry) passExpired(job *jobState, group, exec string) (found string, _ error) {
	isPassed := func(one ledgerRecord) bool {
		if isBeingCanceled(one.x) || (one.x.Wait != onNode && e.isAboutToExpire(job, one.x)) {
			return true
		}
		found = one.exec
		return false
	}
	first, err := e.loadMember(store.GroupID{Job: job.id, Name: group}, exec)
	if err == nil && isPassed(first) {
		err = e.eachOfFirstMembers(groupOf(job, first.x), isPassed, store.ActiveList, store.LineList, store.TimedList)
	}
	return found, err
}

// startNoLaterThan keeps jitter from delaying a run beyond the time of a trigger for which it stands.
func (e *entry) startNoLaterThan(job *jobState, run ledgerRecord, start int64) error {
	isMovable := run.x.Wait == waitsForReadyTime || isInLine(run.x)
	if !isMovable || !e.waitsForJitter(run.x) || run.x.ReadyAt <= start || !e.follows(uniqueFindsWhatWillRun) {
		return nil
	}
	if err := e.shortenJitter(job, run, start); err != nil {
		return err
	}
	return e.saveJob(job)
}

// firstDueInGroup returns a group's first execution whose time has come, and that is not being canceled. It has no record
// if there is none.
func (e *entry) firstDueInGroup(job *jobState, name string) (ledgerRecord, error) {
	ids, err := e.tx.GroupsNamed(job.id, name) // the job may run on every node, or have done so
	if err != nil || len(ids) == 0 {
		return ledgerRecord{}, err
	}
	g, err := e.loadGroup(ids[0])
	if err != nil {
		return ledgerRecord{}, err
	}
	rest := groupState{&store.Group{ActiveFrom: g.ActiveFrom}, g.id}
	for range g.Active { // only attempts on nodes are passed
		one, err := e.firstMember(rest, store.ActiveList)
		if err != nil || !isBeingCanceled(one.x) || !e.follows(uniqueFindsWhatWillRun) {
			return one, err
		}
		rest.ActiveFrom++
	}
	if g.InLine == 0 {
		return ledgerRecord{}, nil
	}
	return e.firstMember(g, store.LineList)
}

func isBeingCanceled(x *store.Execution) bool {
	return x.Cancel || (x.CancelIfUnstarted && wasRecalled(x))
}

// queueIfUnique keeps the execution of a unique trigger from being skipped. If its group has others, they are being
// canceled or have expired.
func (e *entry) queueIfUnique(job *jobState, c *command.Trigger, x *store.Execution) {
	if c.Unique && c.Group != "" && groupOverlapOf(job.definition(), x) == store.Overlap_OVERLAP_SKIP && e.follows(uniqueFindsWhatWillRun) {
		x.HasOverlap = true
		x.Overlap = store.Overlap_OVERLAP_QUEUE
	}
}
