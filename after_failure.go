package chronos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// AfterFailure calls fn for each execution of the job that has failed for good, timed out or been lost. x is that
// execution, with its Error and Attempts. Call AfterFailure once at every start, after [Define]; Run reports a mistake.
//
// It also calls fn for each item that expires (Job.Expires) or misses its Job.StartDeadline, begun or not. x.Status may
// then be StatusMissed or StatusCanceled, and x.Attempts empty.
//
// The calls are the executions of a second job, such as "mail/AfterFailure" for "mail". So they survive a crash, and one
// can be repeated. They run side by side, within Options.PayloadMemory, and without a timeout. If fn fails, it gets 20
// attempts in about four hours, and then a finding asks for a redrive. The second job has the Placement.Labels and
// Retention.Age of the first.
//
// fn is not called for due times that never ran, for work that was skipped or that somebody has canceled, that a restore
// has ended, or that is redriven before the call.
// [Scheduler.Erase] ends and removes the calls for its group.
func (j *TypedJob[T]) AfterFailure(fn func(ctx context.Context, x Execution, payload T) error) {
	followed := &j.defined.job
	d := &definedJob{place: placeOfCall(), job: Job{
		ID: afterFailureID(followed.ID), Description: "Acts on each final failure of " + followed.ID,
		Follow:  Follow{Job: followed.ID, On: FollowFailure, Each: true},
		Overlap: OverlapAllowAll, Retry: Retry{MaxAttempts: 20},
		Placement: Placement{Labels: followed.Placement.Labels}, Retention: Retention{Age: followed.Retention.Age},
	}}
	if fn == nil {
		d.mistake = invalid("fn", "is nil")
	}
	j.s.define(d, j.s.afterFailure(followed.ID, decoding(fn)))
}

// afterFailureID returns the ID of the job that AfterFailure defines. If a job's ID leaves no room for the suffix, a hash
// replaces its end.
func afterFailureID(job string) string {
	suffix := "/AfterFailure"
	if len(job)+len(suffix) <= maxID {
		return job + suffix
	}
	suffix = fmt.Sprintf("-%.8x%s", sha256.Sum256([]byte(job)), suffix)
	return job[:maxID-len(suffix)] + suffix
}

// isAfterFailure reports whether AfterFailure has defined a job.
func isAfterFailure(job string, def *store.Definition) bool {
	return job == afterFailureID(def.Follow.GetJob())
}

// lateItemErrors has the texts for items that have ended without an error of their own.
var lateItemErrors = map[Reason]string{
	ReasonExpired:  "Job.Expires has passed",
	ReasonDeadline: "Job.StartDeadline has passed",
}

// afterFailure returns the handler that passes a failed execution of a job on to h.
func (s *Scheduler) afterFailure(job string, h Handler) Handler {
	return func(ctx context.Context, own Execution) error {
		if own.Parents != 1 {
			return Permanent(fmt.Errorf("chronos: this handler runs only for one failure of job %s; to repeat a call, redrive it", job))
		}
		var failure ledger.Failure
		var failed *store.Job
		err := s.commits.View(func(r *store.Reader) (err error) {
			if failed, err = r.Job(job); err != nil {
				return err
			}
			failure, err = ledger.FailureBefore(r, job, own.ID)
			return err
		})
		if errors.Is(err, ledger.ErrFailureIsOver) {
			SetOutput(ctx, []byte(err.Error()))
			return nil
		}
		if err != nil {
			return err
		}
		x := executionFrom(job, failure.Exec, failure.Record, s.now())
		x.Payload = failure.Payload
		x.Labels = labelsFrom(failed.GetDefinition().GetLabels())
		x.Error = errorTextOf(x)
		if store.IsLateItem(failure.Record) {
			x.Error = lateItemErrors[x.Reason]
		}
		call := s.callingHandler(ctx)
		call.actsOn = &x
		call.countSaved(0)
		return h(ctx, x)
	}
}
