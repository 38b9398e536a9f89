package raftfsm

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/logonce"
)

// Raft's timeouts cannot tell a dead peer from a process that gets no processor, and that of a leader is fixed at the
// start. So they are long, and only a last resort. The node itself sends the heartbeats, and decides when a leader or a
// majority is lost. It allows for its own lag: the time that it waits for a processor, which is zero on a healthy
// machine.

const (
	// raftTimeoutMin is the least value of Raft's own timeouts in a cluster. It lets CPU-starved nodes make a new
	// connection.
	raftTimeoutMin = 30 * time.Second
	// heartbeatsPerTimeout is how many heartbeats a leader sends within Cluster.HeartbeatTimeout.
	heartbeatsPerTimeout = 3
)

// lostAfter returns after how much silence a node without lag gives up its leader, or its leadership: the timeout
// counts from when a heartbeat is missing.
func (c *Cluster) lostAfter() time.Duration {
	return c.heartbeat() + c.heartbeat()/heartbeatsPerTimeout
}

// leaderWatch is the state of watchLeader.
type leaderWatch struct {
	node *Node

	hadLeader    bool          // at the last check
	listensSince time.Time     // earlier silence does not count
	wasStalled   bool          // this check comes late, because the process did not run
	tolerated    time.Duration // the length of the present silence, if it is tolerated only because of the lag
	connectedAt  time.Time     // the last call of connectToVoters

	lastActivity   electionActivity
	campaignAt     time.Time
	termWithLeader uint64 // the newest term that had a leader
	failing        logonce.Condition
}

// watchLeader keeps this node's leadership, or replaces a silent leader, until the node closes.
func (n *Node) watchLeader() {
	observer := raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.PeerObservation:
			signal(n.roleChanged)
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	w := &leaderWatch{node: n, termWithLeader: n.raft.CurrentTerm()}
	w.postponeCampaign()
	for {
		wait := w.check()
		due := time.Now().Add(wait)
		select {
		case <-time.After(wait):
		case <-n.roleChanged:
		case <-n.closing:
			return
		}
		w.wasStalled = time.Since(due) > n.cfg.Cluster.heartbeat()/2
	}
}

// check does what is due, and returns the time until the next check.
func (w *leaderWatch) check() time.Duration {
	n := w.node
	term := n.raft.CurrentTerm()
	if !n.hasLeader() {
		w.hadLeader = false
		return w.seekLeader()
	}
	if !w.hadLeader || term != w.termWithLeader { // a new leader
		w.listensSince = time.Now()
	}
	w.hadLeader = true
	w.termWithLeader = term
	w.lastActivity = electionActivity{} // so that an election that replaces this leader resets the election timer
	w.failing.Forget()
	if n.raft.State() == raft.Leader {
		return w.lead(term)
	}
	return w.follow(term)
}

// lead sends heartbeats, and steps down if no majority answers them.
func (w *leaderWatch) lead(term uint64) time.Duration {
	n := w.node
	if len(n.configuration().Servers) == 1 {
		return raftTimeoutMin // a new member ends the wait
	}
	n.sendHeartbeats(term)
	if time.Since(w.connectedAt) >= n.askTimeout() {
		w.connectedAt = time.Now()
		n.connectToVoters()
	}
	if w.timeoutLeft(func() time.Time { return n.majorityHeard(term) }) <= 0 {
		n.log.Warn("chronos: raft: no majority answers; stepping down",
			"advice", "if no new leader follows, check the other voters and the network")
		_ = n.peers.ForgetLeader(term) // the next check tries again
	}
	return aligned.Until(n.cfg.Cluster.heartbeat() / heartbeatsPerTimeout)
}

// follow gives up a leader that is silent.
func (w *leaderWatch) follow(term uint64) time.Duration {
	n := w.node
	c := n.cfg.Cluster
	n.leadership.leaderFellSilent.Store(false)
	if left := w.timeoutLeft(n.raft.LastContact); left > 0 {
		return min(left, c.lostAfter())
	}
	if err := n.peers.ForgetLeader(term); err != nil {
		return c.heartbeat()
	}
	n.leadership.leaderFellSilent.Store(true)
	w.lastActivity = n.electionActivity()
	w.campaignAt = time.Now().Add(rand.N(n.lag.Stretch(c.heartbeat()))) // so that one follower is the first
	return 0
}

// timeoutLeft returns for how much longer this node tolerates the silence since heard.
func (w *leaderWatch) timeoutLeft(heard func() time.Time) time.Duration {
	n := w.node
	usual := n.cfg.Cluster.lostAfter()
	if w.wasStalled && !w.listensSince.After(heard()) { // only once in each silence, or the timeout might never expire
		w.listensSince = time.Now()
	}
	silence := func() time.Duration { return time.Since(later(heard(), w.listensSince)) }
	if silence() >= n.lag.Stretch(usual) {
		n.lag.Sample() // a message may be waiting for a processor
	}
	length := silence()
	left := n.lag.Stretch(usual) - length
	if length < w.tolerated { // the others are alive, and still slow
		n.lag.Note(w.tolerated / 2)
	}
	w.tolerated = 0
	if length > usual && left > 0 {
		w.tolerated = length
	}
	return left
}

// watchLag measures how late this process runs, until ctx ends.
func (n *Node) watchLag(ctx context.Context) {
	const samplesPerLease = 10
	c := n.cfg.Cluster
	starved := logonce.Condition{Patience: c.lease()}
	for {
		n.pulse.Thawed()
		n.lag.Sample()
		n.pulse.Thawed()
		if lag := n.lag.Lag(); lag > c.heartbeat() {
			starved.Warn(n.log, "chronos: this node or its peers wait for a processor; allowing more time for answers", "duration", lag.Round(time.Millisecond),
				"advice", "raise the CPU limit, or compute in fewer goroutines")
		} else {
			starved.End(n.log, "chronos: the nodes answer promptly again")
		}
		select {
		case <-aligned.Next(c.lease() / samplesPerLease):
		case <-ctx.Done():
			return
		}
	}
}

// Stretch returns how long to wait for an answer of another node, given the time for nodes that get a processor
// at once.
func (n *Node) Stretch(timeout time.Duration) time.Duration { return n.lag.Stretch(timeout) }

// Lag returns how long this node waits for a processor now, and the longest recent wait that it has noticed of any node.
func (n *Node) Lag() (own, anyNode time.Duration) { return n.lag.Own(), n.lag.Lag() }

// entryTimeout returns how long a log entry may take now. It is forwarded, replicated, and announced as committed.
func (n *Node) entryTimeout() time.Duration { return n.cfg.EntryTimeout + 3*n.lag.Stretch(0) }

// askTimeout returns how long a question may take now, with its connection.
func (n *Node) askTimeout() time.Duration { return n.lag.StretchDial(n.cfg.Cluster.askTimeout()) }
