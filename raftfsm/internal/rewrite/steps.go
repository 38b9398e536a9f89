package rewrite

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// barrierTimeout is how long ShortenLog waits for a leader.
const barrierTimeout = time.Second

// TakeStep takes one step that frees space on a tight disk.
func (w *Rewriter) TakeStep(ctx context.Context, step space.Step) error {
	switch step {
	case space.DropOlder:
		return w.dir.DropOlderSnapshots()
	case space.RewriteState:
		return w.rewriteState(ctx)
	case space.EmptyNewest:
		w.warnOfOnlyCopy()
		return w.dir.EmptyNewestSnapshot(ctx)
	case space.DropLog:
		w.warnOfOnlyCopy()
		w.omitsContent.Store(true)
		defer w.omitsContent.Store(false)
	}
	return w.ShortenLog(ctx)
}

// warnOfOnlyCopy logs at most once a minute that the last snapshot goes. The caller is within Alone.
func (w *Rewriter) warnOfOnlyCopy() {
	if time.Since(w.warnedAt) < time.Minute {
		return
	}
	w.warnedAt = time.Now()
	w.log.Warn("chronos: no room for a second snapshot; the state is the only copy until the next is written", "path", w.dir.Path(),
		"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
}

// ShortenLog takes a snapshot in place of all others, and moves the end of the log to a new file.
func (w *Rewriter) ShortenLog(ctx context.Context) error {
	keepFrom := w.dir.State.Index()
	bounded, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	// The new log needs an entry that the leader knows this node to have (see Purge). CatchUp commits one. If that
	// fails, keep all entries that a leader may send again.
	if w.node.CatchUp(bounded) != nil {
		keepFrom -= min(keepFrom, storage.ResentEntries)
	}
	if err := w.snapshotAgain(ctx); err != nil {
		return err
	}
	if err := w.dir.DropOlderSnapshots(); err != nil {
		return err
	}
	return w.dir.RewriteLog(ctx, max(keepFrom, 1)-1)
}

// snapshotAgain takes a snapshot, even if the last is of the same entry. The name of a snapshot has its
// millisecond, and must be new.
func (w *Rewriter) snapshotAgain(ctx context.Context) error {
	if err := sleep.For(ctx, 2*time.Millisecond); err != nil {
		return err
	}
	return w.node.Snapshot()
}

// rewriteState moves the state to new files. The state machine waits only for the last step.
func (w *Rewriter) rewriteState(ctx context.Context) error {
	if err := w.MakeRoomForCopy(); err != nil {
		return err
	}
	return w.dir.State.Rewrite(ctx, func(switchOver func() error) error {
		select {
		case w.node.Writing <- struct{}{}:
			defer func() { <-w.node.Writing }()
			return switchOver()
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// MakeRoomForCopy returns an error if a copy of the state does not fit on the disk.
func (w *Rewriter) MakeRoomForCopy() error {
	if w.omitsContent.Load() {
		return nil
	}
	live, _ := w.dir.State.LiveBytes()
	return w.dir.MakeRoom(live)
}
