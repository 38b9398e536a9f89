package raftfsm

import (
	"cmp"
	"context"
	"time"
)

// Identity returns what tells this cluster, or this node without one, from all others. A cluster has a random one
// soon after it has formed. Until then, all clusters with its ID have the same.
func (n *Node) Identity() string { return cmp.Or(n.clusterIdentity(), n.st.LogID()) }

// AwaitIdentity waits until Identity is final, for at most limit.
func (n *Node) AwaitIdentity(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for n.cfg.Cluster != nil && n.Level() >= Level5 && n.clusterIdentity() == "" {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
}
