package backups

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// A scheduler that has state ignores Backups.RestoreBefore. It records that time as an unused undo, which sets nothing
// aside. Otherwise a later start that has lost the state would apply the option, and roll back all work since that
// time. toRank and toIndex of such an undo describe the newest backup at its time.

// unusedRank is the fromRank of an unused undo. With it, setAside skips the undo.
const unusedRank = math.MaxUint64

// secondTryTime is how long an operator has to repeat the start with empty directories.
const secondTryTime = time.Hour

// allowsSecondTry reports whether u is unused and recent, and no backup has come since. files has the newest first.
func (u undo) allowsSecondTry(files []File) bool {
	if u.fromRank != unusedRank || time.Since(u.time) > secondTryTime || len(files) == 0 {
		return false
	}
	return files[0].rank() == u.toRank && files[0].index == u.toIndex
}

// recordUnusedUndo stores an unused undo for Config.RestoreBefore, unless the store has an undo for that time.
func (k *Keeper) recordUnusedUndo(ctx context.Context, l listing) error {
	if k.RestoreBefore.IsZero() || k.hasUnusedUndo {
		return nil
	}
	u := undo{time: time.Now(), before: uint64(k.RestoreBefore.UnixNano()), fromRank: unusedRank, nonce: rand.Uint32()}
	if slices.ContainsFunc(l.undos, func(stored undo) bool { return stored.before == u.before }) {
		return nil
	}
	if len(l.files) > 0 {
		u.toRank = l.files[0].rank()
		u.toIndex = l.files[0].index
	}
	if err := putEmpty(ctx, k.Store, u.named().name); err != nil {
		return fmt.Errorf("recording that Backups.RestoreBefore has had no effect: %w", err)
	}
	k.hasUnusedUndo = true
	return nil
}
