package planner

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// indexer completes the query index, and then the index of the kinds of work. A state or a backup of formats 1 to 4
// lacks both, and one of format 5 the second. Each command makes a step that the state keeps, so the next leader, or
// this node after a restart, goes on from there.
type indexer struct {
	cfg  Config
	wake chan struct{}
}

func newIndexer(cfg Config) *indexer { return &indexer{cfg: cfg, wake: make(chan struct{}, 1)} }

// observe wakes the indexer if a batch may have left the state without an index.
func (x *indexer) observe(eff *raftfsm.Effects) {
	if replacesState(eff) {
		select {
		case x.wake <- struct{}{}:
		default:
		}
	}
}

// run completes the index whenever it is incomplete, until ctx ends.
func (x *indexer) run(ctx context.Context) {
	for ctx.Err() == nil {
		complete, err := x.isComplete()
		extended := false
		if err == nil && !complete {
			extended, err = x.step(ctx)
		}
		if extended {
			continue
		}
		if err != nil && ctx.Err() == nil {
			x.cfg.Logger.Log(ctx, raftfsm.RetryLevel(err), "chronos: cannot complete the index of executions yet; retrying", "error", err)
		}
		var retry <-chan time.Time
		if !complete { // after an error, or while a backup is being restored
			retry = time.After(pruneEvery)
		}
		select {
		case <-retry:
		case <-x.wake:
		case <-ctx.Done():
		}
	}
}

// step proposes one step, and reports whether it has extended the index.
func (x *indexer) step(ctx context.Context) (extended bool, err error) {
	cmd := &raftfsm.Command{Now: x.cfg.time().UnixNano(), Body: &raftfsm.Command_IndexFailures{IndexFailures: &raftfsm.IndexFailures{}}}
	results, err := x.cfg.Propose(ctx, []*raftfsm.Command{cmd})
	return err == nil && results[0].Changed, err
}

// isComplete reports whether all indexes are complete.
func (x *indexer) isComplete() (complete bool, err error) {
	err = x.cfg.View(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		if err != nil || !index.GetComplete() {
			return err
		}
		kinds, err := r.Kinds()
		complete = kinds.GetComplete()
		return err
	})
	return complete, err
}
