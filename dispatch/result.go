package dispatch

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	maxError = 4 << 10  // bytes of Result.Error
	maxStack = 8 << 10  // bytes of Result.Stack
	maxScan  = 64 << 10 // bytes of an error's text that are searched for secrets
)

// Outcome is how an attempt ended.
type Outcome uint8

// The outcomes.
const (
	Succeeded  Outcome = iota + 1
	Failed             // an error, a panic, or a response that is not a success
	TimedOut           // an error after the attempt's deadline
	Canceled           // an error after Cancel, or canceled before it started
	HandedBack         // requeued because this node could not run or finish it; does not count
)

// String returns the outcome as a word, for logs.
func (o Outcome) String() string {
	switch o {
	case Succeeded:
		return "succeeded"
	case Failed:
		return "failed"
	case TimedOut:
		return "timed out"
	case Canceled:
		return "canceled"
	case HandedBack:
		return "handed back"
	}
	return fmt.Sprintf("Outcome(%d)", uint8(o))
}

// Result describes how one attempt ended.
type Result struct {
	ID      string // of the execution
	Job     string
	Token   uint64
	Tag     any // the attempt's
	Outcome Outcome

	Permanent     bool          // a retry cannot succeed
	RetryAfter    time.Duration // when to try next, if HasRetryAfter
	HasRetryAfter bool
	Snooze        bool // postponed by RetryAfter; the attempt does not count
	PauseJob      bool // the receiver answered 410 (Gone), and PauseOnGone is set

	// Err is the error that the handler has returned. For a panic, a failed webhook or a stuck handler, its text
	// equals the field Error, and errors.Is and errors.As find the cause.
	Err        error
	Error      string // valid UTF-8, at most 4 KiB, no secrets of the webhook in it
	Stack      string // of a panic, at most 8 KiB
	HTTPStatus int    // of a webhook's answer; 0 if there was none
	Output     []byte // from SetOutput, or the body of the webhook's answer
	Truncated  bool   // Output was truncated

	Started time.Time // zero when the handler was not called
	Ended   time.Time

	Stuck      bool // the handler ignores its context and is still running
	NotStarted bool // the handler was not called
	Revoked    bool // not reported; only the functions of Config.Around receive it
}

// callResult is the immediate result of calling a handler or a webhook.
type callResult struct {
	err         error
	panicked    bool
	panicErr    error // the value of the panic, if that is an error
	stack       string
	httpStatus  int
	httpVersion int // major HTTP version of the response; 0 if there was none
	pause       bool
}

// advice is what a handler's error says about the next attempt.
type advice struct {
	text       string
	permanent  bool
	after      time.Duration
	hasAfter   bool
	snooze     bool
	isDeadline bool
}

// readError returns what a handler's error says: its text, and whether and when to try again. The
// methods of the error may be those of your program, so readError recovers from their panics.
func readError(err error) (info advice) {
	defer func() {
		if p := recover(); p != nil {
			info.text = fmt.Sprintf("an error of type %T, whose methods panic: %v", err, p)
		}
	}()
	info.text = "an error of unknown text"
	var permanent *permanentError
	info.permanent = errors.As(err, &permanent)
	if retry, ok := errors.AsType[*retryError](err); ok {
		info.after = retry.after
		info.hasAfter = true
		info.snooze = retry.err == nil && !info.permanent // a delay without an error only asks to run later
	}
	var timeout interface{ Timeout() bool }
	info.isDeadline = errors.As(err, &timeout) && timeout.Timeout()
	info.text = err.Error()
	return info
}

// newResult makes the result of an attempt from what its handler or webhook has returned. at is
// when it did.
func newResult(a *Attempt, call callResult, at time.Time) *Result {
	res := a.commonResult(at)
	res.Started = a.started
	res.HTTPStatus = call.httpStatus
	if call.err == nil {
		res.Outcome = Succeeded
		return res
	}
	errInfo := readError(call.err)
	res.Outcome = outcome(a.ctx, a.stopReason, call.panicked, errInfo.isDeadline)
	if res.Outcome == HandedBack && (errInfo.permanent || errInfo.snooze) {
		// The handler has ruled out a retry, or asked to run later (snooze). That counts even
		// while the node stops, when the attempt would otherwise be requeued.
		res.Outcome = Failed
	}
	res.Permanent = errInfo.permanent
	res.RetryAfter = errInfo.after
	res.HasRetryAfter = errInfo.hasAfter
	res.Snooze = errInfo.snooze && res.Outcome == Failed
	res.PauseJob = call.pause
	res.Error = a.errorText(addCause(a.ctx, errInfo.text, a.stopReason))
	res.Stack = capText(call.stack, maxStack)
	switch {
	case call.panicked:
		res.Err = &describedError{res.Error, call.panicErr}
	case a.Webhook != nil:
		res.Err = &describedError{res.Error, call.err}
	default:
		res.Err = call.err
	}
	return res
}

// ResultOfPart returns the result of one part of an attempt's work, which has failed with an error of its own. Call it when
// the attempt has ended with the result whole.
func (d *Dispatcher) ResultOfPart(a *Attempt, whole Result, err error) Result {
	res := newResult(a, callResult{err: err}, whole.Ended)
	res.Revoked = whole.Revoked
	if res.Outcome == Failed && !res.Permanent && isInterruption(d.period.Load().nodeCtx, err) && d.awaitDrain() {
		res.Outcome = HandedBack
	}
	return *res
}

// outcome decides how an attempt with an error has ended. If several reasons apply, the first
// of these counts: a cancellation, a panic, the timeout, the stop of the node, the handler's
// own failure.
func outcome(ctx context.Context, reason stopReason, panicked, isTimeoutError bool) Outcome {
	switch {
	case reason == stopCancel:
		return Canceled
	case panicked:
		return Failed
	case deadlineHit(ctx, isTimeoutError):
		return TimedOut
	case reason == stopDrain:
		return HandedBack
	}
	return Failed
}

// addCause adds the reason why a context ended to an error text, because "context canceled" does
// not say it.
func addCause(ctx context.Context, text string, stopped stopReason) string {
	if stopped == stopNone || ctx.Err() == nil {
		return text
	}
	cause := context.Cause(ctx)
	if cause == nil {
		return text
	}
	reason := readError(cause).text
	if reason == text || reason == context.Canceled.Error() {
		return text
	}
	return text + " (" + reason + ")"
}

// notStartedResult makes the result of an attempt whose handler is not called.
func notStartedResult(a *Attempt, o Outcome, reason error) *Result {
	res := a.commonResult(time.Now())
	res.Outcome = o
	res.NotStarted = true
	res.Err = reason
	res.Error = a.errorText(readError(reason).text)
	return res
}

// stuckResult makes the result of an attempt whose handler has not returned, although its context
// ended a while ago (grace). The error says why the context ended.
func stuckResult(a *Attempt, grace time.Duration) *Result {
	res := a.commonResult(time.Now())
	res.Started = a.started
	res.Stuck = true
	why := "it was canceled"
	const panicked, isTimeoutError = false, true // a stuck handler has timed out if its deadline has passed
	res.Outcome = outcome(a.ctx, a.stopReason, panicked, isTimeoutError)
	switch res.Outcome {
	case TimedOut:
		why = "its timeout"
	case HandedBack:
		why = "the node asked it to stop"
	}
	res.Error = a.errorText(fmt.Sprintf("stuck: still running %v after %s; "+
		"its context is done, and the %s must return then", grace, why, a.target()))
	res.Err = &describedError{res.Error, context.Cause(a.ctx)}
	return res
}

// commonResult makes a result with the fields that all results have. It also closes the output:
// later calls of SetOutput do nothing.
func (a *Attempt) commonResult(ended time.Time) *Result {
	res := &Result{ID: a.ID, Job: a.Job, Token: a.Token, Tag: a.Tag, Ended: ended}
	res.Output, res.Truncated = a.output.seal()
	return res
}

// errorText prepares a text for Result.Error: it removes secrets and limits the length.
func (a *Attempt) errorText(text string) string {
	long := len(text) > maxScan
	text = text[:min(len(text), maxScan)]
	if a.Webhook != nil {
		text = scrubURLs(a.Webhook.redactor().text(text, long))
		text = a.Webhook.pathRedactor().text(text, long)
	}
	return capText(text, maxError)
}
