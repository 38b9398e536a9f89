package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// dismiss notes that a failure, or work that never ran, needs no repair. That changes what is reported, and never
// what runs: a pause that the failure has caused stays.
func (e *entry) dismiss(c *command.Dismiss) (*command.Result, error) {
	if c.Execution == "" {
		return onExistingJob(e, c, e.dismissFailuresInRow)
	}
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	id := store.JoinID(c.Job, c.Execution)
	switch {
	case x == nil:
		return notFound("execution", id), nil
	case !failed(x.Status) && !neverRan(x.Status):
		return conflict("execution %s has neither failed nor been left out (%s)", id, x.Status), nil
	case x.EndedAt != c.EndedAt:
		return conflict("execution %s has ended again (%s)", id, x.Status), nil
	case x.Dismissed:
		return &command.Result{Status: x.Status}, nil
	}
	x.Dismissed = true
	x.DismissedBy = e.cmd.Actor
	res := &command.Result{Status: x.Status, Changed: true}
	if x.OwedSince != never {
		return res, e.releaseOwed(job, c.Execution, x)
	}
	if err := e.tx.PutExecution(job.id, c.Execution, x); err != nil || !job.isLastFailure(x) {
		return res, err
	}
	job.endFailuresInRow()
	return res, e.saveJob(job)
}

// dismissFailuresInRow dismisses the last failure of a job without its record, which retention may have removed.
func (e *entry) dismissFailuresInRow(job *jobState, c *command.Dismiss) (*command.Result, error) {
	if job.state.Failures == 0 || job.state.LastEnd != c.EndedAt {
		return &command.Result{}, nil
	}
	job.endFailuresInRow()
	return &command.Result{Changed: true}, e.saveJob(job)
}

// isLastFailure reports whether x is the newest of the job's failures in a row. After another kind of end, such as a
// cancellation, the job does not know which failure that is, so each failure since the last success counts.
func (job *jobState) isLastFailure(x *store.Execution) bool {
	switch {
	case !failed(x.Status) || job.deletedSince(x) || job.state.Failures == 0:
		return false
	case failed(job.state.LastStatus):
		return x.EndedAt >= job.state.LastEnd
	}
	return x.EndedAt >= job.state.LastSuccess
}

// endFailuresInRow lets the job count as not failing, and keeps failuresTowardPause.
func (job *jobState) endFailuresInRow() {
	job.state.DismissedFailures = job.failuresTowardPause()
	job.state.Failures = 0
	job.state.FailuresAtResume = 0
}
