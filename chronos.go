package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/declare"
	"github.com/chronos-go/chronos/internal/eventlog"
	"github.com/chronos-go/chronos/internal/overdue"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Options configure a Scheduler. Every field except Dir has a documented default, which its
// zero value selects. Options cannot be changed after New.
type Options struct {
	// Dir is the directory that holds all data. New creates it if it is missing. It belongs to
	// one process at a time. Required unless InMemory is set.
	Dir string
	// LockTimeout is how long New waits for another process to release Dir. This happens in a
	// deployment, when the old process drains while the new one starts. Default 1 minute, or
	// DrainTimeout plus StuckAfter if that is longer. If it is negative, New does not wait. In
	// a cluster, it is at most Cluster.JoinTimeout. For a Scheduler in the same process, New
	// waits at most 2 seconds.
	LockTimeout time.Duration
	// TrustView starts a new log from the existing state. Set it for a single start, after the
	// log (raft.db) was lost or damaged and a person has decided to trust the state. New still
	// verifies the state. Without TrustView, New refuses such a directory with ErrCorrupt.
	TrustView bool
	// InMemory keeps everything in memory: all jobs are lost when the scheduler closes. It is for
	// tests, and for programs that declare their jobs at each start and may forget missed runs.
	InMemory bool
	// Node names this process in the history, and identifies it in a cluster. Default "local";
	// required in a cluster. If several nodes have equally few attempts, the one whose name
	// sorts first gets the next.
	Node string
	// Cluster makes the scheduler one of several that share their jobs. Default: no cluster.
	Cluster *Cluster
	// Labels describe this node, such as its zone or its GPU, for jobs that select nodes by
	// label (Placement.Labels). At most 32, with keys up to 64 bytes and values up to 256.
	Labels map[string]string
	// Concurrency is how many attempts run at once on this node. Further due executions wait by
	// priority and age. In a cluster it is a limit, not a weight (Placement). Default 10,000.
	Concurrency int
	// DrainTimeout is how long Run lets attempts finish after its context has ended. Then their
	// contexts end too. The default of 7 s lets a program whose handlers respect their contexts
	// end within the 10 s that docker stop waits.
	//
	// A negative value sets no limit, for jobs that must not be interrupted: Run waits until
	// they have finished. A second call of Close ends their contexts anyway. So does a first
	// call that comes more than 10 s after the stop began.
	DrainTimeout time.Duration
	// StuckAfter is how long a handler may ignore its ended context. Then it is reported as
	// stuck and loses its slot. Default 30 s.
	StuckAfter time.Duration
	// Retention limits the history of jobs that do not set their own. Default 30 days and 1,000
	// records for each job, and all versions; negative fields set no limit.
	Retention Retention
	// MaxOutput is how many bytes of an attempt's output are kept. Default 64
	// KiB, at most 256 KiB.
	MaxOutput int
	// Client sends webhooks. The default client follows no redirects, uses no proxy, and
	// refuses link-local and cloud metadata addresses. A client that you set must check
	// addresses itself.
	Client *http.Client
	// BlockPrivate makes the default client refuse private and loopback addresses, too. Set it
	// if people who do not operate your program can write jobs.
	BlockPrivate bool
	// Around lists functions that are called, in order, before each attempt on this node
	// begins. Each can return a function that is called when the attempt has ended. Use them
	// for traces, metrics, and values that handlers need in their contexts. See Around.
	Around []Around
	// Logger receives problems and, at debug level, details. Default slog.Default().
	Logger *slog.Logger
}

const (
	defaultConcurrency = 10_000
	defaultStuck       = 30 * time.Second
	defaultLock        = time.Minute
	defaultMaxOutput   = 64 << 10
	mostOutput         = 256 << 10
	defaultKeepAge     = 30 * 24 * time.Hour
	defaultKeepCount   = 1_000

	// lookAhead is how long before its due time an execution is committed, so that only a timer
	// remains between the due time and the handler. It is not a whole second, because most due
	// times are on whole seconds: the next ones are planned when those of this second have
	// begun, and most have ended.
	lookAhead = 750 * time.Millisecond
)

// withDefaults checks the options and fills in the defaults.
func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" && !o.InMemory {
		return o, invalid("Options.Dir", "is required; set InMemory to lose all jobs at the end")
	}
	if o.Dir != "" && o.InMemory {
		return o, invalid("Options.InMemory", "and Dir exclude each other; set one")
	}
	if o.Cluster != nil {
		c, err := o.Cluster.withDefaults(&o)
		if err != nil {
			return o, err
		}
		o.Cluster = &c
	}
	if o.Node == "" {
		o.Node = "local"
	}
	if err := checkID("Options.Node", o.Node); err != nil {
		return o, err
	}
	if err := checkLabels("Options.Labels", o.Labels); err != nil {
		return o, err
	}
	for _, n := range []struct {
		field string
		v     int64
	}{
		{"Options.Concurrency", int64(o.Concurrency)}, {"Options.DrainTimeout", int64(max(o.DrainTimeout, 0))},
		{"Options.StuckAfter", int64(o.StuckAfter)}, {"Options.MaxOutput", int64(o.MaxOutput)},
	} {
		if n.v < 0 {
			return o, invalid(n.field, "is negative")
		}
		if n.v > int64(maxDuration) {
			return o, invalid(n.field, "is above %v", maxDuration)
		}
	}
	if o.LockTimeout > maxDuration {
		return o, invalid("Options.LockTimeout", "is above %v", maxDuration)
	}
	if o.MaxOutput > mostOutput {
		return o, invalid("Options.MaxOutput", "%d is above %d", o.MaxOutput, mostOutput)
	}
	o.Concurrency = cmp.Or(o.Concurrency, defaultConcurrency)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, agent.DefaultDrainTimeout)
	o.StuckAfter = cmp.Or(o.StuckAfter, defaultStuck)
	o.LockTimeout = cmp.Or(o.LockTimeout, max(defaultLock, o.DrainTimeout+o.StuckAfter))
	o.MaxOutput = cmp.Or(o.MaxOutput, defaultMaxOutput)
	o.Retention.Age = cmp.Or(o.Retention.Age, defaultKeepAge)
	o.Retention.Count = cmp.Or(o.Retention.Count, defaultKeepCount)
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return o, nil
}

// Scheduler is an open directory of jobs. Its methods are safe for concurrent use.
type Scheduler struct {
	options Options
	log     *slog.Logger

	node        *raftfsm.Node
	agent       *agent.Agent
	dispatcher  *dispatch.Dispatcher // belongs to agent
	planner     *planner.Planner
	dueTimes    planner.DueTimes
	commits     commit.Committer
	declarer    *declare.Declarer
	overdueJobs *overdue.Monitor
	eventLog    *eventlog.Log
	hub         *hub
	outcomes    outcomeCounts
	schedules   schedule.Cache // of stored jobs
	held        heldLocks
	port        *agent.HeldListener // nil without Cluster.FastTakeover

	mu      sync.Mutex
	runEnd  context.CancelFunc // not nil while Run is running
	runDone chan struct{}
	stop    stopping // of the current Run
	done    atomic.Bool

	restoring sync.Mutex // one Restore at a time

	closing  sync.Mutex
	shut     bool
	closeErr error
}

// New opens a directory, or creates it. After a crash, every acknowledged write is still there.
// Attempts that the crash interrupted are retried or closed, as their jobs' Delivery says.
//
// No job starts before Run, because your program must register its handlers first. You may call
// every other method at once.
func New(options Options) (*Scheduler, error) {
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Scheduler{options: options, log: options.Logger, hub: newHub()}
	s.makeParts()
	s.node, err = raftfsm.OpenNode(s.nodeConfig())
	if err != nil {
		s.dispatcher.Close()
		s.releasePort()
		return nil, translate(store.ExplainAccess(options.Dir, err))
	}
	s.agent.Open(s.node)
	s.eventLog.Start()
	if err := errors.Join(s.sweepScratch(), s.join()); err != nil {
		return nil, errors.Join(store.ExplainAccess(options.Dir, err), s.Close())
	}
	s.agent.Start()
	s.outcomes.start()
	s.overdueJobs.Start()
	return s, nil
}

// makeParts creates the components that work on the log. It runs before the log is opened,
// because opening it already reports committed changes to them.
func (s *Scheduler) makeParts() {
	s.dueTimes = planner.DueTimes{View: s.view, Schedules: &s.schedules, Level: func() uint32 { return s.node.Level() }}
	s.commits = commit.Committer{View: s.view, Propose: s.proposeAll, Now: s.now, NewID: commandID}
	s.declarer = declare.New(s.declarerConfig())
	view := func(fn func(*store.Reader) error) error { return s.node.Store().View(fn) }
	leads := func() bool { return s.node.IsLeader() }
	retention := s.options.Retention
	s.planner = planner.New(planner.Config{
		View: view,
		Propose: func(ctx context.Context, c []*raftfsm.Command) ([]*raftfsm.Result, error) {
			return s.node.Propose(ctx, c)
		},
		Schedules: &s.schedules, LookAhead: lookAhead, Logger: s.log,
		Retention: planner.Retention{Age: max(retention.Age, 0), Count: uint64(max(retention.Count, 0)), Versions: uint64(max(retention.Versions, 0))},
		Steady:    testhook.ProcessOf(s.log) != nil,
		DiskFull:  func() bool { return s.node.DiskFull() },
	})
	s.agent = agent.New(s.agentConfig())
	s.dispatcher = s.agent.Dispatcher()
	s.eventLog = eventlog.New(eventlog.Config{
		Logger: s.log, Leads: leads, Alone: s.options.Cluster == nil,
		Led: func() bool { return s.node.Led(s.node.Store().Applied().GetTerm()) }, Missing: s.missing,
	})
	watch := overdue.Config{
		View: view, Leads: leads, Now: s.now, Logger: s.log, EventLog: s.eventLog, Dir: s.options.Dir, Listeners: s.hub.overdueListeners(),
	}
	if c := s.options.Cluster; c != nil {
		watch.Lease = c.Lease
		watch.Contact = func() overdue.Contact {
			a := s.agent
			return overdue.Contact{Alive: a.Alive(), Behind: a.Behind(), Removed: a.Removed(), Last: a.LastContact()}
		}
	}
	s.overdueJobs = overdue.New(watch)
}

// applied passes a committed batch to the components of this node. It runs in the state
// machine's goroutine between two batches, so it must not block.
func (s *Scheduler) applied(eff *raftfsm.Effects) {
	s.agent.Observe(eff)
	if eff.Unlocked || eff.Restored {
		s.held.freed()
	}
	s.planner.Observe(eff)
	s.overdueJobs.Observe(eff)
	s.outcomes.observe(eff)
	s.eventLog.Observe(eff)
	s.hub.publish(eff)
}

// now returns the wall clock's time, which all due times and stored times refer to. Tests can
// replace the clock.
func (s *Scheduler) now() time.Time {
	if c := testhook.ClockOf(s.log); c != nil {
		return c.Now()
	}
	return time.Now()
}

// view calls fn with the current state.
func (s *Scheduler) view(fn func(*store.Reader) error) error {
	return translate(s.node.Store().View(fn))
}

// Close ends Run, if it is running, and waits for its drain. Then it releases this node's locks
// and closes the directory. Later calls of other methods return ErrClosed.
//
// Close may be called more than once. After ErrDiskFull, call it again when there is free
// space, to release the directory. If the disk did not answer in time, another call waits for
// it again.
func (s *Scheduler) Close() error {
	s.hurry()
	s.closing.Lock()
	defer s.closing.Unlock()
	if !s.shut {
		s.closeErr = s.close()
		s.shut = !errors.Is(s.closeErr, ErrDiskFull) && !errors.Is(s.closeErr, raftfsm.ErrNotClosed)
	}
	return s.closeErr
}

// close stops the components in the order in which they depend on each other, then closes the
// log.
func (s *Scheduler) close() error {
	s.mu.Lock()
	s.done.Store(true)
	end, done := s.runEnd, s.runDone
	if end != nil {
		end()
	}
	s.mu.Unlock()
	if end != nil {
		<-done
	}
	s.agent.EndAnnouncement()
	s.releaseLocks(s.held.lose(ErrClosed))
	s.declarer.Close()
	s.overdueJobs.Stop()
	s.agent.Stop()
	s.eventLog.Stop()
	if s.options.Cluster != nil {
		if err := s.node.TransferLeadership(); err != nil {
			s.log.Info("chronos: cannot transfer leadership; the others elect a leader", "error", err)
		}
	}
	err := s.node.CloseWithin(s.closeWithin())
	s.held.asking.Wait()
	s.dispatcher.Close()
	s.releasePort()
	s.hub.close()
	if err != nil {
		return translate(err)
	}
	return nil
}

func (s *Scheduler) closed() bool { return s.done.Load() }

// begin refuses a public call if the scheduler is closed or ctx has ended.
func (s *Scheduler) begin(ctx context.Context) error {
	if s.closed() {
		return ErrClosed
	}
	return ctx.Err()
}

// Run runs jobs until ctx ends. Then it starts no new attempts and lets the running ones finish
// for Options.DrainTimeout. After that it ends their contexts and requeues what did not finish:
// the next Run repeats it at once, and the attempt does not count.
//
// Run returns nil after a clean stop. Otherwise it returns an error that names the handlers
// that did not return, or the error that stopped the scheduler. It may be called again after it
// has returned, but not twice at once.
func (s *Scheduler) Run(ctx context.Context) error {
	runCtx, err := s.beginRun(ctx)
	if err != nil {
		return err
	}
	defer s.endRun()
	if err := s.agent.Accept(runCtx); err != nil {
		if ctx.Err() != nil {
			err = nil
		}
		return errors.Join(err, s.drain())
	}
	var planning sync.WaitGroup
	if s.options.Cluster == nil { // in a cluster, the leader plans for all nodes
		planning.Go(func() { s.planner.Run(runCtx) })
	}
	var stopped error
	select {
	case <-runCtx.Done():
	case <-s.node.Stopped():
		stopped = translate(s.node.Err())
		s.endRunContext()
	}
	planning.Wait()
	return errors.Join(stopped, s.drain())
}

// beginRun registers a new Run, and refuses a second one at the same time.
func (s *Scheduler) beginRun(ctx context.Context) (context.Context, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done.Load() {
		return nil, ErrClosed
	}
	if s.runEnd != nil {
		return nil, fmt.Errorf("%w: Run runs already", ErrConflict)
	}
	runCtx, cancel := context.WithCancel(ctx)
	s.runEnd, s.runDone = cancel, make(chan struct{})
	s.stop = newStopping()
	return runCtx, nil
}

func (s *Scheduler) endRunContext() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runEnd()
}

// endRun ends the current Run and lets a waiting Close continue.
func (s *Scheduler) endRun() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runEnd()
	s.stop.force()
	close(s.runDone)
	s.runEnd = nil
}

// A process that is asked to stop has ten seconds before docker kills it. By default 7 s of
// them are for the handlers (Options.DrainTimeout), and one is for committing their results.
// Close takes what is left.
const (
	// stopMax limits a whole stop: the drain and Close.
	stopMax = 9800 * time.Millisecond
	// closeMax limits a Close that is not part of a stop, or whose stop has used up its time.
	// closeMin is how much of stopMax must be left for Close to respect it.
	closeMax = 10 * time.Second
	closeMin = time.Second
	// sameStop is how long after the beginning of a stop a call of Close still belongs to it.
	// Many programs run Run in a goroutine and call Close on the same signal, or when their
	// servers are down. Such a call must not interrupt a drain without limit. A later call
	// does.
	sameStop = 10 * time.Second
)

// stopping is the progress of a Run towards its end.
type stopping struct {
	began  time.Time       // zero until ctx of Run has ended
	closed bool            // Close was called before Run returned
	forced context.Context // ends when handlers get no more time, whatever DrainTimeout says
	force  context.CancelFunc
}

func newStopping() stopping {
	forced, force := context.WithCancel(context.Background())
	return stopping{forced: forced, force: force}
}

// drain lets running attempts finish and commits their results.
func (s *Scheduler) drain() error {
	s.mu.Lock()
	s.stop.began = time.Now()
	forced, began := s.stop.forced, s.stop.began
	s.mu.Unlock()
	return s.agent.Drain(forced, began)
}

// hurry ends a drain that has no limit, if Close was called before. It also ends it if the stop
// began so long ago that this call is not part of it.
func (s *Scheduler) hurry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.runEnd == nil || s.options.DrainTimeout >= 0 {
		return
	}
	if s.stop.closed || !s.stop.began.IsZero() && time.Since(s.stop.began) > sameStop {
		s.stop.force()
	}
	s.stop.closed = true
}

// closeWithin is how long Close may take to close the files.
func (s *Scheduler) closeWithin() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := stopMax - time.Since(s.stop.began); left >= closeMin {
		return min(left, closeMax)
	}
	return closeMax
}
