package chronos

import (
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
)

// Test for these errors with [errors.Is]. [Troubleshooting] explains those whose text does not say what to do.
//
// [Troubleshooting]: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#a-call-fails
var (
	// ErrNotFound means that the job, version or execution does not exist. The text has the ID
	// that was requested. Scheduler.Jobs lists the existing jobs.
	ErrNotFound = errs.ErrNotFound
	// ErrConflict means that the job is not at the version the caller expected, or that the
	// current state does not allow the call.
	ErrConflict = errs.ErrConflict
	// ErrTriggersWaiting means that a job is not deleted because items wait for their time, or groups have
	// schedules (DeleteOptions.DropTriggers). It also matches ErrConflict.
	ErrTriggersWaiting = errs.ErrTriggersWaiting
	// ErrRejected means that a record would become too large. Nothing was changed, and
	// repeating the call does not help.
	ErrRejected = errs.ErrRejected
	// ErrInvalid means that an argument is not valid. The error is usually a *FieldError, which
	// names it.
	ErrInvalid = errs.ErrInvalid
	// ErrNeverDue means that a schedule is valid but has no due time. It comes with ErrInvalid.
	// For a job without due times of its own, such as a queue, leave Schedule empty.
	ErrNeverDue = errs.ErrNeverDue
	// ErrNoLeader means that nothing can be committed at the moment. You may repeat the call,
	// but it may already have taken effect.
	ErrNoLeader = errs.ErrNoLeader
	// ErrFenced means that a newer attempt of the execution exists, so the result of this one
	// is refused. A handler also gets it if it adds items, signals or jobs after its execution was erased.
	// For a lock, it means that the lock was lost because its node's lease expired.
	ErrFenced = errs.ErrFenced
	// ErrClosed means that the scheduler was closed.
	ErrClosed = errs.ErrClosed
	// ErrUncertain accompanies another error if the call may have taken effect, also in part, or
	// may still do so. But it cannot take effect after a call that begins later, on any node, so it never undoes
	// that call. If your context has ended the call, that holds for calls that begin at least 3 seconds after it
	// has returned. To keep that bound, a call on a node that is starved, or whose messages take seconds, may return
	// after its context has ended. The nodes' clocks need not agree for this.
	//
	// These calls are safe to repeat: Put, PutAll, Delete, Pause, Resume, Cancel and Signal, and
	// Trigger and Backfill with a Key.
	ErrUncertain = errs.ErrUncertain
	// ErrDiskFull means that there is not enough free space to write safely, or that file descriptors or inodes have
	// run out; the text says which. Nothing was changed, unless ErrUncertain comes with it. Service resumes by itself
	// when the shortage ends. New items and jobs get this error long before other writes do; see WarningNoRoom.
	ErrDiskFull = errs.ErrDiskFull
	// ErrLocked means that another process has the directory open, or writes to the store of Backups.Restore.
	ErrLocked = errs.ErrLocked
	// ErrCorrupt means that data on disk is damaged and could not be rebuilt. Nothing was
	// deleted. The text names the file and how to recover.
	ErrCorrupt = errs.ErrCorrupt
	// ErrStopped means that this scheduler has stopped after a fault, such as damaged data or a failed write. Reads
	// still work. Fix the cause, then open the directory again.
	ErrStopped = errs.ErrStopped
	// ErrDiverged means that this node stopped because its state has diverged from that of a
	// majority after the same log entry. It also matches ErrStopped. Open the node again: New
	// moves the contents of its directory to quarantine, and the other nodes send it their
	// state.
	ErrDiverged = errs.ErrDiverged
)

// FieldError says which argument is not valid, and why. It matches ErrInvalid.
type FieldError struct {
	Field  string // for example "Job.Schedule" or "Job.Webhook.URL"
	Reason string // what is wrong, and what would be right
}

func (e *FieldError) Error() string {
	return "chronos: invalid " + bridge.Shorten(e.Field) + ": " + bridge.Shorten(e.Reason)
}

// Is makes errors.Is(err, ErrInvalid) true.
func (e *FieldError) Is(target error) bool { return target == ErrInvalid }

func invalid(field, format string, args ...any) error {
	return &FieldError{Field: bridge.Shorten(field), Reason: bridge.Shorten(fmt.Sprintf(format, args...))}
}

// noJob is the error for a job that does not exist.
func noJob(id string) error { return fmt.Errorf("%w: job %q does not exist", ErrNotFound, id) }

// noExecution is the error for an execution that the ledger does not have.
func noExecution(id string) error {
	return fmt.Errorf("%w: execution %q does not exist, or retention has taken it", ErrNotFound, bridge.Shorten(id))
}

// startError converts the error of a node that has failed to open. A wrong peers file or address becomes a
// *FieldError.
func startError(err error) error {
	if peers := (*raftfsm.PeersError)(nil); errors.As(err, &peers) {
		return invalid(peers.Path, "%s", peers.Reason)
	}
	if unfit := (*disk.UnfitError)(nil); errors.As(err, &unfit) {
		return invalid("Options.Dir", "%v", unfit)
	}
	if address := (*raftfsm.AdvertiseError)(nil); errors.As(err, &address) {
		return invalid("Options.Cluster.Advertise", "%v", address)
	}
	return errs.Translate(err)
}

// scheduleError converts an error of the internal package to a *FieldError for Job.Schedule.
func scheduleError(err error) error {
	if err == nil {
		return nil
	}
	out := &FieldError{Field: "Job.Schedule", Reason: err.Error()}
	if bad := (*schedule.Error)(nil); errors.As(err, &bad) {
		out.Reason = bad.Message()
	}
	if errors.Is(err, schedule.ErrNeverDue) {
		return neverDueError{out}
	}
	return out
}

// neverDueError is a *FieldError that also matches ErrNeverDue.
type neverDueError struct{ reason *FieldError }

func (e neverDueError) Error() string { return e.reason.Error() }

func (e neverDueError) Unwrap() error { return e.reason }

func (e neverDueError) Is(target error) bool { return target == ErrNeverDue }
