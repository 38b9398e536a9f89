package chronos

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// WaitingTrigger is a trigger that waits for its time.
type WaitingTrigger struct {
	ID string // of its execution
	At time.Time
}

// WaitingTriggers lists the triggers of a job that JobState.Triggers counts, earliest TriggerRequest.At first.
// While the job is paused, these times may have passed.
func (s *Scheduler) WaitingTriggers(ctx context.Context, job string) iter.Seq2[WaitingTrigger, error] {
	return func(yield func(WaitingTrigger, error) bool) {
		if err := checkID("job", job); err != nil {
			yield(WaitingTrigger{}, err)
			return
		}
		from := store.TriggerEntry{At: math.MinInt64}
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []WaitingTrigger, more bool, err error) {
			err = r.WaitingTriggers(job, from, func(t store.TriggerEntry) (bool, error) {
				if from, more = t, len(items) == ledger.PageSize; !more {
					items = append(items, WaitingTrigger{ID: store.JoinID(job, t.Exec), At: timeFrom(t.At)})
				}
				return !more, nil
			})
			return items, more, err
		})(yield)
	}
}
