package backups

import (
	"context"
	"slices"
	"time"
)

// probation is how long another writer has to object before its backups are removed.
const probation = time.Hour

// prune removes the backups beyond Keep, oldest first, provided that the newest one is verified.
func (k *Keeper) prune(ctx context.Context, files []File) error {
	if len(files) == 0 || files[0].Name != k.verified {
		return nil
	}
	for _, f := range slices.Backward(k.surplus(files, time.Now())) {
		if err := remove(ctx, k.Store, f.Name); err != nil {
			return err
		}
		delete(k.written, f.Name)
	}
	return nil
}

// surplus returns the files that may be removed, newest first. Several nodes can write the same content when
// a cluster stops; such files count as one.
func (k *Keeper) surplus(files []File, now time.Time) (out []File) {
	undisputed := !k.writesFrom.IsZero() && now.Sub(k.writesFrom) > probation
	mayBeCopy := now.Sub(k.restoredAt) <= probation // the original may have restarted, and has yet to object
	kept := 0
	for i, f := range files {
		if i > 0 && files[i-1].since != f.since && now.Sub(files[i-1].Time) > probation {
			undisputed = true // another writer followed long ago, and none of the older ones has objected
		}
		isTwin := i > 0 && f.number == files[i-1].number && f.digest == files[i-1].digest
		isOld := kept >= k.Keep
		if !isTwin && !k.doubts(f) {
			kept++
		}
		if _, own := k.written[f.Name]; isOld && (own || undisputed && !mayBeCopy) {
			out = append(out, f)
		}
	}
	return out
}
