package raftfsm

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// A new directory has no release to go back to, so it uses the newest feature level at once. But a service without
// volumes gets a new directory at each deployment, and goes back through its backups. So a directory that a backup
// may fill (Config.MayRestore) rises only to Level5, which a restore needs. If it then restores a backup, it is
// treated as an upgraded directory, and continues the rollback period that the backup's head records.

// firstContent says what a new directory begins with, as far as this process knows.
type firstContent uint8

const (
	contentDecided   firstContent = iota // no restore is to come, and the level follows the usual rules
	contentUndecided                     // a backup may yet fill it
	contentEmpty                         // no backup has filled it, and it has yet to rise to the newest level
)

// firstLevel returns the feature level that the directory may use without a rollback period, 0 if there is none.
func (t *upgradeTimer) firstLevel(supported, inUse uint32) uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.neverOnOldRelease:
		return 0
	case inUse >= Level2 && t.content != contentEmpty: // it has got its first level already
		return 0
	case t.content == contentUndecided:
		return min(supported, Level5)
	}
	return supported
}

// endFirstRaise notes that the directory uses the highest level that all members support. Each later level has a
// rollback period.
func (t *upgradeTimer) endFirstRaise() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.content == contentEmpty {
		t.content = contentDecided
	}
}

// AwaitFirstLevel waits until a new cluster has left the first feature level, or ctx ends. The cluster leaves it as
// soon as all members have announced their levels. In any other cluster, AwaitFirstLevel returns at once.
func (n *Node) AwaitFirstLevel(ctx context.Context) {
	for n.Level() < min(Level2, n.cfg.supportedLevel()) && n.upgradeTimer.isNewDirectory() {
		if err := n.RaiseDue(ctx); err != nil || n.Level() >= Level2 {
			return
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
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
	wasUndecided := n.upgradeTimer.noteFirstContent(restores, n.Level(), store.NeverUsed(n.st.Applied()))
	if wasUndecided {
		n.raiseOnce(ctx)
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
// That time counts for the rollback period, like the time in which a directory is closed. The head of an older
// release has no known level, so after a rollback the period begins again.
func KnownLevelNow(head *store.Backup) *store.KnownLevel {
	then := storage.LevelAge{SupportedFor: time.Duration(head.KnownLevel.GetAge()), At: time.Unix(0, head.At)}
	return &store.KnownLevel{Level: head.KnownLevel.GetLevel(), Age: int64(then.SupportedForAt(time.Now()))}
}
