// Package agent is a node's part in running jobs. It keeps the node's session and lease,
// hands assigned attempts to the dispatcher, commits their results, and lets attempts finish
// when the node stops. In a cluster it also starts the leader's work.
package agent

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent/leader"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Config is what an Agent needs from its scheduler.
type Config struct {
	Name          string // of the node
	Labels        []*store.Label
	Concurrency   int
	PayloadMemory int
	DrainTimeout  time.Duration // negative: no limit
	Logger        *slog.Logger
	// Warn logs what may concern many attempts at once. It limits the number of lines.
	Warn func(message string, args ...any)
	// WarnOnce is Warn for a line that each job gets only once.
	WarnOnce func(job, message string, args ...any)
	// Dispatch says how attempts run. The agent adds the functions by which the dispatcher
	// reports to it.
	Dispatch dispatch.Config
	// ReportFailure, if set, hears of executions that fail outside of an attempt. def may be nil.
	ReportFailure func(job, exec string, x *store.Execution, def *store.Definition)

	// Cluster is nil if the node is alone.
	Cluster *Cluster

	// Now is the wall clock.
	Now func() time.Time
	// ClockAhead returns by how much Now differs from time.Now, which the dispatcher goes by. Two
	// readings of the clocks would not give an exact 0. Nil: they do not differ.
	ClockAhead func() time.Duration
	// Jitter returns the number in [0, 1) that shortens the delay after an attempt. Nil: it is random.
	Jitter func(execution string, attempt int32) float64
	// Propose commits a command, and stamps it with the wall clock.
	Propose func(context.Context, *raftfsm.Command) (*raftfsm.Result, error)
	// ResultError returns the error for a result that is not CODE_OK.
	ResultError func(*raftfsm.Result) error
	// RemoveAbortedRestore removes what an aborted restore has left.
	RemoveAbortedRestore func(context.Context) error
	// OriginName and LabelMap convert what handlers see of a record.
	OriginName func(store.Origin) string
	LabelMap   func([]*store.Label) map[string]string
	// ParentsPayload returns the body of a webhook that has no payload and follows other
	// executions, given its ID and how many it follows.
	ParentsPayload func(ctx context.Context, execution string, parents int) ([]byte, error)
	// LoadsFailure reports whether the handler of a job reads the payload of the failure that it follows.
	LoadsFailure func(job string, def *store.Definition) bool
}

// Cluster is what an Agent needs to take part in a cluster.
type Cluster struct {
	Lease           time.Duration
	FixedLease      bool          // it does not grow while nodes starve
	RemoveDeadAfter time.Duration // 0: never
	FastTakeover    bool          // end the lease of a node whose machine refuses connections to it
	// Plan fires jobs until its context ends. It runs while this node leads.
	Plan func(ctx context.Context, afterOutage bool)
	// Trouble returns the jobs that Plan cannot plan.
	Trouble func() map[string]string
	// Lapsed is called when the node's lease has run out, before anybody else can have what it holds. The session
	// may outlive that. Further calls can follow while Alive is false.
	Lapsed func()
}

// Agent runs what is assigned to its node.
type Agent struct {
	cfg        Config
	log        *slog.Logger
	dispatcher *dispatch.Dispatcher
	results    *results
	progress   *progressReports
	standbys   standbys
	calls      calls
	unseen     *unseenFailures
	lease      *lease // nil without a cluster

	memory        *payloadmem.Pool
	shortJobs     atomic.Pointer[[]string]
	limitsInDoubt bool // a command with limits may still be committed; only limitJobs uses it

	// incarnation distinguishes this opening of the node from earlier ones, whose attempts are
	// recovered. The node gets a new one when it loses its lease.
	incarnation atomic.Uint64

	node   *raftfsm.Node
	opened atomic.Bool // node is set

	ctx  context.Context
	end  context.CancelFunc
	done sync.WaitGroup

	sessionChanges atomic.Uint64 // counts the commits that have changed what nodes offer
	offers         atomic.Pointer[offers]

	sessionLock chan struct{} // see withSessionLock
	owesCalls   atomic.Bool   // the session lacks the handlers that take many items
	capacity    int64         // as last announced, or to be when the node takes part again

	mu                 sync.Mutex
	cancelAnnounceStop func()          // stops the retries of announceStop, and waits for them
	stopAnnounced      <-chan struct{} // closed when the stop is committed; nil unless the node stops

	unreadSessions logonce.Condition
}

// New returns an Agent with its dispatcher.
func New(cfg Config) *Agent {
	if cfg.ClockAhead == nil {
		cfg.ClockAhead = func() time.Duration { return 0 }
	}
	a := &Agent{cfg: cfg, log: cfg.Logger, memory: payloadmem.NewPool(cfg.PayloadMemory)}
	a.sessionLock = make(chan struct{}, 1) // a channel, so that a context can end the wait for it
	a.ctx, a.end = context.WithCancel(context.Background())
	a.incarnation.Store(newIncarnation())
	a.results = newResults(a)
	a.unseen = newUnseenFailures()
	a.standbys.byJob = map[string][]*dispatch.Attempt{}
	a.calls.handlers = map[string]bool{}
	a.calls.byToken = map[uint64]*Item{}
	a.progress = &progressReports{a: a, wake: make(chan struct{}, 1)}
	cfg.Dispatch.Report = a.results.report
	cfg.Dispatch.MayStart = a.mayStart
	cfg.Dispatch.Wait = a.delaysStarts
	if cfg.Cluster != nil {
		a.lease = newLease(a)
	}
	a.dispatcher = dispatch.New(cfg.Dispatch)
	return a
}

// Dispatcher runs the node's attempts.
func (a *Agent) Dispatcher() *dispatch.Dispatcher { return a.dispatcher }

// Incarnation returns a number that distinguishes this opening of the node from earlier ones. It
// changes when the node loses its lease.
func (a *Agent) Incarnation() uint64 { return a.incarnation.Load() }

// Open takes over the opened node, and begins to commit results.
func (a *Agent) Open(node *raftfsm.Node) {
	a.node = node
	a.opened.Store(true)
	a.done.Go(a.results.commitQueued)
	a.done.Go(a.progress.run)
	a.done.Go(a.limitJobs)
	go a.reportUnseenFailures()
}

// Start begins to renew this node's lease, and to do the leader's duties whenever this node leads.
// Without a cluster there are no leases: the node always leads, and only raises its feature level.
func (a *Agent) Start() {
	if !a.inCluster() {
		a.startRaisingFeatureLevel()
		return
	}
	a.lease.start()
	c := a.cfg.Cluster
	a.done.Go(func() {
		leader.Run(a.ctx, leader.Config{
			Node: a.node, Name: a.cfg.Name, Lease: c.Lease, RemoveDeadAfter: c.RemoveDeadAfter, FastTakeover: c.FastTakeover, Logger: a.log,
			Opened: a.lease.opened, Sessions: a.Sessions, Propose: a.cfg.Propose, Plan: c.Plan, RemoveAbortedRestore: a.cfg.RemoveAbortedRestore,
			Trouble: c.Trouble, Now: a.cfg.Now, Incarnation: a.Incarnation,
		})
	})
}

// inCluster reports whether this node belongs to a cluster. Only then does it have a lease.
func (a *Agent) inCluster() bool { return a.lease != nil }

// startRaisingFeatureLevel enables this release's newer commands (its feature level) on a node without
// a cluster. A new directory gets them in the first try, before any caller needs them. An upgraded one
// must wait for its rollback period, so the tries continue in the background.
func (a *Agent) startRaisingFeatureLevel() {
	leader.RaiseLevel(a.ctx, a.node, a.log)                        // one try
	a.done.Go(func() { leader.RaiseLevels(a.ctx, a.node, a.log) }) // repeated tries
}

// Stop ends all but the dispatcher, which the caller closes when the node is closed.
func (a *Agent) Stop() {
	a.end()
	a.done.Wait()
	a.unseen.awaitLast()
}

// Observe does what a committed batch asks of this node. It runs in the state machine's goroutine,
// so it only passes the work on.
func (a *Agent) Observe(eff *raftfsm.Effects) {
	if len(eff.Opened)+len(eff.Expired)+len(eff.Forgotten) > 0 || eff.Restored {
		a.sessionChanges.Add(1)
	}
	if eff.Restored && a.opened.Load() { // a snapshot made this running node skip log entries: catch up
		a.applyEffects(a.effectsFromState())
	}
	if a.inCluster() {
		a.lease.watchLog(eff)
	}
	a.applyEffects(eff)
	a.noteUnseenFailures(eff)
}

// signal wakes the goroutine that receives from ch, without waiting. One pending signal is enough.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
