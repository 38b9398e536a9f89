package chronos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/store"
)

// ErrSleeping is in the error with which Sleep ends an attempt. It is no failure, so code that undoes or reports
// failures should let it pass. Step also returns it: after such a Sleep, and while it waits for the upgrade of a cluster.
var ErrSleeping = errors.New("chronos: the execution sleeps")

// Step calls fn and stores its result, unless this execution has finished a step of that name. Then it returns the
// stored result. So a retry, a Redrive and the attempt after a crash or a Sleep repeat no finished step, but all code
// outside of steps. If the process dies before the result is on disk, fn runs again: make its effect safe to repeat,
// for example with Execution.ID and the name as an idempotency key. A trigger that you repeat after a restore has
// another ID; if you repeat triggers, use Execution.Key or an ID from the payload.
//
// Steps are found by name, so a release may add, remove and reorder them. A name has at most 128 bytes, and the dashboard
// shows it. An execution has at most 1,000 steps and sleeps, with 256 KiB in all, and each writes all earlier ones again.
// The result is stored as JSON, and the first call also returns it as it is read from that. Use struct{} for none.
//
// An error of fn is returned with the name of the step, and is not stored: the step may be called again. Once ctx has
// ended, Step calls no further fn. Several goroutines may run steps at once.
// While there is no leader or the disk is full, Step waits to save its result.
//
// A success removes the steps, and so does RedriveOptions.StartOver. Until then, the results of steps that a release has
// removed stay for a rollback. To move a handler from Checkpoint to steps, let it run its old code while LastCheckpoint
// returns true.
//
// These mistakes return a Permanent error that matches ErrInvalid: a name that the attempt has used before, a step
// inside a step, a result that does not fit or cannot be encoded or decoded, and Checkpoint in the same execution. If
// the cause is what an earlier attempt has stored, the execution first goes to the other nodes, as with JSON.
func Step[T any](ctx context.Context, name string, fn func(ctx context.Context) (T, error)) (T, error) {
	var none T
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return none, invalid("ctx", "is not the context of a handler")
	}
	if fn == nil {
		return none, stepMistake(name, "has no function")
	}
	if err := checkJSONType(stepField(name), reflect.TypeFor[T]()); err != nil {
		return none, Permanent(err)
	}
	saved, err := c.beginStep(ctx, name)
	switch {
	case err != nil:
		return none, err
	case saved == nil:
		return runStep(ctx, c, name, fn)
	case saved.Until != 0:
		return none, ofOtherRelease(invalid(stepField(name), "was a Sleep in an earlier attempt; give the step another name"))
	}
	result, err := decodePayload[T](saved.Result)
	if err != nil {
		return none, ofOtherRelease(invalid(stepField(name), "has a stored result that %v; keep the type readable, or rename the step to run it again", err))
	}
	return result, nil
}

// runStep calls the function of a step that has begun, and saves its result.
func runStep[T any](ctx context.Context, c *handlerCall, name string, fn func(context.Context) (T, error)) (T, error) {
	var result, none T
	succeeded := false
	defer func() { // also after a panic, from which the handler may recover
		if !succeeded {
			c.steps.abandon(name)
		}
	}()
	err := context.Cause(ctx)
	if err == nil {
		result, err = fn(context.WithValue(ctx, insideStepKey{}, name))
	}
	if err != nil {
		return none, fmt.Errorf("step %q: %w", name, err)
	}
	succeeded = true
	data, err := json.Marshal(&result) // a pointer finds all methods that encode
	if err != nil {
		return none, stepMistake(name, "has run, but its result cannot be stored as JSON: %v", err)
	}
	if result, err = decodePayload[T](data); err != nil {
		return none, stepMistake(name, "has run, but the JSON of its result %v", err)
	}
	if err := c.saveStep(&store.Step{Name: name, At: c.node.commits.Now().UnixNano(), Result: data}); err != nil {
		return none, err
	}
	return result, nil
}

// Sleep lets the execution wait for d without a goroutine. It returns an error that matches ErrSleeping, which the
// handler returns, also wrapped with %w. When the time has passed, the handler is called again, on any node. Its finished
// steps then return their results, and Sleep returns nil. The first call of a name sets the time, so d may differ later.
// Sleeps and steps share their names and their limits; see Step.
//
// A sleeping execution is unfinished: it keeps its place in its group, and the overlap policy applies. So give the job
// Parallel, or its triggers a Group. It holds no slot of Job.Concurrency, and does not count against Job.Parallel. The
// attempt is no failure, and Job.Retry counts from the start after it. Cancel ends a sleep, and RetryNow does not.
// After a Redrive or a restore, it sleeps for the rest of the time; if that has passed since the backup, the restore
// treats it like a retry. A pause holds it when it wakes up, and with it the retries behind it in its group, or with Parallel.
//
// After Sleep has returned an error, all steps and sleeps of the attempt return that, and a nil from the handler does
// not end the execution. If the handler returns another error, also joined with this one, the attempt has failed.
func Sleep(ctx context.Context, name string, d time.Duration) error {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return invalid("ctx", "is not the context of a handler")
	}
	if err := c.sleep(ctx, name, d); err != nil {
		return c.steps.stopWith(err)
	}
	return nil
}

// sleep returns nil if a sleep is over, and else why the attempt ends.
func (c *handlerCall) sleep(ctx context.Context, name string, d time.Duration) error {
	step, err := c.beginStep(ctx, name)
	if err != nil {
		return err
	}
	now := c.node.commits.Now().UnixNano()
	switch {
	case step == nil && d > maxDuration:
		return stepMistake(name, "sleeps for %v; at most %v are allowed", d, maxDuration)
	case step == nil:
		step = &store.Step{Name: name, At: now, Until: now + int64(max(d, 0)), Over: d <= 0}
		if err := c.saveStep(step); err != nil {
			return err
		}
	case step.Until == 0:
		return ofOtherRelease(invalid(stepField(name), "was a Step in an earlier attempt; give the sleep another name"))
	}
	// If the scheduler has woken the execution, this node's clock has no say: it may be behind, or have been set back.
	if c.steps.passSleep(step, now, agent.WokenFrom(c.attempt)) {
		return nil
	}
	return &suspension{sleep: step, text: fmt.Sprintf("%v in %q until %s; the handler must return this error, and wrap it only with %%w",
		ErrSleeping, name, timeFrom(step.Until).Format(time.RFC3339))}
}

// SavedStep is a step that an execution has finished, or a sleep that it has begun.
type SavedStep struct {
	Name  string
	At    time.Time // when the step ended, or the sleep began
	Until time.Time // the end of a sleep; zero for a step
}

// Steps lists what an execution has saved with Step and Sleep, oldest first, without the results. The list is
// removed when the execution has succeeded.
func (s *Scheduler) Steps(ctx context.Context, executionID string) (out []SavedStep, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return nil, err
	}
	var steps *store.Steps
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(executionID)
		}
		checkpoint, err := r.Checkpoint(job, exec)
		if err == nil {
			steps, err = store.StepsOf(checkpoint)
		}
		return err
	})
	for _, step := range steps.GetList() {
		out = append(out, SavedStep{Name: step.Name, At: timeFrom(step.At), Until: timeFrom(step.Until)})
	}
	return out, err
}

// insideStepKey is the context key of the name of the step whose function runs.
type insideStepKey struct{}

// stepField names a step in a FieldError.
func stepField(name string) string { return fmt.Sprintf("step %.*q", maxStepName, name) }

// stepMistake is the error for a use of a step that each attempt would repeat.
func stepMistake(name, format string, args ...any) error {
	return Permanent(invalid(stepField(name), format, args...))
}

// ofOtherRelease marks an error about stored data that a node with another release of the program may understand.
func ofOtherRelease(err error) error { return Permanent(&undecodableError{error: err}) }
