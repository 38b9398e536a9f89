package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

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
	checkpointed bool                 // the attempt has called Checkpoint
	stop         error                // why the attempt runs no further step, and does not succeed
}

// stepCall is the use of one name.
type stepCall struct {
	earlier *store.Step // what an earlier attempt has saved
	called  bool        // in this attempt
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
	// The level comes before the step, whose result could not be saved without it.
	if err := c.node.commits.RaiseLevelSoon(c.ctx, commit.Need{Level: raftfsm.Level6, Field: "Step"}); err != nil {
		return nil, c.steps.stopWith(&suspension{text: fmt.Sprintf("chronos: steps wait for the upgrade of the cluster: %v", err)})
	}
	return c.steps.reserve(name, c.lastCheckpoint)
}

// reserve is beginStep after the checks that need no state. last is the checkpoint with which the attempt began.
func (s *stepState) reserve(name string, last *store.Checkpoint) (*store.Step, error) {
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
	if err := s.loadOnce(last); err != nil {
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
	return call.earlier, nil
}

// loadOnce reads the steps of earlier attempts. The caller holds s.mu.
func (s *stepState) loadOnce(last *store.Checkpoint) (err error) {
	if s.saved != nil {
		return nil
	}
	if s.saved, err = store.StepsOf(last); err != nil {
		return errs.Translate(err)
	}
	s.byName = make(map[string]*stepCall, len(s.saved.List))
	for _, step := range s.saved.List {
		s.byName[step.Name] = &stepCall{earlier: step}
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

// abandon frees the name of a step whose function has failed.
func (s *stepState) abandon(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byName, name)
}

// saveStep adds a step to the others, and returns when they are on disk. It uses the context of the attempt, because
// the step's effect has happened, also if the context of its caller has ended.
func (c *handlerCall) saveStep(step *store.Step) error {
	body, err := c.checkpointWith(step)
	if err != nil {
		return err
	}
	if err := c.checkpoint(c.ctx, body); err != nil {
		return fmt.Errorf("saving step %q: %w", step.Name, err)
	}
	return nil
}

// checkpointWith adds a step, and returns the checkpoint with all of them. That gets its number under the same lock. So
// one with a higher number has all steps of the lower ones, and they may be committed in any order.
func (c *handlerCall) checkpointWith(step *store.Step) (*raftfsm.Checkpoint, error) {
	s := &c.steps
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved.List = append(s.saved.List, step)
	if size := proto.Size(s.saved); size > maxCheckpoint {
		s.saved.List = s.saved.List[:len(s.saved.List)-1]
		return nil, stepMistake(step.Name, "cannot be saved: with it, the steps have %d bytes, and at most %d are allowed; "+
			"store large results elsewhere, and return their IDs", size, maxCheckpoint)
	}
	data, err := proto.Marshal(s.saved)
	return c.nextCheckpoint(store.FormatSteps, data), err
}

// passSleep reports whether a sleep is over at a time, or because the execution was woken from it. The next save keeps
// that answer for later attempts, whatever their clocks say.
func (s *stepState) passSleep(sleep *store.Step, now, wokenFrom int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sleep.Over = sleep.Over || sleep.Until <= now || sleep.Until == wokenFrom
	return sleep.Over
}

// stopWith has the attempt run no further step. It returns the first reason for that.
func (s *stepState) stopWith(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = cmp.Or(s.stop, err)
	return s.stop
}

// suspension is the error with which a handler leaves, to be called again later. It becomes a RetryAfter only when the
// handler has returned: as one, it would hide the failures that it is joined with.
type suspension struct {
	text  string
	sleep *store.Step // nil if the steps wait for the feature level
}

func (e *suspension) Error() string { return e.text }
func (e *suspension) Unwrap() error { return ErrSleeping }

// afterSteps returns the result of an attempt whose handler has returned err.
func (c *handlerCall) afterSteps(err error) error {
	stop := c.steps.stopWith(nil)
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
