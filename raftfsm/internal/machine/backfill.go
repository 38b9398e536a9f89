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
func (e *entry) backfill(job *jobState, c *command.Backfill) (*command.Result, error) {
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
	// Only for speed: one scan finds which executions do not exist yet, instead of a lookup for each below.
	if err := e.cacheAbsentKeys(job, c.Due, keys); err != nil {
		return nil, err
	}
	e.growEventBuffer(len(c.Due))
	total := uint64(0)
	for i, due := range c.Due {
		newExecution := func() *store.Execution {
			return &store.Execution{
				Generation: job.generation(), Due: due, ReadyAt: e.now, Origin: store.Origin_ORIGIN_BACKFILL, Backfill: progress.GetNumber(),
				HasOverlap: c.HasOverlap, Overlap: c.Overlap, Actor: e.cmd.Actor, Note: e.cmd.Note,
			}
		}
		_, created, err := e.createExecutions(job, keys[i], newExecution, noPayload)
		if err != nil {
			return nil, err
		}
		total += created
	}
	if progress != nil {
		if err := e.saveOrDropBackfillProgress(job, progress, c.Due, total); err != nil {
			return nil, err
		}
	}
	return &command.Result{Count: total, Changed: total > 0}, e.saveJob(job)
}

// openBackfillProgress returns the record that counts how the executions of a backfill end, and creates
// it if needed. It returns nil if the command needs none.
func (e *entry) openBackfillProgress(job *jobState, c *command.Backfill) (*store.BackfillCount, error) {
	if !c.Counted || len(c.Due) == 0 || !e.follows(backfillsAreCounted) {
		return nil, nil
	}
	if progress, err := e.backfillProgress(job, c.Id); progress != nil || err != nil {
		return progress, err
	}
	progress := &store.BackfillCount{Number: e.nextSequence(), Id: c.Id, At: e.now, Actor: e.cmd.Actor, First: c.Due[0], Last: c.Due[0]}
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

// saveOrDropBackfillProgress records that one command of a backfill has created so many executions. A job
// keeps only a few progress records, so a new one may push out an old one, but not if it is empty.
func (e *entry) saveOrDropBackfillProgress(job *jobState, progress *store.BackfillCount, due []int64, created uint64) error {
	isNew := progress.Created == 0
	if isNew && created == 0 {
		return e.tx.DeleteBackfill(job.id, progress.Number)
	}
	if err := e.addToBackfillProgress(job, progress.Number, due, created); err != nil {
		return err
	}
	if isNew {
		return e.dropExcessBackfill(job)
	}
	return nil
}

// addToBackfillProgress counts new executions in the progress record of a backfill, and widens its time
// range to cover their due times.
func (e *entry) addToBackfillProgress(job *jobState, backfillNumber uint64, due []int64, created uint64) error {
	progress, err := e.tx.Backfill(job.id, backfillNumber) // read afresh: each execution that ends changes it
	if err != nil {
		return err
	}
	progress.Created += created
	progress.First = min(progress.First, slices.Min(due))
	progress.Last = max(progress.Last, slices.Max(due))
	return e.tx.PutBackfill(job.id, progress)
}

// dropExcessBackfill drops a progress record if a job has more than backfillsKept: the oldest of a
// complete backfill, or else the oldest.
func (e *entry) dropExcessBackfill(job *jobState) error {
	all, err := e.tx.Backfills(job.id)
	if err != nil || len(all) <= backfillsKept {
		return err
	}
	isComplete := func(c *store.BackfillCount) bool { return store.UnfinishedOf(c) == 0 }
	allButNewest := all[:backfillsKept] // all is sorted oldest first, and has one too many
	if i := slices.IndexFunc(allButNewest, isComplete); i >= 0 {
		return e.tx.DeleteBackfill(job.id, all[i].Number)
	}
	return e.tx.DeleteBackfill(job.id, all[0].Number)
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
func (e *entry) cancelBackfill(job *jobState, c *command.CancelBackfill) (*command.Result, error) {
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

// cancelBackfilled cancels executions of a backfill (runs for past due times), and returns how many it has
// canceled. One that is on no node ends at once. For any other, its node is asked to stop it. Unless
// alsoStarted is set, executions that have had an attempt are left to finish.
func (e *entry) cancelBackfilled(job *jobState, keys []string, alsoStarted bool) (canceled uint64, err error) {
	anyEnded := false
	anyBoundToNode := false
	for _, exec := range keys {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return 0, err
		}
		endedOrCanceled := x.Status != store.Status_STATUS_PENDING || cancelRequested(x)
		mayFinish := wasAttempted(x) && !alsoStarted
		if endedOrCanceled || mayFinish {
			continue
		}
		x.CanceledBy = e.actorForExecution()
		if x.Wait == onNode {
			err = e.requestCancel(job, exec, x, store.Reason_REASON_REQUEST)
		} else {
			err = e.endWithoutStartingNext(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REQUEST)
			anyEnded = true
			anyBoundToNode = anyBoundToNode || boundToNode(x)
		}
		if err != nil {
			return 0, err
		}
		canceled++
	}
	// Other executions of the job may have waited for those that ended. Start them here and not in the
	// loop, because each call may go through all that wait.
	if anyEnded {
		if err := e.startNextAfterEnd(job, anyBoundToNode); err != nil {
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
		read++
		if read > indexReadMax || len(found) == command.MaxRecordsPerCommand {
			next = exec
			return false, nil
		}
		if x.Backfill != progress.Number || !isUnfinished(x) {
			return true, nil
		}
		if !e.tryReserveBudget(x) {
			next = exec
			return false, nil
		}
		found = append(found, exec)
		return true, nil
	})
	return found, next, err
}

// A scan of the ledger pays for at least scanMinKeys executions, on average at most scanMaxGap
// apart. Over a longer time, it might pass any number of records that retention has removed.
const (
	scanMinKeys = 16
	scanMaxGap  = uint64(minute)
)

// cacheAbsentKeys speeds up the creation of many executions. One scan of the ledger finds the keys that
// have no record yet, so that the store need not look up each.
func (e *entry) cacheAbsentKeys(job *jobState, due []int64, keys []string) error {
	if job.definition().EveryNode { // its keys will get the names of nodes appended
		return nil
	}
	if !scanBeatsLookups(due) {
		return nil
	}
	keys = slices.Sorted(slices.Values(keys))
	lastKey := keys[len(keys)-1]
	readMax := 2 * len(keys) // a longer scan costs more than it saves
	exists := make(map[string]bool)
	firstUnread := ""
	err := e.tx.ExecutionKeys(job.id, keys[0], func(exec string) bool {
		if exec > lastKey || len(exists) == readMax {
			firstUnread = exec
			return false
		}
		exists[exec] = true
		return true
	})
	if err != nil {
		return err
	}
	for _, exec := range keys {
		scanned := firstUnread == "" || exec < firstUnread
		if scanned && !exists[exec] {
			if err := e.tx.assumeNoExecution(job.id, exec); err != nil {
				return err
			}
		}
	}
	return nil
}

// scanBeatsLookups reports whether due times are so many and so close together that one scan of the
// ledger costs less than a lookup of each.
func scanBeatsLookups(due []int64) bool {
	if len(due) < scanMinKeys {
		return false
	}
	timeRange := uint64(slices.Max(due) - slices.Min(due))
	return timeRange <= uint64(len(due))*scanMaxGap
}
