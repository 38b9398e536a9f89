// Package rewrite owns the ways in which a running node writes its files anew: the state, the snapshots and the log.
// It takes their steps in an order after each of which a killed node can start, and makes one copy at a time.
//
// It must not know when a rewrite is due, which package upkeep decides. Nor does it know commands, Raft or the members.
package rewrite

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// Node is all that a Rewriter may ask of its node.
type Node struct {
	// CatchUp commits an empty entry, and returns when this node has applied it.
	CatchUp func(context.Context) error
	// Snapshot takes a snapshot, and returns when that is on disk.
	Snapshot func() error
	// Writing is the lock of the state machine. It has an element while a goroutine changes the state.
	Writing chan struct{}
}

// A Rewriter writes the files of one node anew. Call the methods that take steps within [Rewriter.Alone].
type Rewriter struct {
	node Node
	dir  *storage.Directory
	log  *slog.Logger

	copying      chan struct{} // has an element while a goroutine copies the state or the log
	omitsContent atomic.Bool
	warnedAt     time.Time // see warnOfOnlyCopy
}

// New returns the Rewriter of a directory.
func New(dir *storage.Directory, node Node, log *slog.Logger) *Rewriter {
	return &Rewriter{node: node, dir: dir, log: log, copying: make(chan struct{}, 1)}
}

// Alone runs work while no other goroutine copies the state or the log. The disk may have room for one copy only.
// If ctx ends before the turn of work has come, Alone returns the cause.
func (w *Rewriter) Alone(ctx context.Context, work func() error) error {
	select {
	case w.copying <- struct{}{}:
		defer func() { <-w.copying }()
		return work()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// OmitsContent reports whether a snapshot that begins now must be written without the state; see space.DropLog.
func (w *Rewriter) OmitsContent() bool { return w.omitsContent.Load() }
