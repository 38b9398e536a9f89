// Package ledger reads history. It lists the executions of one job or of all jobs, newest due time first. It
// says what a waiting execution lacks ([MissingFinder]), and reads past events ([EventReader]).
package ledger

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// A list reads at most so much at a time. Between two pages it holds no resources, so a slow reader does
// not burden the scheduler.
const (
	PageSize  = 256     // items
	PageBytes = 1 << 20 // of outputs or payloads
)

// Source is the state from which lists read.
type Source = bridge.Source

// Pages returns the items of all pages as one sequence. Each call of page reads the next page, and
// reports whether there are more.
func Pages[T any](ctx context.Context, s Source, page func(r *store.Reader) (items []T, more bool, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		for more := true; more; {
			if err := s.CheckOpen(ctx); err != nil {
				yield(none, err)
				return
			}
			var items []T
			err := s.View(func(r *store.Reader) (err error) {
				items, more, err = page(r)
				return err
			})
			if err != nil {
				yield(none, err)
				return
			}
			for _, it := range items {
				if !yield(it, nil) {
					return
				}
			}
		}
	}
}
