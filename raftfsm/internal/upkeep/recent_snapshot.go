package upkeep

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// People back up a single node by copying its directory while it runs. Only the immutable snapshots are consistent in
// such a copy, so the node keeps a recent one. Some tools list all names before they copy, so the node replaces only
// one snapshot at a time.

// A snapshot of up to smallState bytes is old after snapshotAge. For a larger one, that age grows in proportion, which
// bounds the bytes written per hour.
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

// shrinkThrottle keeps the calls of shrinkGradually ten minutes apart while the log grows, because it would soon be
// bloated again.
type shrinkThrottle struct {
	last     time.Time
	appended int64 // the log's growth at the last call of mayBegin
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

// shrinkGradually is Rewriter.Shrink for a directory that may be copied. It replaces one snapshot, so it takes two calls
// to free all space.
func (k *Keeper) shrinkGradually(ctx context.Context) error {
	if err := k.rewriter.Renew(ctx); err != nil {
		return err
	}
	return disk.RemoveDispensable(k.dir.Path())
}
