package machine

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// After a trigger with Replace, no earlier member of its group may undo the trigger's work. Waiting members end as
// replaced. The others cannot simply end, and are superseded instead:
//
//   - A member on a node finishes its attempt, and gets no further attempt.
//   - A member with a checkpoint, a finished step, a signal or children is half done, and is completed.
//   - A member that has ended without success needs no repair any more. The group has a list of these members, so
//     that no replacement has to read the ledger.
//
// The runs of the group's schedule are no items, so a replacement leaves them alone.

// replaceMember applies the sweep of a replacement to an unfinished member of its group.
func (e *entry) replaceMember(job *jobState, sweep *store.GroupSweep, exec string, x *store.Execution) error {
	if store.IsGroupRun(x) {
		return nil
	}
	if x.HasCheckpoint && e.follows(sleepingIsNoProgress) {
		saved, err := e.tx.Checkpoint(job.id, exec)
		if err != nil {
			return err
		}
		e.removedBytes += len(saved.GetData()) // reading costs the entry as much as removing
		x.OnlySlept = store.RecordsNoWork(saved)
	}
	switch {
	case x.Wait == onNode:
		return e.replaceOnNode(job, sweep, exec, x)
	case e.replaces(sweep, exec, x):
		return e.endWithoutStartingNext(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	case appliesTo(sweep, exec, x.GroupPosition) && !x.Superseded && e.follows(replaceReachesStarted):
		x.Superseded = true
		return e.tx.PutExecution(job.id, exec, x)
	}
	return nil
}

// isHalfDone reports whether an execution that a replacement has reached must be completed.
func isHalfDone(x *store.Execution) bool { return (x.HasCheckpoint && !x.OnlySlept) || hasReceived(x) }

// appliesTo reports whether a sweep applies to the member at a position of a list.
func appliesTo(sweep *store.GroupSweep, exec string, position uint64) bool {
	return position < sweep.GetBelow() && exec != sweep.Spared
}

// replaces reports whether the sweep of a replacement ends a waiting member of its group.
func (e *entry) replaces(sweep *store.GroupSweep, exec string, x *store.Execution) bool {
	if !appliesTo(sweep, exec, x.GroupPosition) || hasReceived(x) {
		return false
	}
	if !wasAttempted(x) {
		return true
	}
	return !isHalfDone(x) && e.follows(replaceReachesStarted)
}

// replaceOnNode supersedes an execution that a node has, and asks the node to give it back unless it has started.
// For a first attempt, the sweep says whether to ask.
func (e *entry) replaceOnNode(job *jobState, sweep *store.GroupSweep, exec string, x *store.Execution) error {
	supersedes := !x.Superseded && e.follows(replaceReachesStarted)
	x.Superseded = x.Superseded || supersedes
	switch isFirstAttempt := x.Attempts <= 1; {
	case isFirstAttempt && !x.Replaced && !hasReceived(x) && (sweep.Recalls || isOnStandby(x) || !e.follows(replaceReachesStarted)):
		x.Replaced = true
		return e.recallFromNode(job, exec, x)
	case !supersedes:
		return nil
	case !isFirstAttempt && !isHalfDone(x):
		return e.recallFromNode(job, exec, x)
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// wasReplacedOnNode reports whether an execution that has left its node gets no further attempt, because a trigger
// has replaced it.
func wasReplacedOnNode(x *store.Execution) bool {
	return (x.Replaced && !wasAttempted(x) && !hasReceived(x)) || (x.Superseded && !isHalfDone(x))
}

// replacementUnderWay returns the sweep of a replacement that has yet to reach members of a group, nil if there is none.
func (e *entry) replacementUnderWay(id store.GroupID) (*store.GroupSweep, error) {
	if !e.m.isSweptToReplace(id) {
		return nil, nil
	}
	return e.tx.GroupSweep(store.GroupSweepID{Group: id, Kind: store.SweepReplace})
}

// mayAllBeReplaced reports whether a sweep is under way that can end any waiting member of a group, even a retry.
func (e *entry) mayAllBeReplaced(id store.GroupID) bool {
	return e.m.isSweptToReplace(id) && e.follows(replaceReachesStarted)
}

// awaitsReplacement reports whether a trigger that has waited for its time was replaced by a sweep that
// has not reached it yet.
func (e *entry) awaitsReplacement(job *jobState, exec string, x *store.Execution) (bool, error) {
	sweep, err := e.replacementUnderWay(store.TimedMember(job.id, exec, x).Group)
	return err == nil && e.replaces(sweep, exec, x), err
}

// isSuperseded reports whether a replacement has come after an ended execution, even if its sweep is still on the way.
func (e *entry) isSuperseded(job *jobState, exec string, x *store.Execution) (bool, error) {
	if x.Superseded || x.Group == "" || store.IsGroupRun(x) {
		return x.Superseded, nil
	}
	position := x.GroupPosition // 0 if it never joined
	if x.UnsuccessfulPosition != 0 {
		position = x.UnsuccessfulPosition
	}
	sweep, err := e.replacementUnderWay(groupOf(job, x))
	return position != 0 && appliesTo(sweep, exec, position), err
}

// listIfUnsuccessful adds an execution that has just ended to its group's list of unsuccessful executions, if a
// redrive could run it again. The caller writes x.
func (e *entry) listIfUnsuccessful(job *jobState, exec string, x *store.Execution) error {
	if x.Group == "" || !IsRedrivable(x) || x.Reason == store.Reason_REASON_REPLACED || job.deletedSince(x) || !e.follows(unsuccessfulAreListed) {
		return nil
	}
	if superseded, err := e.isSuperseded(job, exec, x); err != nil {
		return err
	} else if superseded {
		e.markSuperseded(job, x)
		return nil
	}
	x.UnsuccessfulPosition = e.nextSequence()
	job.state.ListsUnsuccessful = true
	return e.tx.InsertMember(store.UnsuccessfulMember(job.id, exec, x))
}

// unlistUnsuccessful takes an execution out of its group's list of unsuccessful executions, if it is there. The
// caller writes or removes x.
func (e *entry) unlistUnsuccessful(job *jobState, exec string, x *store.Execution) error {
	if x.UnsuccessfulPosition == 0 {
		return nil
	}
	member := store.UnsuccessfulMember(job.id, exec, x)
	x.UnsuccessfulPosition = 0
	return e.tx.DeleteMember(member)
}

// hasUnsuccessful reports whether a group lists an unsuccessful execution.
func (e *entry) hasUnsuccessful(job *jobState, id store.GroupID) (found bool, err error) {
	if !job.state.ListsUnsuccessful {
		return false, nil
	}
	err = e.tx.Members(store.Member{Group: id, List: store.UnsuccessfulList}, func(store.Member) bool {
		found = true
		return false
	})
	return found, err
}

// supersedeUnsuccessful applies a replacement to an execution that its group lists as unsuccessful.
func (e *entry) supersedeUnsuccessful(job *jobState, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil {
		return err
	}
	if x.GetUnsuccessfulPosition() == 0 {
		return fmt.Errorf("execution %s:%s is not unsuccessful or %w", job.id, exec, errNoRecord)
	}
	e.countWork(x)
	if store.IsGroupRun(x) {
		return nil
	}
	e.markSuperseded(job, x)
	if err := e.unlistUnsuccessful(job, exec, x); err != nil {
		return err
	}
	// x is written first. The end of its pause can end another member, which releases x as the group's last result.
	repaired := &store.Execution{Group: x.Group, Target: x.Target, PausedGroup: x.PausedGroup}
	x.PausedGroup = 0
	if err := e.tx.PutExecution(job.id, exec, x); err != nil {
		return err
	}
	return e.noteRepair(job, exec, repaired)
}

// markSuperseded notes that an ended execution needs no repair. A failure keeps its status, and gets the reason
// "replaced" unless it has another. The job's LastSuperseded tells the code that counts failures to read the
// records.
func (e *entry) markSuperseded(job *jobState, x *store.Execution) {
	x.Superseded = true
	if failed(x.Status) {
		x.Reason = cmp.Or(x.Reason, store.Reason_REASON_REPLACED)
		job.state.LastSuperseded = max(job.state.LastSuperseded, e.now, x.EndedAt)
	}
}
