package eventlog

import (
	"log/slog"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// atOnce is how many failures of a job are logged one by one. Further failures are counted, and
	// logged together once in sumEvery. A job that has not failed for that time starts over.
	atOnce   = 3
	sumEvery = 10 * time.Minute
	// seriesMax limits how many failing jobs are tracked. For other jobs each failure is a line,
	// within the limits for all lines.
	seriesMax = 10_000
	// adviceAfter is how many attempts an execution has lost when the log says what to do about it.
	adviceAfter = 3
)

// series is what is known about a job that fails.
type series struct {
	since    time.Time // when the first execution failed since the newest success
	failed   int       // executions that failed since then
	told     bool      // the log has a line about it
	lines    int       // written one by one
	newest   time.Time // failure
	written  time.Time // when the newest line was
	unsaid   int       // failures after that, which are only counted
	panicked bool      // the stack was written
	exec     string    // newest that failed
	error    string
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
	if s.failed == 0 {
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
		s = &series{}
	}
	if now.Sub(s.newest) >= sumEvery && s.unsaid == 0 {
		s.lines, s.panicked = 0, false
	}
	s.failed++
	s.newest, s.exec, s.error = now, c.Exec, errorOf(x)
	if s.lines >= atOnce && (s.panicked || stackOf(x) == "") {
		s.unsaid++
		l.wakeBy(s.written.Add(sumEvery))
		return
	}
	s.lines++
	s.written, s.told = now, true
	args := []any{"job", c.Job, "execution", store.JoinID(c.Job, c.Exec), "attempts", int(x.Attempts), "error", s.error}
	if x.Reason != store.Reason_REASON_NONE {
		args = append(args, "reason", reasonName(x.Reason))
	}
	l.write(now, level, message, 1, l.withStack(args, s, x)...)
}

// withStack adds the stack of a panic, unless it was written before.
func (l *Log) withStack(args []any, s *series, x *store.Execution) []any {
	stack := stackOf(x)
	if stack == "" || s.panicked {
		return args
	}
	s.panicked = true
	return append(args, "stack", stack)
}

// logPanic logs a failed attempt that is repeated, but only if the handler panicked: that is a
// fault, whatever the next attempt does.
func (l *Log) logPanic(now time.Time, c *raftfsm.Change) {
	if stackOf(c.Execution) == "" {
		return
	}
	s := l.seriesOf(now, c.Job)
	if s == nil || s.panicked && now.Sub(s.newest) < sumEvery {
		return
	}
	s.panicked, s.newest = true, now
	l.write(now, slog.LevelWarn, "chronos: handler panicked; trying again", 1, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
		"attempt", int(c.Execution.Attempts), "error", errorOf(c.Execution), "stack", stackOf(c.Execution))
}

// logRecovery notes that a job has succeeded. If the log has a line about failures of the job, it
// gets one about the success.
func (l *Log) logRecovery(now time.Time, job string) {
	s := l.failing[job]
	if s == nil || s.failed == 0 {
		return
	}
	if s.told {
		l.write(now, slog.LevelInfo, "chronos: job succeeds again", 1, "job", job, "failures", s.failed, "duration", now.Sub(s.since).Round(time.Millisecond))
		s.unsaid = max(0, s.unsaid-s.failed)
	}
	s.failed, s.told = 0, false
	l.wakeBy(s.newest.Add(sumEvery))
}

// sumFailures writes a summary for each job whose failures were only counted, once in sumEvery. If
// all is set, it does so at once. It forgets jobs that no longer fail.
func (l *Log) sumFailures(now time.Time, all bool) {
	for job, s := range l.failing {
		due := s.written.Add(sumEvery)
		switch {
		case s.unsaid > 0 && (all || !now.Before(due)):
			l.write(now, slog.LevelWarn, "chronos: job keeps failing", s.unsaid, "job", job, "count", s.unsaid,
				"execution", store.JoinID(job, s.exec), "error", s.error)
			s.unsaid, s.written, s.told = 0, now, s.failed > 0
			l.wakeBy(now.Add(sumEvery))
		case s.unsaid > 0:
			l.wakeBy(due)
		case s.failed == 0 && now.Sub(s.newest) >= sumEvery:
			delete(l.failing, job)
		case s.failed == 0:
			l.wakeBy(s.newest.Add(sumEvery))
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
