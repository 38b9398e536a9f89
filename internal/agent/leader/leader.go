// Package leader does what the leader of a cluster has to do besides planning. It ends the leases
// of dead nodes and recovers their attempts. It assigns nothing to nodes that miss renewals,
// removes dead members, and raises the feature level.
package leader

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Config is what the duties need from their node.
type Config struct {
	Node            *raftfsm.Node
	Name            string // of the node
	Lease           time.Duration
	RemoveDeadAfter time.Duration // 0: never
	// FastTakeover ends the lease of a node as soon as its machine refuses connections to it.
	FastTakeover bool
	Logger       *slog.Logger
	// Opened receives a value after a node has opened a session: it may run jobs now.
	Opened <-chan struct{}
	// Incarnation returns this node's incarnation, which changes when the node loses its lease.
	Incarnation func() uint64
	// Sessions returns what the nodes last reported about themselves.
	Sessions func() map[string]*store.Session
	// Propose commits a command, and stamps it with the wall clock.
	Propose func(context.Context, *raftfsm.Command) (*raftfsm.Result, error)
	// Plan fires jobs until its context ends. afterOutage is false if this node takes over a cluster that was working.
	Plan func(ctx context.Context, afterOutage bool)
	// Trouble returns the jobs that this node cannot plan, and Now the time of the cluster.
	Trouble func() map[string]string
	Now     func() time.Time
	// RemoveAbortedRestore removes what an aborted restore has left.
	RemoveAbortedRestore func(context.Context) error
}

// RenewalsPerLease is how many times a node renews its lease within the length of one lease.
const RenewalsPerLease = 10

// checksPerLease is how many times the leader looks at the nodes within the length of one lease.
const checksPerLease = 2 * RenewalsPerLease

// leader does the duties of one node.
type leader struct {
	Config
	ctx  context.Context
	dead deadNodes

	// Only the goroutine of lead uses these.
	planner         planning
	renewals        renewalMonitor
	expired         expiredLeases
	forgetFailures  failuresByNode
	removalFailures logonce.Condition
}

// Run does the duties whenever the node leads, until ctx ends.
func Run(ctx context.Context, cfg Config) {
	l := &leader{
		Config:         cfg,
		ctx:            ctx,
		dead:           deadNodes{found: make(chan struct{}, 1), nodes: map[string]deadNode{}},
		planner:        planning{run: cfg.Plan},
		renewals:       renewalMonitor{histories: map[string]*silenceHistory{}, absentSince: map[string]time.Time{}},
		expired:        expiredLeases{expireFailures: failuresByNode{}},
		forgetFailures: failuresByNode{},
	}
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(l.yieldToBetterLeader)
	if cfg.RemoveDeadAfter > 0 {
		others.Go(l.removeDeadMembers)
	}
	if cfg.FastTakeover {
		others.Go(l.findDeadNodes)
	}
	l.lead()
}

// checkInterval returns how often the leader checks the leases of the nodes.
func (l *leader) checkInterval() time.Duration { return l.Lease / checksPerLease }

// lead does the leader's duties while this node leads: at intervals, and at once when the cluster changes.
func (l *leader) lead() {
	defer l.planner.stop()
	for {
		next := aligned.Next(l.checkInterval())
		if l.Node.IsLeader() {
			l.doDuties()
		} else {
			l.planner.stop()
			if l.Node.Follows() {
				l.planner.workedAt = time.Now()
			}
		}
		select {
		case <-next:
		case <-l.Node.LeaderCh():
		case <-l.Opened: // a node has opened a session
		case <-l.dead.found:
		case <-l.ctx.Done():
			return
		}
	}
}

// doDuties looks once after silent, dead and removed nodes, the feature level, and aborted restores. It lets
// the planner fire due jobs only while some node can run them.
func (l *leader) doDuties() {
	sessions := l.Sessions()
	l.updateUnschedulable(sessions) // first, so that no job goes to a silent node
	if anyNodeRuns(sessions) {
		l.planner.start(l.ctx, time.Since(l.planner.workedAt) > l.Lease)
		l.planner.workedAt = time.Now()
	} else {
		l.planner.stop()
		l.planner.workedAt = time.Time{}
	}
	l.expireLeases(sessions)
	RaiseLevel(l.ctx, l.Node, l.Logger)
	l.forgetRemovedNodes(sessions)
	l.endRests(sessions)
	err := l.RemoveAbortedRestore(l.ctx)
	l.logTry(&l.removalFailures, err, "chronos: cannot remove what an aborted restore has left; retrying")
}

// anyNodeRuns reports whether any node runs jobs.
func anyNodeRuns(sessions map[string]*store.Session) bool {
	for _, sess := range sessions {
		if sess.Capacity > 0 {
			return true
		}
	}
	return false
}

// takesNoAttempts reports whether a node has announced that it runs no jobs, as it does at a clean stop.
func takesNoAttempts(sess *store.Session) bool { return sess.Capacity == 0 }

// inSteps commits a command that does a limited part of its work. It repeats the command from where
// the last one stopped, until all is done or it is refused.
func (l *leader) inSteps(step func(after string) *raftfsm.Command) error {
	for after := ""; ; {
		res, err := l.Propose(l.ctx, step(after))
		if err != nil {
			return err
		}
		after = res.Cursor
		if after == "" || res.Code != raftfsm.Code_CODE_OK {
			return nil
		}
	}
}

// planning is the planner while it runs in a goroutine of its own.
type planning struct {
	run      func(ctx context.Context, afterOutage bool)
	cancel   context.CancelFunc // nil while it does not run
	done     sync.WaitGroup
	workedAt time.Time // when this node has last planned, or followed a leader
}

// start runs the planner in a goroutine, unless it runs already.
func (p *planning) start(ctx context.Context, afterOutage bool) {
	if p.cancel != nil {
		return
	}
	ctx, p.cancel = context.WithCancel(ctx)
	p.done.Go(func() { p.run(ctx, afterOutage) })
}

// stop ends the planner, if it runs, and waits for it.
func (p *planning) stop() {
	if p.cancel == nil {
		return
	}
	p.cancel()
	p.done.Wait()
	p.cancel = nil
}
