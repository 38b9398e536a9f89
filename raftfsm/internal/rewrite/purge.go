package rewrite

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/space"
)

// purgeReadersWait is how long a follower that loads an old snapshot may hold up a purge.
const purgeReadersWait = 10 * time.Minute

// Purge writes the state, the snapshots and the log anew, so that they have no data that was removed before the
// call. The replaced state goes in the background: see storage.Directory.AwaitOldStateGone.
func (w *Rewriter) Purge(ctx context.Context) error {
	applied := w.dir.State.Index()
	// Commit one more entry, so that the new log has an entry that the leader knows this node to have. Otherwise a
	// follower would refuse an entry that the leader sends again, then all earlier entries, and then the leader's
	// snapshot, which is older than its state.
	if err := w.node.CatchUp(ctx); err != nil {
		return err
	}
	if err := w.dropSnapshotsForCopy(ctx); err != nil {
		return err
	}
	if err := w.rewriteState(ctx); err != nil {
		return err
	}
	if err := w.replaceSnapshots(ctx); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, purgeReadersWait)
	defer cancel()
	if err := w.dir.RemoveOldSnapshots(bounded); err != nil {
		return err
	}
	return w.dir.RewriteLog(ctx, applied)
}

// dropSnapshotsForCopy gives up the snapshots if a copy of the state fits on the disk only without them.
func (w *Rewriter) dropSnapshotsForCopy(ctx context.Context) error {
	if !w.dir.Measure().CopyDisplacesNewest() {
		return nil
	}
	if err := w.TakeStep(ctx, space.DropOlder); err != nil {
		return err
	}
	return w.TakeStep(ctx, space.EmptyNewest)
}

// replaceSnapshots takes two snapshots, or one if the disk has no room for two. Each also verifies the new
// state, before the log is cut.
func (w *Rewriter) replaceSnapshots(ctx context.Context) error {
	if err := w.snapshotAgain(ctx); err != nil {
		return err
	}
	if w.dir.Measure().CopyDisplacesNewest() {
		return w.dir.DropOlderSnapshots()
	}
	return w.snapshotAgain(ctx)
}
