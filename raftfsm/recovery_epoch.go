package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// clusterEpoch holds the epoch of a node. The epoch names the newest recovery from a lost majority
// that the node took part in. It comes from the files while the node opens, then from Raft's
// configuration.
type clusterEpoch struct {
	fromFiles atomic.Pointer[mesh.Epoch]
	raft      atomic.Pointer[raftInstance]

	mu         sync.Mutex
	mismatches map[string]epochMismatch // the newest one for each node
	warned     map[string]mesh.Epoch    // those that were logged
	superseded error                    // set when a node of a later epoch was seen
}

// An epochMismatch says when a node was refused for its epoch, and which epoch it had.
type epochMismatch struct {
	epoch mesh.Epoch
	at    time.Time
}

// set stores the epoch that the node's files have. current returns it until Raft runs.
func (e *clusterEpoch) set(at mesh.Epoch) { e.fromFiles.Store(&at) }

// follow makes current read the epoch from Raft's configuration from now on.
func (e *clusterEpoch) follow(r *raftInstance) { e.raft.Store(r) }

// current returns the node's epoch, which names the cluster's newest recovery from a lost majority.
// It returns false until the node has read its files.
//
// The epoch is stored in Raft's list of members. Until Raft runs, the one read from the files is used.
func (e *clusterEpoch) current() (mesh.Epoch, bool) {
	if r := e.raft.Load(); r != nil {
		if f := r.GetConfiguration(); f.Error() == nil {
			return storage.EpochOf(f.Configuration()), true
		}
	}
	if at := e.fromFiles.Load(); at != nil {
		return *at, true
	}
	return "", false
}

// foundOtherEpoch is called when a connection is refused because the other node is in another epoch. Each
// recovery from a lost majority begins a new one. It logs once what the operator must do. Unless the other
// node is the outdated one, it also keeps an error that ends this node's start.
func (n *Node) foundOtherEpoch(node string, theirs mesh.Epoch) {
	e := &n.epoch
	ours, _ := e.current()
	peerIs := ours.Compare(theirs)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mismatches == nil {
		e.mismatches = map[string]epochMismatch{}
		e.warned = map[string]mesh.Epoch{}
	}
	e.mismatches[node] = epochMismatch{theirs, time.Now()}
	if n.belongsToRecovery(node, ours, theirs) {
		return
	}
	message := "chronos: node belongs to another quorum recovery of the cluster; stop one of the two"
	advice := "choose one of the two clusters, and start the nodes of the other with empty directories"
	if peerIs == mesh.Older {
		message = "chronos: node has files from before the quorum recovery; stop it, and start it with an empty directory"
		advice = "empty only the directory of the named node; this node is sound"
	} else if peerIs != mesh.Same && e.superseded == nil {
		e.superseded = supersededError(n.cfg.ID, ours, node, theirs, peerIs)
		if peerIs == mesh.Newer && !n.isOpen.Load() {
			e.superseded = fmt.Errorf("%w; only if you wrote a %s that lists this node, give it the same file instead", e.superseded, storage.PeersFile)
		}
	}
	if e.warned[node] == theirs {
		return
	}
	e.warned[node] = theirs
	n.log.Error(message, "node", node, "peer_epoch", theirs, "epoch", ours, "advice", advice)
}

// supersededError explains why this node cannot take part. The other node belongs to a later recovery
// of the cluster from a lost majority (a later epoch), or to an unrelated one (mesh.Apart).
func supersededError(self string, ours mesh.Epoch, node string, theirs mesh.Epoch, relation mesh.Relation) error {
	if relation == mesh.Apart {
		return fmt.Errorf("%w: node %q is at epoch %s and this one at %s: the cluster was recovered twice, by different lists; "+
			"stop the nodes of one of them, and start these with empty directories", ErrLeftBehind, node, theirs, ours)
	}
	return fmt.Errorf("%w: node %q is at epoch %s and this one at %s; start node %q with an empty directory to join again",
		ErrLeftBehind, node, theirs, ours, self)
}

// supersededBy returns an error if another node has shown that the cluster was recovered from a lost
// majority without this one, whose state is therefore outdated.
func (e *clusterEpoch) supersededBy() error {
	if ours, _ := e.current(); ours == "" { // this node has no state yet, so it may join
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.superseded
}

// isLeftBehind reports whether the epoch that a node had when it was last refused is older than this node's present
// epoch.
func (e *clusterEpoch) isLeftBehind(node string) bool {
	ours, _ := e.current()
	e.mu.Lock()
	defer e.mu.Unlock()
	return ours.Compare(e.mismatches[node].epoch) == mesh.Older
}

// givenUpError returns an error if a recovery has given up this running node, which a node of a later epoch shows.
// That node must be a member or a peer, because the mesh compares epochs before it compares the identities of
// clusters. It must also have been seen recently, because a person may have ended that recovery, and kept this cluster.
func (n *Node) givenUpError() error {
	ours, _ := n.epoch.current()
	n.epoch.mu.Lock()
	refused := maps.Clone(n.epoch.warned)
	maps.DeleteFunc(refused, func(node string, _ mesh.Epoch) bool {
		return time.Since(n.epoch.mismatches[node].at) > reportLeases*n.cfg.Cluster.lease()
	})
	n.epoch.mu.Unlock()
	for node, theirs := range refused {
		if ours.Compare(theirs) == mesh.Newer && (n.isMember(node) || slices.Contains(n.otherNodes(), node)) {
			return supersededError(n.id, ours, node, theirs, mesh.Newer)
		}
	}
	return nil
}

// compareEpochs finds out whether the cluster was recovered from a lost majority without this node. Each
// such recovery has a name, the epoch, which two nodes compare when they connect. So connecting is
// enough: the mesh calls foundOtherEpoch if they differ. It waits at most one heartbeat timeout.
func (n *Node) compareEpochs() {
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.Cluster.heartbeat())
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range n.otherNodes() {
		calls.Go(func() { _ = n.tryConnect(ctx, node) })
	}
	calls.Wait()
}

// tryConnect connects to a node and hangs up. It also fails if that node belongs to another cluster,
// or to another recovery of this one (mesh.ErrEpoch).
func (n *Node) tryConnect(ctx context.Context, node string) error {
	conn, err := n.mesh.Dial(ctx, mesh.Commands, node)
	if err != nil {
		return err
	}
	return conn.Close()
}

// isRunning reports whether a process with that node name runs and has state. A recovery from a lost
// majority must not leave out such a node. A process that waits to join with an empty directory does
// not count.
func (n *Node) isRunning(node string) bool {
	if n.mesh == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := n.tryConnect(ctx, node); err != nil {
		return errors.Is(err, mesh.ErrEpoch) // it runs, with the state of another recovery
	}
	reply, _, err := n.controlClient.Ask(ctx, node, askStage, nil)
	waitsToJoin := err == nil && stageIn(reply) == stageNew
	return !waitsToJoin
}

// learnAddress notes the address of a node, unless it has one already.
func (n *Node) learnAddress(node, addr string) {
	if n.mesh != nil && n.mesh.Addr(node) == "" {
		n.mesh.Learn(node, addr)
	}
}

// otherNodes lists the nodes that this one can ask: the configured peers, the members that it has
// discovered, and the voters of the newest configuration.
func (n *Node) otherNodes() (names []string) {
	add := func(name string) {
		if name != n.cfg.ID && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, p := range n.cfg.Cluster.Peers {
		add(p.ID)
	}
	if n.cfg.Cluster.discovers() {
		for _, name := range n.finder.Members() {
			add(name)
		}
	}
	for _, s := range n.configuration().Servers {
		if s.Suffrage == raft.Voter {
			add(string(s.ID))
		}
	}
	return names
}
