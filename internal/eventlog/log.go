// Package eventlog writes log lines about what was committed: executions that failed, or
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
package eventlog

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// Config is what a Log needs from its scheduler.
type Config struct {
	Logger *slog.Logger
	// Leads reports whether this node leads now. It writes the summaries.
	Leads func() bool
	// Led reports whether this process led the cluster when the batch that was committed
	// last was written to Raft's log.
	Led func() bool
	// Missing counts the executions that wait for what no running node has, by what that
	// is, and reports whether any execution waits for a node.
	Missing func() (counts map[string]int, waits bool)
	// Alone means that there is no other node that could write the open summaries.
	Alone bool
}

// Log follows committed changes and writes lines about them.
type Log struct {
	cfg     Config
	writer  *writer
	missing *missing
	wake    chan struct{}

	started atomic.Bool
	quit    chan struct{}
	done    sync.WaitGroup

	mu             sync.Mutex
	stopped        bool
	thisNodeWrites bool      // this node logs the current change
	nextSummaryAt  time.Time // when the next summary is due, zero if none is open
	floods         map[string]*flood
	failing        map[string]*series // by job
	outage         outage
	bulk           bulk
}

// New returns a Log. It does nothing until Start.
func New(cfg Config) *Log {
	return &Log{
		cfg: cfg, writer: newWriter(cfg.Logger), missing: newMissing(cfg), wake: make(chan struct{}, 1), quit: make(chan struct{}),
		floods: map[string]*flood{}, failing: map[string]*series{},
	}
}

// Start begins to write.
func (l *Log) Start() {
	l.started.Store(true)
	l.writer.start()
	l.done.Go(l.writeSummariesInTime)
	l.done.Go(func() { l.missing.run(l.quit) })
}

// Stop ends the Log. It first writes the summaries that are not complete, if no other node will. It
// does not wait long for a log handler that hangs.
func (l *Log) Stop() {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		return
	}
	l.stopped = true
	if l.cfg.Alone {
		l.thisNodeWrites = true
		l.writeSummaries(time.Now(), true)
	}
	l.mu.Unlock()
	close(l.quit)
	l.done.Wait()
	l.writer.stop()
}

// Observe logs a committed batch. It runs in the state machine's goroutine. Before Start it does
// nothing, because what is applied until then was committed earlier.
func (l *Log) Observe(eff *raftfsm.Effects) {
	l.missing.observe(eff)
	if len(eff.Changes) == 0 || !l.started.Load() {
		return
	}
	mine := l.cfg.Led()
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return
	}
	l.thisNodeWrites = mine
	many := manyJobs(eff.Changes)
	for i := range eff.Changes {
		l.logChange(now, &eff.Changes[i], many)
	}
}

// Say writes a line about something that is not committed, within the same limits. It does not wait
// for a log handler, either. mine means that this node writes the line.
func (l *Log) Say(mine bool, level slog.Level, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.thisNodeWrites = mine
	l.write(time.Now(), level, message, 1, args...)
}

// logChange logs one change of a job or an execution. many says that the same batch changes many
// jobs.
func (l *Log) logChange(now time.Time, c *raftfsm.Change, many bool) {
	switch c.Kind {
	case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused, raftfsm.JobResumed:
		l.logJobChange(now, c, many)
	case raftfsm.ExecutionCreated:
		l.logIfLate(now, c)
	case raftfsm.ExecutionRetrying:
		l.logPanic(now, c)
	case raftfsm.AttemptLost:
		l.logAttemptLost(now, c)
	case raftfsm.ExecutionEnded:
		l.logEnded(now, c)
	}
}

// wakeBy makes writeSummariesInTime look at the summaries at the given time, or earlier.
func (l *Log) wakeBy(at time.Time) {
	if !l.nextSummaryAt.IsZero() && !at.Before(l.nextSummaryAt) {
		return
	}
	l.nextSummaryAt = at
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// writeSummariesInTime writes the summaries when their time has come. It sleeps while there are
// none.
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
			l.writeSummaries(now, false)
		}
		next := l.nextSummaryAt
		l.mu.Unlock()
		if !next.IsZero() {
			timer.Reset(max(next.Sub(now), time.Millisecond))
		}
	}
}

// writeSummaries writes the summaries whose time has come, or all of them.
func (l *Log) writeSummaries(now time.Time, all bool) {
	l.nextSummaryAt = time.Time{}
	l.sumFailures(now, all)
	l.sumOutage(now, all)
	l.sumBulk(now, all)
	l.sumFloods(now, all)
}
