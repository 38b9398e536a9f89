// Package logging writes log lines about what was committed: executions that failed, or
// that no running node can run, jobs that changed or paused themselves, due times that were
// missed.
//
// # Who writes
//
// Every node of a cluster follows the same committed changes and keeps the same counts, but only
// one logs a change. That is the process that led the cluster when the change was written to Raft's
// log. No other process ever leads that term. So a line is not repeated when another node applies
// the change later, when a log is replayed at a start, or when leadership moves. If a leader is
// killed, its last lines can be missing, because its successor cannot know whether they were
// written.
//
// # Bounds
//
// The state machine calls Observe, which does not wait for a log handler: a goroutine writes the
// lines. At most 50 lines a minute are written with the same message. The others are counted, and
// the count is written at the end of the minute.
package logging

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Config is what a Log needs from its scheduler.
type Config struct {
	Logger *slog.Logger
	// Leads reports whether this node leads now. It writes the summaries.
	Leads func() bool
	// WasLeaderAtLastEntry reports whether this process led the cluster when the batch that was committed
	// last was written to Raft's log.
	WasLeaderAtLastEntry func() bool
	// Missing counts the executions that wait for what no running node has, by what that
	// is, and reports whether any execution waits for a node.
	Missing func() (counts map[string]int, waits bool)
	// Missed reports whether a due time fell into an outage. Nil: every late one did.
	Missed func(job string, def *store.Definition, due int64) bool
	// Alone means that there is no other node that could write the open summaries.
	Alone bool
}

// Log follows committed changes and writes lines about them.
type Log struct {
	cfg            Config
	writer         *writer
	missingWatcher *missingWatcher
	wake           chan struct{}

	started atomic.Bool
	quit    chan struct{}
	done    sync.WaitGroup

	mu             sync.Mutex
	stopped        bool
	thisNodeWrites bool      // this node logs the current change
	nextSummaryAt  time.Time // when the next summary is due, zero if none is open
	lineLimits     map[string]*lineLimit
	failing        map[string]*jobFailures // by job
	advised        map[string]bool         // jobs about whose triggers the log has warned
	retries        map[string]plainRetry   // by job
	warned         map[jobWarning]bool     // see WarnOnce
	outage         outage
	bulk           bulk
}

// New returns a Log. It does nothing until Start.
func New(cfg Config) *Log {
	return &Log{
		cfg: cfg, writer: newWriter(cfg.Logger), missingWatcher: newMissing(cfg), wake: make(chan struct{}, 1), quit: make(chan struct{}),
		lineLimits: map[string]*lineLimit{}, failing: map[string]*jobFailures{}, advised: map[string]bool{}, retries: map[string]plainRetry{},
		warned: map[jobWarning]bool{},
	}
}

// Start begins to write.
func (l *Log) Start() {
	l.started.Store(true)
	l.writer.start()
	l.done.Go(l.writeSummariesInTime)
	l.done.Go(func() { l.missingWatcher.run(l.quit) })
}

// Stop ends the Log's goroutines. Without a cluster, it first writes the pending summary lines, such as
// "job keeps failing", because no other node will. It does not wait long for a log handler that hangs.
func (l *Log) Stop() {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		return
	}
	l.stopped = true
	if l.cfg.Alone {
		l.thisNodeWrites = true
		const flush = true // also those that are not due yet
		l.writeSummaries(time.Now(), flush)
	}
	l.mu.Unlock()
	close(l.quit)
	l.done.Wait()
	l.writer.stop()
}

// Observe writes log lines for operators about a batch of committed changes. The state machine calls it on
// every node. All nodes count the changes, but only the leader of that time writes the lines, so that each
// appears once.
func (l *Log) Observe(eff *raftfsm.Effects) {
	l.missingWatcher.observe(eff)                                        // executions may now wait for a handler that no node has
	if len(eff.Changes)+len(eff.GroupPauses) == 0 || !l.started.Load() { // changes before Start are replayed ones, not news
		return
	}
	wasLeader := l.cfg.WasLeaderAtLastEntry()
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return
	}
	l.thisNodeWrites = wasLeader
	summarizeJobs := changesManyJobs(eff.Changes)
	for i := range eff.Changes {
		l.logChange(now, &eff.Changes[i], summarizeJobs)
	}
	l.logGroupPauses(now, eff)
}

// Say writes a line about something that is not committed, within the same limits. It does not wait for a
// log handler, either. Unless thisNodeWrites is set, the line is only counted.
func (l *Log) Say(thisNodeWrites bool, level slog.Level, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.thisNodeWrites = thisNodeWrites
	l.write(time.Now(), level, message, oneEvent, args...)
}

// logChange logs one change of a job or an execution. If summarizeJobs is set, a change of a job is
// counted for a summary instead of getting its own line.
func (l *Log) logChange(now time.Time, c *raftfsm.Change, summarizeJobs bool) {
	switch c.Kind {
	case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused, raftfsm.JobResumed:
		l.logJobChange(now, c, summarizeJobs)
	case raftfsm.ExecutionCreated:
		l.logIfLate(now, c)
		l.adviseAtCreation(now, c)
	case raftfsm.ExecutionRetrying:
		l.logPanic(now, c)
		l.adviseAtRetry(now, c)
	case raftfsm.AttemptLost:
		l.logAttemptLost(now, c)
	case raftfsm.ExecutionEnded:
		l.logEnded(now, c)
		l.forgetRetry(c)
	}
}

// scheduleSummaries makes sure that the goroutine which writes summary lines wakes no later than at. The caller holds
// l.mu.
func (l *Log) scheduleSummaries(at time.Time) {
	if wakesInTime := !l.nextSummaryAt.IsZero() && !at.Before(l.nextSummaryAt); wakesInTime {
		return
	}
	l.nextSummaryAt = at
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// writeSummariesInTime is the goroutine that writes summary lines, such as "job keeps failing", until
// Stop. It sleeps until l.nextSummaryAt, which is zero while no summary is pending.
func (l *Log) writeSummariesInTime() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-l.wake:
		case <-l.quit:
			return
		}
		l.mu.Lock()
		now := time.Now()
		if !l.nextSummaryAt.IsZero() && !now.Before(l.nextSummaryAt) {
			l.thisNodeWrites = l.cfg.Leads()
			const flush = false // only those that are due
			l.writeSummaries(now, flush)
		}
		next := l.nextSummaryAt
		l.mu.Unlock()
		if !next.IsZero() {
			timer.Reset(max(next.Sub(now), time.Millisecond))
		}
	}
}

// writeSummaries writes the summaries whose time has come, or all of them.
func (l *Log) writeSummaries(now time.Time, flush bool) {
	l.nextSummaryAt = time.Time{}
	l.summarizeFailures(now, flush)
	l.summarizeOutage(now, flush)
	l.summarizeBulkChange(now, flush)
	l.summarizeLeftOut(now, flush)
}
