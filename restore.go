package chronos

import (
	"context"
	"io"

	"github.com/chronos-go/chronos/internal/restore"
)

// Restore loads a backup into a new scheduler, one without jobs and history. Call it once, after
// New and before Declare. When it returns, a majority of the voters has everything on disk.
//
// In a cluster, you may call it on any node that is up, but no other node may call Declare or Put
// before it has returned. Backups.Restore ensures this by itself.
//
// Nothing from the past runs; RestoreWith can change that. Due times between the backup and now are
// recorded as missed, with ReasonRestore. Executions that were unfinished in the backup end as lost, with
// ReasonRestore, whatever the job's Delivery: most of them probably continued after the backup was taken.
//
// Triggers whose time is still to come (TriggerRequest.At) are kept, with payload and key. Those whose
// time has passed are recorded as missed, with ReasonRestore. An execution whose Sleep has not ended yet is
// kept, too, unless it is for one node (Placement.EveryNode).
//
// From now on, every job follows its schedule. A fixed delay (After) and SucceedWithin count from
// now, and paused jobs stay paused. A Trigger with a key from before the backup returns its first
// execution. NodeStatus.Restored has the time of the backup.
//
// Restore reads and checks the whole backup before it changes anything. If the backup is
// incomplete, damaged or inconsistent, it returns ErrCorrupt. If the scheduler is not new, it
// returns ErrConflict.
//
// After any other error, or if the process dies, the partly restored data is removed and you
// may repeat Restore. The exception is an error that matches ErrUncertain: then look with Jobs
// first. During a restore, calls that change jobs return ErrConflict, nothing is due, and lists
// are incomplete.
func (s *Scheduler) Restore(ctx context.Context, r io.Reader) error {
	return s.RestoreWith(ctx, r, RestoreOptions{})
}

// RestoreOptions say what becomes of the work in a backup. The zero value runs nothing from the past, as
// Restore does.
type RestoreOptions struct {
	// CarryOn treats the time since the backup as an outage. Queued executions and timed triggers run,
	// attempts that were running are repeated as after a crash, and Job.Misfire decides about the due
	// times in between. So work that finished after the backup can run again.
	//
	// Jobs with AtMostOnce are restored as without CarryOn, because all that was unfinished or has become
	// due may have run. Nor do they follow (Job.Follow) an execution that may be a repetition.
	// Executions that only one node may run (Placement.EveryNode) end, unless a member
	// has that node's name.
	CarryOn bool
	// Hold restores every job paused, as PauseOptions.HoldAll does, so that nothing of the backup starts
	// before Resume or ResumeAll. Set it for a copy of production, or to look at a restore before it goes on.
	//
	// The pause has no end, also for a job that was paused until a time. Its note names the restore; a job
	// that was paused in the backup keeps its own, with the former end. Edits and restarts do not end the pause.
	// A job that the backup does not have is not paused when your program creates it.
	//
	// As in any pause, triggers wait, and due times are skipped. With CarryOn, that includes the due times
	// since the backup. Backfill runs them.
	Hold bool
}

// RestoreWith is Restore with options.
func (s *Scheduler) RestoreWith(ctx context.Context, r io.Reader, options RestoreOptions) error {
	if _, err := s.beginCall(ctx); err != nil {
		return err
	}
	return s.restorer.From(ctx, r, restore.Options(options))
}
