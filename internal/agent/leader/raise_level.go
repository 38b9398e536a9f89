package leader

import (
	"context"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

const (
	// raiseTimeout limits one attempt to raise the feature level.
	raiseTimeout = 5 * time.Second
	// raiseEvery is how often a scheduler without a cluster looks whether a feature level is
	// due.
	raiseEvery = time.Hour
)

// RaiseLevel tries once to raise the feature level, which enables newer commands once all members
// know them. Node.RaiseDue decides whether it is time for that.
func RaiseLevel(ctx context.Context, node *raftfsm.Node, log *slog.Logger) {
	bounded, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	if err := node.RaiseDue(bounded); err != nil && ctx.Err() == nil {
		log.Debug("chronos: cannot raise the feature level yet; retrying", "error", err)
	}
}

// RaiseLevels raises the feature level of a scheduler without a cluster, whenever the next level is
// due. It returns when ctx ends, or when the highest level is in use.
func RaiseLevels(ctx context.Context, node *raftfsm.Node, log *slog.Logger) {
	tick := time.NewTicker(raiseEvery)
	defer tick.Stop()
	for node.Level() < node.Knows() {
		RaiseLevel(ctx, node, log)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
