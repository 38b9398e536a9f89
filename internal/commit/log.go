// Package commit is the path by which every call changes jobs or executions:
//
//  1. The public method checks its arguments, and begins a [Call].
//  2. [Call.CommitEach] enables the feature level that the change needs,
//  3. reads the job,
//  4. lets the method check the job and build its command,
//  5. proposes the command,
//  6. repeats from step 3 if the job has changed meanwhile, and
//  7. hands the result to the method.
//
// A call that fails has changed nothing, unless it says what it has done, or its error matches
// ErrUncertain. So a call builds its answer without its context: the command is committed by then.
// Step 2 is a command of its own, so a call that is interrupted right after it leaves the level raised.
//
// Commands that depend on no job, such as the parts of a restore, go straight to [Log.Propose].
package commit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Log commits the commands of one scheduler. Its methods are safe for concurrent use, and return the public errors.
type Log struct {
	Node      func() *raftfsm.Node // a function, because the scheduler creates its parts before it opens the node
	Now       func() time.Time
	Clustered bool
	Invalid   func(field, format string, args ...any) error // makes a *chronos.FieldError

	closed, sealed atomic.Bool
}

// Begin refuses a call if the log is closed or ctx has ended.
func (l *Log) Begin(ctx context.Context) error {
	if l.Closed() {
		return errs.ErrClosed
	}
	return ctx.Err()
}

// Call begins a call on behalf of an actor, which may be empty.
func (l *Log) Call(actor string) *Call { return &Call{log: l, Actor: actor} }

// View calls fn with this node's current state.
func (l *Log) View(fn func(*store.Reader) error) error {
	return errs.Translate(l.Node().Store().View(fn))
}

// Sync commits an empty command, and so waits until this node has applied all earlier commands.
func (l *Log) Sync(ctx context.Context) error {
	if err := l.Begin(ctx); err != nil {
		return err
	}
	return l.barrier(ctx, nil)
}

// barrier commits an empty command, even after Close. If id is nil, it gets a random one.
func (l *Log) barrier(ctx context.Context, id []byte) error {
	cmd := &raftfsm.Command{Id: id, Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}
	_, err := l.Call("").Commit(ctx, Fixed(cmd))
	return err
}

// CatchUp waits until this node has the changes that other nodes have acknowledged. Without a cluster, it
// waits only for failed writes that may still be applied.
func (l *Log) CatchUp(ctx context.Context) error {
	if !l.Clustered && !l.Node().HasAbandonedWrites() {
		return l.Begin(ctx)
	}
	return l.Sync(ctx)
}

// Propose commits one command and returns its result. It sets the command's time if that is
// missing.
func (l *Log) Propose(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.Now == 0 {
		c.Now = l.Now().UnixNano()
	}
	results, err := l.ProposeAll(ctx, []*raftfsm.Command{c})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

// ProposeAll commits commands and returns their results. With an error, it returns the results
// of the commands that were applied before it.
func (l *Log) ProposeAll(ctx context.Context, all []*raftfsm.Command) ([]*raftfsm.Result, error) {
	results, err := l.Node().Propose(ctx, all)
	return results, errs.Translate(err)
}

// Seal makes each call that ends from now on report ErrUncertain. The scheduler seals the log before its last
// backup, because the next start may have nothing but that backup.
func (l *Log) Seal() { l.sealed.Store(true) }

// Close makes Begin refuse further calls. The scheduler itself can still commit while it stops.
func (l *Log) Close() { l.closed.Store(true) }

// Closed reports whether Close was called.
func (l *Log) Closed() bool { return l.closed.Load() }
