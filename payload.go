package chronos

import (
	"context"

	"github.com/chronos-go/chronos/store"
)

// Payload returns the payload of a trigger (TriggerRequest.Payload). It is kept while the execution is unfinished,
// and afterwards if Redrive can use it. Otherwise, as after a success, Payload returns nil. So it does for an
// execution that uses its job's payload.
func (s *Scheduler) Payload(ctx context.Context, executionID string) (payload []byte, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(executionID)
		}
		stored, err := r.Payload(job, exec)
		if stored != nil {
			payload = append([]byte{}, stored.Data...) // an empty payload is not nil
		}
		return err
	})
	return payload, err
}
