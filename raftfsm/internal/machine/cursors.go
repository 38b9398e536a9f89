package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// An execution continues only from a success of its own group, so the job's newest success does not suffice. A cursor is a
// success whose handler has asked for the previous one (Execution.ContinuedFrom). Each group keeps its newest cursor until the
// age limit, like an item with a key. The executions without a group keep theirs at any age.
//
// Jobs that never ask keep nothing, because many have a group for each item. No level rule is needed: nodes report
// ContinuedFrom only from feature level 10 on.

// isCursorOfGroup reports whether an ended execution stays until the age limit, because its group continues from it.
func isCursorOfGroup(x *store.Execution) bool {
	return x.ContinuedFrom != "" && x.Group != "" && x.Status == store.Status_STATUS_SUCCEEDED
}

// passOnCursor lets an execution that has just succeeded take the place of the one from which it has continued. The caller
// indexes and writes x.
func (e *entry) passOnCursor(job *jobState, exec string, x *store.Execution) error {
	switch {
	case x.Status != store.Status_STATUS_SUCCEEDED:
	case !job.exists() || x.KeptForGroup || store.IsGroupRun(x): // a schedule keeps its own
		x.ContinuedFrom = ""
	case x.Group == "":
		if x.ContinuedFrom != "" || len(job.state.UngroupedSuccesses) > 0 {
			job.state.UngroupedSuccesses = e.withSuccess(job.state.UngroupedSuccesses, exec, job.revisitInRetention)
		}
	case x.ContinuedFrom > exec: // a newer success has stood in, and stays the cursor
		x.ContinuedFrom = ""
	case x.ContinuedFrom > NoPreviousSuccess:
		return e.releaseCursor(job, x.ContinuedFrom)
	}
	return nil
}

// releaseCursor lets Retention.Count apply to the former cursor of a group. It stays in an index by its end, or retention would
// have to pass all newer cursors again to reach it.
func (e *entry) releaseCursor(job *jobState, exec string) error {
	x, err := e.tx.Execution(job.id, exec)
	if err != nil || x == nil || !isCursorOfGroup(x) {
		return err
	}
	e.removedBytes += x.SizeVT()
	if err := e.unindexEndedTrigger(job, exec, x); err != nil {
		return err
	}
	x.ContinuedFrom = ""
	return cmp.Or(e.indexEndedTrigger(job, exec, x), e.tx.PutExecution(job.id, exec, x))
}
