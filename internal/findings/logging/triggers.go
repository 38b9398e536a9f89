package logging

import (
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// advisedJobsMax is how many jobs get a warning that recommends Job.Parallel, which limits the memory for them.
// By then the log has given the advice often enough.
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

// adviseAtCreation warns if a new trigger waits behind a retry.
func (l *Log) adviseAtCreation(now time.Time, c *raftfsm.Change) {
	wait := c.Execution.Wait
	waits := wait == store.Wait_WAIT_TURN || wait == store.Wait_WAIT_OVERLAP || wait == store.Wait_WAIT_KEY
	if waits && l.mayAdvise(c) && c.At < l.retries[c.Job].until {
		l.adviseBehindRetry(now, c.Job, l.retries[c.Job])
	}
}

// adviseAtRetry warns if triggers wait behind an execution that is going to be retried. Otherwise it remembers
// the retry, so that adviseAtCreation can warn when a trigger arrives behind it.
func (l *Log) adviseAtRetry(now time.Time, c *raftfsm.Change) {
	if !l.mayAdvise(c) || c.Execution.Sleeping {
		return
	}
	retry := plainRetry{c.Exec, c.Execution.ReadyAt}
	_, known := l.retries[c.Job]
	switch {
	case c.Blocks:
		l.adviseBehindRetry(now, c.Job, retry)
	case known || len(l.retries) < advisedJobsMax:
		l.retries[c.Job] = retry
	}
}

func (l *Log) adviseBehindRetry(now time.Time, job string, retry plainRetry) {
	l.advised[job] = true
	l.write(now, slog.LevelWarn, "chronos: triggers wait behind a retry; set Job.Parallel to run them side by side", oneEvent,
		"job", job, "execution", store.JoinID(job, retry.exec),
		"advice", "if only some items must run in order, give those the same TriggerRequest.Group")
}

// forgetRetry forgets the retry of an execution that has ended, because it blocks no trigger any more.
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
		if c.Skipped != "" {
			args = append(args, "skipped", c.Skipped)
		}
		switch {
		case c.Paused && c.Self:
			l.write(now, slog.LevelWarn, "chronos: group paused itself; it waits for Redrive or ResumeGroup", oneEvent, append(args, "reason", c.Note,
				"advice", "fix the cause, then redrive the failed item unless it is past Job.Expires, or resume the group to go on without it")...)
		case c.Paused && c.Note == store.EndingNote: // the note is for those who find the pause later
			l.write(now, slog.LevelInfo, "chronos: ending a group; pausing it meanwhile", oneEvent, args...)
		case c.Paused:
			l.write(now, slog.LevelInfo, "chronos: group paused", oneEvent, append(args, "note", c.Note)...)
		default:
			l.write(now, slog.LevelInfo, "chronos: group resumed", oneEvent, args...)
		}
	}
}
