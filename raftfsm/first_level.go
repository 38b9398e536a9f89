package raftfsm

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// A new directory has no release to go back to, so it uses the newest feature level at once. But a service without
// volumes gets a new directory at each deployment, and goes back through its backups. So a directory that a backup
// may fill (Config.MayRestore) stays at Level9. If it then restores a backup, it is treated as an upgraded
// directory, and continues the rollback period that the backup's head records.

// firstContent says what a new directory begins with, as far as this process knows.
type firstContent uint8

const (
	contentDecided   firstContent = iota // no restore is to come, and a higher level has a rollback period
	contentUndecided                     // a backup may yet fill it
	contentEmpty                         // no backup fills it, so it may use the newest level at once
)

// awaitsFirstRaise reports whether the directory may use a higher feature level without a rollback period.
func (t *upgradeTimer) awaitsFirstRaise() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.content == contentEmpty && t.neverOnOldRelease
}

// noteIfMemberIsOlderLocked gives the next level a rollback period if a member runs the previous release.
// supportedByAll is 0 if it is unknown.
func (t *upgradeTimer) noteIfMemberIsOlderLocked(supportedByAll uint32) {
	if supportedByAll != 0 && supportedByAll < t.knows {
		t.neverOnOldRelease = false
	}
}

// noteJoining notes that the node gets its state from a cluster, whose rollback period goes on.
func (t *upgradeTimer) noteJoining() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.neverOnOldRelease = false
}

// AwaitFirstLevel waits until a new cluster uses the highest feature level that all members know, or ctx ends. It
// does so as soon as they have announced their levels. In any other cluster, AwaitFirstLevel returns at once.
func (n *Node) AwaitFirstLevel(ctx context.Context) {
	for n.upgradeTimer.awaitsFirstRaise() && n.RaiseDue(ctx) == nil && n.Level() < n.Knows() {
		if n.sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

// SettleFirstLevel ends the effect of Config.MayRestore. Call it on each node when the restore is complete, or
// there is nothing to restore. It raises the feature level if that is due.
func (n *Node) SettleFirstLevel(ctx context.Context) error {
	var restores []*store.Restored
	err := n.st.View(func(r *store.Reader) (err error) {
		restores, err = r.Restores()
		return err
	})
	if err != nil {
		return err
	}
	if !n.upgradeTimer.noteFirstContent(restores, n.Level(), store.NeverUsed(n.st.Applied())) {
		return nil // it is settled already
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.EntryTimeout)
	defer cancel()
	if err := n.RaiseDue(ctx); err != nil { // it is called again later
		n.log.Debug("chronos: cannot raise the feature level yet; retrying", "error", err)
	}
	return nil
}

// noteFirstContent notes whether the directory has begun empty, with a backup, or with the state of other nodes. It
// reports whether that was undecided until now.
func (t *upgradeTimer) noteFirstContent(restores []*store.Restored, inUse uint32, isEmpty bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.content != contentUndecided {
		return false
	}
	if isEmpty {
		t.content = contentEmpty
		return true
	}
	t.content = contentDecided
	if len(restores) == 0 { // the state has come from other nodes, whose rollback period goes on
		return true
	}
	if known := restores[len(restores)-1].KnownLevel; known.GetLevel() == t.level {
		t.supportedSince = time.Now().Add(-time.Duration(known.Age))
	}
	if t.level > inUse {
		t.logAvailableLocked()
	}
	return true
}

// KnownLevel returns the highest feature level that all members know, and for how long they had known it at a time.
// It is for the head of a backup.
func (n *Node) KnownLevel(at time.Time) *store.KnownLevel {
	level, supportedFor := n.upgradeTimer.read()
	return &store.KnownLevel{Level: level, Age: int64(supportedFor - time.Since(at))}
}

// KnownLevelNow returns the known level in the head of a backup, with the time since the backup added to its age.
// That time counts for the rollback period, like the time in which a directory is closed. The head of the previous
// release names a lower level, so after a rollback the period begins again.
func KnownLevelNow(head *store.Backup) *store.KnownLevel {
	then := storage.LevelAge{SupportedFor: time.Duration(head.KnownLevel.GetAge()), At: time.Unix(0, head.At)}
	return &store.KnownLevel{Level: head.KnownLevel.GetLevel(), Age: int64(then.SupportedForAt(time.Now()))}
}
