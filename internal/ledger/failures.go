package ledger

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// failureList is a list of executions of all jobs that ended without success. It comes from the index of
// failures, so it costs the same however long the ledger is.
type failureList struct {
	Source
	Query
	pageSize int
	// The next page begins with the last execution that is due before this time, or that is due then and
	// has a lower ID.
	beforeDue int64
	beforeID  string

	labelFilter     *selection
	indexIncomplete bool // the index is not complete, so the list has ended early
}

// failures lists the executions of all jobs that ended with one of q.Statuses, newest first. It uses the
// index of failures, which feature level 4 has. While that index is incomplete, it falls back to reading the executions
// of every job.
func failures(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		list := &failureList{Source: s, Query: q, pageSize: PageSize, beforeDue: math.MaxInt64, labelFilter: newSelection(q)}
		if q.Limit > 0 && !q.selectsByDetails() {
			list.pageSize = min(list.pageSize, q.Limit)
		}
		// The list goes back in time from q.Due.To or from q.After, where an earlier list ended, whichever is older.
		if q.Due.To != math.MaxInt64 {
			list.beforeDue = q.Due.To + 1
		}
		if q.After != "" && q.AfterDue < list.beforeDue {
			list.beforeDue, list.beforeID = q.AfterDue, q.After
		}
		for row, err := range Pages(ctx, s, list.page) {
			if !yield(row, err) || err != nil {
				return
			}
		}
		if !list.indexIncomplete {
			return
		}
		if list.beforeID != "" { // continue where the index has left off
			q.After, q.AfterDue = list.beforeID, list.beforeDue
		}
		ofAllJobs(ctx, s, q)(yield)
	}
}

// page reads the next page of failed executions from the index of failures, newest first. If the index is
// incomplete, it returns nothing and sets indexIncomplete, so that the caller scans all jobs instead.
func (l *failureList) page(r *store.Reader) (rows []Row, more bool, err error) {
	index, err := r.FailureIndex()
	successor, successorErr := r.QueryIndex() // takes entries away while it is built
	if l.indexIncomplete = !index.GetComplete() || successor != nil; l.indexIncomplete || successorErr != nil {
		return nil, false, cmp.Or(err, successorErr)
	}
	found, err := l.find(r)
	if err != nil {
		return nil, false, err
	}
	now, bytes, missingFinder := l.Now(), 0, MissingFinder{Reader: r}
	for _, failure := range found {
		if bytes >= pageBytes {
			return rows, true, nil
		}
		l.beforeDue, l.beforeID = failure.Due, store.JoinID(failure.Job, failure.Exec) // where the next page continues
		if selected, err := l.labelFilter.matches(r, failure.Job); err != nil {
			return nil, false, err
		} else if !selected {
			continue
		}
		x, err := indexedExecution(r, failure.Job, failure.Exec)
		if err != nil {
			return nil, false, err
		}
		if selected, err := l.selectsRecord(r, failure.Job, failure.Exec, x, now); err != nil {
			return nil, false, err
		} else if !selected {
			continue
		}
		row, err := newRow(&missingFinder, failure.Job, failure.Exec, x, now)
		if err != nil {
			return nil, false, err
		}
		rows = append(rows, row)
		bytes += len(x.Output)
	}
	return rows, len(found) == l.pageSize, nil
}

// find returns the next l.pageSize entries from the index of failures, newest first. The index is split by
// status, such as failed or timed out, so it reads a page of each wanted status and keeps the newest.
func (l *failureList) find(r *store.Reader) (found []store.Failure, err error) {
	for _, status := range l.Statuses.Final {
		n := 0
		err := r.FailuresReverse(status, l.beforeDue, l.beforeID, func(f store.Failure) bool {
			if f.Due < l.Due.From {
				return false
			}
			found = append(found, f)
			n++
			return n < l.pageSize
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(found, func(a, b store.Failure) int {
		return cmp.Or(cmp.Compare(b.Due, a.Due), cmp.Compare(store.JoinID(b.Job, b.Exec), store.JoinID(a.Job, a.Exec)))
	})
	return found[:min(len(found), l.pageSize)], nil
}
