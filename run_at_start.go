package chronos

import (
	"context"
	"errors"
	"slices"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// startRuns triggers the jobs with RunAtStart, each once in one call of Run.
type startRuns struct {
	s    *Scheduler
	done map[string]bool
}

// runAll triggers all stored jobs with RunAtStart. Its failure keeps no other job from running.
func (r *startRuns) runAll(ctx context.Context) {
	if r.s.node.Level() < raftfsm.Level5 {
		return
	}
	var err error
	var ids []string
	for from := ""; ; from = ids[len(ids)-1] + "\x00" {
		err = r.s.view(func(state *store.Reader) (err error) {
			ids, err = indexedJobs(state, store.JobRunsAtStart, from)
			return err
		})
		if err == nil {
			err = r.run(ctx, ids)
		}
		if err != nil || len(ids) < ledger.PageSize {
			break
		}
	}
	if err != nil && ctx.Err() == nil {
		r.s.log.Warn("chronos: not all jobs with RunAtStart were triggered", "error", err)
	}
}

// run triggers those of some jobs that have RunAtStart, are not paused or retired, and had no turn yet. A job
// whose handler this node lacks belongs to another program.
func (r *startRuns) run(ctx context.Context, ids []string) error {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return r.done[id] })
	sent := make([]*raftfsm.Command, len(ids)) // the same command is applied only once, however often it is sent
	handlers := r.s.dispatcher.Handlers()
	c := r.s.commits.Call("chronos")
	return commit.RetryWhileLeaderless(ctx, func() error {
		return c.CommitEach(ctx, commit.Changes{
			Count: len(ids), Job: func(i int) string { return ids[i] },
			Command: func(i int, old planner.StoredJob) (_ *raftfsm.Command, err error) {
				def := old.Job.GetDefinition()
				_, hasHandler := slices.BinarySearch(handlers, def.GetHandler())
				if !def.GetRunAtStart() || raftfsm.Retired(def) || def.Webhook == nil && !hasHandler {
					return nil, nil
				}
				if old.State.Paused {
					r.done[ids[i]] = true
					return nil, nil
				}
				if sent[i] == nil {
					req := TriggerRequest{Overlap: overlapNames[def.Overlap], Note: "Run has started on " + r.s.options.Node}
					sent[i], err = r.s.triggerCommand(c, ids[i], req, r.s.now().UnixNano(), nil)
				}
				return sent[i], err
			},
			Done: func(i int, o commit.Outcome) error {
				if o.Cmd != nil {
					r.done[ids[i]] = true
				}
				if errors.Is(o.Err, ErrNotFound) || errors.Is(o.Err, ErrConflict) { // deleted meanwhile, or for other nodes only
					return nil
				}
				return o.Err
			},
		})
	})
}
