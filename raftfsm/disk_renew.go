package raftfsm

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

func (n *Node) mayBeCopied() bool { return n.cfg.Cluster == nil && !n.cfg.NoSync }

// hasOldSnapshot reports whether the state has changed since a snapshot that is old, and the disk has room for the next.
func (n *Node) hasOldSnapshot() bool {
	live, known := n.st.LiveBytes()
	if !n.mayBeCopied() || !known || n.st.Index() <= n.logs.Growth().SnapshotIndex {
		return false
	}
	lasts := time.Duration(float64(snapshotAge) * max(float64(live)/smallState, 1))
	isOld := time.Since(n.logs.SnapshotTime()).Abs() >= lasts // the clock may have been set back
	return isOld && !n.space.reading.Load().isTight && n.guard.Spare() > 2*live && storage.HasJobs(n.st)
}

// renewFiles takes a snapshot, and writes the files of the state and of the log anew if they are mostly waste.
func (n *Node) renewFiles(ctx context.Context) error {
	files := n.dir.Measure()
	if files.HasOutgrownState() {
		if err := n.rewriteState(ctx); err != nil {
			return err
		}
	}
	sinceOlder := n.logs.Growth()
	if err := n.snapshotAgain(ctx); err != nil {
		return err
	}
	if err := n.dir.MarkRunning(); err != nil {
		return err
	}
	if sinceOlder.SnapshotIndex == 0 || !files.HasOutgrownLog(sinceOlder.Bytes) {
		return nil
	}
	return n.dir.RewriteLog(ctx, sinceOlder.SnapshotIndex-1)
}

// shrinkRounds keeps the calls of shrinkInRounds ten minutes apart while the log grows, and would soon be as large again.
type shrinkRounds struct {
	last     time.Time
	appended int64 // at the last question
}

func (r *shrinkRounds) mayBegin(appended int64) bool {
	grows := appended-r.appended > measureAfterBytes
	r.appended = appended
	if grows && time.Since(r.last) < 10*time.Minute {
		return false
	}
	r.last = time.Now()
	return true
}

// shrinkInRounds is shrinkFiles for a directory that may be copied. The second call frees what the first has kept.
func (n *Node) shrinkInRounds(ctx context.Context) error {
	if err := n.renewFiles(ctx); err != nil {
		return err
	}
	return disk.RemoveDispensable(n.cfg.Dir)
}
