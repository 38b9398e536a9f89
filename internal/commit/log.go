// Package commit is the one path by which a call changes the state.
package commit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Log commits the commands of one scheduler.
type Log struct {
	Node      func() *raftfsm.Node
	Now       func() time.Time
	Clustered bool
	Invalid   func(field, format string, args ...any) error // makes a *chronos.FieldError

	closed, sealed atomic.Bool
}

// Close refuses further calls.
func (s *Log) Close() { s.closed.Store(true) }

// Closed reports whether calls are refused.
func (s *Log) Closed() bool { return s.closed.Load() }

// Seal makes the calls under way uncertain, because the last backup has begun.
func (s *Log) Seal() { s.sealed.Store(true) }

// Begin refuses a call if the log is closed or ctx has ended.
func (s *Log) Begin(ctx context.Context) error {
	if s.Closed() {
		return errs.ErrClosed
	}
	return ctx.Err()
}

// Call begins a call on behalf of an actor.
func (s *Log) Call(actor string) *Call { return &Call{s: s, Actor: actor} }

// Sync waits until this node has applied all acknowledged changes.
func (s *Log) Sync(ctx context.Context) error {
	if err := s.Begin(ctx); err != nil {
		return err
	}
	return s.Barrier(ctx)
}

// View calls fn with the current state.
func (s *Log) View(fn func(*store.Reader) error) error {
	return errs.Translate(s.Node().Store().View(fn))
}
