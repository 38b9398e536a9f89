package chronos

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// reportIfFinal tells Options.OnFailure of an execution that fails with an attempt. Only the node of the attempt has the
// error itself. The result is not committed yet, so this predicts the record.
func (s *Scheduler) reportIfFinal(a *dispatch.Attempt, res dispatch.Result) {
	verdict := s.agent.Judge(res)
	if !verdict.Final {
		return
	}
	last := attemptOf(a, s.options.Node, res, verdict)
	x := executionOf(a, s.options.Node)
	x.LastAttempt = s.agent.IsLast(a)
	x.Stage = StageFailed
	x.Status = last.Status
	x.Reason = last.Reason
	x.Error = last.Error
	if last.Reason == ReasonShutdown { // AtMostOnce does not repeat an attempt that a stop has canceled
		x.Status = StatusLost
	}
	x.EndedAt = last.Ended
	x.Output = bytes.Clone(res.Output)
	x.OutputTruncated = res.Truncated
	if p := s.agent.LastProgress(a); p != nil {
		x.Progress = progressFrom(p)
	}
	s.addFromRecord(&x, last)
	s.callOnFailure(x, last)
}

// addFromRecord gives x the fields that its assignment lacks, or that its last attempt may have changed.
func (s *Scheduler) addFromRecord(x *Execution, last Attempt) {
	last.Err, last.Final = nil, false // no record has them
	x.Attempts = []Attempt{last}
	job, exec, _ := store.SplitID(x.ID)
	var record *store.Execution
	_ = s.commits.View(func(r *store.Reader) (err error) { // the failure is reported in any case
		record, err = r.Execution(job, exec)
		return err
	})
	if record.GetToken() != x.FencingToken {
		return
	}
	stored := executionFrom(job, exec, raftfsm.WithAnotherAttempt(record), s.now())
	stored.Attempts[len(stored.Attempts)-1] = last
	x.Attempts = stored.Attempts
	x.Elided = stored.Elided
	x.HasCheckpoint = stored.HasCheckpoint
	x.RedrivenBy = stored.RedrivenBy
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
