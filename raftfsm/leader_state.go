package raftfsm

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// leadership follows Raft's elections. An elected node leads only after it has applied a barrier,
// because then its state has everything that earlier leaders committed.
type leadership struct {
	raft             *raftInstance
	log              *slog.Logger
	notify           chan bool // Raft blocks on it: always drained
	changes          chan bool // newest change, for the reader of LeaderCh
	readyWithin      time.Duration
	transferIfBehind func() // called if this node was elected and does not lead within readyWithin; may be nil
	// markNodesUnschedulable is called before this node leads, if it has neither led nor followed a leader
	// since it was opened. It may be nil.
	markNodesUnschedulable func() error
	// chooseClock is called before this node leads. It may be nil.
	chooseClock func()
	// electSelf is called every electEvery while Raft is a follower. It is nil unless the node is alone.
	electSelf  func()
	electEvery time.Duration
	// onLeads is called when this node has begun to lead. It may be nil.
	onLeads func()
	// onBarrierResult is called with Raft's answer to each barrier. It may be nil.
	onBarrierResult func(error)
	leads           atomic.Bool
	leadsSince      atomic.Pointer[time.Time] // when it last began to lead
	afterRecovery   atomic.Bool               // the next election is the first after a recovery, so many nodes are gone
	ledTerm         atomic.Uint64             // newest term in which Led found it leading

	leaderFellSilent  atomic.Bool                       // this node has given up its leader, and has followed none since
	lastSeenLeader    atomic.Pointer[string]            // leader that this node last sent a lease renewal to, since it led itself
	silentPredecessor atomic.Pointer[silentPredecessor] // leader that fell silent before the newest election; nil if none is known

	ready     chan struct{} // closed when this node leads for the first time
	readyOnce sync.Once
	closing   chan struct{}
	done      sync.WaitGroup
}

// silentPredecessor is a leader that fell silent, so that this node was elected.
type silentPredecessor struct {
	node    string
	elected time.Time
}

// suspectDeadIfSilent is called when this node has won an election. If the previous leader was silent for a
// heartbeat timeout, it may be dead, and is noted so that it receives no new attempts. previousLeader is
// nil if this node has followed none.
func (l *leadership) suspectDeadIfSilent(previousLeader *string) {
	var silent *silentPredecessor
	if fellSilent := l.leaderFellSilent.Swap(false); fellSilent && previousLeader != nil {
		silent = &silentPredecessor{node: *previousLeader, elected: time.Now()}
	}
	l.silentPredecessor.Store(silent)
}

// hasLed reports whether this node has been the leader at any time since it was opened.
func (l *leadership) hasLed() bool { return l.leadsSince.Load() != nil }

func newLeadership(log *slog.Logger) *leadership {
	return &leadership{
		log:     log,
		notify:  make(chan bool, 4),
		changes: make(chan bool, 1),
		ready:   make(chan struct{}),
		closing: make(chan struct{}),
	}
}

// start begins to follow Raft's elections, until close.
func (l *leadership) start(r *raftInstance) {
	l.raft = r
	l.done.Go(l.watchRaft)
}

// electionState is the state of watchRaft: how far this node is on its way from being elected to leading.
type electionState struct {
	elected                 bool
	clusterMayHaveRestarted bool       // this node has seen no leader before itself
	barrierResult           chan error // nil while no barrier is under way
	barrierFromEarlierTerm  bool
	retryBarrier            <-chan time.Time
	catchUpTimeout          <-chan time.Time
}

// watchRaft decides when this node leads. Being elected is not enough: the state must have all that
// earlier leaders committed. So the node commits a barrier, an empty entry, and leads when that is
// applied. If that takes too long, it lets another node lead. watchRaft runs until close.
func (l *leadership) watchRaft() {
	e := &electionState{}
	for {
		var election <-chan time.Time
		if l.electSelf != nil && !e.elected {
			election = time.After(l.electEvery)
		}
		select {
		case <-election:
			if l.raft.State() == raft.Follower {
				l.electSelf()
			}
		case elected := <-l.notify:
			e.elected = elected
			if elected {
				l.handleElection(e)
			} else {
				e.catchUpTimeout = nil
				l.setLeads(false)
			}
		case <-e.catchUpTimeout:
			if e.elected && !l.leads.Load() && l.transferIfBehind != nil {
				l.done.Go(l.transferIfBehind)
			}
		case err := <-e.barrierResult:
			l.handleBarrierResult(e, err)
		case <-e.retryBarrier:
			if e.elected {
				l.startBarrier(e)
			}
		case <-l.closing:
			l.setLeads(false)
			return
		}
	}
}

// handleElection reacts when Raft has elected this node. The node first commits a barrier, an empty entry
// that brings its state up to date, and leads only after that.
func (l *leadership) handleElection(e *electionState) {
	previousLeader := l.lastSeenLeader.Swap(nil)
	l.suspectDeadIfSilent(previousLeader)
	followsRecovery := l.afterRecovery.Swap(false)
	isFirstLeader := previousLeader == nil && !l.hasLed()
	e.clusterMayHaveRestarted = followsRecovery || isFirstLeader
	e.catchUpTimeout = time.After(l.readyWithin)
	if barrierUnderWay := e.barrierResult != nil; barrierUnderWay {
		e.barrierFromEarlierTerm = true // handleBarrierResult starts a new one when it has ended
		return
	}
	l.startBarrier(e)
}

// startBarrier begins to commit a barrier, an empty entry that brings the state of this newly elected
// node up to date. The outcome arrives on e.barrierResult.
func (l *leadership) startBarrier(e *electionState) {
	result := make(chan error, 1)
	e.barrierResult = result
	e.barrierFromEarlierTerm = false
	e.retryBarrier = nil
	clusterMayHaveRestarted := e.clusterMayHaveRestarted // a copy, because e changes meanwhile
	l.done.Go(func() { result <- l.prepareToLead(clusterMayHaveRestarted) })
}

// handleBarrierResult lets this node lead if it is still elected and its barrier has succeeded: the
// empty entry that brings its state up to date. It repeats a failed or outdated barrier.
func (l *leadership) handleBarrierResult(e *electionState, err error) {
	e.barrierResult = nil
	if l.onBarrierResult != nil {
		l.onBarrierResult(err)
	}
	if !e.elected {
		return
	}
	switch {
	case e.barrierFromEarlierTerm: // it misses what other leaders have committed since
		l.startBarrier(e)
	case err != nil:
		e.retryBarrier = time.After(20 * time.Millisecond)
	default:
		l.setLeads(true)
	}
}

// setLeads notes whether this node leads, and tells the reader of LeaderCh. A slow reader sees only
// the newest change.
func (l *leadership) setLeads(leads bool) {
	if leads {
		now := time.Now()
		l.leadsSince.Store(&now)
	}
	if l.leads.Swap(leads) == leads {
		return
	}
	l.log.Debug("chronos: leadership changed", "leader", leads)
	select {
	case <-l.changes: // drops a change that was not read
	default:
	}
	l.changes <- leads
	if leads {
		l.readyOnce.Do(func() { close(l.ready) })
		if l.onLeads != nil {
			l.onLeads()
		}
	}
}

// close ends watchRaft. Raft answers a running barrier at the latest when it ends.
func (l *leadership) close() { close(l.closing) }

// wait waits until the goroutines have ended. The caller limits how long.
func (l *leadership) wait() { l.done.Wait() }

// Led reports whether this node leads in a term, or did so the last time that Led found it leading. All
// nodes apply each entry, and ask this meanwhile, so that only one of them logs the entry's events.
func (n *Node) Led(term uint64) bool {
	if n.leadership.ledTerm.Load() == term {
		return true
	}
	// The term is read twice, so that an election between the reads cannot go unnoticed.
	leads := n.raft.CurrentTerm() == term && n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
	if leads {
		n.leadership.ledTerm.Store(term)
	}
	return leads
}

// prepareToLead waits until this newly elected node has applied all that earlier leaders committed.
//
// After a restart of the whole cluster, some nodes may still be down. So in that case it also marks every
// node as unschedulable: a node receives no attempts until it has renewed its lease.
func (l *leadership) prepareToLead(clusterMayHaveRestarted bool) error {
	err := l.raft.Barrier(time.Second).Error()
	if err == nil && clusterMayHaveRestarted && l.markNodesUnschedulable != nil {
		err = l.markNodesUnschedulable()
	}
	if err == nil && l.chooseClock != nil {
		l.chooseClock()
	}
	return err
}

// After a power failure of all nodes, the state still has the sessions from before, and some nodes
// are not up yet. Work for such a session would count as lost although it never started. So a node
// that is elected before it has led or followed a leader makes all sessions unschedulable, before
// it accepts other commands. A node that starts opens a new session. One that was up all the time
// is schedulable again after its next lease renewal.

// markNodesUnschedulable commits a Hold for each node in the state, which then receives no new attempts
// until it renews its lease. The first leader after a start calls it, because it does not know which of
// these nodes are still alive.
func (n *Node) markNodesUnschedulable() error {
	if err := n.raiseOldDataAsElected(); err != nil {
		return err
	}
	batch := &Batch{}
	applied := n.st.Applied()
	err := n.st.View(func(r *store.Reader) error {
		return r.Sessions(func(node string, s *store.Session) (bool, error) {
			if schedulable := s.Capacity > 0 && !s.Held && !s.Expired; schedulable {
				hold := &Hold{Node: node, Incarnation: s.Incarnation, Term: n.raft.CurrentTerm(), Held: true}
				batch.Commands = append(batch.Commands, &Command{Now: applied.GetLogTime(), Body: &Command_Hold{Hold: hold}})
			}
			return true, nil
		})
	})
	if err != nil || len(batch.Commands) == 0 {
		return err
	}
	data, err := command.Encode(batch)
	if err != nil {
		return err
	}
	f := n.raft.Apply(data, time.Second)
	if err := f.Error(); err != nil {
		return err
	}
	res, ok := f.Response().(*entryResult)
	if !ok {
		return errors.New("no answer from the state machine")
	}
	n.log.Debug("chronos: sessions from before the start are unschedulable until their nodes are heard", "count", len(batch.Commands))
	return res.err
}
