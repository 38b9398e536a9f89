package ledger

import "github.com/chronos-go/chronos/store"

// Backfilled knows the due times in a record that backfills have taken care of. The zero value knows none.
type Backfilled struct {
	counts []*store.BackfillCount
	due    map[int64]bool
}

// ReadBackfilled reads what backfills have done about the due times of a record. Their counts outlast their executions.
// But a job keeps few counts, and that of a canceled backfill does not say how far it has come.
func ReadBackfilled(r *store.Reader, job string, x *store.Execution) (b Backfilled, err error) {
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || x.Group != "" {
		return b, nil
	}
	if b.counts, err = r.Backfills(job); len(b.counts) == 0 {
		return b, err
	}
	b.due = map[int64]bool{}
	err = r.Executions(job, store.KeyFloor(x.Due), func(_ string, other *store.Execution) (bool, error) {
		if other.Due > max(x.Due, x.RangeTo) {
			return false, nil
		}
		hasRunOrWill := other.Attempts > 0 || other.Status == store.Status_STATUS_PENDING
		if other.Origin == store.Origin_ORIGIN_BACKFILL && other.Generation == x.Generation && hasRunOrWill {
			b.due[other.Due] = true
		}
		return true, nil
	})
	return b, err
}

// Has reports whether a backfill has covered a due time.
func (b Backfilled) Has(due int64) bool { return b.due[due] || store.IsBackfilled(b.counts, due, due) }

// HasAll reports whether backfills have covered all due times of the record.
func (b Backfilled) HasAll(x *store.Execution) bool {
	return uint64(len(b.due)) >= max(x.RangeCount, 1) || store.IsBackfilled(b.counts, x.Due, max(x.Due, x.RangeTo))
}
