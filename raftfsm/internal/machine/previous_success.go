package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A handler can ask for the previous success of its job: the newest one that was due before its own due
// time. The first assignment fixes it, so that all attempts get the same. For a job that runs on every
// node, the successes on the same node count.

// lookBackMax limits how many records an entry reads to find previous successes. Where it stops,
// Execution.PreviousSuccessUpTo says where the node of the attempt continues.
const lookBackMax = 1_000

// noPrevious is lower than every execution key: there is no previous success.
const noPrevious = "0"

// noteSuccess remembers exec as the job's newest success, unless one with a later due time is known. From
// feature level 4 on, the handlers of later runs can ask for it.
//
// An execution can be bound to one node. So NewestSuccesses has one ledger key for each such node, and one
// for executions that any node may run. Keys of removed nodes are dropped.
func (e *entry) noteSuccess(job *jobState, exec string) {
	if e.belowLevel(command.Level4) || !job.exists() {
		return
	}
	boundNode := boundNodeOf(exec)
	kept := make([]string, 0, len(job.state.NewestSuccesses)+1)
	for _, old := range job.state.NewestSuccesses {
		node := boundNodeOf(old)
		sameNode, nodeRemoved := node == boundNode, node != "" && e.m.sessions[node] == nil
		switch {
		case sameNode && old > exec: // keys sort by due time, so the list has a newer success
			return
		case sameNode, nodeRemoved:
			job.revisitInRetention(old) // it leaves the list, so retention may remove it
		default:
			kept = append(kept, old)
		}
	}
	kept = append(kept, exec)
	job.state.NewestSuccesses = kept
}

// setPreviousSuccess prepares for x's handler to ask for the job's newest success that was due before x. It
// stores that success's ledger key in x.PreviousSuccessUpTo, or noPrevious if there is none. It does so
// once, so that all attempts get the same answer.
//
// A log entry may read only a limited number of records. If they do not include the success, the field
// says where reading stopped. The node that runs x searches backward from there.
func (e *entry) setPreviousSuccess(job *jobState, exec string, x *store.Execution) (err error) {
	assignedBefore := x.Attempts > 0 || x.PreviousSuccessUpTo != ""
	if assignedBefore || e.belowLevel(command.Level4) { // older releases do not know the field
		return nil
	}
	if job.state.LastSuccess == 0 {
		x.PreviousSuccessUpTo = noPrevious
		return nil
	}
	// Ledger keys sort by due time: those below keyAtDue were due before x.
	keyAtDue := store.KeyFloor(x.Due)
	// Try the newest success first, to save a search. A job that runs on every node has one per node.
	for _, newest := range job.state.NewestSuccesses {
		if boundNodeOf(newest) == x.Target && newest < keyAtDue {
			x.PreviousSuccessUpTo = newest
			return nil
		}
	}
	x.PreviousSuccessUpTo, err = e.searchPreviousSuccess(job, x, keyAtDue)
	return err
}

// searchPreviousSuccess looks for the job's previous successful run, which the handler of x may ask for. It
// reads the job's history backward, below the key before. It returns the key of the first success that it
// finds, or noPrevious if there is none. One log entry may read only lookBackMax records for this. At that
// limit it returns the key that it has reached, and the node that runs x searches on from there.
func (e *entry) searchPreviousSuccess(job *jobState, x *store.Execution, before string) (string, error) {
	mayReadMore := func() bool { return e.lookedBack < lookBackMax }
	if !mayReadMore() {
		return before, nil
	}
	stoppedAt, found := before, false
	err := e.tx.ExecutionsBefore(job.id, before, func(exec string, old *store.Execution) (bool, error) {
		e.lookedBack++
		stoppedAt, found = exec, IsSuccessOf(old, x.Generation, x.Target)
		return !found && mayReadMore(), nil
	})
	if searchedAll := !found && mayReadMore(); searchedAll {
		return noPrevious, err
	}
	return stoppedAt, err
}

// IsSuccessOf reports whether an execution is a success of a generation of its job, on a node if
// boundNode is not empty.
func IsSuccessOf(x *store.Execution, generation uint64, boundNode string) bool {
	return x.Status == store.Status_STATUS_SUCCEEDED && x.Generation == generation && x.Target == boundNode
}

// ledgerKey names a record of a ledger.
type ledgerKey struct{ job, exec string }

// neededAsPreviousSuccess reports whether retention has to keep a record, because a later execution can ask
// for it: it is the newest success, or an unfinished execution refers to it.
func (e *entry) neededAsPreviousSuccess(job *jobState, exec string) bool {
	return job.exists() && (e.m.successPins[ledgerKey{job.id, exec}] > 0 || slices.Contains(job.state.NewestSuccesses, exec))
}

// pinPreviousSuccess keeps retention from removing successKey, the record of the job's previous success,
// because the handler of exec may ask for it. successPins counts the executions that need the record.
// The caller then stores successKey in exec's index entry, so a second call does not count exec again.
func (e *entry) pinPreviousSuccess(job *jobState, exec, successKey string) error {
	if pinned, err := e.hasPinnedSuccess(job, exec); err != nil || pinned {
		return err
	}
	e.m.successPins[ledgerKey{job.id, successKey}]++
	return nil
}

// unpinPreviousSuccess notes that exec no longer needs the record successKey. Retention may remove that
// once nothing else needs it.
func (e *entry) unpinPreviousSuccess(job *jobState, exec, successKey string) error {
	if pinned, err := e.hasPinnedSuccess(job, exec); err != nil || !pinned {
		return err
	}
	success := ledgerKey{job.id, successKey}
	if e.m.successPins[success]--; e.m.successPins[success] == 0 {
		delete(e.m.successPins, success)
	}
	if !e.neededAsPreviousSuccess(job, successKey) {
		job.revisitInRetention(successKey)
	}
	return nil
}

// hasPinnedSuccess reports whether an execution's entry in the active index names a previous success,
// which it then protects from retention.
func (e *entry) hasPinnedSuccess(job *jobState, exec string) (bool, error) {
	a, err := e.tx.ActiveRecord(job.id, exec)
	return a.GetPreviousSuccessUpTo() != "", err
}

// hasPreviousSuccessKey reports whether x has a ledger key at which to look for its job's previous
// success. It has none before its first assignment, or if there is no such success.
func hasPreviousSuccessKey(x *store.Execution) bool {
	return x.PreviousSuccessUpTo != "" && x.PreviousSuccessUpTo != noPrevious
}
