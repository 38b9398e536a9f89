package chronos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// PrunedUpTo says how far back the list of a query is complete. Retention may have removed executions that the query
// selects, and that ended up to the returned time. All that ended later are there, unless somebody has erased them.
// The time is zero if retention has removed none.
//
// Without Query.Job, the job that has lost the most recent executions decides. A query by key, by group or for failures
// often reaches further back, because retention keeps these longer.
//
// Only removals from feature level 6 on count. Below it, PrunedUpTo returns ErrConflict (docs/compatibility.md#feature-levels).
func (s *Scheduler) PrunedUpTo(ctx context.Context, q Query) (time.Time, error) {
	if err := s.begin(ctx); err != nil {
		return time.Time{}, err
	}
	selected, err := q.ledger()
	if err != nil {
		return time.Time{}, err
	}
	var pruned *store.Pruned
	err = s.view(func(r *store.Reader) (err error) {
		if level := r.Applied().GetLevel(); level < raftfsm.Level6 {
			return fmt.Errorf("%w: what retention removes is noted from feature level 6 on, and level %d is in use", ErrConflict, level)
		}
		pruned, err = prunedOf(r, q.Job)
		return err
	})
	if err != nil || pruned == nil {
		return time.Time{}, err
	}
	return timeFrom(prunedUpTo(pruned, selected)), nil
}

// prunedOf reads what retention has removed of a job, or of all if job is empty. The latter also stands in for an unknown
// job, which retention may have removed entirely.
func prunedOf(r *store.Reader, job string) (*store.Pruned, error) {
	if job != "" {
		if st, err := r.Schedule(job); err != nil || st != nil {
			return st.GetPruned(), err
		}
	}
	return r.Pruned()
}

// prunedUpTo returns the earliest of the times that apply to all executions of a query, 0 if it can have lost none.
func prunedUpTo(p *store.Pruned, q ledger.Query) int64 {
	upTo := p.Any
	limit := func(applies bool, to int64) {
		if applies {
			upTo = min(upTo, to)
		}
	}
	limit(q.Origin != nil && *q.Origin == store.Origin_ORIGIN_TRIGGER, p.Triggers)
	limit(q.Key != "", p.WithKey)
	limit(q.Group != "", p.WithGroup)
	if q.Statuses != nil {
		final := q.Statuses.Final
		limit(len(final) == 0, 0)
		limit(!slices.Contains(final, store.Status_STATUS_SUCCEEDED), p.Unsuccessful)
		limit(!slices.ContainsFunc(final, func(s store.Status) bool { return !slices.Contains(failedStatuses, s) }), p.Failed)
	}
	limit(max(q.Due.From, q.Ended.From) > upTo, 0)
	return upTo
}
