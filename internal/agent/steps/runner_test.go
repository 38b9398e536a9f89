package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

var (
	errBoom        = errors.New("boom")
	errDeclined    = errors.New("declined")
	errUndecodable = errors.New("undecodable")
	errAsleep      = errors.New("asleep")
)

// execution plays the node for the attempts of one execution. Its clock moves only when a test sets it.
type execution struct {
	t *testing.T
	*Runner
	ctx       context.Context // of the current attempt
	interrupt context.CancelCauseFunc

	// A test sets these.
	clock     time.Time
	redrive   store.LastRedrive
	wokenFrom int64
	saveErr   error

	ran        []string // the steps whose functions the current attempt has called
	kept       []string
	sleepUntil int64

	disk       sync.Mutex
	checkpoint *store.Checkpoint
	number     uint64 // of the checkpoint, in the current attempt
	written    int    // bytes, in all attempts
}

// newExecution begins the first attempt of an execution.
func newExecution(t *testing.T) *execution {
	x := &execution{t: t, Runner: &Runner{}, clock: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	x.nextAttempt()
	return x
}

func (x *execution) nextAttempt() {
	x.ctx, x.interrupt = context.WithCancelCause(x.t.Context())
	x.ran = nil
	x.kept = nil
	x.number = 0
	x.Runner = &Runner{
		Attempt: Attempt{Context: x.ctx, Number: x.Attempt.Number + 1, Checkpoint: x.checkpoint, Redrive: x.redrive, WokenFrom: x.wokenFrom},
		Node: &Node{
			Now:  func() time.Time { return x.clock },
			Save: x.save,
			SleepUntil: func(_ context.Context, sleep *store.Step) error {
				x.sleepUntil = sleep.Until
				return errAsleep
			},
			NoteKept: func(_ context.Context, names []string) { x.kept = slices.Clone(names) },
			NoteLate: func(context.Context, string) {},
			Invalid:  invalid,
			CheckText: func(field, text string, limit int) error {
				if len(text) > limit {
					return invalid(field, "is too long")
				}
				return nil
			},
			Undecodable: func(err error) error { return errs.Also(err, errUndecodable) },
			MayDecline:  func(_ context.Context, err error) bool { return errors.Is(err, errUndecodable) },
		},
	}
}

func invalid(field, format string, args ...any) error {
	return fmt.Errorf("%w %s: %s", errs.ErrInvalid, field, fmt.Sprintf(format, args...))
}

func (x *execution) save(_ context.Context, number uint64, offset int, data []byte) error {
	x.disk.Lock()
	defer x.disk.Unlock()
	old := x.checkpoint.GetData()
	switch {
	case x.saveErr != nil || number <= x.number:
		return x.saveErr
	case offset > 0 && offset != len(old):
		return errs.ErrConflict
	}
	x.number = number
	x.written += len(data)
	x.checkpoint = &store.Checkpoint{Format: store.FormatSteps, Attempt: x.Attempt.Number, Data: slices.Concat(old[:offset], data)}
	return nil
}

// end ends the attempt with the error of its handler, and returns the attempt's result.
func (x *execution) end(err error) error {
	x.EndWith(err)
	return x.Result(err)
}

// redriveWith begins the first attempt after a redrive.
func (x *execution) redriveWith(failedSteps bool) {
	x.redrive = store.LastRedrive{Attempts: x.Attempt.Number, FailedSteps: failedSteps}
	x.nextAttempt()
}

// step calls a step whose function returns the number of the attempt, and err.
func (x *execution) step(name string, err error) (int32, error) {
	return Step(x.ctx, x.Runner, name, func(context.Context) (int32, error) {
		x.ran = append(x.ran, name)
		return x.Attempt.Number, err
	})
}

// succeed calls steps that must not fail.
func (x *execution) succeed(names ...string) {
	x.t.Helper()
	for _, name := range names {
		if _, err := x.step(name, nil); err != nil {
			x.t.Fatal(err)
		}
	}
}

// decline calls a step that fails for good.
func (x *execution) decline(name string) error {
	return errorOf(x.step(name, dispatch.Permanent(errDeclined)))
}

func errorOf[T any](_ T, err error) error { return err }

func (x *execution) wantRan(want ...string) {
	x.t.Helper()
	if !slices.Equal(x.ran, want) {
		x.t.Errorf("attempt %d has run %q, want %q", x.Attempt.Number, x.ran, want)
	}
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func isPermanent(err error) bool { return errors.As(err, new(interface{ ForbidsRetry() })) }

// wantMistake checks that an error forbids a retry, matches ErrInvalid, and has a text.
func wantMistake(t *testing.T, err error, text string) {
	t.Helper()
	if !isPermanent(err) || !errors.Is(err, errs.ErrInvalid) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a mistake with %q", err, text)
	}
}

// wantOtherRelease checks for a mistake that a node with another release may avoid.
func wantOtherRelease(t *testing.T, err error, text string) {
	t.Helper()
	wantMistake(t, err, text)
	wantError(t, err, errUndecodable)
}
