package restore

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// RepeatFrom returns Restored.RepeatFrom.
func RepeatFrom(r *store.Restored) int64 {
	if r.Complete {
		return 0
	}
	return cmp.Or(r.EarlierLoss, r.BackupAt)
}

// timeToRepeat is how long a program is given after a restore to repeat the calls that are lost.
const timeToRepeat = 10 * time.Minute

// cameFromStore adds what only the store knows about a backup: the time in its name, and that of the clean
// stop whose last one it is, if any. Earlier releases put a slightly later time into the head.
func (b *preparedBackup) cameFromStore(named, stopped time.Time) {
	b.restore.BackupAt = min(b.restore.BackupAt, named.UnixNano())
	b.restore.Complete, b.stopped = !stopped.IsZero(), stopped
}

// recordRestore adds the restore to the state that is about to be loaded. Below feature level 5, a member may run
// a release that refuses the record.
func (b *preparedBackup) recordRestore() error {
	if b.scratch.Applied().GetLevel() < raftfsm.Level5 {
		return nil
	}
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

// keepLossOf takes over what the restore before has lost, unless the schedulers since had the time to repeat it.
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
	b.restore.Complete, b.restore.EarlierLoss = false, RepeatFrom(previous)
}

// logRestore tells the operator what a restore may have lost.
func (s *Restorer) logRestore(b *preparedBackup) {
	fields := []any{
		"of", timeFrom(b.restore.BackupAt), "node", b.head.Node, "jobs", b.settled.Jobs,
		"lost", b.restore.Lost, "missed", b.restore.Missed, "paused", b.settled.Held,
	}
	if b.restore.Held {
		s.Logger.Warn("chronos: RestoreOptions.Hold has paused all jobs; nothing runs until you resume them", "jobs", b.settled.Jobs)
	}
	if b.restore.Complete {
		s.Logger.Warn("chronos: a backup was restored; it is the last one of a clean stop, and has all acknowledged calls", fields...)
		return
	}
	s.Logger.Warn("chronos: a backup was restored; later triggers and edits may be lost, and with CarryOn, work that has finished since runs again",
		append(fields, "repeat_from", timeFrom(RepeatFrom(b.restore)))...)
}
