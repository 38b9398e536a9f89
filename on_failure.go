package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// reportFinalAttempt is the Around that tells Options.OnFailure of an execution that fails with an attempt. Only the
// node of the attempt has the error itself.
func (s *Scheduler) reportFinalAttempt(ctx context.Context, c Call) (context.Context, func(Attempt)) {
	return ctx, func(last Attempt) {
		if !last.Final {
			return
		}
		x := c.Execution
		x.Stage = StageFailed
		x.Status = last.Status
		x.Reason = last.Reason
		x.Error = last.Error
		if last.Reason == ReasonShutdown { // AtMostOnce does not repeat an attempt that a stop has canceled
			x.Status = StatusLost
		}
		s.callOnFailure(x, last)
	}
}

// reportUnseenFailure tells Options.OnFailure of an execution that has failed outside of an attempt.
func (s *Scheduler) reportUnseenFailure(job, exec string, record *store.Execution, def *store.Definition) {
	x := executionFrom(job, exec, record, s.now())
	x.Labels = labelsFrom(def.GetLabels())
	var last Attempt
	if n := len(x.Attempts); n > 0 {
		last = x.Attempts[n-1]
	}
	x.Error = errorTextOf(x)
	last.Err = errors.New(x.Error)
	last.Final = true
	s.callOnFailure(x, last)
}

// errorTextOf says why an execution has failed. The record of a lost one has that only in its last attempt.
func errorTextOf(x Execution) string {
	var last string
	if n := len(x.Attempts); n > 0 {
		last = x.Attempts[n-1].Error
	}
	return cmp.Or(last, x.Error, string(x.Status))
}

func (s *Scheduler) callOnFailure(x Execution, last Attempt) {
	defer func() {
		if p := recover(); p != nil {
			s.log.Error("chronos: OnFailure panicked", "job", x.Job, "execution", x.ID, "panic", fmt.Sprint(p),
				"advice", "correct the function in Options.OnFailure")
		}
	}()
	s.options.OnFailure(x, last)
}
