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
// Execution.previous says from where on the node of the attempt looks by itself.
const lookBackMax = 1_000

// noPrevious is lower than every execution key: there is no previous success.
const noPrevious = "0"

// noteSuccess records exec in NewestSuccesses, unless a success with a later due time is there. From that
// list, handlers get their previous success (from feature level 4 on). It has one ledger key per target
// node, and one for executions without a target. Keys of removed nodes are dropped.
func (e *entry) noteSuccess(job *jobState, exec string) {
	if e.belowLevel(command.Level4) || !job.exists() {
		return
	}
	boundNode := store.KeyTarget(exec)
	kept := make([]string, 0, len(job.state.NewestSuccesses)+1)
	for _, old := range job.state.NewestSuccesses {
		node := store.KeyTarget(old)
		if node == boundNode && old > exec { // keys sort by due time
			return
		}
		nodeExists := node == "" || e.m.sessions[node] != nil
		if node != boundNode && nodeExists {
			kept = append(kept, old)
		} else {
			job.revisitInRetention(old) // retention may remove it now
		}
	}
	kept = append(kept, exec)
	job.state.NewestSuccesses = kept
}

// setPreviousSuccess sets x.Previous to the job's newest success that was due before x, which a
// handler can ask for. It does so only at the first assignment, so that all attempts get the same.
// Releases below feature level 4 do not know the field.
func (e *entry) setPreviousSuccess(job *jobState, exec string, x *store.Execution) error {
	if e.belowLevel(command.Level4) || x.Attempts > 0 || x.PreviousSuccessUpTo != "" {
		return nil
	}
	if job.state.LastSuccess == 0 {
		x.PreviousSuccessUpTo = noPrevious
		return nil
	}
	// Ledger keys sort by due time: those below floor were due before x.
	floor := store.KeyFloor(x.Due)
	// Try the newest success first, to save a search. A job that runs on every node has one per node.
	for _, newest := range job.state.NewestSuccesses {
		if store.KeyTarget(newest) == x.Target && newest < floor {
			x.PreviousSuccessUpTo = newest
			return nil
		}
	}
	return e.searchPreviousSuccess(job, x, floor)
}

// searchPreviousSuccess searches the ledger backwards from the key floor for the previous success,
// and sets x.Previous. This is needed if the newest success was due later, as for a backfill. If
// the log entry has read too many records, x.Previous is where the search stopped, and the node
// continues from there.
func (e *entry) searchPreviousSuccess(job *jobState, x *store.Execution, floor string) error {
	x.PreviousSuccessUpTo = floor
	if e.lookedBack >= lookBackMax {
		return nil
	}
	found := false
	err := e.tx.ExecutionsBefore(job.id, floor, func(exec string, old *store.Execution) (bool, error) {
		e.lookedBack++
		x.PreviousSuccessUpTo = exec
		found = IsSuccessOf(old, x.Generation, x.Target)
		return !found && e.lookedBack < lookBackMax, nil
	})
	if !found && e.lookedBack < lookBackMax {
		x.PreviousSuccessUpTo = noPrevious
	}
	return err
}

// IsSuccessOf reports whether an execution is a success of a generation of its job, on a node if
// boundNode is not empty.
func IsSuccessOf(x *store.Execution, generation uint64, boundNode string) bool {
	return x.Status == store.Status_STATUS_SUCCEEDED && x.Generation == generation && x.Target == boundNode
}

// ledgerKey names a record of a ledger.
type ledgerKey struct{ job, exec string }

// isNeededSuccess reports whether retention has to keep a record, because a later execution can ask
// for it: it is the newest success, or an unfinished execution refers to it.
func (e *entry) isNeededSuccess(job *jobState, exec string) bool {
	return job.exists() && (e.m.references[ledgerKey{job.id, exec}] > 0 || slices.Contains(job.state.NewestSuccesses, exec))
}

// mayHavePreviousSuccess reports whether x.Previous holds a ledger key, at or before which the
// previous success of the job is. It does not before the first assignment, or if there is known to be
// none.
func mayHavePreviousSuccess(x *store.Execution) bool {
	return x.PreviousSuccessUpTo != "" && x.PreviousSuccessUpTo != noPrevious
}
