package machine

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Each of a job's newest backfills has a record that counts how its executions end. So their
// progress is known without reading each execution, also after retention has removed some.

// backfillsKept is how many backfills of a job are counted.
const backfillsKept = 20

// backfill creates executions for due times of the past, for example those before the job existed.
// Executions that the same backfill has created before are not created again.
func (e *entry) backfill(c *command.Backfill) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() {
		return notFound("job", c.Job), nil
	}
	progress, err := e.openBackfillProgress(job, c) // nil if the progress is not recorded
	if err != nil {
		return nil, err
	}
	if progress.GetClosed() {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this backfill of job %q was canceled; use another key", c.Job)}, nil
	}
	keys := make([]string, len(c.Due))
	for i, due := range c.Due {
		keys[i] = store.ExecutionKey(due, store.Origin_ORIGIN_BACKFILL, c.Id)
	}
	if err := e.hintMissingKeys(job, c.Due, keys); err != nil {
		return nil, err
	}
	e.preallocateChanges(len(c.Due))
	total := uint64(0)
	// The overlap policy may end all other executions before a new one starts. A job with RemoveAfter
	// would then look done, and be removed.
	job.deferRemoval = true
	for i, due := range c.Due {
		_, created, err := e.createPerNode(job, keys[i], func() *store.Execution {
			return &store.Execution{
				Generation: job.live.Generation, Due: due, ReadyAt: e.now, Origin: store.Origin_ORIGIN_BACKFILL, Backfill: progress.GetNumber(),
				HasOverlap: c.HasOverlap, Overlap: c.Overlap, Actor: e.cmd.Actor, Note: e.cmd.Note,
			}
		}, nil)
		if err != nil {
			return nil, err
		}
		total += created
	}
	if progress != nil {
		if err := e.noteCreated(job, progress.Number, c.Due, total); err != nil {
			return nil, err
		}
	}
	return &command.Result{Count: total, Changed: total > 0}, e.saveJob(job)
}

// openBackfillProgress returns the record that counts how the executions of a backfill end, and creates
// it if needed. It returns nil if the command needs none, or if older releases in the cluster do not
// know such records.
func (e *entry) openBackfillProgress(job *jobState, c *command.Backfill) (*store.BackfillCount, error) {
	if !c.Counted || len(c.Due) == 0 || e.belowLevel(command.Level4) {
		return nil, nil
	}
	if progress, err := e.backfillProgress(job, c.Id); progress != nil || err != nil {
		return progress, err
	}
	progress := &store.BackfillCount{Number: e.nextToken(), Id: c.Id, At: e.now, Actor: e.cmd.Actor, First: c.Due[0], Last: c.Due[0]}
	return progress, e.tx.PutBackfill(job.id, progress)
}

// backfillProgress returns the record that counts how the executions of a backfill end, nil if there is
// none.
func (e *entry) backfillProgress(job *jobState, id string) (*store.BackfillCount, error) {
	all, err := e.tx.Backfills(job.id)
	i := slices.IndexFunc(all, func(c *store.BackfillCount) bool { return c.Id == id })
	if err != nil || i < 0 {
		return nil, err
	}
	return all[i], nil
}

// noteCreated adds n new executions to the progress record of their backfill, and drops a record that
// is still empty. It reads the record again, because the overlap policy may have ended some of them.
func (e *entry) noteCreated(job *jobState, number uint64, due []int64, n uint64) error {
	progress, err := e.tx.Backfill(job.id, number)
	if err != nil {
		return err
	}
	isNew := progress.Created == 0
	if isNew && n == 0 {
		return e.tx.DeleteBackfill(job.id, number)
	}
	progress.Created += n
	progress.First, progress.Last = min(progress.First, slices.Min(due)), max(progress.Last, slices.Max(due))
	if err := e.tx.PutBackfill(job.id, progress); err != nil || !isNew {
		return err
	}
	return e.limitBackfills(job)
}

// limitBackfills drops a progress record if a job has more than backfillsKept: the oldest of a
// complete backfill, or else the oldest.
func (e *entry) limitBackfills(job *jobState) error {
	all, err := e.tx.Backfills(job.id)
	if err != nil || len(all) <= backfillsKept {
		return err
	}
	isComplete := func(c *store.BackfillCount) bool { return store.UnfinishedOf(c) == 0 }
	oldest := max(0, slices.IndexFunc(all[:backfillsKept], isComplete))
	return e.tx.DeleteBackfill(job.id, all[oldest].Number)
}

// forgetBackfills removes the progress records of a deleted job.
func (e *entry) forgetBackfills(job *jobState) error {
	all, err := e.tx.Backfills(job.id)
	if err != nil {
		return err
	}
	for _, progress := range all {
		if err := e.tx.DeleteBackfill(job.id, progress.Number); err != nil {
			return err
		}
	}
	return nil
}

// countInBackfill counts how an execution has ended in the progress of its backfill, if it has one.
// change is +1, or -1 to take that back.
func (e *entry) countInBackfill(job *jobState, x *store.Execution, change int64) error {
	if x.Backfill == 0 {
		return nil
	}
	progress, err := e.tx.Backfill(job.id, x.Backfill)
	if err != nil || progress == nil { // nil: newer backfills have replaced it
		return err
	}
	counter := &progress.Skipped
	switch {
	case x.Status == store.Status_STATUS_SUCCEEDED:
		counter = &progress.Succeeded
	case failed(x.Status):
		counter = &progress.Failed
	case canRunAgain(x.Status): // canceled or terminated
		counter = &progress.Canceled
	}
	*counter = uint64(int64(*counter) + change)
	return e.tx.PutBackfill(job.id, progress)
}

// cancelBackfill cancels the next executions of a backfill, as many as one entry may, and keeps the
// backfill from creating others. Result.Count is how many it has canceled, and Result.Cursor where the
// next command continues.
func (e *entry) cancelBackfill(c *command.CancelBackfill) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() {
		return notFound("job", c.Job), nil
	}
	progress, err := e.backfillProgress(job, c.Id)
	if err != nil {
		return nil, err
	}
	if progress == nil {
		return notFound("backfill", c.Id), nil
	}
	progress.Closed = true
	if err := e.tx.PutBackfill(job.id, progress); err != nil {
		return nil, err
	}
	found, next, err := e.listBackfilled(job, progress, c.From)
	if err != nil {
		return nil, err
	}
	canceled, err := e.cancelBackfilled(job, found, c.Started)
	if err != nil {
		return nil, err
	}
	return &command.Result{Changed: true, Cursor: next, Count: canceled}, e.saveJob(job)
}

// cancelBackfilled cancels the executions with the given keys, and returns how many these were.
func (e *entry) cancelBackfilled(job *jobState, keys []string, alsoStarted bool) (canceled uint64, err error) {
	// Buffered executions may start after these ends. continueAfterEnd sees to that, and needs one of
	// the ended executions. One that is bound to a node is preferred: it frees that node even while the
	// job is active on others.
	var ended *store.Execution
	for _, exec := range keys {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return 0, err
		}
		endedOrCanceled := x.Status != store.Status_STATUS_PENDING || x.Cancel
		mayFinish := x.Attempts > 0 && !alsoStarted
		if endedOrCanceled || mayFinish {
			continue
		}
		if x.Wait == store.Wait_WAIT_ASSIGNED {
			err = e.requestCancel(job, exec, x, store.Reason_REASON_REQUEST)
		} else {
			err = e.endWithoutFollowUp(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REQUEST)
			if ended == nil || boundToNode(x) {
				ended = x
			}
		}
		if err != nil {
			return 0, err
		}
		canceled++
	}
	if ended != nil { // once for all, because it reads the whole buffer
		if err := e.continueAfterEnd(job, ended); err != nil {
			return 0, err
		}
	}
	return canceled, nil
}

// listBackfilled lists the keys of unfinished executions of a backfill, beginning at from. It
// stops where the entry reaches a limit. next is the key at which the next command continues, ""
// if there are no more.
func (e *entry) listBackfilled(job *jobState, progress *store.BackfillCount, from string) (found []string, next string, err error) {
	if store.UnfinishedOf(progress) == 0 {
		return nil, "", nil
	}
	read := 0
	err = e.tx.Executions(job.id, max(from, store.KeyFloor(progress.First)), func(exec string, x *store.Execution) (bool, error) {
		if due, _ := store.KeyDue(exec); due > progress.Last {
			return false, nil
		}
		wanted := x.Backfill == progress.Number && x.Status == store.Status_STATUS_PENDING
		read++
		commandIsFull := read > indexReadMax || len(found) == command.MaxEndedPerCommand
		if commandIsFull || wanted && !e.countWorkIfFits(x) {
			next = exec
			return false, nil
		}
		if wanted {
			found = append(found, exec)
		}
		return true, nil
	})
	return found, next, err
}

// For many executions, one walk over the ledger costs less than a lookup of each in all tables.
// hintMissingKeys walks if there are at least walkMin of them, on average at most walkSpan apart. Over
// a longer time, the walk might pass any number of records that retention has removed.
const (
	walkMin  = 16
	walkSpan = uint64(minute)
)

// hintMissingKeys only saves time. It finds in one walk over the ledger which of many keys have no
// record, and tells the store (NoExecution), which then does not look up each. It gives up if many
// other records lie between the keys.
func (e *entry) hintMissingKeys(job *jobState, due []int64, keys []string) error {
	n := len(keys)
	if n < walkMin || job.live.Definition.EveryNode || uint64(slices.Max(due)-slices.Min(due)) > uint64(n)*walkSpan {
		return nil // the keys are too few or too far apart, or will get the names of nodes appended
	}
	keys = slices.Sorted(slices.Values(keys))
	exists, firstUnread := make(map[string]bool), "" // "": the walk reached the end of the ledger
	err := e.tx.ExecutionKeys(job.id, keys[0], func(exec string) bool {
		if exec > keys[n-1] || len(exists) == 2*n { // past the last key, or the walk no longer pays
			firstUnread = exec
			return false
		}
		exists[exec] = true
		return true
	})
	for _, exec := range keys {
		if err == nil && !exists[exec] && (firstUnread == "" || exec < firstUnread) {
			err = e.tx.NoExecution(job.id, exec)
		}
	}
	return err
}
