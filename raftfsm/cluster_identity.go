package raftfsm

import (
	"cmp"
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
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
		if sleep.For(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}
