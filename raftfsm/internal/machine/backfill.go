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
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil {
		return notFound("job", c.Job), nil
	}
	count := e.openCount(s, c)
	if count.GetClosed() {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this backfill of job %q was canceled; use another key", c.Job)}, nil
	}
	keys := make([]string, len(c.Due))
	for i, due := range c.Due {
		keys[i] = store.ExecutionKey(due, store.Origin_ORIGIN_BACKFILL, c.Id)
	}
	if err := e.findMissing(s, c.Due, keys); err != nil {
		return nil, err
	}
	n := uint64(0)
	s.keep = true
	for i, due := range c.Due {
		_, fresh, err := e.createPerNode(s, keys[i], func() *store.Execution {
			return &store.Execution{
				Generation: s.job.Generation, Due: due, ReadyAt: e.now, Origin: store.Origin_ORIGIN_BACKFILL, Backfill: count.GetNumber(),
				HasOverlap: c.HasOverlap, Overlap: c.Overlap, Actor: e.cmd.Actor, Note: e.cmd.Note,
			}
		}, nil)
		if err != nil {
			return nil, err
		}
		n += fresh
	}
	if count != nil {
		s.noteCreated(count, c.Due, n)
	}
	return &command.Result{Count: n, Changed: n > 0}, e.saveJob(s)
}

// openCount returns the count of a backfill. It begins one if there is none, and returns nil if
// the backfill is not counted.
func (e *entry) openCount(s *jobState, c *command.Backfill) *store.BackfillCount {
	if !c.Counted || len(c.Due) == 0 || command.LevelOf(e.applied) < command.Level4 {
		return nil
	}
	if count := s.backfillCount(c.Id); count != nil {
		return count
	}
	count := &store.BackfillCount{Number: e.nextToken(), Id: c.Id, At: e.now, Actor: e.cmd.Actor, First: c.Due[0], Last: c.Due[0]}
	s.st.Backfills = append(s.st.Backfills, count)
	return count
}

func (s *jobState) backfillCount(id string) *store.BackfillCount {
	for _, count := range s.st.Backfills {
		if count.Id == id {
			return count
		}
	}
	return nil
}

// noteCreated adds new executions to the count of their backfill. It removes the count of a
// backfill that has created none. If there are more than backfillsKept, it removes the oldest of a
// complete backfill, or else the oldest.
func (s *jobState) noteCreated(count *store.BackfillCount, due []int64, n uint64) {
	count.Created += n
	count.First, count.Last = min(count.First, slices.Min(due)), max(count.Last, slices.Max(due))
	remove := -1
	switch {
	case count.Created == 0:
		remove = slices.Index(s.st.Backfills, count)
	case len(s.st.Backfills) > backfillsKept:
		remove = max(0, slices.IndexFunc(s.st.Backfills[:backfillsKept], func(c *store.BackfillCount) bool { return store.UnfinishedOf(c) == 0 }))
	}
	if remove >= 0 {
		s.st.Backfills = slices.Delete(s.st.Backfills, remove, remove+1)
	}
}

// outcomeCounter returns the number that counts the executions of the same backfill which ended
// like this one. It returns nil if no backfill counts the execution.
func (s *jobState) outcomeCounter(x *store.Execution) *uint64 {
	if x.Backfill == 0 {
		return nil
	}
	i := slices.IndexFunc(s.st.Backfills, func(c *store.BackfillCount) bool { return c.Number == x.Backfill })
	switch {
	case i < 0:
		return nil
	case x.Status == store.Status_STATUS_SUCCEEDED:
		return &s.st.Backfills[i].Succeeded
	case failed(x.Status):
		return &s.st.Backfills[i].Failed
	case canRunAgain(x.Status):
		return &s.st.Backfills[i].Canceled
	}
	return &s.st.Backfills[i].Skipped
}

// cancelBackfill cancels the next executions of a backfill, as many as one entry may, and keeps
// the backfill from creating others.
func (e *entry) cancelBackfill(c *command.CancelBackfill) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil {
		return notFound("job", c.Job), nil
	}
	count := s.backfillCount(c.Id)
	if count == nil {
		return notFound("backfill", c.Id), nil
	}
	count.Closed = true
	found, next, err := e.listBackfilled(s, count, c.From)
	if err != nil {
		return nil, err
	}
	res := &command.Result{Changed: true, Cursor: next}
	var ended *store.Execution // for one node, if there was such a one
	for _, exec := range found {
		x, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return nil, err
		}
		if x.Status != store.Status_STATUS_PENDING || x.Cancel || x.Attempts > 0 && !c.Started {
			continue
		}
		if x.Wait == store.Wait_WAIT_ASSIGNED {
			err = e.requestCancel(s, exec, x, store.Reason_REASON_REQUEST)
		} else {
			err = e.endQuietly(s, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REQUEST)
			if ended == nil || x.Target != "" {
				ended = x
			}
		}
		if err != nil {
			return nil, err
		}
		res.Count++
	}
	if ended != nil { // once, because it looks at all others of the job
		if err := e.continueAfterEnd(s, ended); err != nil {
			return nil, err
		}
	}
	return res, e.saveJob(s)
}

// listBackfilled lists the keys of unfinished executions of a backfill, beginning at from. It
// stops where the entry reaches a limit. next is the key at which the next command continues, ""
// if there are no more.
func (e *entry) listBackfilled(s *jobState, count *store.BackfillCount, from string) (found []string, next string, err error) {
	if store.UnfinishedOf(count) == 0 {
		return nil, "", nil
	}
	read := 0
	err = e.tx.Executions(s.id, max(from, store.KeyFloor(count.First)), func(exec string, x *store.Execution) (bool, error) {
		if due, _ := store.KeyDue(exec); due > count.Last {
			return false, nil
		}
		wanted := x.Backfill == count.Number && x.Status == store.Status_STATUS_PENDING
		if read++; read > indexReadMax || len(found) == command.SweepMax || wanted && !e.withinBounds(x) {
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
// findMissing walks if there are at least walkMin of them, on average at most walkSpan apart. Over
// a longer time, the walk might pass any number of records that retention has removed.
const (
	walkMin  = 16
	walkSpan = uint64(60_000_000_000)
)

// findMissing finds out which of many executions the ledger does not have, and promises that to
// the store, which then does not look up each (NoExecution). It stops early if there are many
// others between them.
func (e *entry) findMissing(s *jobState, due []int64, keys []string) error {
	n := len(keys)
	if n < walkMin || s.job.Definition.EveryNode || uint64(slices.Max(due)-slices.Min(due)) > uint64(n)*walkSpan {
		return nil
	}
	keys = slices.Sorted(slices.Values(keys))
	there, end := make(map[string]bool), "" // end is the first key that was not read; "": all were
	err := e.tx.ExecutionKeys(s.id, keys[0], func(exec string) bool {
		if exec > keys[n-1] || len(there) == 2*n {
			end = exec
			return false
		}
		there[exec] = true
		return true
	})
	for _, exec := range keys {
		if err == nil && !there[exec] && (end == "" || exec < end) {
			err = e.tx.NoExecution(s.id, exec)
		}
	}
	return err
}
