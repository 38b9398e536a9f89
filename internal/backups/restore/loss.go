package restore

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/store"
)

// RepeatFrom returns the time from which a restore may have lost calls, 0 if it has lost none.
func RepeatFrom(r *store.Restored) int64 {
	if r.Complete {
		return 0
	}
	return cmp.Or(r.EarlierLoss, r.BackupAt)
}

// timeToRepeat is how long a program is given after a restore to repeat the calls that are lost.
const timeToRepeat = 10 * time.Minute

// addStoreFacts adds what only the store of backups knows about a backup. named is the time in its name, which counts
// because backups of formats 1 to 9 may have a slightly later time in their head. stopped is zero unless this is the last
// backup of a clean stop.
func (b *preparedBackup) addStoreFacts(named, stopped time.Time) {
	b.restore.BackupAt = min(b.restore.BackupAt, named.UnixNano())
	b.restore.Complete = !stopped.IsZero()
	b.stopped = stopped
}

// recordRestore adds the restore to the state that is about to be loaded.
func (b *preparedBackup) recordRestore() error {
	tx := b.scratch.Begin()
	defer tx.Discard()
	earlier, err := tx.Restores()
	if err != nil {
		return err
	}
	if len(earlier) > 0 {
		b.keepLossOf(earlier[len(earlier)-1])
	}
	if err := tx.AddRestore(b.restore); err != nil {
		return err
	}
	return tx.Commit()
}

// keepLossOf reports the calls that the previous restore has lost as still lost, unless the program has run for
// timeToRepeat since.
func (b *preparedBackup) keepLossOf(previous *store.Restored) {
	ranUntil := timeFrom(b.restore.BackupAt)
	if !b.stopped.IsZero() {
		ranUntil = b.stopped // it writes no backup while nothing changes
	}
	ran := time.Duration(previous.RanSinceLoss) + max(ranUntil.Sub(timeFrom(previous.At)), 0)
	if previous.Complete || ran >= timeToRepeat {
		return
	}
	if b.restore.Complete {
		b.restore.RanSinceLoss = int64(ran)
	}
	b.restore.Complete = false
	b.restore.EarlierLoss = RepeatFrom(previous)
}

// logRestore tells the operator what a restore may have lost.
func (rs *Restorer) logRestore(b *preparedBackup) {
	fields := []any{
		"of", timeFrom(b.restore.BackupAt), "node", b.head.Node, "jobs", b.counts.Jobs,
		"lost", b.restore.Lost, "missed", b.restore.Missed, "paused", b.counts.Held,
	}
	if b.restore.Held {
		rs.Logger.Warn("chronos: RestoreOptions.Hold has paused all jobs; nothing runs until you resume them", "jobs", b.counts.Jobs,
			"advice", "unless this is a copy, run chronos resume --all --note RestoreOptions.Hold, and remove the option")
	}
	if b.restore.Complete {
		rs.Logger.Warn("chronos: a backup was restored; it is the last one of a clean stop, and has all acknowledged calls",
			append(fields, "advice", "if missed or lost is not 0, see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore")...)
		return
	}
	rs.Logger.Warn("chronos: a backup was restored; later triggers and edits may be lost, and with CarryOn, work that has finished since runs again",
		append(fields, "repeat_from", timeFrom(RepeatFrom(b.restore)),
			"advice", "repeat the lost calls; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore")...)
}

func timeFrom(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}
