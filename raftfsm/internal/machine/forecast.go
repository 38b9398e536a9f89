package machine

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A node tells Options.Around whether a failure is final before it reports the failure. Rehearse would answer that
// too, but stops the node and reads all unfinished executions. So this file repeats the order of the decisions in
// finish, afterAttempt and afterHandBack. TestForecastAgrees compares them.

// Forecast says what the report of an attempt will do to its execution.
type Forecast struct {
	Fails           bool // it ends as failed, timed out or lost
	PostponesTooFar bool // the attempt asks to be called later than Retry.MaxElapsed or Job.Expires allows
	Expires         bool // only Job.Expires allows no further attempt
}

// ForecastReport returns what a Finish or a HandBack does if it is the next command, at a feature level.
func ForecastReport(r *store.Reader, level uint32, c *command.Command) (Forecast, error) {
	finish := c.GetFinish()
	back := c.GetHandBack()
	id := cmp.Or(finish.GetJob(), back.GetJob())
	x, err := r.Execution(id, cmp.Or(finish.GetExecution(), back.GetExecution()))
	if err != nil || !isCurrentAttempt(x, cmp.Or(finish.GetToken(), back.GetToken())) {
		return Forecast{}, err
	}
	job := &jobState{id: id}
	if job.record, err = r.Job(id); err != nil {
		return Forecast{}, err
	}
	if back != nil {
		isCanceled := job.deletedSince(x) || cancelRequested(x)
		wasInterrupted := back.Started && !back.Kept && !isCanceled
		return Forecast{Fails: wasInterrupted && job.definition().Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE}, nil
	}
	e := &entry{m: &Machine{}, applied: &store.Applied{Level: level}, now: c.Now}
	return e.forecastFinish(r, job, finish, proto.CloneOf(x))
}

// forecastFinish returns what a Finish does if it is the next command. It changes x.
func (e *entry) forecastFinish(r *store.Reader, job *jobState, c *command.Finish, x *store.Execution) (out Forecast, _ error) {
	if c.Declined {
		e.m.sessions = map[string]*session{}
		err := r.Sessions(func(node string, s *store.Session) (bool, error) {
			e.m.sessions[node] = newSession(s)
			return true, nil
		})
		if err != nil {
			return out, err
		}
		if passes, _ := e.noteDecline(job, x); passes {
			return out, nil
		}
	}
	x.FirstStart = cmp.Or(x.FirstStart, c.Started)
	if countsAsFailure(c) {
		x.Failures++
	}
	exhausted := retriesExhausted(job.definitionOrNil().GetRetry(), x, c)
	out.Expires = !c.Permanent && !exhausted && isExpiredAt(job, x, e.nextAttemptAt(c))
	out.PostponesTooFar = c.Snooze && (exhausted || out.Expires)
	failsWithDeletedJob := job.deletedSince(x) && !e.postpones(job, c, x)
	isLast := c.Permanent || exhausted || out.Expires || failsWithDeletedJob
	out.Fails = isFailure(c.Status) && !cancelRequested(x) && isLast
	return out, nil
}
