// Package errs has the public errors, so that packages below the root can return them, and translates the
// errors of the engines into them.
package errs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Package chronos exports and documents these errors.
var (
	ErrNotFound        = errors.New("chronos: not found")
	ErrConflict        = errors.New("chronos: conflict")
	ErrTriggersWaiting = fmt.Errorf("%w: triggers are waiting", ErrConflict)
	ErrRejected        = errors.New("chronos: rejected")
	ErrInvalid         = errors.New("chronos: invalid")
	ErrNeverDue        = errors.New("chronos: schedule is never due")
	ErrNoLeader        = errors.New("chronos: no leader")
	ErrFenced          = errors.New("chronos: fenced")
	ErrClosed          = errors.New("chronos: closed")
	ErrUncertain       = errors.New("chronos: the outcome is uncertain")
	ErrDiskFull        = errors.New("chronos: disk full")
	ErrLocked          = errors.New("chronos: directory in use")
	ErrCorrupt         = errors.New("chronos: data is damaged")
	ErrStopped         = errors.New("chronos: stopped")
	ErrSleeping        = errors.New("chronos: the execution sleeps")
	ErrNoSignal        = errors.New("chronos: no signal")
	ErrDiverged        = fmt.Errorf("%w: this node's state is not that of the others", ErrStopped)
)

// Translate converts an error of an internal package to the public errors. It adds ErrUncertain if the
// call may have taken effect.
func Translate(err error) error {
	if err == nil { // errors.As would allocate
		return nil
	}
	if errors.Is(err, raftfsm.ErrUncertain) && !errors.Is(err, ErrUncertain) {
		return Uncertain(toPublic(err))
	}
	return toPublic(err)
}

// Uncertain returns an error that also matches ErrUncertain.
func Uncertain(err error) error {
	if errors.Is(err, ErrUncertain) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ErrUncertain)
}

// IsRefusal reports whether the arguments or the state are the reason for an error.
func IsRefusal(err error) bool {
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) || errors.Is(err, ErrRejected)
}

// Also returns err, which then also matches another error.
func Also(err, also error) error { return alsoError{err, also} }

// alsoError is an error that also matches another, without naming it.
type alsoError struct {
	error
	also error
}

func (e alsoError) Unwrap() []error { return []error{e.error, e.also} }

// Wrap adds a public error to a cause.
func Wrap(public, cause error) error { return &publicError{public: public, cause: cause} }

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
	if isShortage || (e.omitRepeatedPrefix && strings.HasPrefix(text, e.public.Error())) {
		return text
	}
	return e.public.Error() + ": " + e.cause.Error()
}

func (e *publicError) Unwrap() []error { return []error{e.public, e.cause} }

// toPublic wraps an internal error, so that errors.Is finds the public error that stands for it.
func toPublic(err error) error {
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
		{raftfsm.ErrOldMember, ErrConflict},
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
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("chronos: %w", err)
}

// ResultError converts a command's result to an error. It returns nil if the command was accepted,
// or if there was no command.
func ResultError(res *raftfsm.Result) error {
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
