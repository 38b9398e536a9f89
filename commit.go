package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Every call that changes jobs or executions takes the path in this file:
//
//  1. beginCall checks the scheduler, the context and the arguments.
//  2. commitEach enables the feature level that the change needs (level.go),
//  3. reads the job,
//  4. lets the call check the job and build its command,
//  5. proposes the command,
//  6. repeats from step 3 if the job has changed meanwhile, and
//  7. hands the result to the call.
//
// A call that fails has changed nothing, unless it says what it has done, or its error matches
// ErrUncertain. So a call builds its answer without its context: the command is committed by then.
// Step 2 is a command of its own, so a call that is interrupted right after it leaves the level raised.
//
// Restore is the exception: it replaces the state, and has steps of its own (restore.go).

// A call is one call of a method that changes the state. It may commit several commands, from one
// goroutine.
type call struct {
	s          *Scheduler
	actor      string
	partOf     *store.Notable // what its commands count in; nil unless it is a bulk action
	tookEffect bool           // one of its commands has changed something
}

// beginCall refuses a call if the scheduler is closed or ctx has ended, and then with the first error
// of the checks of its arguments.
func (s *Scheduler) beginCall(ctx context.Context, checks ...error) (*call, error) {
	actor, actorErr := actorOf(ctx)
	if err := cmp.Or(s.begin(ctx), cmp.Or(checks...), actorErr, checkText("note", noteOf(ctx), maxNote)); err != nil {
		return nil, err
	}
	return &call{s: s, actor: actor}, nil
}

// A change is one command of a call.
type change struct {
	needs need
	job   string // the job that command receives; empty if it needs none
	// command checks the job and returns the command for it, nil if there is nothing to do. It is
	// called again if the job changes before the command is applied.
	command func(old planner.StoredJob) (*raftfsm.Command, error)
}

// fixed returns the change for a command that does not depend on the state.
func fixed(needs need, cmd *raftfsm.Command) change {
	return change{needs: needs, command: func(planner.StoredJob) (*raftfsm.Command, error) { return cmd, nil }}
}

// An outcome says how a change has ended. All fields are nil if there was nothing to do.
type outcome struct {
	cmd *raftfsm.Command
	res *raftfsm.Result
	err error // why the call's checks or the state machine have refused the change
}

// changes are many changes, at most one for each job. needs, job and command return the fields of
// change i.
type changes struct {
	count   int
	needs   func(i int) need // nil if no change needs a feature level
	job     func(i int) string
	command func(i int, old planner.StoredJob) (*raftfsm.Command, error)
	// read has the jobs as the call has read them already, by change. If it is nil, they are read.
	read []planner.StoredJob
	// done is called once for each change, unless commitEach fails. After an error of done, no further
	// commands are proposed.
	done func(i int, o outcome) error
}

// commit makes one change. A refusal is an error, too.
func (c *call) commit(ctx context.Context, one change) (out outcome, err error) {
	err = c.commitEach(ctx, changes{
		count:   1,
		needs:   func(int) need { return one.needs },
		job:     func(int) string { return one.job },
		command: func(_ int, old planner.StoredJob) (*raftfsm.Command, error) { return one.command(old) },
		done: func(_ int, o outcome) error {
			out = o
			return o.err
		},
	})
	return out, err
}

const (
	// batchSize is how many commands are proposed together.
	batchSize = 1_000
	// maxInFlight is how many batches wait for their answers at once.
	maxInFlight = 2
)

// commitEach makes many changes. It returns the first error of done, or the error that prevents further
// commits. Some changes may be committed then.
func (c *call) commitEach(ctx context.Context, all changes) error {
	answered, err := c.enableLevels(ctx, &all)
	var inFlight []*batch
	for from := 0; from < all.count && err == nil; from += batchSize {
		next := &batch{call: c, changes: &all}
		to := min(from+batchSize, all.count)
		if err = next.build(from, to, answered); err != nil {
			break
		}
		if len(inFlight) == maxInFlight {
			err = inFlight[0].finish(ctx)
			inFlight = inFlight[1:]
		}
		if err != nil {
			break
		}
		if to == all.count {
			next.propose(ctx)
		} else { // the next batch is built meanwhile
			next.proposing.Go(func() { next.propose(ctx) })
		}
		inFlight = append(inFlight, next)
	}
	for _, b := range inFlight {
		switch batchErr := b.finish(ctx); {
		case err == nil:
			err = batchErr
		case errors.Is(batchErr, ErrUncertain) && !errors.Is(err, ErrUncertain):
			err = errors.Join(err, batchErr) // the caller must learn that more may be committed
		}
	}
	if err == nil && c.s.lastBackup.begun.Load() { // the next start may have only that backup
		return uncertain(ErrClosed)
	}
	return c.fail(err)
}

// fail adds ErrUncertain to an error that has interrupted a call after its first effect. A refusal stays
// as it is, because repeating the call does not help.
func (c *call) fail(err error) error {
	if err == nil || !c.tookEffect || isRefusal(err) {
		return err
	}
	return uncertain(err)
}

// buildCommand returns the command of change i for a job, with its time, actor and ID. It returns nil if
// there is nothing to propose, and has then called done.
func (c *call) buildCommand(all *changes, i int, old planner.StoredJob) (*raftfsm.Command, error) {
	cmd, err := all.command(i, old)
	if cmd == nil || err != nil {
		return nil, all.done(i, outcome{err: err})
	}
	if cmd.Now == 0 {
		cmd.Now = c.s.now().UnixNano()
	}
	cmd.Actor = cmp.Or(cmd.Actor, c.actor)
	if cmd.PartOf, err = c.notable(); err != nil {
		return nil, err
	}
	if cmd.Id == nil && needsID(cmd, all.count) {
		id, err := commandID()
		if err != nil {
			return nil, err
		}
		cmd.Id = id[:]
	}
	return cmd, nil
}

// needsID reports whether one of count commands gets an ID, by which it is applied only once even if it
// is sent twice. Each ID costs a stored answer, so those that come in masses and are safe to repeat
// have none: a Put in a list that expects no version, a checkpoint, and the request for a lock.
func needsID(cmd *raftfsm.Command, count int) bool {
	if put := cmd.GetPut(); put != nil && count > 1 {
		return put.HasExpect
	}
	return cmd.GetCheckpoint() == nil && cmd.GetAcquire() == nil
}

// rebuildCommand is buildCommand with the job as it is now.
func (c *call) rebuildCommand(all *changes, i int) (*raftfsm.Command, error) {
	old, err := c.readJobs(all, i, i+1)
	if err != nil {
		return nil, err
	}
	return c.buildCommand(all, i, old[0])
}

// readJobs reads the jobs of the changes from..to-1 from one view of the state.
func (c *call) readJobs(all *changes, from, to int) ([]planner.StoredJob, error) {
	old := make([]planner.StoredJob, to-from)
	if all.job(from) == "" {
		return old, nil
	}
	err := c.s.view(func(r *store.Reader) (err error) {
		for i := 0; i < len(old) && err == nil; i++ {
			old[i], err = planner.ReadStoredJob(r, all.job(from+i))
		}
		return err
	})
	return old, err
}

// answer hands the state machine's result for change i to the call.
func (c *call) answer(all *changes, i int, cmd *raftfsm.Command, res *raftfsm.Result) error {
	c.tookEffect = c.tookEffect || res.Changed
	return all.done(i, outcome{cmd, res, resultError(res)})
}

// A batch is a part of many changes that is proposed together.
type batch struct {
	*call
	changes   *changes
	indexes   []int // which change each command is for
	cmds      []*raftfsm.Command
	proposing sync.WaitGroup
	results   []*raftfsm.Result
	err       error // with an error, results are what was applied before it
}

// build makes the commands for the changes from..to-1, except for those that are answered.
func (b *batch) build(from, to int, answered map[int]bool) (err error) {
	var old []planner.StoredJob
	if b.changes.read != nil {
		old = b.changes.read[from:to]
	} else {
		old, err = b.readJobs(b.changes, from, to)
	}
	for i := from; i < to && err == nil; i++ {
		if answered[i] {
			continue
		}
		var cmd *raftfsm.Command
		if cmd, err = b.buildCommand(b.changes, i, old[i-from]); cmd != nil {
			b.indexes, b.cmds = append(b.indexes, i), append(b.cmds, cmd)
		}
	}
	return err
}

func (b *batch) propose(ctx context.Context) {
	if len(b.cmds) > 0 {
		b.results, b.err = b.s.proposeAll(ctx, b.cmds)
	}
}

// finish waits for the results of a batch, and answers each change. It repeats those that are stale.
func (b *batch) finish(ctx context.Context) (firstErr error) {
	b.proposing.Wait()
	for n, res := range b.results {
		var err error
		switch {
		case res == nil: // the batch failed before this command had a result
		case res.Code != raftfsm.Code_CODE_STALE:
			err = b.answer(b.changes, b.indexes[n], b.cmds[n], res)
		case firstErr == nil && b.err == nil: // after an error, nothing more is proposed
			err = b.repeat(ctx, b.indexes[n], res)
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return cmp.Or(firstErr, b.err)
}

// repeat builds and proposes change i again while it is stale, because its job changed after it was read.
func (b *batch) repeat(ctx context.Context, i int, res *raftfsm.Result) error {
	var cmd *raftfsm.Command
	for res.Code == raftfsm.Code_CODE_STALE {
		err := ctx.Err()
		if err == nil && waitsForDeletion(res) {
			_, err = b.s.propose(ctx, continueDeletion(b.changes.job(i)))
		}
		if err != nil {
			return err
		}
		if cmd, err = b.rebuildCommand(b.changes, i); cmd == nil {
			return err
		}
		if res, err = b.s.propose(ctx, cmd); err != nil {
			return err
		}
	}
	return b.answer(b.changes, i, cmd, res)
}

// Sync waits until this node has applied every change that any node acknowledged before the
// call. Reads after it are linearizable.
func (s *Scheduler) Sync(ctx context.Context) error {
	if _, err := s.beginCall(ctx); err != nil {
		return err
	}
	return s.barrier(ctx)
}

// barrier commits an empty command, and so waits until this node has applied all earlier ones.
func (s *Scheduler) barrier(ctx context.Context) error {
	_, err := (&call{s: s}).commit(ctx, fixed(need{}, &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}))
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

// makeCurrent is syncInCluster for a call that writes nothing if the state is as it asks. So it writes
// nothing itself, if it can.
func (s *Scheduler) makeCurrent(ctx context.Context) error {
	if s.node.ConfirmCurrent(ctx) {
		return nil
	}
	return s.Sync(ctx)
}

// commandID returns an ID for a call. If the same command is sent again, it gets the answer of
// the first one.
func commandID() (uuid.UUID, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return id, fmt.Errorf("chronos: no randomness: %w", err)
	}
	return id, nil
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

// leaderPause is the time between two attempts to reach a leader.
const leaderPause = 100 * time.Millisecond

// retryWhileLeaderless calls do again, until ctx ends, while it fails for lack of a leader or of
// contact with it.
func (s *Scheduler) retryWhileLeaderless(ctx context.Context, do func() error) error {
	for waited := false; ; waited = true {
		err := do()
		switch {
		case errors.Is(err, ErrNoLeader), errors.Is(err, ErrFenced):
		case waited && ctx.Err() != nil && errors.Is(err, ctx.Err()): // name the reason for the wait
			return fmt.Errorf("%w: %w", err, ErrNoLeader)
		default:
			return err
		}
		select {
		case <-time.After(leaderPause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

type actorKey struct{}

// WithActor returns a context that names the person or program on whose behalf calls are made.
// Versions, pauses, triggers, backfills, cancels and redrives store the actor, and a handler sees it in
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
