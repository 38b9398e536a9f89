package upkeep

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
)

// Timers start the periodic duties, such as rewrites and snapshots, but a process may exit before any timer fires. So
// each start checks the files once, and runs the duties that are due.

// verificationValidFor is how long after the duties were completed no start waits for the verification of a large
// state. Each start still verifies it in the background.
const verificationValidFor = time.Hour

// replayBytesMax is how many bytes of replayed changes a start leaves unflushed. Without this limit, each process in a
// crash loop would replay the log entries of all earlier ones.
const replayBytesMax = 128 << 10

// RunStartupDuties runs the duties that are due, in the background and until ctx ends. Call it after StartShedAndPurge. If the last
// processes of a single node have all exited before completing them, it blocks; see Notebook.Await. It returns a channel that is
// closed when the duties have ended.
func (k *Keeper) RunStartupDuties(ctx, starting context.Context) <-chan struct{} {
	done := make(chan struct{})
	if k.isInMemory() {
		close(done)
		return done
	}
	var validFor time.Duration
	if !k.isVerified() {
		validFor = verificationValidFor
	}
	mustWait := k.notes.Begin(duties.Files, validFor)
	k.tasks.Go(func() {
		defer close(done)
		if err := k.runDueDuties(ctx); err != nil { // the regular checks try again, and report it
			k.cfg.Log.Debug("chronos: freeing disk space", "error", err)
		}
		if ctx.Err() == nil {
			k.notes.Done(duties.Files)
		}
	})
	if mustWait && !k.cfg.InCluster { // a member may be the leader already, and would block the cluster
		k.notes.Await(starting, duties.Files, done, k.cfg.Log)
	}
	return done
}

func (k *Keeper) isVerified() bool {
	_, known := k.dir.State.LiveBytes()
	return known
}

// awaitVerified waits until the size of the state is known, and reports whether it is.
func (k *Keeper) awaitVerified(ctx context.Context) bool {
	for !k.isVerified() {
		if k.node.Err() != nil || sleep.For(ctx, measureWaitingEvery) != nil {
			return false
		}
	}
	return true
}

func (k *Keeper) runDueDuties(ctx context.Context) (err error) {
	select {
	case <-k.purgeChecked: // a purge rewrites all files, so little remains to do after it
	case <-ctx.Done():
		return nil
	}
	if k.isDiskFull() {
		return nil
	}
	if k.dir.State.PendingBytes() > replayBytesMax {
		err = k.dir.State.Flush()
	}
	k.measureNow()
	if r := k.Reading(); r.Room > 0 && r.state.Bytes > r.state.Limit(r.LastingRoom) {
		err = errors.Join(err, k.surveyAndShed(ctx))
	}
	err = errors.Join(err, k.rewriter.Alone(ctx, func() error { return k.rewriteIfDue(ctx) }))
	signal(k.measure)
	return errors.Join(err, k.node.SnapshotIfDue())
}

// rewriteIfDue does what reclaimSpace would do, but needs no second check to confirm that the files are bloated.
func (k *Keeper) rewriteIfDue(ctx context.Context) error {
	switch files := k.dir.Measure(); {
	case files.Next() != space.Rest:
		return k.reclaimOnTightDisk(ctx)
	case files.IsBloated() && k.cfg.MayBeCopied:
		return k.shrinkGradually(ctx)
	case files.IsBloated():
		return k.rewriter.Shrink(ctx)
	case k.hasOldSnapshot():
		return k.rewriter.Renew(ctx)
	}
	return nil
}
