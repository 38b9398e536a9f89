package chronos

import (
	"context"

	"github.com/chronos-go/chronos/internal/bridge"
)

// CountExecutions returns how many records Executions lists for a query. It stops at Query.Limit, so a result that
// equals the limit means "at least so many". It counts entries of an index, which costs
// far less than the list.
func (s *Scheduler) CountExecutions(ctx context.Context, q Query) (int, error) {
	selected, err := q.ledger()
	if err != nil {
		return 0, err
	}
	scope := bridge.ScopeOf(ctx)
	selected.Passed = scope.Passed
	selected.WithoutRecords = true
	n := 0
	for _, err := range s.rowsInScope(ctx, scope, selected) {
		if err != nil {
			return 0, err
		}
		if n++; n == q.Limit {
			break
		}
	}
	return n, nil
}
