package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/missing"
	"github.com/chronos-go/chronos/store"
)

// failureList is a list of executions of all jobs that ended without success. It comes from the index of
// failures, so it costs the same however long the ledger is.
type failureList struct {
	Source
	Query
	size int // of a page
	// The next page begins with the last execution that is due before this time, or that is due then and
	// has a lower ID.
	beforeDue int64
	beforeID  string

	jobs            *selection
	indexIncomplete bool // the index is not complete, so the list has ended early
}

// failures lists the executions of all jobs that ended with one of Query.Failed. While the index is not
// complete, it reads the ledgers of all jobs.
func failures(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		l := &failureList{Source: s, Query: q, size: PageSize, beforeDue: math.MaxInt64, jobs: newSelection(q)}
		if q.Limit > 0 && q.Labels == nil {
			l.size = min(l.size, q.Limit)
		}
		if q.To != math.MaxInt64 {
			l.beforeDue = q.To + 1
		}
		if q.After != "" && q.AfterDue < l.beforeDue {
			l.beforeDue, l.beforeID = q.AfterDue, q.After
		}
		for row, err := range Pages(ctx, s, l.page) {
			if !yield(row, err) || err != nil {
				return
			}
		}
		if !l.indexIncomplete {
			return
		}
		if l.beforeID != "" { // continue where the index has left off
			q.After, q.AfterDue = l.beforeID, l.beforeDue
		}
		ofAllJobs(ctx, s, q)(yield)
	}
}

// page reads the next page from the index of failures. While the index is not complete, it returns
// nothing and sets indexIncomplete: then the ledgers of all jobs are read instead.
func (l *failureList) page(r *store.Reader) (rows []Row, more bool, err error) {
	if i, err := r.FailureIndex(); err != nil || !i.GetComplete() {
		l.indexIncomplete = true
		return nil, false, err
	}
	found, err := l.find(r)
	if err != nil {
		return nil, false, err
	}
	now, bytes, missingFinder := l.Now(), 0, missing.Finder{Reader: r}
	for _, f := range found {
		if bytes >= pageBytes {
			return rows, true, nil
		}
		l.beforeDue, l.beforeID = f.Due, store.JoinID(f.Job, f.Exec)
		if selected, err := l.jobs.has(r, f.Job); err != nil {
			return nil, false, err
		} else if !selected {
			continue
		}
		x, err := r.Execution(f.Job, f.Exec)
		if err == nil && x == nil {
			err = fmt.Errorf("%w: the index of failures has execution %s, and the ledger does not", store.ErrCorrupt, store.JoinID(f.Job, f.Exec))
		}
		if err != nil {
			return nil, false, err
		}
		row, err := newRow(&missingFinder, f.Job, f.Exec, x, now)
		if err != nil {
			return nil, false, err
		}
		rows = append(rows, row)
		bytes += len(x.Output)
	}
	return rows, len(found) == l.size, nil
}

// find returns the entries of the index for the next page: the newest of all statuses.
func (l *failureList) find(r *store.Reader) (found []store.Failure, err error) {
	for _, status := range l.Failed {
		n := 0
		err := r.FailuresReverse(status, l.beforeDue, l.beforeID, func(f store.Failure) bool {
			if f.Due < l.From {
				return false
			}
			found = append(found, f)
			n++
			return n < l.size
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(found, func(a, b store.Failure) int {
		return cmp.Or(cmp.Compare(b.Due, a.Due), cmp.Compare(store.JoinID(b.Job, b.Exec), store.JoinID(a.Job, a.Exec)))
	})
	return found[:min(len(found), l.size)], nil
}
