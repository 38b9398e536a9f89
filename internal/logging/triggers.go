package logging

import (
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// advisedJobsMax limits the memory for the warnings that name Job.Parallel. Further jobs get none: by then the log
// has said it often enough.
const advisedJobsMax = 10_000

// plainRetry is a trigger without a group that waits for a retry.
type plainRetry struct {
	exec  string
	until int64
}

// mayAdvise reports whether Job.Parallel would change how an execution is treated, and its job has had no warning.
func (l *Log) mayAdvise(c *raftfsm.Change) bool {
	x := c.Execution
	isPlain := x.Origin == store.Origin_ORIGIN_TRIGGER && x.Group == "" && !x.HasOverlap
	return isPlain && c.Definition != nil && c.Definition.Parallel == 0 && !l.advised[c.Job] && len(l.advised) < advisedJobsMax
}

// adviseAtCreation warns if a new trigger is lost to the default policy, or waits behind a retry.
func (l *Log) adviseAtCreation(now time.Time, c *raftfsm.Change) {
	if !l.mayAdvise(c) {
		return
	}
	x, def := c.Execution, c.Definition
	waits := x.Wait == store.Wait_WAIT_TURN || x.Wait == store.Wait_WAIT_OVERLAP || x.Wait == store.Wait_WAIT_KEY
	switch retry := l.retries[c.Job]; {
	case x.Status == store.Status_STATUS_SKIPPED && x.HasPayload && !def.HasTriggerOverlap && def.Overlap == store.Overlap_OVERLAP_SKIP:
		l.advised[c.Job] = true
		l.write(now, slog.LevelWarn, "chronos: a trigger with its own payload was skipped because its job is busy; set Job.Parallel to run all", oneEvent,
			"job", c.Job, "execution", store.JoinID(c.Job, c.Exec))
	case waits && c.At < retry.until:
		l.adviseBehindRetry(now, c.Job, retry.exec)
	}
}

// adviseAtRetry warns if triggers wait behind one that is going to be retried. Otherwise it notes the retry, because
// some may come.
func (l *Log) adviseAtRetry(now time.Time, c *raftfsm.Change) {
	switch _, known := l.retries[c.Job]; {
	case !l.mayAdvise(c):
	case c.Blocks:
		l.adviseBehindRetry(now, c.Job, c.Exec)
	case known || len(l.retries) < advisedJobsMax:
		l.retries[c.Job] = plainRetry{c.Exec, c.Execution.ReadyAt}
	}
}

func (l *Log) adviseBehindRetry(now time.Time, job, exec string) {
	l.advised[job] = true
	l.write(now, slog.LevelWarn, "chronos: triggers wait behind a retry; set Job.Parallel to run them side by side", oneEvent,
		"job", job, "execution", store.JoinID(job, exec))
}

// forgetRetry notes that an execution has ended, and so blocks nothing.
func (l *Log) forgetRetry(c *raftfsm.Change) {
	if l.retries[c.Job].exec == c.Exec {
		delete(l.retries, c.Job)
	}
}

// logGroupPauses logs the groups that were paused or resumed.
func (l *Log) logGroupPauses(now time.Time, eff *raftfsm.Effects) {
	for _, c := range eff.GroupPauses {
		args := []any{"job", c.Job, "group", c.Group}
		if c.Actor != "" && !c.Self {
			args = append(args, "actor", c.Actor)
		}
		switch {
		case c.Paused && c.Self:
			l.write(now, slog.LevelWarn, "chronos: group paused itself; it waits for Redrive or ResumeGroup", oneEvent, append(args, "reason", c.Note)...)
		case c.Paused:
			l.write(now, slog.LevelInfo, "chronos: group paused", oneEvent, append(args, "note", c.Note)...)
		default:
			l.write(now, slog.LevelInfo, "chronos: group resumed", oneEvent, args...)
		}
	}
}
