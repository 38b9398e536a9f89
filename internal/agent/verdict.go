package agent

import (
	"cmp"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// IsLast reports whether the retry policy would allow no further attempt if this attempt failed now. It assumes
// that the handler does not choose the retry's delay itself.
func (a *Agent) IsLast(at *dispatch.Attempt) bool {
	state := at.Tag.(*attemptState)
	elapsed := time.Duration(0)
	if state.firstStart != 0 {
		elapsed = a.cfg.Now().Sub(timeOf(state.firstStart))
	}
	limit := time.Duration(state.retry.GetMaxElapsed())
	noAttemptsLeft := state.failures+1 >= int(cmp.Or(state.ownAttempts, state.retry.GetMaxAttempts()))
	noTimeLeft := limit > 0 && state.delay > limit-elapsed
	return noAttemptsLeft || noTimeLeft || a.expiresWithin(state, state.delay)
}

// Verdict is what this node knows about the consequences of an attempt before it reports the attempt.
type Verdict struct {
	Final   bool  // the execution ends as a failure
	Expired bool  // it does so because of Job.Expires
	TooLate error // the failure of an attempt that postpones its execution beyond Retry.MaxElapsed or Job.Expires

	finish *raftfsm.Finish // the report of a failed attempt, on which the verdict rests
}

// Judge predicts what the result of an attempt will do to its execution. All calls for one attempt return the
// same verdict, so that Options.Around sees the outcome that the node reports.
func (a *Agent) Judge(res dispatch.Result) Verdict {
	state, ok := res.Tag.(*attemptState)
	wasInterrupted := res.Outcome == dispatch.HandedBack && !res.NotStarted && !res.Stuck // a failure with AtMostOnce
	mayFail := res.Outcome == dispatch.Failed || res.Outcome == dispatch.TimedOut || wasInterrupted
	if !ok || state.call != nil || !mayFail || res.Revoked || !a.opened.Load() {
		return Verdict{}
	}
	state.judged.Do(func() { state.verdict = a.judge(state, res) })
	return state.verdict
}

func (a *Agent) judge(state *attemptState, res dispatch.Result) Verdict {
	job, exec, _ := store.SplitID(res.ID)
	if res.Outcome == dispatch.HandedBack {
		back := &raftfsm.HandBack{Job: job, Execution: exec, Token: res.Token, Started: true}
		return Verdict{Final: a.forecast(&raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: back}}).Fails}
	}
	res.Started = a.results.wallTime(res.Started)
	res.Ended = a.results.wallTime(res.Ended)
	finish := finishCommand(job, exec, res, a.cfg.Now())
	finish.Retry = &store.Retry{MaxAttempts: state.retry.GetMaxAttempts(), MaxElapsed: state.retry.GetMaxElapsed()}
	a.declineIfUndecodable(finish, res)
	forecast := a.forecast(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: finish}})
	verdict := Verdict{Final: forecast.Fails, Expired: forecast.Fails && forecast.Expires, finish: finish}
	if forecast.Fails {
		finish.Declined = false // a node that joins now must not undo the verdict
	}
	if forecast.PostponesTooFar {
		limit := "Retry.MaxElapsed"
		if forecast.Expires {
			limit = "Job.Expires"
		}
		delay := res.RetryAfter
		if finish.Sleep {
			delay = time.Duration(finish.RetryAt - finish.Ended).Round(time.Second)
		}
		verdict.TooLate = fmt.Errorf("chronos: %s allows no further attempt: the handler asked to run again after %v", limit, delay)
		if finish.AwaitedName != "" {
			verdict.TooLate = fmt.Errorf("chronos: %s has passed before the wait for %q", limit, finish.AwaitedName)
		}
		finish.Error = verdict.TooLate.Error()
	}
	return verdict
}

// forecast predicts from this node's state what the state machine will do with a report. It ignores read
// errors, because a node that cannot read its state commits nothing either.
func (a *Agent) forecast(report *raftfsm.Command) (forecast raftfsm.Forecast) {
	report.Now = a.cfg.Now().UnixNano()
	level := a.node.Level()
	_ = a.node.Store().View(func(r *store.Reader) (err error) {
		forecast, err = raftfsm.ForecastReport(r, level, report)
		return err
	})
	return forecast
}
