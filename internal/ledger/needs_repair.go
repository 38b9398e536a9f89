package ledger

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// NeedsRepair reports whether an execution has failed or was left out, and nothing has made up for that, at whatever age.
// The findings count exactly these, and Narrowing.Owed selects them. What a restore has ended may have run after the
// backup, so it has a finding of its own, and no repair in bulk takes it.
func (o *Obligations) NeedsRepair(r *store.Reader, job, exec string, x *store.Execution) (bool, error) {
	if x.Dismissed || IsReplaced(x) || x.Reason == store.Reason_REASON_RESTORE {
		return false, nil
	}
	if err := o.readJob(r, job); err != nil || o.debtor.Definition == nil || o.debtor.State.GetGeneration() != x.Generation {
		return false, err
	}
	switch {
	case HasFailed(x):
		return o.failureNeedsRepair(r, exec, x)
	case x.Reason == store.Reason_REASON_MAX_RUNS && x.Group == "" && o.debtor.Definition.Misfire != store.Misfire_MISFIRE_ALL:
		return false, nil // records up to format 9 may have this reason under every policy
	case store.NeverRan(x):
		return o.omissionNeedsRepair(r, exec, x)
	case x.Status == store.Status_STATUS_SKIPPED && x.Reason == store.Reason_REASON_OVERLAP:
		// Feature level 9 skips work unasked, and a later level repairs no such loss.
		def := o.debtor.Definition
		wasChosen := x.HasOverlap || def.HasTriggerOverlap || store.OverlapIsForItems(def, o.debtor.State)
		isRefused := def.Overlap == store.Overlap_OVERLAP_SKIP || def.Overlap == store.Overlap_OVERLAP_BUFFER_ONE
		return x.HasPayload && !x.PayloadIsImplied && isRefused && !wasChosen, nil
	}
	return slices.Contains(limitReasons, x.Reason), nil
}

// HasFailed reports whether an execution has failed, timed out or been lost.
func HasFailed(x *store.Execution) bool {
	return x.Status == store.Status_STATUS_FAILED || x.Status == store.Status_STATUS_TIMED_OUT || x.Status == store.Status_STATUS_LOST
}

// HoldsGroup reports whether an execution's failure has paused its group, and that pause still lasts.
func HoldsGroup(r *store.Reader, job string, x *store.Execution) (bool, error) {
	if x.PausedGroup == 0 {
		return false, nil
	}
	pause, err := r.GroupPause(job, x.Group)
	return pause.GetNumber() == x.PausedGroup, err
}

// limitReasons are the reasons for which work is left out because it has exceeded a limit, and not by a policy's choice.
var limitReasons = []store.Reason{
	store.Reason_REASON_BUFFER, store.Reason_REASON_DEADLINE, store.Reason_REASON_WINDOW, store.Reason_REASON_NODE, store.Reason_REASON_DEPTH,
}

// omissionNeedsRepair is NeedsRepair for work that never ran. Unless a due time is owed, the next one makes up for it.
func (o *Obligations) omissionNeedsRepair(r *store.Reader, exec string, x *store.Execution) (bool, error) {
	isByLimit := slices.Contains(limitReasons, x.Reason)
	if x.Obligation == store.Obligation_OBLIGATION_OPTIONAL && !isByLimit { // saves the reads for the commonest records
		return false, nil
	}
	obligation, err := o.Of(r, o.debtor.Job, exec, x)
	switch {
	case obligation != store.Obligation_OBLIGATION_OPTIONAL || !isByLimit:
		return obligation == store.Obligation_OBLIGATION_OWED, err
	case x.Origin != store.Origin_ORIGIN_SCHEDULE:
		return true, nil
	case x.Group == "":
		return max(x.Due, x.RangeTo) >= o.debtor.State.LastDue, nil
	}
	g, err := r.GroupSchedule(o.debtor.Job, x.Group)
	return max(x.Due, x.RangeTo) >= g.GetState().GetLastDue(), err
}

// failureNeedsRepair is NeedsRepair for a failure. Of runs that do the same work, only the last counts.
func (o *Obligations) failureNeedsRepair(r *store.Reader, exec string, x *store.Execution) (bool, error) {
	def := o.debtor.Definition
	holds, err := HoldsGroup(r, o.debtor.Job, x)
	if err != nil {
		return false, err
	}
	if holds { // no later run can make up for it
		ended, err := o.HasEnded(r, o.debtor.Job, exec, x)
		return !ended, err
	}
	isOwed := x.Obligation == store.Obligation_OBLIGATION_OWED
	if store.IsGroupRun(x) {
		g, err := r.GroupSchedule(o.debtor.Job, x.Group)
		if hasEndedInGroup(g, exec, x) {
			return false, err
		}
		return isOwed || store.Owes(def, g.Timing.Schedule, g.Timing.FixedDelay) || g.LastResult == exec, nil
	}
	if ended, err := o.HasEnded(r, o.debtor.Job, exec, x); err != nil || ended {
		return false, err
	}
	if isOwed || !IsRepeatedWork(def, x) {
		backfilled, err := ReadBackfilled(r, o.debtor.Job, x) // if that has failed too, it counts instead
		return !backfilled.Has(x.Due), err
	}
	st := o.debtor.State
	stateKnowsRuns := def.Parallel == 0 && !def.EveryNode
	if stateKnowsRuns && x.EndedAt < cmp.Or(st.RunsRepairedUntil, st.LastSuccess) {
		return false, nil
	}
	later, err := o.hasLaterRun(r, exec, x)
	return !later, err
}

// IsRepeatedWork reports whether the next run of a job's own schedule, or after another job, does the work of an
// unsuccessful execution, too. With Parallel, a trigger may be an item even without a payload.
func IsRepeatedWork(def *store.Definition, x *store.Execution) bool {
	switch {
	case !store.IsPlainRun(x):
		return false
	case x.Origin == store.Origin_ORIGIN_FOLLOW:
		return !def.GetFollow().GetEach()
	case x.Origin == store.Origin_ORIGIN_TRIGGER && (def.Parallel > 0 || def.Schedule == "" || store.IsRetired(def)):
		return false
	}
	return store.IsRetired(def) || !store.Owes(def, def.Schedule, def.FixedDelay)
}

// laterRead is how many records hasLaterRun reads.
const laterRead = 1_000

// hasLaterRun reports whether a later execution with the same work as x has had a result.
func (o *Obligations) hasLaterRun(r *store.Reader, exec string, x *store.Execution) (found bool, err error) {
	replaces := func(later *store.Execution) bool {
		hasSucceeded := later.Status == store.Status_STATUS_SUCCEEDED
		mayHaveHadPayload := hasSucceeded && later.Origin == store.Origin_ORIGIN_TRIGGER
		hasResult := hasSucceeded || HasFailed(later) || later.AttemptsBeforeRedrive > 0
		return hasResult && !mayHaveHadPayload && IsRepeatedWork(o.debtor.Definition, later) && later.Target == x.Target
	}
	if st := o.debtor.State; st.LastDue > x.Due { // any number of items may lie between the runs
		newest, err := r.Execution(o.debtor.Job, store.ScheduledKey(st.LastDue, st.Generation))
		if err != nil || (newest != nil && replaces(newest)) {
			return true, err
		}
	}
	read := 0
	err = r.Executions(o.debtor.Job, exec+"\x00", func(_ string, later *store.Execution) (bool, error) {
		found = replaces(later)
		read++
		return !found && read < laterRead, nil
	})
	return found, err
}
