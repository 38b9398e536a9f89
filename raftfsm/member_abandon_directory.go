package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// A single ephemeral replica is a cluster only so that it can hand over to its successor. Its users do not expect to
// repair a cluster, and its directory outlives a restart of its container. So if that directory would make every later
// start fail, the node abandons it: the next start moves the files to quarantine, and begins with an empty directory.
// So does any ephemeral node that its cluster has removed. Messages call this giving way. An orphan is a single replica
// that has lost the only other voter.

// ErrSaved is in the error of an orphan that has stopped itself after its last backup.
var ErrSaved = errors.New("it has given way to the backups")

// isSingleReplica reports whether the node is meant to be alone, except while it is replaced.
func (c *Cluster) isSingleReplica() bool { return c.Ephemeral && c.Replicas == 1 }

// abandonIfUnused abandons the directory of a departed single replica if its cluster has never had a job. Such a
// cluster may have formed only because the node did not discover its predecessor in time. Call it when the node applies
// no more entries.
func (n *Node) abandonIfUnused() {
	if n.leaving.Load() && n.hasNothingToKeep() {
		n.abandonDirectory("its cluster has never had a job")
	}
}

// hasNothingToKeep reports whether the directory of a single replica has no job, and no vote that another node needs.
func (n *Node) hasNothingToKeep() bool {
	if !n.cfg.Cluster.isSingleReplica() || !store.NeverUsed(n.st.Applied()) {
		return false
	}
	return n.left.Load() || len(n.HasVoteByMember()) == 1
}

// orphanWatch decides when a node without a leader abandons its directory. One goroutine uses it.
type orphanWatch struct {
	checkedAt time.Time
	unsaved   logonce.Condition
}

// check stops a node that has been without a leader for long, if it is an orphan and Config.SaveOrphan has saved its
// state. The node must not make itself the only voter, because its predecessor may only be cut off. At the next
// start, the lock on the backups shows whether the predecessor is alive.
func (w *orphanWatch) check(ctx context.Context, n *Node, leaderless time.Duration) {
	c := n.cfg.Cluster
	if !c.isSingleReplica() || n.cfg.SaveOrphan == nil || leaderless < c.deadAfter() || time.Since(w.checkedAt) < c.lease() {
		return
	}
	defer func() { w.checkedAt = time.Now() }()
	lost, isOrphan := n.lostVoters()
	if !isOrphan {
		return
	}
	why := fmt.Sprintf("the single replica has lost %s, without which it has no leader", quoted(lost))
	saved := n.raft.LastIndex()
	if err := n.saveOrphan(ctx); err != nil {
		w.unsaved.Error(n.log, "chronos: cannot save the state for a new start; keep this node running", "reason", why, "error", err,
			"advice", "repair the backup store; this node then goes on by itself")
		return
	}
	if _, isOrphan := n.lostVoters(); !isOrphan || n.raft.LastIndex() != saved { // its predecessor has come back during the upload
		return
	}
	n.abandonDirectory(why)
	n.fsm.stop(fmt.Errorf("%s; %w, so start it again, and it restores them", why, ErrSaved))
}

// saveOrphan calls Config.SaveOrphan, which ends with ctx or when the node closes.
func (n *Node) saveOrphan(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-n.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	return n.cfg.SaveOrphan(ctx, n)
}

// lostVoters reports whether this node is an orphan, because all other voters are gone, and returns those voters. A
// cluster with three or more voters is no single replica, whatever the options say. Its survivors wait for a person.
func (n *Node) lostVoters() (lost []string, isOrphan bool) {
	voters := n.ownOutlook().Voters
	if len(voters) > 2 || n.leaving.Load() || n.Err() != nil {
		return nil, false
	}
	for _, node := range voters {
		if node == n.id {
			continue
		}
		if n.isRunning(node) {
			return nil, false
		}
		lost = append(lost, node)
	}
	return lost, len(lost) > 0 && !n.hasLeader()
}

// abandonDirectory makes the next start begin with an empty directory. If that fails, the next start comes to the same
// conclusion.
func (n *Node) abandonDirectory(why string) {
	n.seats.abandoned.Store(true)
	if n.cfg.InMemory || !n.ownsDirectory() {
		return
	}
	if err := storage.MarkAbandoned(n.cfg.Dir, why); err != nil {
		n.log.Warn("chronos: cannot mark the directory as unused", "path", n.cfg.Dir, "error", err,
			"advice", "if the next start does not find the other nodes, give it an empty directory")
	}
}
