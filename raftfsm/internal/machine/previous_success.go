package machine

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A handler can ask for the previous success of its job: the newest one that was due before its own due
// time. The first assignment fixes it, so that all attempts get the same. For a job that runs on every
// node, the successes on the same node count. A group with a schedule has its own newest success. The node passes over
// the successes of other groups, and cursors.go keeps what it looks for.
//
// A trigger with a time counts as due then. If retention has removed the earlier successes, the newest one
// stands in: a handler that continues from it repeats no work, and without any it would repeat all.

// NoPreviousSuccess is the Execution.PreviousSuccessUpTo of an execution that has no previous success. It is lower
// than every key.
const NoPreviousSuccess = store.NoPreviousSuccess

// noteSuccess remembers exec as the job's newest success, which the handlers of later runs can ask for. A
// job that runs on every node has one newest success per node, so exec replaces only that of its own node.
func (e *entry) noteSuccess(job *jobState, exec string) {
	if !e.follows(newestSuccessesAreListed) || !job.exists() {
		return
	}
	job.state.NewestSuccesses = e.withSuccess(job.state.NewestSuccesses, exec, job.revisitInRetention)
}

// withSuccess returns a list of newest successes after exec has succeeded. It calls leaves for each that it takes out.
func (e *entry) withSuccess(newest []string, exec string, leaves func(exec string)) []string {
	boundNode := boundNodeOf(exec)
	kept := make([]string, 0, len(newest)+1)
	for _, old := range newest {
		node := boundNodeOf(old)
		sameNode := node == boundNode
		nodeRemoved := node != anyNode && e.m.sessions[node] == nil
		switch {
		case sameNode && old > exec: // keys sort by due time, so the list has a newer success
			return newest
		case sameNode, nodeRemoved:
			leaves(old)
		default:
			kept = append(kept, old)
		}
	}
	return append(kept, exec)
}

// unlistSuccess takes a removed execution out of the job's newest successes, if it is among them. The success before
// it takes its place, if the limited search finds that success.
func (e *entry) unlistSuccess(job *jobState, one ledgerRecord) error {
	i := slices.Index(job.state.NewestSuccesses, one.exec)
	if i < 0 {
		return nil
	}
	job.state.NewestSuccesses = slices.Delete(slices.Clone(job.state.NewestSuccesses), i, i+1)
	key, err := e.searchPreviousSuccess(job, &store.Execution{Generation: one.x.Generation, Target: one.x.Target}, one.exec)
	if err != nil || key == NoPreviousSuccess || key == one.exec {
		return err
	}
	x, err := e.tx.Execution(job.id, key)
	if err == nil && IsSuccessOf(x, one.x.Generation, one.x.Target) {
		e.noteSuccess(job, key)
	}
	return err
}

// unlistRemovedSuccesses takes the keys without a record out of the newest successes of a job that comes back.
// Retention spares those successes only while their job exists.
func (e *entry) unlistRemovedSuccesses(job *jobState) error {
	if !e.follows(comebackUnlistsRemovedSuccesses) {
		return nil
	}
	for _, exec := range job.state.NewestSuccesses {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x != nil {
			continue
		}
		removed := &store.Execution{Generation: job.record.Generation, Target: boundNodeOf(exec)}
		if err := e.unlistSuccess(job, ledgerRecord{exec: exec, x: removed}); err != nil {
			return err
		}
	}
	return nil
}

// setPreviousSuccess stores in x where its handler finds the job's previous successful run. It does so only
// at the first assignment, so that all attempts get the same answer.
func (e *entry) setPreviousSuccess(job *jobState, exec string, x *store.Execution) (err error) {
	assignedBefore := wasAttempted(x) || x.PreviousSuccessUpTo != ""
	if e.follows(redrivenFindsPreviousSuccess) {
		assignedBefore = store.HasStarted(x) || x.PreviousSuccessUpTo != ""
	}
	if assignedBefore || !e.follows(previousSuccessIsFixed) {
		return nil
	}
	if g, err := e.scheduleOfGroup(job, x); g != nil || err != nil || store.IsGroupRun(x) {
		x.PreviousSuccessUpTo = cmp.Or(newestSuccessOn(g.GetState(), x.Target), NoPreviousSuccess)
		if !store.IsGroupRun(x) && e.follows(successStaysWithItsSchedule) {
			x.ScheduleCreatedAt = g.GetCreatedAt()
		}
		if e.belongsToFormer(g, exec, x) {
			x.PreviousSuccessUpTo = NoPreviousSuccess
		}
		return err
	}
	x.PreviousSuccessUpTo, err = e.locatePreviousSuccess(job, x)
	if x.PreviousSuccessUpTo == NoPreviousSuccess {
		x.PreviousSuccessUpTo = cmp.Or(StandInSuccess(job.state, x.Origin, x.Target), NoPreviousSuccess)
	}
	return err
}

// StandInSuccess returns the key of the success that an execution gets if none was due before it, "" for
// none. A backfill gets none, because later runs have not done the work of its due time.
func StandInSuccess(st *store.Schedule, origin store.Origin, boundNode string) string {
	if !st.GetSuccessRemoved() || origin == store.Origin_ORIGIN_BACKFILL {
		return ""
	}
	return newestSuccessOn(st, boundNode)
}

// newestSuccessOn returns the key of the newest success for a node or anyNode, "" if there is none.
func newestSuccessOn(st *store.Schedule, boundNode string) string {
	return store.SuccessOn(st.GetNewestSuccesses(), boundNode)
}

// forgetRemovedSuccess has a redriven execution look for its previous success again, if retention has
// removed the one of its earlier attempts.
func (e *entry) forgetRemovedSuccess(job *jobState, x *store.Execution) error {
	if !hasPreviousSuccessKey(x) || !e.follows(redriveForgetsRemovedSuccess) {
		return nil
	}
	old, err := e.tx.Execution(job.id, x.PreviousSuccessUpTo)
	if err == nil && (old == nil || old.OutputShed) {
		x.PreviousSuccessUpTo = ""
		job.state.SuccessRemoved = true
	}
	return err
}

// locatePreviousSuccess returns the ledger key from which a backward search finds the job's newest success
// that was due before x, or NoPreviousSuccess. Usually that is the key of the success itself.
func (e *entry) locatePreviousSuccess(job *jobState, x *store.Execution) (string, error) {
	if job.state.LastSuccess == never {
		return NoPreviousSuccess, nil
	}
	keyAtDue := store.KeyFloor(x.Due) // keys sort by due time, so lower ones were due before x
	if x.TriggerTime > x.Due && e.follows(triggerLooksBackFromItsTime) {
		keyAtDue = store.KeyFloor(x.TriggerTime)
	}
	for _, newest := range job.state.NewestSuccesses {
		if sameNode := boundNodeOf(newest) == x.Target; sameNode && newest < keyAtDue {
			return newest, nil
		}
	}
	return e.searchPreviousSuccess(job, x, keyAtDue) // for example, x is a backfill of an older due time
}

// searchPreviousSuccess reads the job's ledger backward, below the key before, and returns the key of the
// first success, or NoPreviousSuccess. A log entry may read only lookBackMax records. At that limit it returns
// the key that it has reached, and the node that runs x searches on from there.
func (e *entry) searchPreviousSuccess(job *jobState, x *store.Execution, before string) (string, error) {
	if e.lookedBack >= lookBackMax || isOnStandby(x) { // the items before one on standby have not ended either
		return before, nil
	}
	stoppedAt := NoPreviousSuccess
	limit := lookBackMax
	if x.Origin == store.Origin_ORIGIN_TRIGGER && e.follows(triggerLooksBackLess) {
		limit = min(limit, e.lookedBack+triggerLookBack)
		defer func() { e.lookedBack = limit }()
	}
	err := e.tx.ExecutionsBefore(job.id, before, func(exec string, old *store.Execution) (bool, error) {
		e.lookedBack++
		if IsSuccessOf(old, x.Generation, x.Target) || e.lookedBack >= limit {
			stoppedAt = exec
			return false, nil
		}
		return true, nil
	})
	return stoppedAt, err
}

// IsSuccessOf reports whether an execution is a success of a generation of its job, on a node if
// boundNode is not empty.
func IsSuccessOf(x *store.Execution, generation uint64, boundNode string) bool {
	return x.Status == store.Status_STATUS_SUCCEEDED && x.Generation == generation && x.Target == boundNode
}

// neededAsPreviousSuccess reports whether retention has to keep a record, because a later execution can ask
// for it: it is the newest success, or an unfinished execution refers to it.
func (e *entry) neededAsPreviousSuccess(job *jobState, exec string) bool {
	mayBeNeededInQueue := exec <= job.state.QueuedSuccessUpTo // see countQueuedRetry
	return job.exists() && (mayBeNeededInQueue || e.m.successPins[ledgerKey{job.id, exec}] > 0 || slices.Contains(store.LastingSuccesses(job.state), exec))
}

// pinPreviousSuccess counts exec, once, among the executions whose handlers may ask for the successful run
// successKey. Retention keeps that run's record while the count is above 0.
func (e *entry) pinPreviousSuccess(job *jobState, exec, successKey string) error {
	if counted, err := e.hasSuccessPin(job, exec); err != nil || counted {
		return err
	}
	addToCount(e, e.m.successPins, ledgerKey{job.id, successKey}, +1)
	return nil
}

// hasSuccessPin reports whether exec keeps retention from removing its job's previous success. Its entry
// in the active index records that, so pin or unpin before changing that entry.
func (e *entry) hasSuccessPin(job *jobState, exec string) (bool, error) {
	indexed, err := e.listingOf(job, exec)
	return indexed.GetPreviousSuccessUpTo() != "", err
}

// unpinPreviousSuccess notes that exec no longer needs the record successKey, so retention may remove that
// once nothing else needs it.
func (e *entry) unpinPreviousSuccess(job *jobState, exec, successKey string) error {
	if counted, err := e.hasSuccessPin(job, exec); err != nil || !counted {
		return err
	}
	addToCount(e, e.m.successPins, ledgerKey{job.id, successKey}, -1)
	if e.neededAsPreviousSuccess(job, successKey) {
		return nil
	}
	if job.state.KeptForGroups > 0 { // a needless scan would pass all of these
		if x, err := e.tx.Execution(job.id, successKey); err != nil || x.GetKeptForGroup() || x.GetInEndedTriggers() {
			return err
		}
	}
	job.revisitInRetention(successKey)
	return nil
}

// hasPreviousSuccessKey reports whether x has a ledger key at which to look for its job's previous
// success. It has none before its first assignment, or if there is no such success.
func hasPreviousSuccessKey(x *store.Execution) bool {
	return x.PreviousSuccessUpTo != "" && x.PreviousSuccessUpTo != NoPreviousSuccess
}
