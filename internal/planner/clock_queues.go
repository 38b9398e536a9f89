package planner

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// rewindQueues moves the executions back that entered a queue while a clock ran ahead. Otherwise all later
// ones would overtake them.
func (p *Planner) rewindQueues(ctx context.Context, setBack *clockSetBack) error {
	var work []*raftfsm.Command
	err := p.cfg.View(func(r *store.Reader) error {
		return eachQueuedAfter(r, p.now()+clockSlack, func(w store.WaitingEntry) bool {
			body := &raftfsm.RewindQueued{Job: w.Job, Execution: w.Exec, By: setBack.amount}
			work = append(work, &raftfsm.Command{Body: &raftfsm.Command_RewindQueued{RewindQueued: body}})
			return true
		})
	})
	if err != nil {
		return err
	}
	return p.proposeInBatches(ctx, work)
}

// eachQueuedAfter calls fn with the executions that have their place in a queue by a time after limit, in
// the order of each queue, until fn returns false.
func eachQueuedAfter(r *store.Reader, limit int64, fn func(store.WaitingEntry) (more bool)) error {
	return r.Waiting("", func(w store.WaitingEntry) (bool, error) {
		if w.Rank <= limit {
			return true, nil
		}
		x, err := r.Execution(w.Job, w.Exec)
		return err == nil && (!raftfsm.QueuedAfter(x, limit) || fn(w)), err
	})
}
