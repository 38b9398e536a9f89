package chronos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/typedjson"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// ErrSleeping matches the error with which Sleep ends an attempt. It is not a failure, so code that undoes or
// reports failures should let it pass. Step returns it, too, if the attempt has begun a sleep, or if the
// cluster still has a member that is too old for steps.
var ErrSleeping = errors.New("chronos: the execution sleeps")

// Step calls fn and stores its result. If this execution has already finished a step of that name, Step returns
// the stored result instead. So a later attempt, after a failure, a crash, a Sleep or a Redrive, skips the
// finished steps. Code outside of steps runs again.
//
// If the process dies before the result is on disk, fn runs again. So make its effect safe to repeat, for
// example with Execution.ID and the name as an idempotency key. If your program repeats triggers after a
// restore, they get new IDs: use Execution.Key or an ID from the payload then.
//
// Steps are found by name, so a release may add, remove and reorder them. A name has at most 128 bytes, and the
// dashboard shows it. An execution has at most 1,000 steps and sleeps, with 256 KiB in all. Saving a step
// writes all earlier steps again. The result is stored as JSON, and even the first call returns the decoded
// copy. Use struct{} for a step without a result.
//
// An error of fn is returned with the name of the step, and a second call in the attempt runs fn again. If the handler
// has a plan for an outcome, such as a declined card, return that outcome as the step's result and not as its error.
// Every later attempt then gets the same value, and only RedriveOptions.StartOver repeats the step.
//
// A Permanent error is stored, too, so a handler that goes on takes the same path in later attempts. They get up to 4 KiB
// of its text, or 200 bytes if the steps need the room. errors.Is recognizes its sentinels by their type and text, so keep
// both while executions are unfinished. errors.As finds its concrete types, but no interfaces. Their fields are saved,
// also unexported ones, so tag secrets with `json:"-"`. Unexported pointers and maps are left out, and so is a type whose
// method Error panics without them. Other errors are not stored.
//
// Redrive repeats the failed steps whose errors the handler has returned, also wrapped with %w or joined, and otherwise
// those that failed in a row at the end. It keeps the other stored errors, because a later step may have done the work.
// If the execution fails again, its error names the kept steps, and RedriveOptions.FailedSteps repeats them.
//
// Once ctx has ended, Step calls no further fn. Several goroutines may run steps at once.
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
	var none T
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return none, invalid("ctx", "is not the context of a handler")
	}
	if fn == nil {
		return none, stepMistake(name, "has no function")
	}
	if err := typedjson.CheckType(reflect.TypeFor[T]()); err != nil {
		return none, stepMistake(name, "%v", err)
	}
	saved, err := c.beginStep(ctx, name)
	switch {
	case err != nil:
		return none, err
	case saved == nil:
		return runStep(ctx, c, name, fn)
	case saved.Error != nil:
		defer c.steps.release(name)
		c.noteIfKept(saved)
		return none, c.steps.errorOf(saved, nil)
	case saved.Until != 0:
		return none, ofOtherRelease(invalid(stepField(name), "was a Sleep in an earlier attempt; give the step another name"))
	}
	result, err := typedjson.Decode[T](saved.Result)
	if err != nil {
		return none, ofOtherRelease(invalid(stepField(name), "has a stored result that %v; keep the type readable, or rename the step to run it again", err))
	}
	return result, nil
}

// runStep calls the function of a step that has begun, and saves its result or its Permanent error.
func runStep[T any](ctx context.Context, c *handlerCall, name string, fn func(context.Context) (T, error)) (T, error) {
	var none T
	succeeded := false
	defer func() { // also after a panic, from which the handler may recover
		if !succeeded {
			c.steps.release(name)
		}
	}()
	if err := context.Cause(ctx); err != nil {
		return none, fmt.Errorf("step %q: %w", name, err)
	}
	result, err := fn(context.WithValue(ctx, insideStepKey{}, name))
	if err == nil {
		succeeded = true
		result, err = saveResult(c, name, result)
	} else {
		err = fmt.Errorf("step %q: %w", name, err)
	}
	switch {
	case err == nil:
		return result, nil
	case c.isStepResult(ctx, err):
		return none, c.failStep(name, err)
	}
	return none, err
}

// saveResult saves the result of a step, and returns its decoded copy.
func saveResult[T any](c *handlerCall, name string, result T) (T, error) {
	var none T
	data, err := json.Marshal(&result) // a pointer finds all methods that encode
	if err != nil {
		return none, stepMistake(name, "has run, but its result cannot be stored as JSON: %v", err)
	}
	if result, err = typedjson.Decode[T](data); err != nil {
		return none, stepMistake(name, "has run, but the JSON of its result %v", err)
	}
	if err := c.saveStep(&store.Step{Name: name, At: c.node.commits.Now().UnixNano(), Result: data}); err != nil {
		return none, err
	}
	return result, nil
}

// Sleep lets the execution wait for d without a goroutine. It returns an error that matches ErrSleeping, which the
// handler returns, also wrapped with %w. When the time has passed, the handler is called again, on any node. Its
// finished steps then return their results, and Sleep returns nil. The first call of a name sets the time, so d may
// differ later. Sleeps and steps share their names and their limits; see [Step]. A sleep ends the whole attempt, so
// call it after the handler's other goroutines have ended.
//
// A sleeping execution is unfinished: it keeps its place in its group, and the overlap policy applies. So give
// the job Parallel, or its triggers a Group. The execution holds no slot of Job.Concurrency, and does not count
// against Job.Parallel. A sleep is not a failure, and Job.Retry counts from the start after it.
//
// Cancel ends a sleep, and RetryNow does not. After a Redrive or a restore, the execution sleeps for the rest
// of the time. If the sleep has ended since the backup, the restore treats the execution like one that waits
// for a retry. An execution that wakes up during a pause is held. So are the retries behind it, in its group or
// under Parallel.
//
// Once Sleep has returned an error, all further steps and sleeps of the attempt return the same error, and the
// execution does not succeed even if the handler returns nil. If the handler returns another error, alone or
// joined, the attempt has failed.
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
	// Failed reports whether the step has returned a Permanent error, after which the handler has gone on.
	Failed bool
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
		out = append(out, SavedStep{Name: step.Name, At: timeFrom(step.At), Until: timeFrom(step.Until), Failed: step.Error != nil})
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

const (
	maxSteps    = 1_000 // of an execution, with its sleeps
	maxStepName = 128
	// levelPause is how long an execution with steps is postponed while a member is too old for them.
	levelPause = 15 * time.Second
)

// stepState is what an attempt knows of the steps of its execution. They are all in one checkpoint, so an attempt has
// either steps or checkpoints of its own.
type stepState struct {
	mu           sync.Mutex
	saved        *store.Steps         // nil until the attempt begins a step. It keeps those that this release does not call
	byName       map[string]*stepCall // the saved steps, and those that run
	failed       []*stepError         // the stored errors that the handler has got
	kept         []string             // the names of those that are from before the last redrive
	inVain       []bool               // for each step and sleep that the attempt has begun, whether it has failed for good
	checkpointed bool                 // the attempt has called Checkpoint
	stop         error                // why the attempt runs no further step, and does not succeed
}

// stepCall is the use of one name.
type stepCall struct {
	saved    *store.Step // by this attempt or an earlier one
	failures int32       // how many calls in this attempt have returned a stored error
	index    int         // of its newest call, in stepState.inVain
	called   bool        // in this attempt
}

// beginStep reserves a name for a step or a sleep. It returns what an earlier attempt has saved under it, nil if nothing.
func (c *handlerCall) beginStep(ctx context.Context, name string) (*store.Step, error) {
	if name == "" {
		return nil, stepMistake(name, "needs a name")
	}
	if err := checkText(stepField(name), name, maxStepName); err != nil {
		return nil, Permanent(err)
	}
	if outer, nested := ctx.Value(insideStepKey{}).(string); nested {
		return nil, stepMistake(name, "is inside step %q; call one after the other", outer)
	}
	// Raise the level before the step runs, or its result could not be saved.
	if err := c.node.commits.RaiseLevelSoon(c.ctx, commit.Need{Level: raftfsm.Level6, Field: "Step"}); err != nil {
		return nil, c.steps.stopWith(&suspension{text: fmt.Sprintf("chronos: steps wait for the upgrade of the cluster: %v", err)})
	}
	saved, err := c.steps.reserve(name, c.lastCheckpoint, agent.LastRedrive(c.attempt))
	if err != nil || ctx.Err() != nil {
		return saved, err
	}
	if err := c.goOnWith(name); err != nil {
		return nil, c.steps.stopWith(err)
	}
	return saved, nil
}

// reserve marks a name as used in this attempt, and returns what an earlier attempt has saved under it. last is
// the checkpoint with which the attempt began.
func (s *stepState) reserve(name string, last *store.Checkpoint, redrive store.LastRedrive) (*store.Step, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stop != nil:
		return nil, s.stop
	case s.checkpointed:
		return nil, stepMistake(name, "follows a call of Checkpoint; an execution has either steps or a checkpoint")
	case last != nil && last.Format == store.FormatOpaque:
		return nil, ofOtherRelease(invalid(stepField(name), "is in an execution that has a checkpoint; continue from LastCheckpoint, or redrive it with StartOver"))
	}
	if err := s.loadOnce(last, redrive); err != nil {
		return nil, ofOtherRelease(err)
	}
	call := s.byName[name]
	switch {
	case call == nil && len(s.byName) >= maxSteps:
		return nil, stepMistake(name, "is beyond the %d steps that an execution may have; trigger further executions, or use Checkpoint", maxSteps)
	case call == nil:
		call = &stepCall{}
		s.byName[name] = call
	case call.called:
		return nil, stepMistake(name, "is used twice in one attempt; in a loop, add the ID of the element to the name")
	}
	call.called = true
	call.index = len(s.inVain)
	s.inVain = append(s.inVain, false)
	if failed := call.saved.GetError(); failed != nil && call.failures >= failed.Calls {
		return nil, nil // the stored error answers only as many calls as have failed
	}
	return call.saved, nil
}

// loadOnce reads the steps of earlier attempts. The caller holds s.mu.
func (s *stepState) loadOnce(last *store.Checkpoint, redrive store.LastRedrive) (err error) {
	if s.saved != nil {
		return nil
	}
	if s.saved, err = store.StepsToContinue(last, redrive); err != nil {
		return errs.Translate(err)
	}
	s.byName = make(map[string]*stepCall, len(s.saved.List))
	for _, step := range s.saved.List {
		s.byName[step.Name] = &stepCall{saved: step}
	}
	return nil
}

// reserveForCheckpoint refuses a checkpoint that would replace steps.
func (s *stepState) reserveForCheckpoint(last *store.Checkpoint) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.saved != nil:
		return Permanent(invalid("Checkpoint", "follows a call of Step or Sleep; an execution has either steps or a checkpoint"))
	case last.GetFormat() != store.FormatOpaque:
		return ofOtherRelease(invalid("Checkpoint", "is in an execution that has steps; continue with Step, or redrive it with StartOver"))
	}
	s.checkpointed = true
	return nil
}

// release frees the name of a step that has failed for another call.
func (s *stepState) release(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	call := s.byName[name]
	call.called = false
	if call.saved == nil {
		delete(s.byName, name)
	}
}

// saveStep adds a step to the others, and returns when they are on disk.
func (c *handlerCall) saveStep(step *store.Step) error {
	return c.saveSteps(func() error { return c.steps.add(step) })
}

// add adds a step, in place of an error under its name. The caller holds s.mu.
func (s *stepState) add(step *store.Step) error {
	call := s.byName[step.Name]
	before := s.saved.List
	s.saved.List = slices.DeleteFunc(slices.Clone(before), func(old *store.Step) bool { return old == call.saved })
	s.saved.List = append(s.saved.List, step)
	size := proto.Size(s.saved)
	if size > maxCheckpoint {
		s.shortenErrors()
		size = proto.Size(s.saved)
	}
	if size > maxCheckpoint {
		s.saved.List = before
		return stepMistake(step.Name, "cannot be saved: with it, the steps have %d bytes, and at most %d are allowed; "+
			"store large results elsewhere, and return their IDs", size, maxCheckpoint)
	}
	call.saved = step
	return nil
}

// saveSteps changes the steps, and returns when they are on disk. It uses the context of the attempt, because
// a step's effect has happened, also if the context of its caller has ended.
func (c *handlerCall) saveSteps(change func() error) error {
	body, err := c.checkpointAfter(change)
	if err != nil {
		return err
	}
	if err := c.checkpoint(c.ctx, body); err != nil {
		return fmt.Errorf("saving steps: %w", err)
	}
	return nil
}

// checkpointAfter changes the steps, and returns a checkpoint with all of them. It numbers the checkpoint under the
// same lock, so a higher number always has the newer steps, and checkpoints may be committed in any order.
func (c *handlerCall) checkpointAfter(change func() error) (*raftfsm.Checkpoint, error) {
	s := &c.steps
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := change(); err != nil {
		return nil, err
	}
	data, err := store.EncodeSteps(s.saved)
	return c.nextCheckpoint(store.FormatSteps, data), err
}

// passSleep reports whether a sleep is over, because its time has come or the scheduler has woken the execution
// from it. The next save stores the answer, so that later attempts do not depend on their clocks.
func (s *stepState) passSleep(sleep *store.Step, now, wokenFrom int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sleep.Over = sleep.Over || sleep.Until <= now || sleep.Until == wokenFrom
	return sleep.Over
}

// stopWith keeps the attempt from running further steps, unless err is nil. It returns the first such error.
func (s *stepState) stopWith(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = cmp.Or(s.stop, err)
	return s.stop
}

// suspension is the error with which a handler leaves, to be called again later. afterSteps turns it into a
// RetryAfter only when the handler has returned, because a RetryAfter would hide the failures that it is joined
// with.
type suspension struct {
	text  string
	sleep *store.Step // nil if the steps wait for the feature level
}

func (e *suspension) Error() string { return e.text }
func (e *suspension) Unwrap() error { return ErrSleeping }

// afterSteps returns the result of an attempt whose handler has returned err.
func (c *handlerCall) afterSteps(err error) error {
	stop := c.steps.stopWith(nil)
	if stop == nil { // saves the allocation for errors.As
		return err
	}
	var later *suspension
	switch {
	case !errors.As(stop, &later):
		return cmp.Or(err, stop)
	case err != nil && !onlyWraps(err, later):
		return err
	case later.sleep == nil:
		return errs.Also(later, RetryAfter(levelPause, nil))
	}
	// The text is recorded only if a timeout or a cancellation overrules the sleep.
	return errs.Also(fmt.Errorf("chronos: the attempt was over before sleep %q could begin", later.sleep.Name), agent.SleepUntil(c.attempt, later.sleep.Until))
}

// onlyWraps reports whether an error has no other cause than a suspension.
func onlyWraps(err error, cause *suspension) bool {
	switch err := err.(type) { //nolint:errorlint // it walks over the tree itself
	case *suspension:
		return err == cause
	case interface{ Unwrap() error }:
		return onlyWraps(err.Unwrap(), cause)
	case interface{ Unwrap() []error }:
		all := err.Unwrap()
		return len(all) > 0 && !slices.ContainsFunc(all, func(one error) bool { return !onlyWraps(one, cause) })
	}
	return false
}
