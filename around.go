package chronos

import (
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/tracing"
)

// Call describes an attempt that begins on this node, for Options.Around.
type Call struct {
	// Execution is what the handler receives, without the Payload.
	Execution Execution
	// Handler is the name of the handler; empty for a webhook.
	Handler string
	// Method and URL describe a webhook's request. The URL has no query, because that may hold a secret. In place of a
	// Webhook.SecretURL, it is the text of SecretKept.
	Method, URL string
	// Header is sent with a webhook's request; for a handler it is nil. A header that you set
	// here replaces the job's own header of that name, but not those that Chronos sets. Headers
	// that Webhook.Headers may not have are left out.
	Header http.Header
}

// Around is middleware that wraps each attempt on this node. It is called right before the handler or webhook, in the
// same goroutine, so its time counts as part of the attempt. If the attempt times out or is canceled meanwhile, the
// handler or webhook is not called.
//
// The returned context replaces the attempt's, and must be derived from it. The returned function is called once, when
// the attempt has ended on this node. It receives what is reported about the attempt, with StatusTerminated if the
// result would be refused, and with Stuck if the handler has not returned. The report waits for the function, but at
// most for Options.StuckAfter. To report failed executions, use Options.OnFailure: an execution can also fail outside
// an attempt.
//
// For a [BatchQueue], it wraps each call once. Call.Execution is then the call's first item, and the function receives
// the result of the call as a whole, which is never Final.
//
// Both return values may be nil. A panic in either function is logged and does not affect the
// attempt.
type Around func(ctx context.Context, c Call) (context.Context, func(Attempt))

// dispatchMiddleware adapts Options.Around and Options.OnFailure to the dispatcher.
func (s *Scheduler) dispatchMiddleware() (out []func(context.Context, *dispatch.Attempt, http.Header) (context.Context, func(dispatch.Result))) {
	if s.options.OnFailure != nil {
		out = append(out, func(ctx context.Context, a *dispatch.Attempt, _ http.Header) (context.Context, func(dispatch.Result)) {
			return ctx, func(res dispatch.Result) {
				for _, one := range agent.ResultsOf(a, res) {
					s.reportIfFinal(one.Attempt, one.Result)
				}
			}
		})
	}
	for _, fn := range s.options.Around {
		if fn == nil {
			continue
		}
		out = append(out, func(ctx context.Context, a *dispatch.Attempt, h http.Header) (context.Context, func(dispatch.Result)) {
			call := Call{Execution: executionOf(a, s.options.Node), Handler: a.Handler, Header: h}
			call.Execution.LastAttempt = s.agent.IsLast(a)
			if a.Webhook != nil {
				call.Method, call.URL = a.Webhook.Target()
			}
			if trace := agent.TraceOf(a); trace != nil {
				ctx = tracing.WithTrigger(ctx, tracing.Context{Parent: trace.Parent, State: trace.State})
			}
			ctx, done := fn(s.withBatchCall(ctx, a), call)
			if done == nil {
				return ctx, nil
			}
			return ctx, func(res dispatch.Result) { done(attemptOf(a, s.options.Node, res, s.agent.Judge(res))) }
		})
	}
	return out
}

// attemptOf predicts the record that the ledger will have of an attempt, from what this node
// knows.
func attemptOf(a *dispatch.Attempt, node string, res dispatch.Result, verdict agent.Verdict) Attempt {
	out := Attempt{
		Number: a.Number, Node: node, FencingToken: a.Token, Version: a.Version,
		Started: res.Started.Round(0).UTC(), Ended: res.Ended.Round(0).UTC(), Status: statusNames[agent.StatusOf(res.Outcome)],
		Error: agent.ErrorText(res), HTTPStatus: res.HTTPStatus, Stuck: res.Stuck, Stack: res.Stack, Err: comparableError(res.Err), Final: verdict.Final,
	}
	switch {
	case res.Revoked: // its result will be refused
		out.Status = StatusTerminated
	case res.Outcome == dispatch.HandedBack: // requeued, because the node stops
		out.Status = StatusCanceled
		out.Reason = ReasonShutdown
	case res.Stuck:
		out.Reason = ReasonStuck
	case verdict.TooLate != nil:
		out.Err = verdict.TooLate
		out.Error = verdict.TooLate.Error()
	case res.Snooze:
		out.Status = StatusPending
		out.Reason = ReasonPostponed
		out.Err = nil
		out.Error = ""
	}
	if verdict.Expired {
		out.Reason = ReasonExpired
	}
	return out
}

// comparableError wraps an error whose type is not comparable, so that comparing two Attempt values cannot
// panic.
func comparableError(err error) error {
	if err == nil || reflect.ValueOf(err).Comparable() {
		return err
	}
	return fmt.Errorf("%w", err)
}
