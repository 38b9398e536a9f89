package logging

import (
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

const (
	// bulkMin is how many jobs a batch must change for the log to sum them up.
	bulkMin = 20
	// bulkQuietPeriod is how long the log waits for another such batch before it writes the summary.
	// bulkWaitMax limits the whole wait.
	bulkQuietPeriod = time.Second
	bulkWaitMax     = time.Minute
)

// bulk sums up many changes of jobs, as PutAll makes them.
type bulk struct {
	began, lastAddedAt time.Time
	counts             map[string]int // by what was done
	actor              string
	severalActors      bool
}

// changesManyJobs reports whether a batch changes so many jobs that the log gets one summary instead of a line
// for each. Jobs that pause or remove themselves (Self) do not count.
func changesManyJobs(changes []raftfsm.Change) bool {
	n := 0
	for i := range changes {
		if c := &changes[i]; jobChange(c) != "" && !c.Self {
			n++
		}
	}
	return n >= bulkMin
}

// jobChange returns a word for what was done to a job, "" if the change is about an execution.
func jobChange(c *raftfsm.Change) string {
	switch c.Kind {
	case raftfsm.JobPut:
		if c.Replaces == 0 {
			return "created"
		}
		return "changed"
	case raftfsm.JobDeleted:
		return "deleted"
	case raftfsm.JobPaused:
		return "paused"
	case raftfsm.JobResumed:
		return "resumed"
	}
	return ""
}

// logJobChange logs who has changed a job, and how. If summarize is set, because many jobs change at once,
// it only counts the change for a later summary line.
func (l *Log) logJobChange(now time.Time, c *raftfsm.Change, summarize bool) {
	if c.Kind == raftfsm.JobDeleted {
		l.forgetJob(now, c.Job)
	}
	if c.Self { // no caller did it: the job has paused or removed itself
		l.logSelfChange(now, c)
		return
	}
	if summarize {
		l.bulk.add(now, c)
		l.scheduleSummaries(now.Add(bulkQuietPeriod))
		return
	}
	args := []any{"job", c.Job, "version", c.Version}
	if c.Kind == raftfsm.JobPut && c.Replaces != 0 {
		args = append(args, "replaces", c.Replaces)
	}
	if c.Actor != "" {
		args = append(args, "actor", c.Actor)
	}
	if c.Note != "" {
		args = append(args, "note", c.Note)
	}
	var message string
	switch jobChange(c) {
	case "created":
		message = "chronos: job created"
	case "changed":
		message = "chronos: job changed"
	case "deleted":
		message = "chronos: job deleted"
	case "paused":
		message = "chronos: job paused"
	case "resumed":
		message = "chronos: job resumed"
	}
	l.write(now, slog.LevelInfo, message, oneEvent, args...)
}

// logSelfChange logs what a job has done to itself.
func (l *Log) logSelfChange(now time.Time, c *raftfsm.Change) {
	if c.Kind == raftfsm.JobPaused {
		l.write(now, slog.LevelWarn, "chronos: job paused itself; nothing runs until Resume", oneEvent, "job", c.Job, "reason", c.Note,
			"advice", "fix the cause, then call Resume or run chronos resume JOB")
		return
	}
	l.write(now, slog.LevelDebug, "chronos: job removed after its last execution", oneEvent, "job", c.Job)
}

// forgetJob drops the failure counts of a job that was deleted.
func (l *Log) forgetJob(now time.Time, job string) {
	if s := l.failing[job]; s != nil && s.unlogged == 0 {
		delete(l.failing, job)
	}
}

func (b *bulk) add(now time.Time, c *raftfsm.Change) {
	if b.began.IsZero() {
		*b = bulk{began: now, counts: map[string]int{}, actor: c.Actor}
	}
	b.lastAddedAt = now
	b.counts[jobChange(c)]++
	b.severalActors = b.severalActors || b.actor != c.Actor
}

// summarizeBulkChange writes one line for a mass change of jobs, such as "created=500". It waits until no job has been
// added to the count for bulkQuietPeriod, but at most bulkWaitMax in all. With flush it does not wait.
func (l *Log) summarizeBulkChange(now time.Time, flush bool) {
	pending := &l.bulk
	if pending.began.IsZero() { // nothing was counted
		return
	}
	if due := earlier(pending.lastAddedAt.Add(bulkQuietPeriod), pending.began.Add(bulkWaitMax)); !flush && now.Before(due) {
		l.scheduleSummaries(due)
		return
	}
	var args []any
	for _, what := range []string{"created", "changed", "deleted", "paused", "resumed"} {
		if n := pending.counts[what]; n > 0 {
			args = append(args, what, n)
		}
	}
	if !pending.severalActors && pending.actor != "" {
		args = append(args, "actor", pending.actor)
	}
	l.write(now, slog.LevelInfo, "chronos: many jobs changed", oneEvent, args...)
	*pending = bulk{}
}
