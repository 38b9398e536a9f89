package chronos

import (
	"cmp"
	"context"
	"slices"

	"github.com/chronos-go/chronos/internal/ledger/backlog"
	"github.com/chronos-go/chronos/store"
)

// holdsBudget is how many records Holds reads of each list of pauses.
const holdsBudget = 5000

// Holds returns the due work that pauses hold, by job, the largest first. isFloor reports that there may be more.
func (m moduleCalls) Holds(ctx context.Context) (holds []backlog.Hold, isFloor bool, _ error) {
	if err := m.s.begin(ctx); err != nil {
		return nil, false, err
	}
	counter := backlog.Counter{Now: m.s.now().UnixNano(), Budget: holdsBudget}
	err := m.s.view(func(r *store.Reader) (err error) {
		counter.Reader = r
		holds, err = counter.Holds()
		return err
	})
	slices.SortFunc(holds, func(a, b backlog.Hold) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Job, b.Job)) })
	return holds, counter.IsFloor, err
}
