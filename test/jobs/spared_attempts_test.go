package jobs

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestHalvedCallsAreNoFailedAttempts(t *testing.T) {
	troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
		const size, maxAttempts = 16, 10
		job := chronos.Job{ID: "push", Batch: chronos.Batch{Size: size}, Retry: chronos.Retry{MaxAttempts: maxAttempts, Initial: time.Second, Max: time.Second}}
		chronos.BatchQueue(s.Scheduler, job, func(_ context.Context, items []*chronos.Item[int]) error {
			if slices.ContainsFunc(items, func(item *chronos.Item[int]) bool { return item.Payload == 0 }) {
				return troubles.ErrRefused
			}
			return nil
		})
		s.Pass(time.Second)
		var items []chronos.TriggerRequest
		for i := range size {
			items = append(items, chronos.TriggerRequest{Payload: fmt.Append(nil, i)})
		}
		_, err := s.TriggerAll(s.Ctx, "push", items)
		s.Must(err)
		s.Pass(10 * time.Minute)
		kinds, err := s.Kinds(s.Ctx)
		s.Must(err)
		a := kinds[0].LastHour
		if a.Ended[chronos.StatusFailed] != 1 || a.Spared == 0 || a.Run.Count != size+a.Retried+a.Spared {
			s.T.Errorf("the activity is %+v", a)
		}
	})
}
