package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/formation"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// discovers reports whether the node finds its peers by itself.
func (c *Cluster) discovers() bool { return c.Discover != nil }

// newFinder returns the part that looks for other nodes, and answers those that look for this one. With a
// list of peers, it only looks at their addresses, and forms no cluster.
func (n *Node) newFinder() *formation.Finder {
	c := n.cfg.Cluster
	cfg := formation.Config{
		Node: n.cfg.ID, Dir: n.cfg.Dir, Traits: c.traits(), Zone: c.Zone, Level: n.cfg.supportedLevel(), Voters: c.voters(),
		SilenceTimeout: n.cfg.StartTimeout / 2, Logger: n.log,
		Mesh: n.mesh, Discover: c.Discover, Identity: n.clusterIdentity, Members: n.memberAddresses,
		Advertise: c.Advertise, GuessAddr: n.mesh.GuessOwnAddr,
		Epoch: func() mesh.Epoch {
			epoch, _ := n.epoch.current()
			return epoch
		},
	}
	if c.isSingleReplica() { // two replicas that start together would both vote, and the loss of either would stop the other
		cfg.Voters = 1
	}
	switch {
	case !c.discovers():
		cfg.Advertise = n.mesh.Addr(n.cfg.ID)
		cfg.GuessAddr = nil
		cfg.Discover = func(context.Context) (addrs []string, _ error) {
			for _, p := range c.Peers {
				if p.ID != n.cfg.ID {
					addrs = append(addrs, p.Addr)
				}
			}
			return addrs, nil
		}
	case !c.Worker:
		cfg.Replicas = c.Replicas
	}
	return formation.New(cfg)
}

// startLooking runs the finder until stop is called.
func (n *Node) startLooking() (stop func()) { return runUntilStopped(n.finder.Run) }

// runUntilStopped calls run in the background. stop ends its context, and waits for it.
func runUntilStopped(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// watchFormerPeers looks for another cluster among the listed peers that are no members, until the node closes.
// Nothing else connects to them.
func (n *Node) watchFormerPeers() {
	const interval = 4 * time.Second // well within the time for which the mesh remembers a node of another cluster
	ctx, cancel := context.WithCancel(context.Background())
	n.tasks.Go(func() { // so that Close does not wait for the connections
		<-n.closing
		cancel()
	})
	n.every(interval, func() { n.finder.LookForOtherCluster(ctx) })
}

// whileLooking calls decide while the finder runs, with a context that ends when a start that began at
// begun has to give up.
func (n *Node) whileLooking(begun time.Time, decide func(context.Context) error) error {
	if !n.cfg.Cluster.discovers() { // otherwise it always runs
		defer n.startLooking()()
	}
	ctx, cancel := context.WithDeadline(n.starting, begun.Add(n.cfg.StartTimeout))
	defer cancel()
	err := decide(ctx)
	if errors.Is(err, context.DeadlineExceeded) && n.starting.Err() == nil {
		return fmt.Errorf("%w after %v: %v; waited for a cluster, or for enough nodes to begin one; %s", ErrNoLeader, n.cfg.StartTimeout, err, n.finder.Describe())
	}
	return err
}

// findCluster waits until this node, which has no state, knows its cluster. It returns the first members if
// the node is among them.
func (n *Node) findCluster(begun time.Time) (founders *raft.Configuration, err error) {
	err = n.whileLooking(begun, func(ctx context.Context) error {
		identity, plan, err := n.finder.Await(ctx)
		if identity != "" {
			n.identity.Store(&identity)
		}
		if plan == nil {
			return err
		}
		if !n.cfg.MayRestore { // the backup may be of a release that somebody wants to go back to: see SettleFirstLevel
			n.foundedAtLevel = plan.Level
		}
		founders = &raft.Configuration{}
		for _, f := range plan.Founders {
			seat := storage.Seat{Node: f.Node, Traits: f.Traits, Identity: identity}
			founders.Servers = append(founders.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(f.Node), Address: seat.Address()})
		}
		n.log.Info("chronos: forming a new cluster", "identity", identity, "count", len(plan.Founders))
		return nil
	})
	return founders, err
}

// awaitGrowth returns nil when the directory of a single process may become the first member. It waits only
// one lease for silent addresses: the others are expected to start later, and no job runs meanwhile.
func (n *Node) awaitGrowth(waited time.Duration) error {
	begun := time.Now().Add(-waited)
	defer func() { n.waitedAtStart = time.Since(begun) }()
	err := n.whileLooking(begun, func(ctx context.Context) error {
		return n.finder.AwaitGrowth(ctx, min(n.cfg.Cluster.lease(), n.cfg.StartTimeout/2))
	})
	if errors.Is(err, formation.ErrOthersHaveState) {
		return fmt.Errorf("%w: %q has the state of a single process, and %w; empty the directories whose state you do not need",
			ErrWrongCluster, n.cfg.Dir, err)
	}
	return err
}

// announceStage tells the finder what the node has found in its directory.
func (n *Node) announceStage() error {
	n.mesh.HangUp() // the connections from before did not tell this node's address
	if n.dir.Identity != "" {
		n.identity.Store(&n.dir.Identity)
	}
	if !n.dir.ListsMembers() {
		n.finder.SetStage(formation.Joining)
		return nil
	}
	return n.announceMember()
}

// announceMember tells the finder that the node's log has entries.
func (n *Node) announceMember() error {
	n.finder.SetStage(formation.Member)
	return formation.DropPromises(n.cfg.Dir)
}

// clusterIdentity returns the random identity of the cluster, "" while this node knows none.
func (n *Node) clusterIdentity() string {
	if known := n.identity.Load(); known != nil {
		return *known
	}
	identity := storage.IdentityOf(n.configuration())
	if identity != "" {
		n.identity.Store(&identity)
	}
	return identity
}

// configuration returns Raft's newest list of members, which is empty until Raft runs.
func (n *Node) configuration() raft.Configuration {
	if r := n.epoch.raft.Load(); r != nil {
		if f := r.GetConfiguration(); f.Error() == nil {
			return f.Configuration()
		}
	}
	return raft.Configuration{}
}

// memberAddresses returns where the members were last known to be, and whether this node is open and has a
// leader.
func (n *Node) memberAddresses() (addrs []string, hasLeader bool) {
	for _, s := range n.configuration().Servers {
		if addr := n.mesh.LastAddr(string(s.ID)); addr != "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs, n.isOpen.Load() && n.hasLeader()
}

// hasLeader reports whether this node knows a leader, which may be itself.
func (n *Node) hasLeader() bool {
	_, leader := n.raft.LeaderWithID()
	return leader != ""
}

// spreadIdentity writes the cluster's identity into each seat that lacks it, on the leader. A cluster that
// has begun from a list of peers or from a single process gets its identity here.
func (n *Node) spreadIdentity() error {
	if storage.IdentityOf(n.configuration()) != "" {
		return nil
	}
	return n.changeSeats(func() error {
		identity := cmp.Or(n.seatIdentity(), formation.NewIdentity())
		for _, s := range n.configuration().Servers {
			if seat := storage.SeatOf(s); seat.Identity == "" {
				seat.Identity = identity
				if err := n.writeSeat(seat, s.Suffrage); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// seatIdentity returns the identity that the leader writes into seats: the cluster's, or one that an earlier
// leader has begun to spread.
func (n *Node) seatIdentity() string {
	identity := n.clusterIdentity()
	for _, s := range n.configuration().Servers {
		identity = cmp.Or(identity, storage.SeatOf(s).Identity)
	}
	return identity
}

// NodeName returns the name of the node that has a directory, "" if the directory is new. It waits for
// another process to release the directory, until cfg.LockTimeout or the end of ctx.
func NodeName(ctx context.Context, cfg Config) (string, error) {
	cfg = cfg.withDefaults()
	return storage.NodeName(storage.Config{Dir: cfg.Dir, LockTimeout: cfg.LockTimeout, Interrupt: ctx.Done(), Logger: cfg.Logger})
}
