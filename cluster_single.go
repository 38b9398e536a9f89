package chronos

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// isSingleReplica reports whether the scheduler is a cluster only so that it can hand over to its successor.
func (s *Scheduler) isSingleReplica() bool {
	c := s.options.Cluster
	return c != nil && c.Ephemeral && c.Replicas == 1
}

// orphanSaver returns raftfsm.Config.SaveOrphan. It is nil unless the next start restores what it saves.
func (s *Scheduler) orphanSaver() func(context.Context, *raftfsm.Node) error {
	b := s.options.Backups
	if b == nil || b.Restore == nil || b.ReadOnly {
		return nil
	}
	return func(ctx context.Context, n *raftfsm.Node) error {
		if s.node == nil { // New has not returned, and this is its goroutine
			s.node = n
		}
		return backups.SaveOrphan(ctx, s.leaderlessBackupsConfig())
	}
}

// lateDiscovery returns an error if a single replica that waits for the lock on the store has found another cluster. It
// has then formed its own by mistake, and the platform may keep the other until this node is ready.
func (s *Scheduler) lateDiscovery() error {
	if !s.isSingleReplica() {
		return nil
	}
	for _, w := range s.node.Warnings() {
		if w.Kind == raftfsm.OtherCluster {
			return errs.Also(fmt.Errorf("chronos: %w, and this node has discovered %q only after it had formed a cluster of its own; start it "+
				"again, and it joins that node. If this repeats, let Cluster.Discover list instances sooner", backups.ErrLocked, w.Nodes[0]), ErrLocked)
		}
	}
	return nil
}
