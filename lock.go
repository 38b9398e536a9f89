package chronos

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/locks"
)

// Lock is a named lock that holds in the whole cluster. Without a cluster, it holds in this
// process. Use it for your program's own work, such as that of a leader; jobs do not need it
// (see Overlap).
//
// The lock is lost when this node's lease expires. Its Context then ends before another node
// can get the lock. [Scheduler.Close] releases this node's locks without waiting for their holders.
type Lock struct {
	name  string
	token uint64
	ctx   context.Context
	held  *locks.Lock
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.name }

// FencingToken returns a number that grows with every holder of any lock. A resource that
// remembers the highest token can refuse a former holder that does not yet know that it lost
// the lock.
func (l *Lock) FencingToken() uint64 { return l.token }

// Context returns a context that ends when the lock is released or lost. context.Cause is
// ErrFenced if it was lost, and ErrClosed if the scheduler was closed.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock. It returns ErrFenced if the lock was already lost. After another
// error, the scheduler keeps trying to release it.
func (l *Lock) Unlock(ctx context.Context) error { return l.held.Unlock(ctx) }

// Lock waits for a lock until ctx ends. Waiting callers get it in no particular order. The name
// has at most 128 characters: letters, digits, '.', '_', '-' and '/'.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	for {
		freed := s.locks.MayBeFree()
		l, err := s.TryLock(ctx, name)
		tryAgain := errors.Is(err, ErrConflict) || errors.Is(err, ErrFenced) // taken, or this node's lease has expired
		if !tryAgain {
			return l, err
		}
		select {
		case <-freed:
		case <-time.After(time.Second): // this node may not learn when the lock is free
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

// TryLock takes a lock without waiting for its holder. If the lock is taken, it returns
// ErrConflict with the name of the node that holds it. A lock is not reentrant: its holder
// cannot take it again.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := checkID("name", name); err != nil {
		return nil, err
	}
	held, err := s.locks.TryLock(ctx, name)
	if err != nil {
		return nil, err
	}
	return &Lock{name: name, token: held.Token, ctx: held.Context, held: held}, nil
}

// locksConfig connects the locks with the scheduler, whose log must be open.
func (s *Scheduler) locksConfig() locks.Config {
	return locks.Config{
		Node: s.node, Name: s.options.Node, InCluster: s.options.Cluster != nil, Logger: s.log,
		Now: s.now, Incarnation: s.agent.Incarnation, Closed: s.closed, Propose: s.propose, Commit: s.agent.Commit,
		ResultError: resultError, ErrConflict: ErrConflict, ErrFenced: ErrFenced, ErrUncertain: ErrUncertain,
	}
}
