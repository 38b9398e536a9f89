package commit

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/errs"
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
// A Call that fails has changed nothing, unless it says what it has done, or its error matches
// ErrUncertain. So a call builds its answer without its context: the command is committed by then.
// Step 2 is a command of its own, so a call that is interrupted right after it leaves the level raised.
//
// Restore is the exception: it replaces the state, and has steps of its own (restore.go).

// A Call is one call of a method that changes the state. It may commit several commands, from one
// goroutine.
type Call struct {
	s          *Log
	Actor      string
	PartOf     *store.Notable // what its commands count in; nil unless it is a bulk action
	tookEffect bool           // one of its commands has changed something
}

// A Change is one command of a call.
type Change struct {
	Needs Need
	Job   string // the job that command receives; empty if it needs none
	// Command checks the job and returns the command for it, nil if there is nothing to do. It is
	// called again if the job changes before the command is applied.
	Command func(old planner.StoredJob) (*raftfsm.Command, error)
}

// Fixed returns the change for a command that does not depend on the state.
func Fixed(needs Need, cmd *raftfsm.Command) Change {
	return Change{Needs: needs, Command: func(planner.StoredJob) (*raftfsm.Command, error) { return cmd, nil }}
}

// An Outcome says how a change has ended. All fields are nil if there was nothing to do.
type Outcome struct {
	Cmd *raftfsm.Command
	Res *raftfsm.Result
	Err error // why the call's checks or the state machine have refused the change
}

// Changes are many changes, at most one for each job. needs, job and command return the fields of
// change i.
type Changes struct {
	Count   int
	Needs   func(i int) Need // nil if no change needs a feature level
	Job     func(i int) string
	Command func(i int, old planner.StoredJob) (*raftfsm.Command, error)
	// Read has the jobs as the call has read them already, by change. If it is nil, they are read.
	Read []planner.StoredJob
	// Done is called once for each change, unless commitEach fails. After an error of done, no further
	// commands are proposed.
	Done func(i int, o Outcome) error
}

// Commit makes one change. A refusal is an error, too.
func (c *Call) Commit(ctx context.Context, one Change) (out Outcome, err error) {
	err = c.CommitEach(ctx, Changes{
		Count:   1,
		Needs:   func(int) Need { return one.Needs },
		Job:     func(int) string { return one.Job },
		Command: func(_ int, old planner.StoredJob) (*raftfsm.Command, error) { return one.Command(old) },
		Done: func(_ int, o Outcome) error {
			out = o
			return o.Err
		},
	})
	return out, err
}

const (
	// BatchSize is how many commands are proposed together.
	BatchSize = 1_000
	// MaxInFlight is how many batches wait for their answers at once.
	MaxInFlight = 2
)

// CommitEach makes many changes. It returns the first error of done, or the error that prevents further
// commits. Some changes may be committed then.
func (c *Call) CommitEach(ctx context.Context, all Changes) error {
	answered, err := c.enableLevels(ctx, &all)
	var inFlight []*batch
	for from := 0; from < all.Count && err == nil; from += BatchSize {
		next := &batch{Call: c, changes: &all}
		to := min(from+BatchSize, all.Count)
		if err = next.build(from, to, answered); err != nil {
			break
		}
		if len(inFlight) == MaxInFlight {
			err = inFlight[0].finish(ctx)
			inFlight = inFlight[1:]
		}
		if err != nil {
			break
		}
		if to == all.Count {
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
		case errors.Is(batchErr, errs.ErrUncertain) && !errors.Is(err, errs.ErrUncertain):
			err = errors.Join(err, batchErr) // the caller must learn that more may be committed
		}
	}
	if err == nil && c.s.sealed.Load() { // the next start may have only that backup
		return errs.Uncertain(errs.ErrClosed)
	}
	return c.Fail(err)
}

// Fail adds ErrUncertain to an error that has interrupted a call after its first effect. A refusal stays
// as it is, because repeating the call does not help.
func (c *Call) Fail(err error) error {
	if err == nil || !c.tookEffect || errs.IsRefusal(err) {
		return err
	}
	return errs.Uncertain(err)
}

// buildCommand returns the command of change i for a job, with its time, actor and ID. It returns nil if
// there is nothing to propose, and has then called done.
func (c *Call) buildCommand(all *Changes, i int, old planner.StoredJob) (*raftfsm.Command, error) {
	cmd, err := all.Command(i, old)
	if cmd == nil || err != nil {
		return nil, all.Done(i, Outcome{Err: err})
	}
	if cmd.Now == 0 {
		cmd.Now = c.s.Now().UnixNano()
	}
	cmd.Actor = cmp.Or(cmd.Actor, c.Actor)
	if cmd.PartOf, err = c.notable(); err != nil {
		return nil, err
	}
	if cmd.Id == nil && needsID(cmd, all.Count) {
		id, err := CommandID()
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
func (c *Call) rebuildCommand(all *Changes, i int) (*raftfsm.Command, error) {
	old, err := c.readJobs(all, i, i+1)
	if err != nil {
		return nil, err
	}
	return c.buildCommand(all, i, old[0])
}

// readJobs reads the jobs of the changes from..to-1 from one view of the state.
func (c *Call) readJobs(all *Changes, from, to int) ([]planner.StoredJob, error) {
	old := make([]planner.StoredJob, to-from)
	if all.Job(from) == "" {
		return old, nil
	}
	err := c.s.View(func(r *store.Reader) (err error) {
		for i := 0; i < len(old) && err == nil; i++ {
			old[i], err = planner.ReadStoredJob(r, all.Job(from+i))
		}
		return err
	})
	return old, err
}

// answer hands the state machine's result for change i to the call.
func (c *Call) answer(all *Changes, i int, cmd *raftfsm.Command, res *raftfsm.Result) error {
	c.tookEffect = c.tookEffect || res.Changed
	return all.Done(i, Outcome{cmd, res, errs.ResultError(res)})
}

// A batch is a part of many changes that is proposed together.
type batch struct {
	*Call
	changes   *Changes
	indexes   []int // which change each command is for
	cmds      []*raftfsm.Command
	proposing sync.WaitGroup
	results   []*raftfsm.Result
	err       error // with an error, results are what was applied before it
}

// build makes the commands for the changes from..to-1, except for those that are answered.
func (b *batch) build(from, to int, answered map[int]bool) (err error) {
	var old []planner.StoredJob
	if b.changes.Read != nil {
		old = b.changes.Read[from:to]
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
		b.results, b.err = b.s.ProposeAll(ctx, b.cmds)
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
			_, err = b.s.Propose(ctx, continueDeletion(b.changes.Job(i)))
		}
		if err != nil {
			return err
		}
		if cmd, err = b.rebuildCommand(b.changes, i); cmd == nil {
			return err
		}
		if res, err = b.s.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	return b.answer(b.changes, i, cmd, res)
}

// Barrier commits an empty command, and so waits until this node has applied all earlier ones.
func (s *Log) Barrier(ctx context.Context) error {
	_, err := (&Call{s: s}).Commit(ctx, Fixed(Need{}, &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}))
	return err
}

// SyncInCluster is Sync for calls that depend on the current state of a job, which another node may
// have just changed. Without a cluster it does not wait.
func (s *Log) SyncInCluster(ctx context.Context) error {
	if !s.Clustered || s.Closed() {
		return s.Begin(ctx)
	}
	return s.Sync(ctx)
}

// MakeCurrent is syncInCluster for a call that writes nothing if the state is as it asks. So it writes
// nothing itself, if it can.
func (s *Log) MakeCurrent(ctx context.Context) error {
	if s.Node().ConfirmCurrent(ctx) {
		return nil
	}
	return s.Sync(ctx)
}

// CommandID returns an ID for a call. If the same command is sent again, it gets the answer of
// the first one.
func CommandID() (uuid.UUID, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return id, fmt.Errorf("chronos: no randomness: %w", err)
	}
	return id, nil
}

// ProposeAll commits commands and returns their results. With an error, it returns the results
// of the commands that were applied before it.
func (s *Log) ProposeAll(ctx context.Context, all []*raftfsm.Command) ([]*raftfsm.Result, error) {
	results, err := s.Node().Propose(ctx, all)
	return results, errs.Translate(err)
}

// Propose commits one command and returns its result. It sets the command's time if that is
// missing.
func (s *Log) Propose(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.Now == 0 {
		c.Now = s.Now().UnixNano()
	}
	results, err := s.ProposeAll(ctx, []*raftfsm.Command{c})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

// LeaderPause is the time between two attempts to reach a leader.
const LeaderPause = 100 * time.Millisecond

// RetryWhileLeaderless calls do again, until ctx ends, while it fails for lack of a leader or of
// contact with it.
func (s *Log) RetryWhileLeaderless(ctx context.Context, do func() error) error {
	for waited := false; ; waited = true {
		err := do()
		switch {
		case errors.Is(err, errs.ErrNoLeader), errors.Is(err, errs.ErrFenced):
		case waited && ctx.Err() != nil && errors.Is(err, ctx.Err()): // name the reason for the wait
			return fmt.Errorf("%w: %w", err, errs.ErrNoLeader)
		default:
			return err
		}
		select {
		case <-time.After(LeaderPause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// notable returns the change that the call's next command is a part of. It is nil below feature level 6, because a
// record is no reason to end the way back to an older release.
func (c *Call) notable() (*store.Notable, error) {
	n := c.PartOf
	if n == nil || c.s.Node().Level() < raftfsm.Level6 {
		return nil, nil
	}
	if n.At == 0 {
		unique, err := CommandID()
		if err != nil {
			return nil, err
		}
		n.At, n.Index, n.Number = c.s.Now().UnixNano(), c.s.Node().Store().Applied().GetIndex()+1, binary.BigEndian.Uint64(unique[8:])
	}
	return n, nil
}
