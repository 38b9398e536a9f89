package chronos

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/agent/steps"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// ErrSleeping matches the error with which Sleep, Await and AwaitAll end an attempt. It is not a failure, so code that undoes
// or reports failures should let it pass. Step returns it, too, if the attempt has begun a sleep or a wait.
var ErrSleeping = errs.ErrSleeping

// Step calls fn and stores its result. If this execution has already finished a step of that name, Step returns
// the stored result instead. So a later attempt, after a failure, a crash, a Sleep or a Redrive, skips the
// finished steps. Code outside of steps runs again.
//
// If the process dies before the result is on disk, fn runs again. So make its effect safe to repeat, for
// example with Execution.ID and the name as an idempotency key. If your program enqueues items again after a restore,
// they get new IDs: use Execution.Key or an ID from the payload then.
//
// Steps are found by name, so a release may add, remove and reorder them. A name has at most 128 bytes, and the
// dashboard shows it. An execution has at most 1,000 steps and sleeps, with 256 KiB in all. The result is stored as
// JSON, and even the first call returns the decoded copy. Use struct{} for a step without a result.
//
// An error of fn is returned with the name of the step, and a second call in the attempt runs fn again, as a retry does. If
// the handler has a plan for an outcome, such as a declined card, return that outcome as the step's result and not as its
// error. Every later attempt then gets the same value, and only RedriveOptions.StartOver repeats the step.
//
// A Permanent error is stored, too, and so is an error after which the handler calls [Sleep]. So a handler that goes on takes
// the same path in later attempts. They get up to 4 KiB of the error's text, or 200 bytes if the steps need the room. The
// dashboard shows that text. errors.Is recognizes its sentinels by their type and text, so keep
// both while executions are unfinished. errors.As finds its concrete types, but no interfaces. Their fields are saved,
// also unexported ones, so tag secrets with `json:"-"`. Unexported pointers and maps are left out, and so is a type whose
// method Error panics without them.
//
// Redrive repeats the failed steps whose errors the handler has returned, also wrapped with %w or joined, and otherwise
// those that failed in a row at the end. It keeps the other stored errors, because a later step may have done the work.
// If the execution fails again, its error names the kept steps, and RedriveOptions.FailedSteps repeats them.
//
// Once ctx has ended, Step calls no further fn. It still stores the result of a running fn that returns nil, so return
// ctx.Err() if work is left. Several goroutines may run steps at once.
// While there is no leader or the disk is full, Step waits to save its result.
//
// Chronos removes the stored steps when the execution succeeds, or with RedriveOptions.StartOver. Until then,
// it also keeps steps that the current release does not call, in case you roll back. To move a handler from
// Checkpoint to steps, let it run its old code while LastCheckpoint returns true.
//
// These mistakes return a Permanent error that matches ErrInvalid:
//   - a name that the attempt has used before;
//   - a step inside a step;
//   - a result that is too large, or cannot be encoded or decoded;
//   - a call of Checkpoint in the same execution.
//
// If the cause is data that an earlier attempt has stored, Chronos first tries the other nodes, which may run
// another release.
func Step[T any](ctx context.Context, name string, fn func(ctx context.Context) (T, error)) (T, error) {
	c, err := handlerFor(ctx, "Step")
	if err != nil {
		var none T
		return none, err
	}
	return steps.Step(ctx, &c.steps, name, fn)
}

// Sleep lets the execution wait for d without a goroutine. It returns an error that matches ErrSleeping, which the
// handler returns, also wrapped with %w. When the time has passed, the handler is called again, on any node. Its
// finished steps then return their results, and Sleep returns nil. The first call of a name sets the time, so d may
// differ later. Sleeps and steps share their names and their limits; see [Step]. A sleep ends the whole attempt, so
// call it after the handler's other goroutines have ended.
//
// A sleep makes the errors of earlier steps final: when the handler wakes, those calls return the same errors, so a step does
// not run after its fallback. To try a step again, call it again after the sleep, or return its error, which lets a retry
// repeat it. An error from RetryAfter is never final, and neither is that of a step whose context has ended.
//
// A sleeping item without a Group lets the job's other items run, and waits for its turn when it wakes. An item with a
// Group keeps its place in that, and the overlap policy applies to a sleeping run of a schedule. The execution holds no slot
// of Job.Concurrency, and does not count against Job.Parallel. A sleep is not a failure, and Job.Retry counts from the
// start after it.
//
// Cancel ends a sleep, and RetryNow does not. After a Redrive or a restore, the execution sleeps for the rest
// of the time. If the sleep has ended since the backup, the restore treats the execution like one that waits
// for a retry. An execution that wakes up during a pause is held.
//
// Once Sleep has returned an error, all further steps and sleeps of the attempt return the same error, and the
// execution does not succeed even if the handler returns nil. If the handler returns another error, alone or
// joined, the attempt has failed.
func Sleep(ctx context.Context, name string, d time.Duration) error {
	c, err := handlerFor(ctx, "Sleep")
	if err != nil {
		return err
	}
	return c.steps.Sleep(ctx, name, d)
}

// SavedStep is a step that an execution has finished, or a sleep or a wait that it has begun.
type SavedStep struct {
	Name  string
	At    time.Time // when the step ended, or the sleep or wait began
	Until time.Time // the end of a sleep, or the timeout of a wait; zero for a step, and without a timeout
	// Waiting marks a wait: it is WaitingSignal for Await, and WaitingChildren for AwaitAll, also when the wait is over.
	Waiting Waiting
	// Failed reports whether the step's error is stored, because it was Permanent or a Sleep followed, and the handler has
	// gone on.
	Failed bool
	// Error is the text of the error that Step has returned then: at most 4 KiB, or 200 bytes if the steps need the room.
	Error string
}

// Steps lists what an execution has saved with Step, Sleep, Await and AwaitAll, oldest first, without the results. The list is
// removed when the execution has succeeded.
func (s *Scheduler) Steps(ctx context.Context, executionID string) ([]SavedStep, error) {
	finished, _, err := moduleCalls{s}.Steps(ctx, executionID)
	return finished, err
}

// Steps is Scheduler.Steps, and also returns the steps whose errors have ended an attempt. A plain redrive repeats those.
func (m moduleCalls) Steps(ctx context.Context, executionID string) (finished, unhandled []SavedStep, err error) {
	s := m.s
	if err := s.begin(ctx); err != nil {
		return nil, nil, err
	}
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return nil, nil, err
	}
	var saved *store.Steps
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
			saved, err = store.StepsOf(checkpoint)
		}
		return err
	})
	for _, step := range saved.GetList() {
		finished = append(finished, savedStepFrom(step))
	}
	for _, step := range saved.GetUnhandled() {
		// A writer of format 9 that ignores Unhandled may have finished the step since.
		if !slices.ContainsFunc(finished, func(s SavedStep) bool { return s.Name == step.Name }) {
			unhandled = append(unhandled, savedStepFrom(step))
		}
	}
	return finished, unhandled, err
}

// savedStepFrom takes only the text of an error, because its stored fields may have secrets.
func savedStepFrom(step *store.Step) SavedStep {
	return SavedStep{Name: step.Name, At: timeFrom(step.At), Until: timeFrom(step.Until), Waiting: awaitedNames[step.Awaited], Failed: step.Error != nil, Error: step.Error.GetText()}
}

// stepsNode connects the steps of all attempts with the scheduler.
func (s *Scheduler) stepsNode() steps.Node {
	callOf := func(ctx context.Context) *handlerCall { return ctx.Value(handlerCallKey{}).(*handlerCall) }
	return steps.Node{
		Now: s.now,
		Save: func(ctx context.Context, number uint64, offset int, data []byte) error {
			c := callOf(ctx)
			body := c.newCheckpoint(number, store.FormatSteps, data)
			body.Offset = uint32(offset)
			return c.checkpoint(c.ctx, body)
		},
		SleepUntil: func(ctx context.Context, sleep *store.Step) error {
			return agent.SleepUntil(callOf(ctx).attempt, sleep)
		},
		NoteKept:    func(ctx context.Context, names []string) { agent.NoteKeptSteps(callOf(ctx).attempt, names) },
		NoteLate:    func(ctx context.Context, name string) { s.agent.WarnOfLateStep(ctx, callOf(ctx).attempt, name) },
		Invalid:     invalid,
		CheckText:   checkText,
		Undecodable: func(err error) error { return &undecodableError{error: err} },
		MayDecline:  func(ctx context.Context, err error) bool { return callOf(ctx).mayDecline(err) },
	}
}

// prepareSteps tells the steps about the attempt. ctx is the context that the handler gets.
func (c *handlerCall) prepareSteps(ctx context.Context) {
	c.steps.Node = &c.node.steps
	c.steps.Attempt = steps.Attempt{
		Context: ctx, Number: int32(c.attempt.Number), Checkpoint: c.lastCheckpoint,
		Redrive: agent.LastRedrive(c.attempt), WokenFrom: agent.WokenFrom(c.attempt),
	}
}
