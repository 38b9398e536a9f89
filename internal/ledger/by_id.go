package ledger

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// withID lists the one execution of a query with an ID, if it meets the other conditions, too.
func withID(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	job, exec, _ := store.SplitID(q.ID)
	return Pages(ctx, s, func(r *store.Reader) (rows []Row, more bool, err error) {
		x, err := r.Execution(job, exec)
		if x == nil || (q.Job != "" && q.Job != job) || !q.continuesWith(job, exec, x) {
			return nil, false, err
		}
		if selected, err := newSelection(q).matches(r, job); !selected || err != nil {
			return nil, false, err
		}
		now := s.Now()
		if selected, err := q.selectsRecord(r, job, exec, x, now); !selected {
			return nil, false, err
		}
		row, err := q.newRow(&MissingFinder{Reader: r}, job, exec, x, now)
		return []Row{row}, false, err
	})
}

// among lists the executions of Query.Among that meet the other conditions.
func among(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	position := func(id string) store.Position {
		job, exec, _ := store.SplitID(id)
		due, _ := store.KeyDue(exec)
		return store.PositionOf(due, job, exec)
	}
	ids := slices.SortedFunc(slices.Values(q.Among), func(a, b string) int { return cmp.Compare(position(b), position(a)) })
	ids = slices.Compact(ids)
	return func(yield func(Row, error) bool) {
		for _, id := range ids {
			one := q
			one.ID = id
			if q.selectsID(id) && !yieldAll(withID(ctx, s, one), yield) {
				return
			}
		}
	}
}

// selectsID applies Query.ID and Query.Among.
func (q *Query) selectsID(id string) bool {
	return (q.ID == "" || q.ID == id) && (len(q.Among) == 0 || slices.Contains(q.Among, id))
}

// continuesWith reports whether an execution comes later in a list than Query.After.
func (q *Query) continuesWith(job, exec string, x *store.Execution) bool {
	afterJob, afterExec, continues := store.SplitID(q.After)
	switch {
	case !continues:
		return true
	case afterJob == job:
		return exec < afterExec
	}
	return store.PositionOf(x.Due, job, exec) < store.PositionOf(q.AfterDue, afterJob, afterExec)
}
