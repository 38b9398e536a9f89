package machine

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The record of a job's schedule counts how the executions of its newest backfills end. So their
// progress is known without reading each execution, also after retention has removed some.

// backfillsKept is how many backfills of a job are counted. Each makes the record of its schedule
// about a hundred bytes larger.
const backfillsKept = 20

// backfill creates executions for due times of the past, for example those before the job existed.
// Executions that the same backfill has created before are not created again.
func (e *entry) backfill(c *command.Backfill) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if job.live == nil {
		return notFound("job", c.Job), nil
	}
	count := e.openBackfillCount(job, c)
	if count.GetClosed() {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this backfill of job %q was canceled; use another key", c.Job)}, nil
	}
	keys := make([]string, len(c.Due))
	for i, due := range c.Due {
		keys[i] = store.ExecutionKey(due, store.Origin_ORIGIN_BACKFILL, c.Id)
	}
	if err := e.hintMissingKeys(job, c.Due, keys); err != nil {
		return nil, err
	}
	e.expectChanges(len(c.Due))
	n := uint64(0)
	job.deferRemoval = true
	for i, due := range c.Due {
		_, fresh, err := e.createPerNode(job, keys[i], func() *store.Execution {
			return &store.Execution{
				Generation: job.live.Generation, Due: due, ReadyAt: e.now, Origin: store.Origin_ORIGIN_BACKFILL, Backfill: count.GetNumber(),
				HasOverlap: c.HasOverlap, Overlap: c.Overlap, Actor: e.cmd.Actor, Note: e.cmd.Note,
			}
		}, nil)
		if err != nil {
			return nil, err
		}
		n += fresh
	}
	if count != nil {
		job.noteCreated(count, c.Due, n)
	}
	return &command.Result{Count: n, Changed: n > 0}, e.saveJob(job)
}

// openBackfillCount returns the record that counts the executions of a backfill, and creates it if
// needed. It returns nil if the backfill is not counted.
func (e *entry) openBackfillCount(job *jobState, c *command.Backfill) *store.BackfillCount {
	if !c.Counted || len(c.Due) == 0 || e.belowLevel(command.Level4) {
		return nil
	}
	if count := job.backfillCount(c.Id); count != nil {
		return count
	}
	count := &store.BackfillCount{Number: e.nextToken(), Id: c.Id, At: e.now, Actor: e.cmd.Actor, First: c.Due[0], Last: c.Due[0]}
	job.state.Backfills = append(job.state.Backfills, count)
	return count
}

func (job *jobState) backfillCount(id string) *store.BackfillCount {
	for _, count := range job.state.Backfills {
		if count.Id == id {
			return count
		}
	}
	return nil
}

// noteCreated adds new executions to the count of their backfill. It removes the count of a
// backfill that has created none. If there are more than backfillsKept, it removes the oldest of a
// complete backfill, or else the oldest.
func (job *jobState) noteCreated(count *store.BackfillCount, due []int64, n uint64) {
	count.Created += n
	count.First, count.Last = min(count.First, slices.Min(due)), max(count.Last, slices.Max(due))
	remove := -1
	switch {
	case count.Created == 0:
		remove = slices.Index(job.state.Backfills, count)
	case len(job.state.Backfills) > backfillsKept:
		isComplete := func(c *store.BackfillCount) bool { return store.UnfinishedOf(c) == 0 }
		remove = max(0, slices.IndexFunc(job.state.Backfills[:backfillsKept], isComplete))
	}
	if remove >= 0 {
		job.state.Backfills = slices.Delete(job.state.Backfills, remove, remove+1)
	}
}

// outcomeCounter returns the counter of an execution's backfill for the status with which the
// execution ended. It returns nil if no backfill counts the execution.
func (job *jobState) outcomeCounter(x *store.Execution) *uint64 {
	if x.Backfill == 0 {
		return nil
	}
	i := slices.IndexFunc(job.state.Backfills, func(c *store.BackfillCount) bool { return c.Number == x.Backfill })
	switch {
	case i < 0:
		return nil
	case x.Status == store.Status_STATUS_SUCCEEDED:
		return &job.state.Backfills[i].Succeeded
	case failed(x.Status):
		return &job.state.Backfills[i].Failed
	case canRunAgain(x.Status):
		return &job.state.Backfills[i].Canceled
	}
	return &job.state.Backfills[i].Skipped
}

// cancelBackfill cancels the next executions of a backfill, as many as one entry may, and keeps
// the backfill from creating others.
func (e *entry) cancelBackfill(c *command.CancelBackfill) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if job.live == nil {
		return notFound("job", c.Job), nil
	}
	count := job.backfillCount(c.Id)
	if count == nil {
		return notFound("backfill", c.Id), nil
	}
	count.Closed = true
	found, next, err := e.listBackfilled(job, count, c.From)
	if err != nil {
		return nil, err
	}
	res := &command.Result{Changed: true, Cursor: next}
	var ended *store.Execution // for continueAfterEnd, which does more after one that has a Target
	for _, exec := range found {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return nil, err
		}
		if x.Status != store.Status_STATUS_PENDING || x.Cancel || x.Attempts > 0 && !c.Started {
			continue
		}
		if x.Wait == store.Wait_WAIT_ASSIGNED {
			err = e.requestCancel(job, exec, x, store.Reason_REASON_REQUEST)
		} else {
			err = e.endWithoutFollowUp(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REQUEST)
			if ended == nil || x.Target != "" {
				ended = x
			}
		}
		if err != nil {
			return nil, err
		}
		res.Count++
	}
	if ended != nil { // once for all, because it reads the whole buffer
		if err := e.continueAfterEnd(job, ended); err != nil {
			return nil, err
		}
	}
	return res, e.saveJob(job)
}

// listBackfilled lists the keys of unfinished executions of a backfill, beginning at from. It
// stops where the entry reaches a limit. next is the key at which the next command continues, ""
// if there are no more.
func (e *entry) listBackfilled(job *jobState, count *store.BackfillCount, from string) (found []string, next string, err error) {
	if store.UnfinishedOf(count) == 0 {
		return nil, "", nil
	}
	read := 0
	err = e.tx.Executions(job.id, max(from, store.KeyFloor(count.First)), func(exec string, x *store.Execution) (bool, error) {
		if due, _ := store.KeyDue(exec); due > count.Last {
			return false, nil
		}
		wanted := x.Backfill == count.Number && x.Status == store.Status_STATUS_PENDING
		if read++; read > indexReadMax || len(found) == command.SweepMax || wanted && !e.touchIfFits(x) {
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
		return nil
	}
	keys = slices.Sorted(slices.Values(keys))
	exists, end := make(map[string]bool), "" // end is the first key that was not read; "": all were
	err := e.tx.ExecutionKeys(job.id, keys[0], func(exec string) bool {
		if exec > keys[n-1] || len(exists) == 2*n {
			end = exec
			return false
		}
		exists[exec] = true
		return true
	})
	for _, exec := range keys {
		if err == nil && !exists[exec] && (end == "" || exec < end) {
			err = e.tx.NoExecution(job.id, exec)
		}
	}
	return err
}
