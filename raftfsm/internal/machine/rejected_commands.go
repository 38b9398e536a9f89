package machine

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The state machine rejects a command if a record or its key would exceed the limits of the store.
// Every node comes to the same result, the command changes nothing, and the next one is applied.
// Any other error stops the node. It can mean damage, a disk that fails, or a newer release, so
// other nodes may apply what this one cannot.

// recordTooBig reports whether an error says that a record or key exceeds the limits of the store. All
// nodes get that error alike, so they can undo the step and continue.
func recordTooBig(err error) bool { return errors.Is(err, store.ErrTooBig) }

// savepoint holds an entry as it was before one of its steps.
type savepoint struct {
	entry entry
	eff   command.Effects
	mark  store.Mark
}

func (e *entry) savepoint() savepoint { return savepoint{*e, *e.eff, e.tx.Mark()} }

// undo reverts all changes since a savepoint. It derives what is kept in memory from the state
// again. That is slow, but happens only when a command is rejected.
func (e *entry) undo(to savepoint) error {
	e.undoWritesAndEffects(to)
	return e.rebuildMemoryState()
}

// undoWritesAndEffects sets the transaction, the entry and its effects back to a savepoint. The caller
// has to call rebuildMemoryState.
func (e *entry) undoWritesAndEffects(to savepoint) {
	e.tx.Undo(to.mark)
	*e, *e.eff = to.entry, to.eff
}

// rebuildMemoryState rebuilds the machine's counts and indexes in memory from the transaction. It is
// needed after an undo, which takes back only the writes to the store.
func (e *entry) rebuildMemoryState() error {
	d, err := derive(e.tx)
	if err != nil {
		return err
	}
	d.answers = e.m.answers // the saved replies to recent commands; the undone step has not changed them
	e.m.derived = d
	return nil
}

// carryOutOrReject carries out a command. If a record would become too large by it, the command
// changes nothing, and its answer is that it was rejected.
func (e *entry) carryOutOrReject(c *command.Command) (*command.Result, error) {
	before := e.savepoint()
	defer e.tx.releaseSavepoints()
	res, err := e.carryOut(c)
	if !recordTooBig(err) {
		return res, err
	}
	if undoErr := e.undo(before); undoErr != nil {
		return nil, undoErr
	}
	// Undoing the entry's first command also unsets e.now, which endEntry needs.
	if e.now == 0 {
		e.now = c.Now
	}
	return &command.Result{Code: command.Code_CODE_REJECTED, Text: clip(err.Error(), errorKept)}, nil
}

// postponement is how long an execution waits after it could not be assigned, in
// nanoseconds.
const postponement = minute

// tryOrPostponeIfTooBig carries out a step that takes an execution off its queue. If the records would
// become too large, it moves the execution to the due index instead. So the next ones in the queue
// can start, and a Ready command tries again later.
func (e *entry) tryOrPostponeIfTooBig(w store.WaitingEntry, step func() error) (postponed bool, err error) {
	before := e.savepoint()
	defer e.tx.releaseSavepoints()
	if err = step(); !recordTooBig(err) {
		return false, err
	}
	if undoErr := e.undo(before); undoErr != nil {
		return false, undoErr
	}
	if postponeErr := e.postpone(w); postponeErr != nil {
		return false, fmt.Errorf("execution %s:%s can be neither started (%w) nor postponed: %w", w.Job, w.Exec, err, postponeErr)
	}
	return true, nil
}

// assignOrPostponeIfTooBig gives an execution to a node or queues it. That adds names to its record and index
// keys, which may then exceed the size limits of the store. If so, only this step is undone, and the
// execution tries again later. The command that caused the call, such as the end of a node, still
// takes effect.
func (e *entry) assignOrPostponeIfTooBig(job *jobState, exec string, x *store.Execution) error {
	before, unassigned := e.savepoint(), copyBeforeAssign(job, x)
	err := e.assignOrQueue(job, exec, x)
	if !recordTooBig(err) {
		return err
	}
	if err := e.undoAssignment(job, exec, x, before, unassigned); err != nil {
		return err
	}
	return e.waitUntil(job, exec, x, e.retryTime(x))
}

// undoAssignment reverts a failed assignOrQueue in the store, in job and x, and in the counts in memory.
func (e *entry) undoAssignment(job *jobState, exec string, x *store.Execution, before savepoint, unassigned beforeAssign) error {
	e.undoWritesAndEffects(before)
	unassigned.restore(job, x)
	// After the undo, the index of active executions may list x under the node of its previous attempt.
	// Correct that first, because rebuildMemoryState counts each node's attempts from this index.
	if err := e.putInActiveIndex(job, exec, x); err != nil {
		return err
	}
	return e.rebuildMemoryState()
}

// beforeAssign holds what assignOrQueue may change in its arguments, which a savepoint does not cover.
type beforeAssign struct {
	execution *store.Execution
	active    uint64
	lastNode  string
	buffer    []string
}

// copyBeforeAssign copies all that assignOrQueue may change in job and x, so that it can be undone.
func copyBeforeAssign(job *jobState, x *store.Execution) beforeAssign {
	return beforeAssign{proto.CloneOf(x), job.state.Active, job.state.LastNode, job.state.Buffer}
}

// restore sets job and x back to what copyBeforeAssign has copied.
func (b beforeAssign) restore(job *jobState, x *store.Execution) {
	job.state.Active, job.state.LastNode, job.state.Buffer = b.active, b.lastNode, b.buffer
	proto.Reset(x)
	proto.Merge(x, b.execution)
}

// retryTime returns when to try again to assign an execution, at the latest at its start deadline.
func (e *entry) retryTime(x *store.Execution) int64 {
	if x.DeadlineAt > e.now {
		return min(x.DeadlineAt, e.now+postponement)
	}
	return e.now + postponement
}

// postpone handles a queued execution whose start would make a record too large for the store. It takes
// the execution out of its queue to try again later, or ends it if its start deadline has passed. Both
// only shorten records, so they cannot fail for size.
func (e *entry) postpone(w store.WaitingEntry) error {
	job, x, err := e.loadExecution(w.Job, w.Exec)
	if err != nil {
		return err
	}
	late := e.pastStartDeadline(x)
	if late {
		err = e.endWithoutStartingNext(job, w.Exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	} else if err = e.dequeue(job, w.Exec, x); err == nil {
		at := e.retryTime(x)
		clearQueuePosition(x)
		x.DeadlineAt = 0 // it applies only in a queue
		err = e.waitUntil(job, w.Exec, x, at)
	}
	if err != nil {
		return err
	}
	return e.saveJob(job)
}
