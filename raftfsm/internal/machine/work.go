package machine

import "github.com/chronos-go/chronos/store"

// An item is work, unless it is a run by hand, which only asks to run the job. Runs by hand can stand in for each other and
// for a due time, and a pause lets them start. Nothing stands in for work.

// asksOnlyToRun reports whether x is an item for which its caller has chosen neither a payload nor a time.
func asksOnlyToRun(x *store.Execution) bool {
	return x.Origin == store.Origin_ORIGIN_TRIGGER && (!x.HasPayload || x.PayloadIsImplied) && !isTimedTrigger(x)
}

// isRunByHand reports whether x only asks to run its job. def may be nil.
func isRunByHand(def *store.Definition, x *store.Execution) bool {
	return asksOnlyToRun(x) && !isGrouped(x) && def.GetParallel() == 0
}

// standsInForRun reports whether x does what a due time of its job, or of its group, would do.
func standsInForRun(def *store.Definition, x *store.Execution) bool {
	switch x.Origin {
	case store.Origin_ORIGIN_TRIGGER:
		return asksOnlyToRun(x) && (x.Group != "" || def.Parallel == 0)
	case store.Origin_ORIGIN_FOLLOW:
		return !def.GetFollow().GetEach()
	}
	return x.Origin != store.Origin_ORIGIN_BACKFILL
}

// noteIfWorkWaits keeps Job.Overlap from refusing a new item that is work, unless that policy is meant for items.
func (e *entry) noteIfWorkWaits(job *jobState, x *store.Execution) {
	def := job.definition()
	hasOwnPolicy := x.HasOverlap || def.HasTriggerOverlap || runsInParallel(def, x)
	x.WaitsForTurn = !hasOwnPolicy && mayRefuse(def.Overlap) && !store.OverlapIsForItems(def, job.state) && !isRunByHand(def, x) && e.follows(workIsNotSkipped)
}

// mayRefuse reports whether an overlap policy skips or drops new executions.
func mayRefuse(policy store.Overlap) bool {
	return policy == store.Overlap_OVERLAP_SKIP || policy == store.Overlap_OVERLAP_BUFFER_ONE || policy == store.Overlap_OVERLAP_BUFFER_ALL
}

// endsOthers reports whether an overlap policy lets a new execution end the earlier ones.
func endsOthers(policy store.Overlap) bool {
	return policy == store.Overlap_OVERLAP_CANCEL_OTHER || policy == store.Overlap_OVERLAP_TERMINATE_OTHER
}

// sleepsOutOfTurn reports whether an execution lets the others of its job run while it sleeps. An item does if it only
// waits in line with them. It keeps its turn where a policy has to find it there: to skip a due time, or to end it.
func (e *entry) sleepsOutOfTurn(job *jobState, x *store.Execution) bool {
	def := job.definition()
	if x.Origin != store.Origin_ORIGIN_TRIGGER || isGrouped(x) || !usesJobQueue(def, x) {
		return false
	}
	standsInForDueTime := def.Schedule != "" && standsInForRun(def, x)
	return !standsInForDueTime && !endsOthers(def.Overlap) && !endsOthers(def.TriggerOverlap) && e.follows(sleepersGiveUpTurn)
}
