package chronos

import (
	"context"
	"fmt"
)

// This file keeps a running handler from bringing back data that was just erased, for example by triggering a job for a
// customer who has been deleted. An erasure does not wait for handlers, so they can still make such calls.
//
// Therefore a call with a handler's context adds data only while the handler's execution exists. This node checks that,
// so that the data stays out of the log. The state machine checks it again for the calls that are already under way.

// callingHandler returns the handler of this scheduler whose context ctx is, nil if there is none.
func (s *Scheduler) callingHandler(ctx context.Context) *handlerCall {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok && c.node.commits == s.commits {
		return c
	}
	return nil
}

// sender is commit.Call.Sender for the calls of a handler.
func (c *handlerCall) sender() (string, error) {
	if c.detached.Load() {
		return "", nil
	}
	if c.isErased() {
		return "", fmt.Errorf("%w: execution %s was removed", ErrFenced, c.attempt.ID)
	}
	return c.attempt.ID, nil
}

// isErased reports whether the handler's execution is gone. An erasure ends the context, so most calls need no read.
func (c *handlerCall) isErased() bool {
	return c.ctx.Err() != nil && c.node.agent.IsRemoved(c.attempt)
}

// detachUnlessErased is called when the handler returns. A goroutine may keep its context, and must not take the work
// of retention for an erasure.
func (c *handlerCall) detachUnlessErased() {
	if !c.isErased() {
		c.detached.Store(true)
	}
}

// isReachedBy reports whether the erasure of the group or job in q removes the handler's execution.
func (c *handlerCall) isReachedBy(q Query) bool {
	selects := func(job, group string) bool { return q.Job == job || (q.Group != "" && q.Group == group) }
	return selects(c.attempt.Job, c.attempt.Group) || (c.actsOn != nil && selects(c.actsOn.Job, c.actsOn.Group))
}

// outliveOwnErasure returns the context for an erasure of the group or job in q. A handler that erases its own
// execution ends its context before the call has returned. So the erasure goes on without that context,
// and the handler may add items afterwards.
func (s *Scheduler) outliveOwnErasure(ctx context.Context, q Query) context.Context {
	c := s.callingHandler(ctx)
	if c == nil || (!c.isReachedBy(q) && !c.descendsFrom(q.Job, q.Group)) {
		return ctx
	}
	c.detached.Store(true)
	return context.WithoutCancel(ctx)
}
