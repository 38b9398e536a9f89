package chronos

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/internal/kinds"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// These errors can be told apart with errors.Is. The text of an error says what is wrong and
// what to do about it.
var (
	// ErrNotFound means that the job, version or execution does not exist. The text has the ID
	// that was requested. Scheduler.Jobs lists the existing jobs.
	ErrNotFound = errors.New("chronos: not found")
	// ErrConflict means that the job is not at the version the caller expected, or that the
	// current state does not allow the call.
	ErrConflict = errors.New("chronos: conflict")
	// ErrTriggersWaiting means that a job is not deleted because triggers wait for their time
	// (DeleteOptions.DropTriggers). It also matches ErrConflict.
	ErrTriggersWaiting = fmt.Errorf("%w: triggers are waiting", ErrConflict)
	// ErrRejected means that a record would become too large. Nothing was changed, and
	// repeating the call does not help.
	ErrRejected = errors.New("chronos: rejected")
	// ErrInvalid means that an argument is not valid. The error is usually a *FieldError, which
	// names it.
	ErrInvalid = errors.New("chronos: invalid")
	// ErrNeverDue means that a schedule is valid but has no due time. It comes with ErrInvalid.
	// For a job that runs only when it is triggered, leave Schedule empty.
	ErrNeverDue = errors.New("chronos: schedule is never due")
	// ErrNoLeader means that nothing can be committed at the moment. You may repeat the call,
	// but it may already have taken effect.
	ErrNoLeader = errors.New("chronos: no leader")
	// ErrFenced means that a newer attempt of the execution exists, so the result of this one
	// is refused. For a lock, it means that the lock was lost because its node's lease expired.
	ErrFenced = errors.New("chronos: fenced")
	// ErrClosed means that the scheduler was closed.
	ErrClosed = errors.New("chronos: closed")
	// ErrUncertain accompanies another error if the call may have taken effect, also in part, or
	// may still do so.
	//
	// These calls are safe to repeat: Put, PutAll, Delete, Pause, Resume and Cancel, and
	// Trigger and Backfill with a Key.
	ErrUncertain = errors.New("chronos: the outcome is uncertain")
	// ErrDiskFull means that there is not enough free space to write safely, or that file
	// descriptors or inodes have run out; the text says which. Nothing was changed, unless
	// ErrUncertain comes with it. Service resumes by itself when there are enough again.
	ErrDiskFull = errors.New("chronos: disk full")
	// ErrLocked means that another process has the directory open, or writes to the store of Backups.Restore.
	ErrLocked = errors.New("chronos: directory in use")
	// ErrCorrupt means that data on disk is damaged and could not be rebuilt. Nothing was
	// deleted. The text names the file and how to recover.
	ErrCorrupt = errors.New("chronos: data is damaged")
	// ErrStopped means that this scheduler found a problem that it must not ignore, and
	// stopped. Reads still work. Fix the cause, then open the directory again.
	ErrStopped = errors.New("chronos: stopped")
	// ErrDiverged means that this node stopped because its state has diverged from that of a
	// majority after the same log entry. It also matches ErrStopped. Open the node again: New
	// moves the contents of its directory to quarantine, and the other nodes send it their
	// state.
	ErrDiverged = fmt.Errorf("%w: this node's state is not that of the others", ErrStopped)
)

// FieldError says which argument is not valid, and why. It matches ErrInvalid.
type FieldError struct {
	Field  string // for example "Job.Schedule" or "Job.Webhook.URL"
	Reason string // what is wrong, and what would be right
}

func (e *FieldError) Error() string { return "chronos: invalid " + e.Field + ": " + e.Reason }

// Is makes errors.Is(err, ErrInvalid) true.
func (e *FieldError) Is(target error) bool { return target == ErrInvalid }

func invalid(field, format string, args ...any) error {
	return &FieldError{Field: field, Reason: fmt.Sprintf(format, args...)}
}

// noJob is the error for a job that does not exist.
func noJob(id string) error { return fmt.Errorf("%w: job %q does not exist", ErrNotFound, id) }

// noExecution is the error for an execution that the ledger does not have.
func noExecution(id string) error {
	return fmt.Errorf("%w: execution %q does not exist, or retention has taken it", ErrNotFound, id)
}

// translate converts an error of an internal package to the public errors. It adds ErrUncertain if the
// call may have taken effect.
func translate(err error) error {
	if err == nil { // errors.As would allocate
		return nil
	}
	if errors.Is(err, raftfsm.ErrUncertain) && !errors.Is(err, ErrUncertain) {
		return uncertain(toPublic(err))
	}
	return toPublic(err)
}

// uncertain returns an error that also matches ErrUncertain.
func uncertain(err error) error {
	if errors.Is(err, ErrUncertain) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ErrUncertain)
}

// isRefusal reports whether the arguments or the state are the reason for an error.
func isRefusal(err error) bool {
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) || errors.Is(err, ErrRejected)
}

// alsoError is an error that also matches another, without naming it.
type alsoError struct {
	error
	also error
}

func (e alsoError) Unwrap() []error { return []error{e.error, e.also} }

// publicError adds a public error to an error of an internal package.
type publicError struct {
	public, cause      error
	omitRepeatedPrefix bool
}

// Error returns "{public}: {cause}". With omitRepeatedPrefix, "chronos: X: X: details" is shortened to
// "chronos: X: details".
func (e *publicError) Error() string {
	text := "chronos: " + e.cause.Error()
	var shortage *store.ShortageError
	isShortage := errors.As(e.cause, &shortage) // "disk full" would mislead
	if isShortage || e.omitRepeatedPrefix && strings.HasPrefix(text, e.public.Error()) {
		return text
	}
	return e.public.Error() + ": " + e.cause.Error()
}

func (e *publicError) Unwrap() []error { return []error{e.public, e.cause} }

// toPublic wraps an internal error, so that errors.Is finds the public error that stands for it.
func toPublic(err error) error {
	if peers := (*raftfsm.PeersError)(nil); errors.As(err, &peers) {
		return invalid(peers.Path, "%s", peers.Reason)
	}
	if address := (*raftfsm.AdvertiseError)(nil); errors.As(err, &address) {
		return invalid("Options.Cluster.Advertise", "%v", address)
	}
	if errors.Is(err, raftfsm.ErrForgotten) && errors.Is(err, raftfsm.ErrNoLeader) { // the start has waited in vain for its name
		return &publicError{public: ErrConflict, cause: alsoError{err, ErrNoLeader}}
	}
	for _, pair := range []struct{ internal, public error }{
		{store.ErrDiskFull, ErrDiskFull},
		{store.ErrLocked, ErrLocked},
		{store.ErrCorrupt, ErrCorrupt},
		{store.ErrClosed, ErrClosed},
		{raftfsm.ErrClosed, ErrClosed},
		{raftfsm.ErrDiverged, ErrDiverged},
		{raftfsm.ErrStopped, ErrStopped},
		{store.ErrDisplaced, ErrStopped},
		{raftfsm.ErrNoLeader, ErrNoLeader},
		{raftfsm.ErrTooLarge, ErrInvalid},
		{raftfsm.ErrWrongNode, ErrConflict},
		{raftfsm.ErrWrongCluster, ErrConflict},
		{raftfsm.ErrNeedsCluster, ErrConflict},
		{raftfsm.ErrForgotten, ErrConflict},
		{raftfsm.ErrRemoved, ErrConflict},
		{raftfsm.ErrLevel, ErrConflict},
		{raftfsm.ErrLeftBehind, ErrConflict},
		{kinds.ErrNotCounted, ErrConflict},
	} {
		if errors.Is(err, pair.internal) {
			// If both errors have the same text, the message says it only once.
			sameText := pair.public.Error() == "chronos: "+pair.internal.Error()
			return &publicError{public: pair.public, cause: err, omitRepeatedPrefix: sameText}
		}
	}
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		return err // it is public already
	}
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("chronos: %w", err)
}

// resultError converts a command's result to an error. It returns nil if the command was accepted,
// or if there was no command.
func resultError(res *raftfsm.Result) error {
	switch res.GetCode() {
	case raftfsm.Code_CODE_OK:
		return nil
	case raftfsm.Code_CODE_NOT_FOUND:
		return fmt.Errorf("%w: %s", ErrNotFound, res.Text)
	case raftfsm.Code_CODE_FENCED:
		return fmt.Errorf("%w: %s", ErrFenced, res.Text)
	case raftfsm.Code_CODE_REJECTED:
		return fmt.Errorf("%w: %s", ErrRejected, res.Text)
	case raftfsm.Code_CODE_INVALID:
		return fmt.Errorf("%w: %s", ErrInvalid, res.Text)
	default:
		return fmt.Errorf("%w: %s", ErrConflict, res.Text)
	}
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
