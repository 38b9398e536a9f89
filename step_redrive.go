package chronos

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/storederr"
	"github.com/chronos-go/chronos/store"
)

// A handler that goes on after a failed step and later returns an error of its own does not say whether the two are
// related. "2 failed" needs the steps repeated. "The warehouse is down" must not repeat the card, for which the wallet
// has paid. So a redrive keeps such errors, and tries the handler with them. If it fails in the same way again, they
// are taken for the cause. Each further attempt then repeats one step, the last one first, so that the handler succeeds
// before an earlier step with a fallback has its turn.

// An ending is what the error of a handler has to do with its failed steps.
type ending struct {
	kept       []*stepError // the errors from before the last redrive, in the order in which the handler got them
	failedAnew bool         // a step has failed for good since then
	mayRecover bool         // a step has returned an error that is not stored, so a retry repeats it
	isOwn      bool         // the error wraps that of no step
	steps      int32        // how many steps and sleeps the attempt has begun
	finished   int32        // see stepState.countFinished
	text       string       // the beginning of the error
	earlier    *store.OwnFailure
}

// endingWith describes an attempt whose handler has returned err. It returns the zero ending unless the handler has got
// a stored error, and has failed by its own choice.
func (c *handlerCall) endingWith(err error) (end ending) {
	if !c.isHandlersChoice(err) {
		return end
	}
	s := &c.steps
	s.mu.Lock()
	for _, e := range s.failed {
		switch {
		case s.byName[e.step.Name].saved != e.step: // a later call has replaced it
		case e.step.Error.Attempt > agent.AttemptsBeforeRedrive(c.attempt):
			end.failedAnew = true
		case !storederr.Is(e.step.Error, ErrInvalid): // a step whose result cannot be stored has done its work
			end.kept = append(end.kept, e)
		}
	}
	end.steps = int32(len(s.begun))
	end.finished = s.countFinished()
	end.earlier = s.saved.GetOwnFailure()
	unstored := slices.Collect(maps.Values(s.begun))
	s.mu.Unlock() // errors.Is and errors.As may take the lock
	if len(end.kept) == 0 && !end.failedAnew {
		return ending{}
	}
	unstored = slices.DeleteFunc(unstored, func(one error) bool { return one == nil })
	end.text = storederr.Beginning(err.Error())
	end.mayRecover = len(unstored) > 0
	end.isOwn = !errors.As(err, new(*stepError)) && !slices.ContainsFunc(unstored, func(one error) bool { return errors.Is(err, one) })
	return end
}

// isHandlersChoice reports whether an error is a failure that neither Chronos nor the end of the attempt has caused.
func (c *handlerCall) isHandlersChoice(err error) bool {
	if err == nil || c.ctx.Err() != nil || c.readErr.Load() != nil || c.steps.stopWith(nil) != nil {
		return false
	}
	var later interface{ OnlyPostpones() bool }
	postpones := errors.As(err, &later) && later.OnlyPostpones()
	return !postpones && !errors.Is(err, ErrStopping) && !errors.Is(err, ErrInvalid)
}

// causesOf returns the kept errors that are taken for the cause of the handler's error.
func (end ending) causesOf(err error, attemptsBeforeRedrive int32) []*stepError {
	if len(end.kept) == 0 || end.mayRecover {
		return nil
	}
	if !end.isOwn && !end.failedAnew {
		return slices.DeleteFunc(end.kept, func(e *stepError) bool { return !errors.Is(err, e) })
	}
	// Once steps are being repeated, one that still fails must not hold up the others.
	if !end.hasEarlierError() || !(end.isAsBefore(attemptsBeforeRedrive) || end.earlier.GetRepeating()) {
		return nil
	}
	text := err.Error()
	for _, e := range slices.Backward(end.kept) {
		if strings.HasSuffix(text, e.Error()) { // the handler has wrapped it with %v
			return []*stepError{e}
		}
	}
	return end.kept[len(end.kept)-1:]
}

// isAsBefore reports whether the redrive has changed nothing about where and how the handler fails.
func (end ending) isAsBefore(attemptsBeforeRedrive int32) bool {
	isSamePlace := end.earlier.GetAttempt() <= attemptsBeforeRedrive && end.earlier.GetSteps() == end.steps && !end.failedAnew
	return isSamePlace && !end.hasNewNumbers()
}

// hasNewNumbers reports whether the error differs from the earlier one although no further step has finished, as
// "status 503" does from "status 401". Other numbers that change with each attempt, such as times, count only once.
func (end ending) hasNewNumbers() bool {
	earlier := end.earlier.GetText()
	isNews := !end.earlier.GetNumbersVary() || storederr.Status(end.text) != storederr.Status(earlier)
	return end.text != earlier && end.finished == end.earlier.GetFinished() && isNews
}

// record returns what is saved about a failure of the handler's own.
func (end ending) record(attempt int, repeating bool) *store.OwnFailure {
	return &store.OwnFailure{
		Attempt: int32(attempt), Steps: end.steps, Finished: end.finished, Text: end.text, Repeating: repeating,
		NumbersVary: end.hasEarlierError() && (end.hasNewNumbers() || end.earlier.GetNumbersVary()),
	}
}

// hasEarlierError reports whether the handler has returned an error of its own that says no more than its earlier one.
func (end ending) hasEarlierError() bool {
	return end.isOwn && storederr.SaysNothingNew(end.text, end.earlier.GetText())
}

// dropKeptErrors removes the errors that keep a redrive from succeeding, given that the handler has returned err. It
// reports whether it has removed any, so that the handler needs another attempt.
func (c *handlerCall) dropKeptErrors(err error) bool {
	end := c.endingWith(err)
	causes := end.causesOf(err, agent.AttemptsBeforeRedrive(c.attempt))
	if len(causes) == 0 {
		return false
	}
	saveErr := c.saveSteps(func() error {
		saved := c.steps.saved
		for _, e := range causes {
			saved.List = slices.DeleteFunc(saved.List, func(step *store.Step) bool { return step == e.step })
		}
		if end.isOwn {
			saved.OwnFailure = end.record(c.attempt.Number, true)
		}
		return nil
	})
	return saveErr == nil
}

// saveOwnFailure saves where the handler has failed, if err is an error of its own. If saving fails, the first redrive
// ends in the same way, and saves it.
func (c *handlerCall) saveOwnFailure(err error) {
	end := c.endingWith(err)
	if !end.isOwn || end.hasEarlierError() && end.earlier.GetSteps() == end.steps && !end.hasNewNumbers() {
		return
	}
	repeating := end.earlier.GetRepeating() && end.hasEarlierError()
	_ = c.saveSteps(func() error {
		c.steps.saved.OwnFailure = end.record(c.attempt.Number, repeating)
		return nil
	})
}

// countFinished returns how many steps and sleeps are saved without an error. The caller holds s.mu.
func (s *stepState) countFinished() (n int32) {
	for _, step := range s.saved.GetList() {
		if step.Error == nil {
			n++
		}
	}
	return n
}

// noteBegun counts a step or sleep, and forgets a failure that the handler has got past. The caller holds s.mu.
func (s *stepState) noteBegun(name string) {
	s.begun[name] = nil
	if earlier := s.saved.OwnFailure; len(s.begun) > int(earlier.GetSteps()) && !earlier.GetRepeating() {
		s.saved.OwnFailure = nil
	}
}

// noteUnstored notes the error of a step that the next attempt repeats in any case.
func (s *stepState) noteUnstored(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun[name] = err
}
