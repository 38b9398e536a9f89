package eventlog

import (
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

const (
	// bulkMin is how many jobs a batch must change for the log to sum them up.
	bulkMin = 20
	// bulkQuiet is how long the log waits for another such batch before it writes the summary.
	// bulkMax limits the whole wait.
	bulkQuiet = time.Second
	bulkMax   = time.Minute
)

// bulk sums up many changes of jobs, as PutAll makes them.
type bulk struct {
	began, newest time.Time
	counts        map[string]int // by what was done
	actor         string
	severalActors bool
}

// manyJobs reports whether a batch changes so many jobs that they are summed up.
func manyJobs(changes []raftfsm.Change) bool {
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

// logJobChange logs who has changed a job, and how. If many jobs change at once, it only counts
// them, for a summary (sumBulk).
func (l *Log) logJobChange(now time.Time, c *raftfsm.Change, many bool) {
	if c.Kind == raftfsm.JobDeleted {
		l.forgetJob(now, c.Job)
	}
	if c.Self {
		l.logSelfChange(now, c)
		return
	}
	if many {
		l.bulk.add(now, c)
		l.wakeBy(now.Add(bulkQuiet))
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
	l.write(now, slog.LevelInfo, message, 1, args...)
}

// logSelfChange logs what a job has done to itself.
func (l *Log) logSelfChange(now time.Time, c *raftfsm.Change) {
	if c.Kind == raftfsm.JobPaused {
		l.write(now, slog.LevelWarn, "chronos: job paused itself; nothing runs until Resume", 1, "job", c.Job, "reason", c.Note)
		return
	}
	l.write(now, slog.LevelDebug, "chronos: job removed after its last execution", 1, "job", c.Job)
}

// forgetJob ends the series of a job that was deleted.
func (l *Log) forgetJob(now time.Time, job string) {
	if s := l.failing[job]; s != nil && s.unlogged == 0 {
		delete(l.failing, job)
	}
}

func (b *bulk) add(now time.Time, c *raftfsm.Change) {
	if b.began.IsZero() {
		*b = bulk{began: now, counts: map[string]int{}, actor: c.Actor}
	}
	b.newest = now
	b.counts[jobChange(c)]++
	b.severalActors = b.severalActors || b.actor != c.Actor
}

// sumBulk writes one line about many changed jobs, when no further one has come for bulkQuiet. If
// all is set, it does so at once.
func (l *Log) sumBulk(now time.Time, all bool) {
	b := &l.bulk
	if b.began.IsZero() {
		return
	}
	if due := earlier(b.newest.Add(bulkQuiet), b.began.Add(bulkMax)); !all && now.Before(due) {
		l.wakeBy(due)
		return
	}
	var args []any
	for _, what := range []string{"created", "changed", "deleted", "paused", "resumed"} {
		if n := b.counts[what]; n > 0 {
			args = append(args, what, n)
		}
	}
	if !b.severalActors && b.actor != "" {
		args = append(args, "actor", b.actor)
	}
	l.write(now, slog.LevelInfo, "chronos: many jobs changed", 1, args...)
	*b = bulk{}
}
