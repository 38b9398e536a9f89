package logging

import (
	"log/slog"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// loggedSinglyMax is how many failures of a job are logged one by one. Further failures are counted, and
	// logged together once in summaryEvery. A job that has not failed for that time starts over.
	loggedSinglyMax = 3
	summaryEvery    = 10 * time.Minute
	// failingJobsMax limits how many failing jobs are tracked. For other jobs each failure is a line,
	// within the limits for all lines.
	failingJobsMax = 10_000
	// adviceAfter is how many attempts an execution has lost when the log says what to do about it.
	adviceAfter = 3
)

// jobFailures is what is known about a job that fails.
type jobFailures struct {
	since           time.Time // when the first execution failed since the newest success
	failuresInRow   int       // executions that failed since then
	loggedAsFailing bool      // the log has a line about it
	loggedSingly    int       // written one by one
	lastFailureAt   time.Time
	lastLineAt      time.Time
	unlogged        int // failures after that, which are only counted
	stackLogged     bool
	mayExpire       bool
	exec            string // newest that failed
	error           string
}

// failuresOf returns the record of a job's recent failures, and creates it if needed. It returns nil if
// failingJobsMax other jobs are tracked already.
func (l *Log) failuresOf(now time.Time, job string) *jobFailures {
	failures := l.failing[job]
	if failures == nil {
		if len(l.failing) >= failingJobsMax {
			return nil
		}
		failures = &jobFailures{}
		l.failing[job] = failures
	}
	if failures.failuresInRow == 0 { // a new run of failures begins
		failures.since = now
	}
	return failures
}

// logEnded logs how an execution has ended, if that is news for an operator: it failed, it was
// missed, or its job succeeds again after failures.
func (l *Log) logEnded(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	switch x.Status {
	case store.Status_STATUS_SUCCEEDED:
		l.logRecovery(now, c.Job)
	case store.Status_STATUS_FAILED:
		l.logFailure(now, c, slog.LevelWarn, "chronos: execution failed",
			slog.String("advice", "fix the cause, then redrive the execution"))
	case store.Status_STATUS_TIMED_OUT:
		advice := "raise Job.Timeout or speed up the handler, then redrive the execution"
		if x.Timeout != 0 {
			advice = "speed up the handler and redrive the item, or trigger it with a longer TriggerRequest.Timeout"
		}
		l.logFailure(now, c, slog.LevelWarn, "chronos: execution timed out", slog.String("advice", advice))
	case store.Status_STATUS_LOST:
		l.logFailure(now, c, slog.LevelError, "chronos: execution lost; it is not repeated",
			slog.String("advice", "if its work was not done, redrive the execution"))
	case store.Status_STATUS_MISSED, store.Status_STATUS_CANCELED:
		if x.Reason == store.Reason_REASON_EXPIRED && x.RangeCount == 0 {
			l.write(now, slog.LevelWarn, "chronos: execution has expired", oneEvent, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
				"advice", "unless it is owed, it needs no repair; if it was still wanted, consider a longer Job.Expires")
		} else {
			l.logMissed(now, c)
		}
	}
}

// logFailure logs the failure of an execution. After the first few of a job it only counts them,
// for a summary (summarizeFailures). A first panic is always logged, because its stack helps.
func (l *Log) logFailure(now time.Time, c *raftfsm.Change, level slog.Level, message string, advice slog.Attr) {
	x := c.Execution
	failures := l.failuresOf(now, c.Job)
	if failures == nil {
		failures = &jobFailures{} // too many jobs fail to track this one, so each failure counts as its first
	}
	failures.addFailure(now, c)
	hasNewStack := stackOf(x) != "" && !failures.stackLogged
	if failures.loggedSingly >= loggedSinglyMax && !hasNewStack {
		failures.unlogged++
		l.scheduleSummaries(failures.lastLineAt.Add(summaryEvery))
		return
	}
	failures.loggedSingly++
	failures.lastLineAt = now
	failures.loggedAsFailing = true
	args := []any{"job", c.Job, "execution", store.JoinID(c.Job, c.Exec), "attempts", int(x.Attempts), "error", failures.error}
	if x.Reason != store.Reason_REASON_NONE {
		args = append(args, "reason", reasonName(x.Reason))
	}
	if hasNewStack {
		failures.stackLogged = true
		args = append(args, "stack", stackOf(x))
	}
	advice.Value = slog.StringValue(failures.qualify(advice.Value.String()))
	l.write(now, level, message, oneEvent, append(args, advice)...)
}

// qualify keeps the advice to redrive from running work too late.
func (s *jobFailures) qualify(advice string) string {
	if s.mayExpire {
		return advice + "; dismiss instead what is past Job.Expires and not owed"
	}
	return advice
}

// addFailure counts a failed execution. After a quiet period, the job's failures get their own lines again.
func (s *jobFailures) addFailure(now time.Time, c *raftfsm.Change) {
	if wasQuiet := now.Sub(s.lastFailureAt) >= summaryEvery && s.unlogged == 0; wasQuiet {
		s.loggedSingly = 0
		s.stackLogged = false
	}
	s.failuresInRow++
	s.lastFailureAt = now
	s.exec = c.Exec
	s.mayExpire = c.MayExpire
	s.error = errorOf(c.Execution)
}

// logPanic logs the stack of an attempt that has panicked and will be retried; other retries are not
// logged. A job that keeps panicking does not repeat its stack within summaryEvery.
func (l *Log) logPanic(now time.Time, c *raftfsm.Change) {
	if stackOf(c.Execution) == "" { // not a panic
		return
	}
	failures := l.failuresOf(now, c.Job)
	tooManyJobsFail := failures == nil
	if tooManyJobsFail || (failures.stackLogged && now.Sub(failures.lastFailureAt) < summaryEvery) {
		return
	}
	failures.stackLogged = true
	failures.lastFailureAt = now
	l.write(now, slog.LevelWarn, "chronos: handler panicked; trying again", oneEvent, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
		"attempt", int(c.Execution.Attempts), "error", errorOf(c.Execution), "stack", stackOf(c.Execution),
		"advice", "fix the handler at the line that the stack shows")
}

// logRecovery ends a job's run of failures, because it has succeeded. It logs "succeeds again" only if the
// log has shown the job as failing.
func (l *Log) logRecovery(now time.Time, job string) {
	failures := l.failing[job]
	if failures == nil || failures.failuresInRow == 0 {
		return
	}
	if failures.loggedAsFailing {
		l.write(now, slog.LevelInfo, "chronos: job succeeds again", oneEvent, "job", job, "failures", failures.failuresInRow, "duration", now.Sub(failures.since).Round(time.Millisecond))
		failures.unlogged = max(0, failures.unlogged-failures.failuresInRow) // this line has counted them
	}
	failures.failuresInRow = 0
	failures.loggedAsFailing = false
	l.scheduleSummaries(failures.lastFailureAt.Add(summaryEvery)) // to forget the job if it does not fail again
}

// summarizeFailures writes "job keeps failing" for each job with failures that got no line of their own. It does
// so summaryEvery after the job's last line, or at once with flush. It forgets jobs that have recovered.
func (l *Log) summarizeFailures(now time.Time, flush bool) {
	for job, failures := range l.failing {
		due := failures.lastLineAt.Add(summaryEvery)
		switch {
		case failures.unlogged > 0 && (flush || !now.Before(due)):
			l.write(now, slog.LevelWarn, "chronos: job keeps failing", failures.unlogged, "job", job, "count", failures.unlogged,
				"execution", store.JoinID(job, failures.exec), "error", failures.error,
				"advice", failures.qualify("fix the cause, then redrive the executions")+"; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items")
			failures.unlogged = 0
			failures.lastLineAt = now
			failures.loggedAsFailing = failures.failuresInRow > 0
			l.scheduleSummaries(now.Add(summaryEvery))
		case failures.unlogged > 0: // too early for the summary
			l.scheduleSummaries(due)
		case failures.failuresInRow == 0 && now.Sub(failures.lastFailureAt) >= summaryEvery:
			delete(l.failing, job)
		case failures.failuresInRow == 0: // recovered, but too recently to forget
			l.scheduleSummaries(failures.lastFailureAt.Add(summaryEvery))
		}
	}
}

// logAttemptLost names the likely cause of a crash loop, once. An execution that the loss has ended gets its own line.
func (l *Log) logAttemptLost(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	if x.Status != store.Status_STATUS_PENDING || !turnsOutAsCause(x) {
		return
	}
	message := "chronos: execution keeps losing its process and is repeated; set Job.Retry.MaxLost to limit this"
	if c.Definition.GetRetry().GetMaxLost() > 0 {
		message = "chronos: execution keeps losing its process and is repeated; Job.Retry.MaxLost will end it"
	}
	l.write(now, slog.LevelError, message, oneEvent, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec), "count", int(x.Losses),
		"advice", "this execution probably kills the process, for example by exhausting memory; check its payload, and cancel it")
}

// turnsOutAsCause reports whether the newest loss of an execution is its first apart from the other suspects. Without
// trials, as in a record from below format 7, the number of losses has to do.
func turnsOutAsCause(x *store.Execution) bool {
	n := len(x.History)
	if x.TrialWidth == 0 || n < 2 {
		return x.Losses == adviceAfter
	}
	return x.History[n-1].LostApart && !x.History[n-2].LostApart
}

func stackOf(x *store.Execution) string { return store.NewestAttempt(x).GetStack() }

// errorOf returns the error of the newest attempt. If the attempt did not report its end, the error
// is only in the history.
func errorOf(x *store.Execution) string {
	if a := store.NewestAttempt(x); x.Error == "" || a.GetStatus() == store.Status_STATUS_LOST {
		return a.GetError()
	}
	return x.Error
}

func reasonName(r store.Reason) string {
	return strings.ToLower(strings.TrimPrefix(r.String(), "REASON_"))
}
