package raftfsm

import (
	"context"
	"iter"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// askEach calls ask for some nodes at the same time, each with a context that ends after limit. It yields the
// outcomes in the order in which they come. If the caller stops early, the remaining questions still get their
// time, because a connection that is closed halfway looks like a fault at the other end.
func (n *Node) askEach(nodes []string, limit time.Duration, ask func(ctx context.Context, node string) error) iter.Seq2[string, error] {
	type outcome struct {
		node string
		err  error
	}
	return func(yield func(string, error) bool) {
		outcomes := make(chan outcome, len(nodes))
		for _, node := range nodes {
			n.tasks.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), limit)
				defer cancel()
				outcomes <- outcome{node, ask(ctx, node)}
			})
		}
		for range nodes {
			if o := <-outcomes; !yield(o.node, o.err) {
				return
			}
		}
	}
}

// A livenessCheck says which nodes were alive at one moment.
type livenessCheck struct {
	at time.Time
	// alive is true for a node that has answered, and false for a node whose connection has failed. A node that was
	// silent until the limit has no entry.
	alive map[string]bool
}

// checkLiveness finds out within limit which of some nodes are alive. Lease renewals show that only after seconds.
func (n *Node) checkLiveness(nodes []string, limit time.Duration) livenessCheck {
	liveness := livenessCheck{at: time.Now(), alive: map[string]bool{}}
	ask := func(ctx context.Context, node string) error { return askIfAlive(ctx, n.controlClient, node) }
	for node, err := range n.askEach(nodes, limit, ask) {
		if err == nil {
			liveness.alive[node] = true
		} else if time.Since(liveness.at) < limit {
			liveness.alive[node] = false
		}
	}
	return liveness
}

// askIfAlive returns nil if a node answers. It asks twice, because the first failure may only be the end of one
// connection, as when the address of the node has just changed.
func askIfAlive(ctx context.Context, client *link.Client, node string) error {
	_, _, err := client.Ask(ctx, node, askClock, nil) // every release answers that at once
	if err != nil && ctx.Err() == nil {
		_, _, err = client.Ask(ctx, node, askClock, nil)
	}
	return err
}

// Answering reports which of some other nodes answer now. It takes a second if one of them is silent.
func (n *Node) Answering(nodes []string) map[string]bool {
	return n.checkLiveness(nodes, n.cfg.Cluster.askTimeout()).alive
}
