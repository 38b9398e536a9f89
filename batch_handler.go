package chronos

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
)

// batchHandler returns the handler that calls fn with the decoded items of a call.
func batchHandler[T any](s *Scheduler, fn func(context.Context, []*Item[T]) error) Handler {
	return func(ctx context.Context, _ Execution) error {
		all := s.callingHandler(ctx).batch.Items()
		items := make([]*Item[T], 0, len(all))
		heldGroups := map[string]bool{}
		for _, it := range all {
			if heldGroups[it.Attempt.Group] {
				it.LeaveOut(nil)
				continue
			}
			payload, err := typedjson.Decode[T](it.Attempt.Payload)
			if err != nil {
				agent.NoteUndecodable(it.Attempt)
				it.LeaveOut(Permanent(fmt.Errorf("payload of %s %w", it.Attempt.Job, err)))
				// Another node may decode it, and the later items of its group must not overtake it.
				heldGroups[it.Attempt.Group] = it.Attempt.Group != "" && s.options.Cluster != nil
				continue
			}
			x := executionOf(it.Attempt, s.options.Node)
			x.LastAttempt = s.agent.IsLast(it.Attempt)
			x.Payload = it.Attempt.Payload
			items = append(items, &Item[T]{Payload: payload, Execution: x, inCall: it})
		}
		if len(items) == 0 {
			return nil
		}
		return fn(ctx, items)
	}
}

// runBatch is run for a call of many items.
func (c *handlerCall) runBatch(h Handler) error {
	err := h(context.WithValue(c.ctx, handlerCallKey{}, c), Execution{})
	if refusal := c.readErr.Load(); refusal != nil {
		return errors.Join(*refusal, err)
	}
	if err == nil {
		agent.NoteSuccess(c.ctx, c.attempt)
	}
	return err
}

// handlerFor returns the handler whose context ctx is, for a function that concerns one execution.
func handlerFor(ctx context.Context, function string) (*handlerCall, error) {
	c, ok := ctx.Value(handlerCallKey{}).(*handlerCall)
	if !ok {
		return nil, invalid("ctx", "is not the context of a handler")
	}
	return c, c.refuseInBatch(function)
}

// refuseInBatch refuses a function that concerns one execution, if the handler has many.
func (c *handlerCall) refuseInBatch(function string) error {
	if c.batch == nil {
		return nil
	}
	return invalid(function, "is not possible in a BatchQueue, whose call has many executions; use Queue or Define for this job")
}

// warnsInBatch reports whether a function that concerns one execution has no effect, and then says so in the log.
func (c *handlerCall) warnsInBatch(function string) bool {
	if c.batch != nil {
		c.node.warnOnce(c.attempt.Job, "chronos: "+function+" has no effect in a BatchQueue, whose call has many executions",
			"advice", "remove the call, or use Queue or Define for this job")
	}
	return c.batch != nil
}
