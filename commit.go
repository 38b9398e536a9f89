package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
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
	err = s.commitEach(ctx, jobChanges{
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

const (
	// batchSize is how many commands are proposed in one call.
	batchSize = 1_000
	// maxInFlight is how many of these calls wait for their answers at once.
	maxInFlight = 2
)

// jobChanges are changes of jobs, at most one each.
type jobChanges struct {
	Jobs int
	ID   func(i int) string
	// Command returns the command for a job in its current state, nil if there is nothing to do. It
	// is called again if the job changes before the command is applied.
	Command func(i int, old planner.StoredJob) (*raftfsm.Command, error)
	// Done is called once for each job, unless commitEach fails. It receives the error of Command, or the
	// command and its result. Both are nil if there was nothing to do. After an error of Done, no
	// further commands are proposed.
	Done func(i int, cmd *raftfsm.Command, res *raftfsm.Result, err error) error
}

// commitEach makes a change to each of many jobs. It reads the jobs in batches, proposes a command for
// each, and calls Done with the result. Some batches are under way at the same time.
//
// It returns the first error of Done, or the error that prevents further commits. Some changes may
// be committed then.
func (s *Scheduler) commitEach(ctx context.Context, changes jobChanges) (err error) {
	var inFlight []*proposal
	for from := 0; from < changes.Jobs && err == nil; from += batchSize {
		var next *proposal
		if next, err = s.prepareBatch(ctx, &changes, from, min(from+batchSize, changes.Jobs)); err != nil {
			break
		}
		if len(inFlight) == maxInFlight {
			err = inFlight[0].finish()
			inFlight = inFlight[1:]
		}
		if err == nil {
			next.begin()
			inFlight = append(inFlight, next)
		}
	}
	for _, p := range inFlight {
		batchErr := p.finish()
		switch {
		case err == nil:
			err = batchErr
		case errors.Is(batchErr, raftfsm.ErrUncertain) && !errors.Is(err, raftfsm.ErrUncertain):
			err = errors.Join(err, batchErr) // the caller must learn that more may be committed
		}
	}
	return err
}

// proposal is a batch of commands while it is committed.
type proposal struct {
	s          *Scheduler
	ctx        context.Context
	changes    *jobChanges
	jobIndexes []int // which job each command is for
	cmds       []*raftfsm.Command
	ended      chan struct{}
	results    []*raftfsm.Result
	batchErr   error // with an error, results are what was applied before it
}

// prepareBatch reads the jobs from..to from one view of the state, and makes the commands that
// change them. A job without a command is done at once.
func (s *Scheduler) prepareBatch(ctx context.Context, all *jobChanges, from, to int) (*proposal, error) {
	p := &proposal{s: s, ctx: ctx, changes: all, ended: make(chan struct{})}
	old := make([]planner.StoredJob, to-from)
	err := s.view(func(r *store.Reader) (err error) {
		for i := range old {
			if old[i], err = planner.ReadStoredJob(r, all.ID(from+i)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range old {
		cmd, err := all.Command(from+i, old[i])
		if cmd == nil || err != nil {
			if err := all.Done(from+i, nil, nil, err); err != nil {
				return nil, err
			}
			continue
		}
		if err := p.assignID(cmd); err != nil {
			return nil, err
		}
		p.jobIndexes, p.cmds = append(p.jobIndexes, from+i), append(p.cmds, cmd)
	}
	return p, nil
}

// begin proposes the commands. It does not wait for the results; see finish.
func (p *proposal) begin() {
	if len(p.cmds) == 0 {
		close(p.ended)
		return
	}
	go func() {
		defer close(p.ended)
		p.results, p.batchErr = p.s.proposeAll(p.ctx, p.cmds)
	}()
}

// assignID gives a command an ID, so that it is applied only once even if it is sent twice. In a call for
// many jobs, only a Put that expects a certain job version gets one: repeated, it would conflict with its
// own effect.
func (p *proposal) assignID(cmd *raftfsm.Command) error {
	mayApplyTwice := p.changes.Jobs > 1 && !cmd.GetPut().GetHasExpect()
	if cmd.Id != nil || mayApplyTwice {
		return nil
	}
	id, err := commandID()
	cmd.Id = id[:]
	return err
}

// finish waits for the results of a batch of commands, and passes each to the caller's Done. A command
// that is stale, because its job changed after it was read, is built and proposed again.
func (p *proposal) finish() (firstErr error) {
	<-p.ended
	for i, res := range p.results {
		var jobErr error
		switch {
		case res == nil: // the batch failed before this command had a result
		case res.Code != raftfsm.Code_CODE_STALE:
			jobErr = p.changes.Done(p.jobIndexes[i], p.cmds[i], res, nil)
		case firstErr == nil && p.batchErr == nil: // after an error, nothing more is proposed
			jobErr = p.retryStale(p.jobIndexes[i], res)
		}
		if firstErr == nil {
			firstErr = jobErr
		}
	}
	if firstErr == nil {
		firstErr = p.batchErr
	}
	return firstErr
}

// retryStale handles a command that was rejected as stale, because job i changed after it was read.
// It reads the job again and proposes a new command, until the result is not stale.
func (p *proposal) retryStale(i int, res *raftfsm.Result) error {
	for {
		if err := p.continueDeletion(p.changes.ID(i), res); err != nil {
			return err
		}
		var old planner.StoredJob
		err := p.s.view(func(r *store.Reader) (err error) {
			old, err = planner.ReadStoredJob(r, p.changes.ID(i))
			return err
		})
		if err != nil {
			return err
		}
		cmd, err := p.changes.Command(i, old)
		if cmd == nil || err != nil {
			return p.changes.Done(i, nil, nil, err)
		}
		if err := p.assignID(cmd); err != nil {
			return err
		}
		if res, err = p.propose(cmd); err != nil {
			return err
		}
		if res.Code != raftfsm.Code_CODE_STALE {
			return p.changes.Done(i, cmd, res, nil)
		}
	}
}

// continueDeletion proposes the next step of a deletion that blocks a command. A large job is deleted in
// several steps, and until the last one, a new job with its ID is rejected as stale. If the rejection has
// another cause, it only checks the context.
func (p *proposal) continueDeletion(job string, rejection *raftfsm.Result) error {
	if blockedByDeletion := rejection.Count > 0; !blockedByDeletion {
		return p.ctx.Err()
	}
	// Expecting version 0 ("no such job") protects a job that somebody has created meanwhile.
	nextStep := &raftfsm.Delete{Job: job, HasExpect: true}
	_, err := p.propose(&raftfsm.Command{Now: p.s.now().UnixNano(), Body: &raftfsm.Command_Delete{Delete: nextStep}})
	return err
}

func (p *proposal) propose(cmd *raftfsm.Command) (*raftfsm.Result, error) {
	results, err := p.s.proposeAll(p.ctx, []*raftfsm.Command{cmd})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}
