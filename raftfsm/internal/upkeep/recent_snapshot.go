package upkeep

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// People back up a single node by copying its directory while it runs. Snapshots are the only files that such a copy
// cannot tear, so the node keeps a recent one. Some tools list all names before they copy, so it replaces one snapshot
// at a time.

// A snapshot of up to smallState bytes is old after snapshotAge. A larger one lasts longer in proportion, which bounds
// what they all write.
const (
	snapshotAge = 55 * time.Minute
	smallState  = 16 << 20
)

// hasOldSnapshot reports whether the state has changed since a snapshot that is old, and the disk has room for the next.
func (k *Keeper) hasOldSnapshot() bool {
	live, known := k.dir.State.LiveBytes()
	if !k.cfg.MayBeCopied || !known || k.dir.State.Index() <= k.dir.Log.Growth().SnapshotIndex {
		return false
	}
	lasts := time.Duration(float64(snapshotAge) * max(float64(live)/smallState, 1))
	isOld := time.Since(k.dir.Log.SnapshotTime()).Abs() >= lasts // the clock may have been set back
	return isOld && !k.last.Load().IsTight && k.dir.Guard.Spare() > 2*live && storage.HasJobs(k.dir.State)
}

// shrinkThrottle keeps the calls of shrinkGradually ten minutes apart while the log grows, and would soon be as large again.
type shrinkThrottle struct {
	last     time.Time
	appended int64 // at the last question
}

func (t *shrinkThrottle) mayBegin(appended int64) bool {
	grows := appended-t.appended > measureAfterBytes
	t.appended = appended
	if grows && time.Since(t.last) < 10*time.Minute {
		return false
	}
	t.last = time.Now()
	return true
}

// shrinkGradually is Rewriter.Shrink for a directory that may be copied. The second call frees what the first has kept.
func (k *Keeper) shrinkGradually(ctx context.Context) error {
	if err := k.rewriter.Renew(ctx); err != nil {
		return err
	}
	return disk.RemoveDispensable(k.dir.Path())
}
