package findings

import (
	"cmp"

	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

// setbacks counts the attempts that have failed or were lost since the last sleep or redrive.
func (x *execution) setbacks() int { return int(x.Failures + x.Losses) }

// isFailing reports whether the setbacks point to the execution itself. One loss does not, as a crash hits all that run.
func (x *execution) isFailing() bool { return x.Failures > 0 || x.Losses > 1 }

// retryAdvice is the repair of an unfinished execution that fails.
func (x *execution) retryAdvice() string {
	return "fix the cause, then: chronos retry " + x.id() + "; or go on without it: chronos cancel " + x.id()
}

// checkRetries counts an unfinished execution whose attempts fail, and reports it if it keeps failing.
func (l *look) checkRetries(x *execution) {
	j := x.job
	holdsRetries := j.state.Paused && (j.state.PauseHoldsAll || !l.node.AwaitsLevel)
	isHeld := x.Wait == store.Wait_WAIT_PAUSE || (holdsRetries && x.Wait != store.Wait_WAIT_ASSIGNED)
	isPostponed := store.NewestAttempt(x.Execution).GetReason() == store.Reason_REASON_POSTPONED
	if isPostponed && !x.Sleeping {
		j.postponed++
	}
	if x.setbacks() == 0 || isHeld || l.groupPause(j, x.Group) != nil {
		return
	}
	if x.isFailing() && !isPostponed {
		l.noteCasualty(x, retried)
	}
	lastFailure := cmp.Or(store.NewestAttempt(x.Execution).GetEnded(), x.ReadyAt)
	since := cmp.Or(x.FirstStart, lastFailure)
	isLonely := since >= j.state.LastSuccess
	if x.Failures > 0 { // a single crash loses many attempts
		l.count(&j.retrying, x, since)
		if j.failedSinceSuccess == 0 && lastFailure > j.state.LastSuccess {
			j.kind.jobsRetrying++
			if j.isMuted {
				j.kind.mutedRetrying++
			}
		}
		switch {
		case !isFirstOfCall(&j.failedCalls, x):
		case since > j.state.LastSuccess:
			j.failedSinceSuccess += int(x.Failures)
		case lastFailure > j.state.LastSuccess:
			j.failedSinceSuccess++
		}
	}
	keepsFailing := x.setbacks() >= stubbornFailures || (isLonely && x.setbacks() >= lonelyFailures)
	if keepsFailing && l.hasLasted(since, keepsFailingAfter) && !l.endsAtItsTurn(x) {
		f := &Finding{
			Code: AttemptsFailing, Subject: x.subject(), Since: timeOf(since), heldKey: x.Slot,
			Text:   sentence("an execution of %s has failed %d times in %s, and is still retried", x.owner(), x.setbacks(), span(l.age(since))),
			Repair: x.retryAdvice(),
		}
		f.setFailure(x)
		l.add(f)
	}
}

// endsAtItsTurn reports whether Until cancels an execution in place of its next attempt.
func (l *look) endsAtItsTurn(x *execution) bool {
	if !store.IsForDueTime(x.Execution) || x.RedrivenUnder != 0 {
		return false
	}
	end, err := scheduleend.Read(l.r, x.job.id, x.Group)
	l.noteRead(err)
	return end.Excludes(x.Due)
}

// checkOutage reports a job of which many attempts fail, while retries hide that.
func (l *look) checkOutage(j *job) {
	t := j.retrying
	var problem string
	switch {
	case t.count >= outageExecutions && j.failedSinceSuccess >= outageAttempts:
		unit := "attempt"
		if len(j.failedCalls) > 0 {
			unit = "call"
		}
		problem = atLeast(l.isCut, plural(j.failedSinceSuccess, unit)) + " of job " + j.id + " have failed in a row"
	case t.count >= outageAttempts && l.mostAttemptsFail(j):
		problem = "most attempts of job " + j.id + " fail"
	case j.failedSinceSuccess > 0 && l.hasOutage(j):
		problem = "the attempts of job " + j.id + " fail"
	case t.count >= many && j.heavyHarms&retried != 0:
		problem = "many attempts of job " + j.id + " fail"
	default:
		return
	}
	if j.failedSinceSuccess < sureOutage && !l.hasLasted(t.first, outageAfter) {
		return
	}
	l.replace(&Finding{
		Code: AttemptsFailing, Subject: t.subject, Since: timeOf(t.first), Error: t.error, pattern: t.pattern, ofWholeJob: true,
		Text:   sentence("%s, with %s waiting for a retry", problem, l.amount(t, "execution")),
		Repair: "fix the cause, then: chronos retry " + j.id + " --all",
	})
}

// replace adds a finding in place of a known finding with the same identity.
func (l *look) replace(f *Finding) {
	l.add(f)
	f.others = 0
	*l.byIdentity[f.identity()] = *f
}
