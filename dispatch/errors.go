package dispatch

import (
	"errors"
	"fmt"
	"time"
)

var (
	// ErrDraining is the cause (context.Cause) that a handler sees when the node is stopping
	// and the time to finish has passed. If the handler then returns an error, the attempt is
	// requeued and does not count. Errors from Permanent, and from RetryAfter without an error,
	// keep their meaning.
	ErrDraining = errors.New("dispatch: this node is stopping")

	// ErrStuck is wrapped by the error of Drain if handlers did not return.
	ErrStuck = errors.New("dispatch: handlers did not return")

	errClosed = errors.New("dispatch: this node's dispatcher is closed")

	// ErrSignature is wrapped by every error of Verify.
	ErrSignature = errors.New("dispatch: webhook signature not valid")
)

// Permanent marks err as an error that no retry can fix: the execution fails without another
// attempt. errors.Is, errors.As and the text work as for err itself. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &permanentError{err}
}

type permanentError struct{ err error }

func (e *permanentError) Error() string { return e.err.Error() }
func (e *permanentError) Unwrap() error { return e.err }

// ForbidsRetry lets package chronos recognize the type.
func (e *permanentError) ForbidsRetry() {}

// RetryAfter requests the next attempt after d instead of the job's retry delay. With a nil
// err, it postpones the execution by d, and the attempt does not count. A negative d means at
// once.
func RetryAfter(d time.Duration, err error) error {
	return &retryError{after: max(d, 0), err: err}
}

type retryError struct {
	after time.Duration
	err   error // nil if the execution is only postponed
}

func (e *retryError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("put off by %v", e.after)
	}
	return e.err.Error()
}

func (e *retryError) Unwrap() error { return e.err }

// AsksForRetry lets package chronos recognize the type.
func (e *retryError) AsksForRetry() {}

// describedError replaces the text of an error, while errors.Is and errors.As still find the cause. It has no
// Unwrap, because error trackers print the whole chain, and the cause of a webhook's failure may quote a
// secret.
type describedError struct {
	text  string
	cause error // may be nil
}

func (e *describedError) Error() string        { return e.text }
func (e *describedError) Is(target error) bool { return errors.Is(e.cause, target) }
func (e *describedError) As(target any) bool   { return errors.As(e.cause, target) }

// FieldError says which field of a Webhook is not valid, and why. It never quotes a secret.
type FieldError struct {
	Field  string // as in the struct, with the key for maps: Headers[X-Tenant]
	Reason string // what is wrong and what would be right
}

func (e *FieldError) Error() string { return e.Field + ": " + e.Reason }
