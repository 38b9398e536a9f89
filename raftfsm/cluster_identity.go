package raftfsm

import (
	"cmp"
	"context"
	"time"
)

// Identity returns a text that distinguishes this cluster, or this single node, from all others. A cluster gets a
// random identity soon after it has formed. Until then, all clusters with the same Cluster.ID have the same
// identity.
func (n *Node) Identity() string { return cmp.Or(n.clusterIdentity(), n.st.LogID()) }

// AwaitIdentity waits until Identity is final, for at most limit.
func (n *Node) AwaitIdentity(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for n.cfg.Cluster != nil && n.clusterIdentity() == "" {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
}
