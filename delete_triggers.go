package chronos

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// refuseUnstartedTriggers returns ErrTriggersWaiting if a job has triggers with a time that have not
// started, wherever they wait. The state machine counts only those whose time has not come, and cannot
// look for the others within one log entry.
func (s *Scheduler) refuseUnstartedTriggers(ctx context.Context, id string, version uint64) error {
	if err := s.syncInCluster(ctx); err != nil {
		return err
	}
	var count uint64
	err := s.view(func(r *store.Reader) error {
		job, err := r.Job(id)
		if err != nil || job == nil || job.Deleted || version != 0 && version != job.Version {
			return err // the state machine answers
		}
		count, err = countUnstartedTimedTriggers(r, id)
		return err
	})
	if err != nil || count == 0 {
		return err
	}
	return fmt.Errorf("%w: job %q has %d triggers that wait for their time or their turn; drop them with it (DeleteOptions.DropTriggers), or cancel them", ErrTriggersWaiting, id, count)
}

// countUnstartedTimedTriggers counts the triggers of a job that name a time and have not started. It
// reads the ledger from the newest record back to the oldest execution that is due and unfinished.
func countUnstartedTimedTriggers(r *store.Reader, id string) (count uint64, err error) {
	st, err := r.Schedule(id)
	count = st.GetWaitingTriggers()
	due := store.Unfinished(st) - count
	if err != nil || due == 0 {
		return count, err
	}
	err = r.ExecutionsReverse(id, "", func(_ string, x *store.Execution) (more bool, _ error) {
		if x.Status == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_TRIGGER {
			due--
			if x.TriggerTime != 0 && !store.HasStarted(x) {
				count++
			}
		}
		return due > 0, nil
	})
	return count, err
}
