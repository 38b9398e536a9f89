// Package overdue finds jobs that have not succeeded in time (Job.SucceedWithin).
//
// Each node does so for itself, by what it has applied and by its own clock. Nothing has
// to be committed, so it also works without a leader and on a full disk.
package overdue

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/findings/logging"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Config is what a Monitor needs from its scheduler.
type Config struct {
	View     func(func(*store.Reader) error) error
	Leads    func() bool
	Now      func() time.Time // the wall clock
	Logger   *slog.Logger
	EventLog *logging.Log
	// Dir is where the node saves which jobs it has reported. If it is empty, the node saves
	// nothing.
	Dir string
	// Contact returns how well this node knows what the others have done. Lease is how long it
	// waits if it may have missed something. Without a cluster they are nil and 0.
	Contact func() Contact
	Lease   time.Duration
	// Listeners receive overdue jobs.
	Listeners Listeners
}

// Listeners are the functions that reach those who listen for overdue jobs. A new listener first
// receives the jobs that were reported before.
type Listeners struct {
	Any         func() bool // reports whether there is a listener that has received those
	AnyNew      func() bool // reports whether there is a new listener
	ReportToNew func([]Job) // reports the earlier jobs to the new listeners
	Report      func(Job)   // reports a job to the other listeners
}

// Job is a job that is overdue.
type Job struct {
	ID      string
	Version uint64
	Since   time.Time
}

const (
	// retryDelay is the pause after the state could not be read.
	retryDelay = 10 * time.Second
	// sleepMax limits a sleep, so that a change of the wall clock is noticed.
	sleepMax = time.Minute
)

// Monitor keeps the jobs in memory that have to succeed in time. It reads a job again when its
// deadline has passed, not when it succeeds.
type Monitor struct {
	cfg  Config
	ctx  context.Context
	end  context.CancelFunc
	done sync.WaitGroup
	wake chan struct{}

	mu                sync.Mutex
	jobs              map[string]*watchedJob
	deadlines         heap.Heap[*watchedJob] // jobs that have a deadline and are not overdue, by deadline
	overdue           map[string]bool        // by job
	unreported        []*watchedJob          // overdue jobs that no listener knows of yet
	toReread          map[string]bool        // jobs to be read again
	mustReadAll       bool                   // all jobs are to be read
	hasReadAll        bool                   // all jobs have been read once
	jobBeingRead      string
	changedDuringRead bool // jobBeingRead has changed since the read began

	reportedBeforeRestart map[string]int64  // by an earlier process, until hasReadAll
	loggedBeforeRestart   map[string]int64  // the same of the log
	loggedListChanged     bool              // what is in the log has changed
	unreadable            logonce.Condition // the state cannot be read

	stale             staleness
	clock             wallClock
	substituteSuccess int64 // see substituteSuccessTime
}

// New returns a Monitor. It does nothing until Start.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg: cfg, wake: make(chan struct{}, 1), mustReadAll: true,
		jobs: map[string]*watchedJob{}, overdue: map[string]bool{}, toReread: map[string]bool{},
		clock: wallClock{now: cfg.Now},
		deadlines: heap.Heap[*watchedJob]{
			Less:  func(a, b *watchedJob) bool { return byDeadline(a, b) < 0 },
			Moved: func(w *watchedJob, index int) { w.heapIndex = index },
		},
	}
	m.ctx, m.end = context.WithCancel(context.Background())
	return m
}

// Start starts the Monitor. The node must have applied what was committed before: otherwise jobs
// are reported whose success it has not seen yet.
func (m *Monitor) Start() {
	m.reportedBeforeRestart = m.loadReportedOverdue(reportedFile)
	m.loggedBeforeRestart = m.loadReportedOverdue(loggedFile)
	m.clock.isSteady()
	m.done.Go(m.run)
}

// Stop ends the Monitor, and saves what it has reported for the next start.
func (m *Monitor) Stop() {
	m.end()
	m.done.Wait()
	if reported, ok := m.reportedOverdue(); ok {
		m.saveReportedOverdue(reportedFile, reported)
	}
}

// Wake makes the Monitor look for new listeners.
func (m *Monitor) Wake() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Observe marks the jobs whose deadline for a success may have moved in a committed batch, and wakes the
// monitor to read them. It reads nothing itself, because that would hold up the state machine.
func (m *Monitor) Observe(eff *raftfsm.Effects) {
	m.mu.Lock()
	defer m.mu.Unlock()
	wake := false
	if eff.Restored || eff.Loaded { // a snapshot or a backup has replaced all jobs
		m.mustReadAll = true
		m.changedDuringRead = true
		wake = true
	}
	for i := range eff.Changes {
		c := &eff.Changes[i]
		if !mayMoveDeadline(c) {
			continue
		}
		if c.Job == m.jobBeingRead { // the monitor must discard what it is reading
			m.changedDuringRead = true
		}
		if m.mustReadAgain(c) {
			m.toReread[c.Job] = true
			wake = true
		}
	}
	if wake {
		m.Wake()
	}
}

// mayMoveDeadline reports whether a change can affect by when its job has to succeed next.
func mayMoveDeadline(c *raftfsm.Change) bool {
	switch c.Kind {
	case raftfsm.ExecutionEnded:
		return c.Execution.GetStatus() == store.Status_STATUS_SUCCEEDED
	case raftfsm.JobPut, raftfsm.JobPaused, raftfsm.JobResumed, raftfsm.JobDeleted:
		return true
	}
	return false
}

// mustReadAgain reports whether the deadline for a job's next success must be recomputed at once after c,
// which is a successful execution or a change of the job.
func (m *Monitor) mustReadAgain(c *raftfsm.Change) bool {
	if c.Kind == raftfsm.ExecutionEnded {
		// A success ends an alert. Otherwise it only postpones the deadline, which is checked when it passes.
		return m.overdue[c.Job]
	}
	hadTimeLimit := m.jobs[c.Job] != nil
	hasTimeLimit := c.Limited
	return hadTimeLimit || hasTimeLimit
}

// run keeps the list of overdue jobs up to date until Stop. It sleeps until the next job may be
// overdue, or until something changes.
func (m *Monitor) run() {
	for m.ctx.Err() == nil {
		wait, ok := m.readAndReport()
		if !ok {
			select {
			case <-m.wake:
			case <-m.ctx.Done():
			}
			continue
		}
		timer := time.NewTimer(wait)
		select {
		case <-m.wake:
		case <-timer.C:
		case <-m.ctx.Done():
		}
		timer.Stop()
	}
}

// readAndReport reads the jobs that have changed or whose time has passed, and reports those that
// are overdue. It returns how long to sleep after that, or false to sleep until something changes.
func (m *Monitor) readAndReport() (wait time.Duration, ok bool) {
	if err := m.readAllIfNeeded(); err != nil {
		return m.retryAfterFailedRead(err)
	}
	for job, more := m.nextToRead(); more; job, more = m.nextToRead() {
		if err := m.check(job); err != nil {
			m.readAgain(job)
			return m.retryAfterFailedRead(err)
		}
	}
	m.unreadable.End(m.cfg.Logger, "chronos: overdue jobs can be read again")
	m.report()
	m.saveLogged()
	return m.untilNextCheck()
}

// untilNextCheck returns how long the monitor can sleep before a job may become overdue, false if no job can.
func (m *Monitor) untilNextCheck() (wait time.Duration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.deadlines.Len() == 0 {
		return 0, false
	}
	switch untilDeadline := time.Unix(0, m.deadlines.First().deadline+1).Sub(m.cfg.Now()); {
	case untilDeadline > 0:
		return min(untilDeadline, sleepMax), true
	case !m.clock.isSteady(): // the clock has jumped past the deadline, so the job gets time to run
		return m.clock.untilSteady(), true
	case m.cfg.Contact != nil: // a node of a cluster may not have learned of a success yet
		return m.untilCurrent(), true
	}
	return 0, true
}

// retryAfterFailedRead logs an error of the store, and returns what readAndReport returns then: to read
// again after retryDelay.
func (m *Monitor) retryAfterFailedRead(err error) (wait time.Duration, again bool) {
	if m.ctx.Err() == nil {
		m.unreadable.Warn(m.cfg.Logger, "chronos: cannot read whether jobs are overdue; retrying", "error", err)
	}
	return retryDelay, true
}

// nextToRead returns the next job to check for being overdue: one that has changed, or else the one whose
// deadline passed first. It returns false if there is none, or if all jobs have to be read first.
func (m *Monitor) nextToRead() (job string, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil || m.mustReadAll {
		return "", false
	}
	for job := range m.toReread {
		delete(m.toReread, job)
		return job, true
	}
	// After the clock jumps ahead, jobs get time to run. This call also detects a jump back.
	clockIsSteady := m.clock.isSteady()
	if m.clock.wentBack() { // recorded successes may now lie in the future
		m.mustReadAll = true
		m.Wake()
		return "", false
	}
	if m.deadlines.Len() == 0 || m.deadlines.First().deadline >= m.cfg.Now().UnixNano() || !clockIsSteady {
		return "", false
	}
	if nodeLagged := !m.stale.since.IsZero(); nodeLagged && !m.isCurrent() { // it may not know of a success yet
		return "", false
	}
	return m.deadlines.First().id, true
}

func (m *Monitor) readAgain(job string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.toReread[job] = true
}
