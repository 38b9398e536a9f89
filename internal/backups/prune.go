package backups

import (
	"context"
	"slices"
	"time"
)

// gracePeriod is how long another writer has to show, by a new backup, that it is alive. Until then its backups stay.
const gracePeriod = time.Hour

// prune removes the surplus backups, oldest first, provided that the newest backup is verified. If the store refuses
// deletes, prune only warns, because the backups are good all the same.
func (k *Keeper) prune(ctx context.Context, files []File) {
	if len(files) == 0 || files[0].Name != k.verified {
		return
	}
	for _, f := range slices.Backward(k.surplus(files, time.Now())) {
		if err := k.removeBackup(ctx, f); ctx.Err() != nil {
			return
		} else if err != nil {
			k.pruneFailing.Warn(k.Logger, "chronos: cannot remove old backups; allow deletes, or let the store expire its files", "error", err,
				"advice", "check the permissions of the backup store; the backups themselves are intact")
			return
		}
		k.pruneFailing.End(k.Logger, "chronos: old backups can be removed again")
		delete(k.written, f.Name)
	}
}

// surplusMax is how many surplus backups short-lived processes may leave before one of them removes those of the
// others.
const surplusMax = 20

// pruneLeftovers removes the backups that accumulate if processes keep ending between their upload and prune.
func (k *Keeper) pruneLeftovers(ctx context.Context, v view) {
	if v.isNew && len(k.surplus(v.files, time.Now())) >= surplusMax && k.readBack(ctx, v.files[0], k.yield) == nil {
		k.prune(ctx, v.files)
	}
}

// surplus returns the files that may be removed, newest first. Several nodes can write the same content when
// a cluster stops; such files count as one.
func (k *Keeper) surplus(files []File, now time.Time) (out []File) {
	undisputed := !k.writesFrom.IsZero() && now.Sub(k.writesFrom) > gracePeriod
	mayBeCopy := now.Sub(k.restoredAt) <= gracePeriod // the original may have restarted, and not have written again yet
	mayBeCopy = mayBeCopy && !hasOnlyShortLivedWriters(files)
	kept := 0
	replacedAt := now
	for i, f := range files {
		if i > 0 && files[i-1].since != f.since && now.Sub(files[i-1].Time) > gracePeriod {
			undisputed = true // another writer followed long ago, and no earlier writer has written again
		}
		isDuplicate := i > 0 && f.number == files[i-1].number && f.digest == files[i-1].digest
		isOld := kept >= k.Keep
		switch {
		case f.SetAside:
			isOld = wholeDays(now.Sub(f.setAsideAt)) >= max(k.KeepDays, 1)
		case !isDuplicate && !k.isSuspect(f):
			isOld = isOld && !k.isKeptByAge(f.Time, replacedAt, now)
			kept++
			replacedAt = f.Time
		}
		_, own := k.written[f.Name]
		mayRemove := own || (undisputed && !mayBeCopy)
		if isOld && mayRemove {
			out = append(out, f)
		}
	}
	return out
}

// hasOnlyShortLivedWriters reports whether each of the last surplusMax writers has ended within gracePeriod. Such a
// service restores at each start, and none of its processes would ever remove a backup of another.
func hasOnlyShortLivedWriters(files []File) bool {
	writers := map[int64]bool{}
	for _, f := range files {
		if f.Time.Sub(time.UnixMilli(f.since)) > gracePeriod {
			return false
		}
		writers[f.since] = true
		if len(writers) == surplusMax {
			return true
		}
	}
	return false
}

const day = 24 * time.Hour

func wholeDays(d time.Duration) int { return int(d / day) }

// isKeptByAge reports whether KeepDays keeps a backup that was the newest between from and until. It keeps the backups
// that were the newest at a full hour of the last day, or at a midnight (UTC) of the last KeepDays days. It adds one
// more hour and one more day, so that each moment of these periods has a backup before it.
func (k *Keeper) isKeptByAge(from, until, now time.Time) bool {
	hour := until.Truncate(time.Hour)
	midnight := until.Truncate(day)
	isHourly := hour.After(from) && now.Sub(hour) < day+time.Hour
	isDaily := midnight.After(from) && wholeDays(now.Sub(midnight)) <= k.KeepDays
	return k.KeepDays > 0 && (isHourly || isDaily)
}
