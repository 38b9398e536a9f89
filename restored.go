package chronos

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/restore"
	"github.com/chronos-go/chronos/store"
)

// Restored describes the restore that has led to the state of a scheduler, by Backups.Restore or by a call. All
// nodes have the same one, also after restarts, until the next restore.
type Restored struct {
	// Backup is the time of the backup. It has all that was acknowledged before then, by the clock of the node
	// that wrote it.
	Backup time.Time
	// At is the time of the restore.
	At time.Time
	// Complete reports whether no acknowledged call is lost: Backups.Restore has loaded the last backup of a
	// clean stop, and the store had no newer one. It is false after a call of Restore, because a file does not
	// tell what has happened since. It can be wrong if a process ran while it could neither write to the store
	// nor delete from it.
	Complete bool
	// RepeatFrom is the time from which calls may be lost: repeat them, with their idempotency keys. It is zero if
	// Complete is set, and otherwise usually Backup. But a scheduler that ends soon after a restore may not have
	// repeated the calls. So the next restores keep that time, and are not complete either, until schedulers
	// have run for ten minutes since the last loss.
	RepeatFrom time.Time
	// Missed is how many due times and triggers the restore has recorded as missed, and Lost how many
	// unfinished executions it has ended as lost, both with ReasonRestore. With RestoreOptions.CarryOn, they are
	// of jobs with AtMostOnce; followers that are missed after the restore do not count.
	Missed, Lost uint64
}

// restored returns NodeStatus.Restored. If the state cannot be read any more, it repeats its last answer.
func (s *Scheduler) restored() *Restored {
	last := s.restorer.Last()
	if last == nil {
		return nil
	}
	return &Restored{
		Backup: timeFrom(last.BackupAt), At: timeFrom(last.At), Complete: last.Complete, RepeatFrom: timeFrom(restore.RepeatFrom(last)),
		Missed: last.Missed, Lost: last.Lost,
	}
}

// changeFromRestore returns the entry of a restore in the list of changes.
func changeFromRestore(r *store.Restored) JobChange {
	note := "the backup of " + timeFrom(r.BackupAt).Format(time.RFC3339)
	switch {
	case r.Complete:
		note += ", the last one of a clean stop"
	case r.EarlierLoss != 0:
		note += "; calls since " + timeFrom(r.EarlierLoss).Format(time.RFC3339) + " may be lost"
	default:
		note += "; later calls may be lost"
	}
	note += fmt.Sprintf("; %d missed, %d lost", r.Missed, r.Lost)
	if r.Held {
		note += "; all jobs were paused"
	}
	return JobChange{At: timeFrom(r.At), Kind: EventRestored, Note: note}
}
