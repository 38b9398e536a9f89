package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
)

// commandID returns an ID for a call. If the same command is sent again, it gets the answer of
// the first one.
func commandID() (uuid.UUID, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return id, fmt.Errorf("chronos: no randomness: %w", err)
	}
	return id, nil
}

// commitCall commits a command on behalf of a caller and converts a refusal to an error. With
// CODE_STALE there is no error: the job has changed meanwhile, and the caller must build the
// command again.
func (s *Scheduler) commitCall(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return nil, err
	}
	id, err := commandID()
	if err != nil {
		return nil, err
	}
	c.Id, c.Actor = id[:], actor
	res, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	if res.Code == raftfsm.Code_CODE_STALE {
		return res, nil // the caller looks again
	}
	return res, resultError(res)
}

// Sync waits until this node has applied every change that any node acknowledged before the
// call. Reads after it are linearizable.
func (s *Scheduler) Sync(ctx context.Context) error {
	_, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}})
	return err
}

// syncInCluster is Sync for calls that depend on the current state of a job, which another node may
// have just changed. Without a cluster it does not wait.
func (s *Scheduler) syncInCluster(ctx context.Context) error {
	if s.options.Cluster == nil || s.closed() {
		return s.begin(ctx)
	}
	return s.Sync(ctx)
}

// proposeAll commits commands and returns their results. With an error, it returns the results
// of the commands that were applied before it.
func (s *Scheduler) proposeAll(ctx context.Context, all []*raftfsm.Command) ([]*raftfsm.Result, error) {
	results, err := s.node.Propose(ctx, all)
	return results, translate(err)
}

// propose commits one command and returns its result. It sets the command's time if that is
// missing.
func (s *Scheduler) propose(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.Now == 0 {
		c.Now = s.now().UnixNano()
	}
	results, err := s.proposeAll(ctx, []*raftfsm.Command{c})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

type actorKey struct{}

// WithActor returns a context that names the person or program on whose behalf calls are made.
// Versions, pauses, triggers and backfills store the actor, and a handler sees it in
// Execution.Actor. At most 256 bytes.
func WithActor(ctx context.Context, actor string) context.Context {
	return context.WithValue(ctx, actorKey{}, actor)
}

// actorOf returns the actor that WithActor has set, "" if there is none, and an error if it is not
// valid.
func actorOf(ctx context.Context) (string, error) {
	actor, _ := ctx.Value(actorKey{}).(string)
	return actor, checkText("actor", actor, maxActor)
}

// commitOne changes one job and returns it as stored. command makes the change from the job's
// current state, and is called again if the job changes meanwhile. If there is nothing to do,
// commitOne returns the zero Job.
func (s *Scheduler) commitOne(ctx context.Context, id string, command func(planner.StoredJob) (*raftfsm.Command, error)) (stored Job, err error) {
	err = s.commits.Each(ctx, commit.Changes{
		Jobs:    1,
		ID:      func(int) string { return id },
		Command: func(_ int, old planner.StoredJob) (*raftfsm.Command, error) { return command(old) },
		Done: func(_ int, cmd *raftfsm.Command, res *raftfsm.Result, err error) error {
			if err = cmp.Or(err, resultError(res)); err == nil && cmd != nil {
				stored = s.jobAfterPut(cmd, res)
			}
			return err
		},
	})
	return stored, err
}

// leaderPause is the time between two attempts to reach a leader.
const leaderPause = 100 * time.Millisecond

// retryWhileLeaderless calls do again, until ctx ends, while it fails for lack of a leader or of
// contact with it.
func (s *Scheduler) retryWhileLeaderless(ctx context.Context, do func() error) error {
	for {
		err := do()
		if !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrFenced) {
			return err
		}
		select {
		case <-time.After(leaderPause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}
