package eventlog

import (
	"log/slog"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// ownLinesMax is how many failures of a job are logged one by one. Further failures are counted, and
	// logged together once in summaryEvery. A job that has not failed for that time starts over.
	ownLinesMax  = 3
	summaryEvery = 10 * time.Minute
	// seriesMax limits how many failing jobs are tracked. For other jobs each failure is a line,
	// within the limits for all lines.
	seriesMax = 10_000
	// adviceAfter is how many attempts an execution has lost when the log says what to do about it.
	adviceAfter = 3
)

// series is what is known about a job that fails.
type series struct {
	since           time.Time // when the first execution failed since the newest success
	failuresInRow   int       // executions that failed since then
	loggedAsFailing bool      // the log has a line about it
	ownLines        int       // written one by one
	lastFailureAt   time.Time
	lastLineAt      time.Time
	unlogged        int // failures after that, which are only counted
	stackLogged     bool
	exec            string // newest that failed
	error           string
}

// seriesOf returns what is known about the failures of a job. It returns nil if too many other jobs
// fail.
func (l *Log) seriesOf(now time.Time, job string) *series {
	s := l.failing[job]
	if s == nil {
		if len(l.failing) >= seriesMax {
			return nil
		}
		s = &series{}
		l.failing[job] = s
	}
	if s.failuresInRow == 0 {
		s.since = now
	}
	return s
}

// logEnded logs how an execution has ended, if that is news for an operator: it failed, it was
// missed, or its job succeeds again after failures.
func (l *Log) logEnded(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	switch x.Status {
	case store.Status_STATUS_SUCCEEDED:
		l.logRecovery(now, c.Job)
	case store.Status_STATUS_FAILED:
		l.logFailure(now, c, slog.LevelWarn, "chronos: execution failed")
	case store.Status_STATUS_TIMED_OUT:
		l.logFailure(now, c, slog.LevelWarn, "chronos: execution timed out")
	case store.Status_STATUS_LOST:
		l.logFailure(now, c, slog.LevelError, "chronos: execution lost; it is not repeated")
	case store.Status_STATUS_MISSED:
		l.logMissed(now, c)
	}
}

// logFailure logs the failure of an execution. After the first few of a job it only counts them,
// for a summary (sumFailures). A first panic is always logged, because its stack helps.
func (l *Log) logFailure(now time.Time, c *raftfsm.Change, level slog.Level, message string) {
	x, s := c.Execution, l.seriesOf(now, c.Job)
	if s == nil {
		s = &series{} // too many jobs fail to track this one, so each failure counts as its first
	}
	s.addFailure(now, c)
	hasNewStack := stackOf(x) != "" && !s.stackLogged
	if s.ownLines >= ownLinesMax && !hasNewStack {
		s.unlogged++
		l.wakeBy(s.lastLineAt.Add(summaryEvery))
		return
	}
	s.ownLines++
	s.lastLineAt, s.loggedAsFailing = now, true
	args := []any{"job", c.Job, "execution", store.JoinID(c.Job, c.Exec), "attempts", int(x.Attempts), "error", s.error}
	if x.Reason != store.Reason_REASON_NONE {
		args = append(args, "reason", reasonName(x.Reason))
	}
	if hasNewStack {
		s.stackLogged = true
		args = append(args, "stack", stackOf(x))
	}
	l.write(now, level, message, 1, args...)
}

// addFailure counts a failed execution. After a quiet period, the job's failures get their own lines again.
func (s *series) addFailure(now time.Time, c *raftfsm.Change) {
	if wasQuiet := now.Sub(s.lastFailureAt) >= summaryEvery && s.unlogged == 0; wasQuiet {
		s.ownLines, s.stackLogged = 0, false
	}
	s.failuresInRow++
	s.lastFailureAt, s.exec, s.error = now, c.Exec, errorOf(c.Execution)
}

// logPanic logs a failed attempt that is repeated, but only if the handler panicked: that is a
// fault, whatever the next attempt does.
func (l *Log) logPanic(now time.Time, c *raftfsm.Change) {
	if stackOf(c.Execution) == "" {
		return
	}
	s := l.seriesOf(now, c.Job)
	if s == nil || s.stackLogged && now.Sub(s.lastFailureAt) < summaryEvery {
		return
	}
	s.stackLogged, s.lastFailureAt = true, now
	l.write(now, slog.LevelWarn, "chronos: handler panicked; trying again", 1, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
		"attempt", int(c.Execution.Attempts), "error", errorOf(c.Execution), "stack", stackOf(c.Execution))
}

// logRecovery notes that a job has succeeded. If the log has a line about failures of the job, it
// gets one about the success.
func (l *Log) logRecovery(now time.Time, job string) {
	s := l.failing[job]
	if s == nil || s.failuresInRow == 0 {
		return
	}
	if s.loggedAsFailing {
		l.write(now, slog.LevelInfo, "chronos: job succeeds again", 1, "job", job, "failures", s.failuresInRow, "duration", now.Sub(s.since).Round(time.Millisecond))
		s.unlogged = max(0, s.unlogged-s.failuresInRow) // this line has counted them
	}
	s.failuresInRow, s.loggedAsFailing = 0, false
	l.wakeBy(s.lastFailureAt.Add(summaryEvery))
}

// sumFailures writes a summary for each job whose failures were only counted, once in summaryEvery. If
// all is set, it does so at once. It forgets jobs that no longer fail.
func (l *Log) sumFailures(now time.Time, all bool) {
	for job, s := range l.failing {
		due := s.lastLineAt.Add(summaryEvery)
		switch {
		case s.unlogged > 0 && (all || !now.Before(due)):
			l.write(now, slog.LevelWarn, "chronos: job keeps failing", s.unlogged, "job", job, "count", s.unlogged,
				"execution", store.JoinID(job, s.exec), "error", s.error)
			s.unlogged, s.lastLineAt, s.loggedAsFailing = 0, now, s.failuresInRow > 0
			l.wakeBy(now.Add(summaryEvery))
		case s.unlogged > 0:
			l.wakeBy(due)
		case s.failuresInRow == 0 && now.Sub(s.lastFailureAt) >= summaryEvery:
			delete(l.failing, job)
		case s.failuresInRow == 0:
			l.wakeBy(s.lastFailureAt.Add(summaryEvery))
		}
	}
}

// logAttemptLost logs how to end a crash loop, when an execution has lost adviceAfter attempts.
func (l *Log) logAttemptLost(now time.Time, c *raftfsm.Change) {
	if c.Execution.Losses != adviceAfter || c.Definition.GetRetry().GetMaxLost() > 0 || c.Definition.GetDelivery() == store.Delivery_DELIVERY_AT_MOST_ONCE {
		return
	}
	l.write(now, slog.LevelError, "chronos: execution keeps losing its process and is repeated; set Job.Retry.MaxLost to limit this", 1,
		"job", c.Job, "execution", store.JoinID(c.Job, c.Exec), "count", int(c.Execution.Losses))
}

func newestAttempt(x *store.Execution) *store.Attempt {
	if n := len(x.History); n > 0 {
		return x.History[n-1]
	}
	return nil
}

func stackOf(x *store.Execution) string { return newestAttempt(x).GetStack() }

// errorOf returns the error of the newest attempt. If the attempt did not report its end, the error
// is only in the history.
func errorOf(x *store.Execution) string {
	if a := newestAttempt(x); x.Error == "" || a.GetStatus() == store.Status_STATUS_LOST {
		return a.GetError()
	}
	return x.Error
}

func reasonName(r store.Reason) string {
	return strings.ToLower(strings.TrimPrefix(r.String(), "REASON_"))
}
