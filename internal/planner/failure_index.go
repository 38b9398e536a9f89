package planner

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// completeFailureIndex adds executions to the index of failures until it has all of them. The state of an
// older release or of a backup begins without one. Each command makes a step that the state keeps, so the
// next leader, or this node after a restart, goes on from there.
func (j *janitor) completeFailureIndex(ctx context.Context) error {
	complete, err := j.isFailureIndexDone()
	for err == nil && !complete {
		var results []*raftfsm.Result
		step := &raftfsm.Command{Now: j.cfg.time().UnixNano(), Body: &raftfsm.Command_IndexFailures{IndexFailures: &raftfsm.IndexFailures{}}}
		if results, err = j.cfg.Propose(ctx, []*raftfsm.Command{step}); err == nil {
			// A step also changes nothing while a backup is being restored. A later call continues then.
			complete = !results[0].Changed
		}
	}
	return err
}

// isFailureIndexDone reports whether there is nothing to do for the index of failures: it is complete, or a
// member of the cluster does not know it.
func (j *janitor) isFailureIndexDone() (complete bool, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		i, err := r.FailureIndex()
		complete = i.GetComplete() || r.Applied().GetLevel() < raftfsm.Level4
		return err
	})
	return complete, err
}
