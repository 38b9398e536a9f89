package raftfsm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Cluster describes the cluster that a node belongs to. Every node of a new cluster needs the same
// list of peers. A node that has state takes only the addresses from the list.
type Cluster struct {
	// ID names the cluster. A node refuses directories and connections of another cluster.
	ID string
	// Listener accepts connections from the other nodes, and Dial connects to them. Without Secrets,
	// they must keep out everyone who may not take part, for example with mutual TLS.
	Listener net.Listener
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	// Advertise is the address that this node tells the others. The default is its address in Peers, or else an
	// address at which the others have reached it.
	Advertise string
	// Peers are the voters of a new cluster, this node included.
	Peers []Peer
	// Discover replaces Peers: it returns addresses at which nodes may be, this one included. Replicas is
	// how many nodes there are to be, without workers.
	Discover func(context.Context) ([]string, error)
	Replicas int
	// Secrets secure all connections with mutual TLS. A node presents the first, and accepts all.
	Secrets [][]byte
	// Voters is how many voters this node keeps while it leads. Default 3. Without Voters, Discover and
	// Ephemeral, the node itself always votes.
	Voters int
	// Zone names a set of nodes that may fail together, such as a data center. The leader spreads the votes over the
	// zones.
	Zone string
	// Ephemeral says that the node does not come back. It leaves in Depart, or is removed when it is dead.
	Ephemeral bool
	// Worker makes this a node that never votes. It holds a replica, runs jobs, and joins a cluster
	// that other nodes have formed.
	Worker bool
	// Lease is how long a node counts as alive after its last lease renewal. Until then, another
	// process with the same node name is refused. Default 5 s.
	Lease time.Duration
	// FastTakeover allows to ask whether a node's machine refuses connections to the node's port
	// (TryContact). All nodes must have it.
	FastTakeover bool
	// HeartbeatTimeout is how long a follower waits for its leader before it starts an election.
	// Default 300 ms.
	HeartbeatTimeout time.Duration
}

// Peer is the name and the address of a node.
type Peer struct{ ID, Addr string }

func (c *Cluster) lease() time.Duration { return cmp.Or(c.Lease, leaseDefault) }

func (c *Cluster) heartbeat() time.Duration { return cmp.Or(c.HeartbeatTimeout, heartbeatDefault) }

// askTimeout returns how long a step of joining may take: a connection, or a question that needs a commit.
func (c *Cluster) askTimeout() time.Duration { return max(time.Second, 3*c.heartbeat()) }

const (
	heartbeatDefault = 300 * time.Millisecond
	leaseDefault     = 5 * time.Second
)

// checkCluster returns an error if the options of a cluster member are incomplete or contradict each
// other. It refuses TrustView, which would start a new log from this node's state alone.
func (c *Config) checkCluster() error {
	switch {
	case c.Cluster.ID == "" || c.Cluster.Listener == nil || c.Cluster.Dial == nil:
		return errors.New("Cluster.ID, Listener and Dial are required")
	case !c.Cluster.discovers() && !slices.ContainsFunc(c.Cluster.Peers, func(p Peer) bool { return p.ID == c.ID }):
		return fmt.Errorf("node %q is not among its peers", c.ID)
	case c.TrustView:
		return errors.New("TrustView is for a node that has no peers: what this one lost, the others have")
	}
	return nil
}

// logID returns the ID of the cluster's log, the same on every node. Log file, snapshots and state
// carry it, so that a start notices files of another cluster.
func (c *Cluster) logID() string {
	sum := sha256.Sum256([]byte("chronos cluster " + c.ID))
	return hex.EncodeToString(sum[:16])
}

// configuration returns Raft's first configuration, the same on every node. The address of a server
// is its name, because the mesh knows where each node is.
func (c *Cluster) configuration() (conf raft.Configuration) {
	peers := slices.SortedFunc(slices.Values(c.Peers), func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	for _, p := range peers {
		conf.Servers = append(conf.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.ID)})
	}
	return conf
}

// openMesh makes the node reachable. Until its log is open, it answers only the question whether
// there is a cluster already.
func (n *Node) openMesh() error {
	c := n.cfg.Cluster
	if err := n.cfg.checkCluster(); err != nil {
		return err
	}
	addrs := map[string]string{}
	for _, p := range c.Peers {
		addrs[p.ID] = p.Addr
	}
	if c.Advertise != "" {
		addrs[n.cfg.ID] = c.Advertise
	}
	var keys *mesh.Keys
	if len(c.Secrets) > 0 {
		var err error
		if keys, err = mesh.NewKeys(c.Secrets); err != nil {
			return err
		}
	}
	n.lag.Yield = n.cfg.Yield
	n.pulse.Gap = c.lease() / 2
	n.pulse.Lag = &n.lag
	watch := link.NewSilenceWatch(c.askTimeout()/2, n.log)
	watch.Lag = &n.lag
	n.raftStreams = link.NewStreamLayer(n.cfg.ID, link.RaftTimeout, watch)
	n.server = newRPCServer(n)
	handlers := map[mesh.Kind]func(string, net.Conn){mesh.Raft: n.raftStreams.PassToRaft, mesh.Commands: n.server.serve, mesh.Outlook: n.serveOutlook}
	n.mesh = mesh.New(mesh.Config{
		Cluster: c.ID, Node: n.cfg.ID, Listener: c.Listener, Dial: c.Dial, Peers: addrs, Logger: n.log,
		DialTimeout: c.askTimeout(), Stretch: n.lag.StretchDial,
		Epoch: n.epoch.current, OnEpoch: n.foundOtherEpoch,
		OnLeave: n.probeForDeadProcess, // when a node disconnects
		Keys:    keys, Identity: n.clusterIdentity,
		Since: n.memberSince, OnReplaced: func() { n.seats.replaced.Store(true) },
		HasState:     func() bool { return n.finder.HasState() },
		Route:        func(node, addr string) string { return n.finder.Route(node, addr) },
		AnswerSurvey: func(question []byte) ([]byte, error) { return n.finder.Answer(question) },
	}, handlers)
	n.finder = n.newFinder()
	n.raftStreams.SetMesh(n.mesh)
	// Separate connections, so that lease renewals do not wait behind large commands.
	n.commandClient = link.NewClient(n.mesh, watch)
	n.controlClient = link.NewClient(n.mesh, watch)
	n.mesh.Start()
	n.stopWatchingLag = runUntilStopped(n.watchLag)
	if c.discovers() {
		n.stopLooking = n.startLooking()
	}
	return nil
}

// openTransport creates the transport by which Raft reaches the other nodes. A node without a
// cluster gets one in memory.
func (n *Node) openTransport() {
	if n.cfg.Cluster == nil {
		_, n.trans = raft.NewInmemTransport(raft.ServerAddress(n.id))
		return
	}
	n.peers = link.NewTransport(n.raftStreams, n.logs, n.cfg.Cluster.heartbeat(), n.log)
	n.trans = n.peers
}

// closeConnections closes the connections to other nodes. Raft must be shutting down.
func (n *Node) closeConnections() {
	switch t := n.trans.(type) {
	case *link.Transport:
		_ = t.Close()
		t.CloseStreams()
	case *raft.InmemTransport:
		_ = t.Close()
	}
	if n.stopLooking != nil {
		n.stopLooking()
	}
	if n.mesh != nil {
		n.stopWatchingLag()
		_ = n.raftStreams.Close()
		n.commandClient.Close()
		n.controlClient.Close()
		_ = n.mesh.Close()
		n.server.wait()
	}
}

// awaitCluster waits until this node is a member of the cluster and its state is up to date. It fails
// if the cluster has gone on without this node, or if the state makes no progress for StartTimeout.
func (n *Node) awaitCluster() error {
	epochsCompared := make(chan struct{})
	n.tasks.Go(func() {
		defer close(epochsCompared)
		n.compareEpochs() // finds out whether the others have recovered from a lost majority without this node
	})
	began := time.Now().Add(-n.waitedAtStart)
	stall := stallTimer{applied: n.st.Index(), since: began}
	lastRemovalCheck := time.Now()
	var slow slowStart
	var orphan orphanWatch
	var oldMember sync.Once
	for {
		ctx, cancel := context.WithTimeout(n.starting, n.askTimeout())
		joinErr := n.nextJoinStep(ctx)
		cancel()
		if joinErr == nil {
			<-epochsCompared
			n.announceSeat()
			n.tasks.Go(n.watchVoters)
			n.tasks.Go(n.watchPorts)
			if !n.cfg.Cluster.discovers() {
				n.tasks.Go(n.watchFormerPeers)
			}
			excludedErr := n.whyCannotTakePart()
			sinceErr := n.adoptSinceOfSeat()
			announceErr := n.announceMember()
			return cmp.Or(excludedErr, sinceErr, announceErr)
		}
		if err := cmp.Or(n.starting.Err(), n.whyCannotTakePart()); err != nil {
			return err
		}
		if errors.Is(joinErr, ErrRemoved) {
			return n.acceptRemoval()
		}
		// A node that was removed while it was down gets no entries, so it has to ask the others.
		if time.Since(lastRemovalCheck) > time.Second {
			if n.wasRemoved() {
				if !n.mayRejoin() {
					return n.acceptRemoval()
				}
				_ = n.askToJoin(joinWithoutVote) // repeated until it succeeds
			}
			lastRemovalCheck = time.Now()
		}
		if errors.Is(joinErr, ErrOldMember) { // it may be about to restart
			if time.Since(began) > n.cfg.StartTimeout {
				return joinErr
			}
			oldMember.Do(func() {
				n.log.Warn("chronos: a member is too old for this release; waiting for its restart", "error", joinErr,
					"advice", "stop all nodes, and start them with this release")
			})
			_ = n.sleep(n.starting, n.cfg.Cluster.heartbeat())
			continue
		}
		progress := n.st.Index()
		if errors.Is(joinErr, errTooFewAnswers) {
			progress = stall.applied                     // further entries bring this node no nearer to the raise
			_ = n.sleep(n.starting, 50*time.Millisecond) // each question makes a connection
		}
		stall.exclude(n.raftStreams.TimeReceiving())
		stalled := stall.observe(progress)
		if stalled > n.cfg.StartTimeout {
			return n.startTimeoutError(stall.applied, joinErr)
		}
		slow.check(n, stalled)
		orphan.check(n.starting, n, stalled)
		select { // pauses, because a join step may fail at once
		case <-time.After(10 * time.Millisecond):
		case <-n.fsm.stopCh:
		}
	}
}

// whyCannotTakePart returns an error if the cluster was recovered from a lost majority without this node,
// if this node has the address of another, or if it has stopped.
func (n *Node) whyCannotTakePart() error {
	return cmp.Or(n.epoch.supersededBy(), n.finder.CheckAdvertise(), n.Err())
}

// startTimeoutError returns the error for a start at which no leader has brought this node up to date.
func (n *Node) startTimeoutError(applied uint64, cause error) error {
	return fmt.Errorf("%w after %v: waited for a leader that brings this node up to date; %s (Raft is %s at entry %d, the state at %d: %w)",
		ErrNoLeader, n.cfg.StartTimeout, n.Reach(), n.raft.State(), n.raft.LastIndex(), applied, cause)
}
