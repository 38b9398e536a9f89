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

// noteSuccess remembers a success if it was due later than the one known so far. For a job that
// runs on every node, it remembers one for each node, and forgets those of nodes that are gone.
func (e *entry) noteSuccess(s *jobState, exec string) {
	if command.LevelOf(e.applied) < command.Level4 || s.job == nil {
		return
	}
	target := store.KeyTarget(exec)
	kept := make([]string, 0, len(s.st.NewestSuccesses)+1)
	for _, old := range s.st.NewestSuccesses {
		node := store.KeyTarget(old)
		if node == target && old > exec {
			return
		}
		if node != target && (node == "" || e.m.sessions[node] != nil) {
			kept = append(kept, old)
		} else {
			s.lookFrom(old) // retention may remove it now
		}
	}
	kept = append(kept, exec)
	s.st.NewestSuccesses = kept
}

// fixPrevious finds the previous success of an execution at its first assignment, and writes it
// into the execution's record.
func (e *entry) fixPrevious(s *jobState, exec string, x *store.Execution) error {
	if command.LevelOf(e.applied) < command.Level4 || x.Attempts > 0 || x.Previous != "" {
		return nil
	}
	if s.st.LastSuccess == 0 {
		x.Previous = noPrevious
		return nil
	}
	floor := store.KeyFloor(x.Due)
	for _, newest := range s.st.NewestSuccesses {
		if store.KeyTarget(newest) == x.Target && newest < floor {
			x.Previous = newest
			return nil
		}
	}
	return e.lookBack(s, x, floor)
}

// lookBack searches the ledger for the previous success, which is needed if the newest success was
// due later than this execution, for example a backfill. If the entry has read too many records
// already, it notes only how far it came; the node then goes on.
func (e *entry) lookBack(s *jobState, x *store.Execution, floor string) error {
	x.Previous = floor
	if e.lookedBack >= lookBackMax {
		return nil
	}
	found := false
	err := e.tx.ExecutionsBefore(s.id, floor, func(exec string, old *store.Execution) (bool, error) {
		e.lookedBack++
		x.Previous = exec
		found = IsSuccessOf(old, x.Generation, x.Target)
		return !found && e.lookedBack < lookBackMax, nil
	})
	if !found && e.lookedBack < lookBackMax {
		x.Previous = noPrevious
	}
	return err
}

// IsSuccessOf reports whether an execution is a success of a generation of its job, on a node if target is
// not empty.
func IsSuccessOf(x *store.Execution, generation uint64, target string) bool {
	return x.Status == store.Status_STATUS_SUCCEEDED && x.Generation == generation && x.Target == target
}

// ledgerKey names a record of a ledger.
type ledgerKey struct{ job, exec string }

// isNeeded reports whether retention has to keep a record, because a later execution can ask for it: it
// is the newest success, or an unfinished execution refers to it.
func (e *entry) isNeeded(s *jobState, exec string) bool {
	return s.job != nil && (e.m.references[ledgerKey{s.id, exec}] > 0 || slices.Contains(s.st.NewestSuccesses, exec))
}

// refersBack reports whether the previous success of an execution is fixed, and there may be one.
func refersBack(x *store.Execution) bool { return x.Previous != "" && x.Previous != noPrevious }
