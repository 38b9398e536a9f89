package chronos

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/dispatch"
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
		return "", fmt.Errorf("%w: %s was removed", ErrFenced, c.erasedName())
	}
	return c.attempts()[0].ID, nil
}

func (c *handlerCall) erasedName() string {
	if c.batch != nil {
		return "an item of this call"
	}
	return "execution " + c.attempt.ID
}

// attempts returns the attempts of the executions that the handler works on. There is at least one.
func (c *handlerCall) attempts() (all []*dispatch.Attempt) {
	if c.batch != nil {
		for _, it := range c.batch.Items() {
			all = append(all, it.Attempt)
		}
	}
	if len(all) == 0 {
		all = append(all, c.attempt)
	}
	return all
}

// isErased reports whether the handler's execution is gone. An erasure ends the context, so most calls need no read.
func (c *handlerCall) isErased() bool {
	if c.batch != nil {
		return c.ctx.Err() != nil && c.batch.HasRemovedItem()
	}
	return c.ctx.Err() != nil && c.node.agent.IsRemoved(c.attempt)
}

// detachUnlessErased is called when the handler returns. A goroutine may keep its context, and must not take the work
// of retention for an erasure.
func (c *handlerCall) detachUnlessErased() {
	if !c.isErased() {
		c.detached.Store(true)
	}
}

// reachedBy returns an attempt of the handler whose execution the erasure of the group or job in q removes, nil if there is none.
func (c *handlerCall) reachedBy(q Query) *dispatch.Attempt {
	selects := func(job, group string) bool { return q.Job == job || (q.Group != "" && q.Group == group) }
	for _, at := range c.attempts() {
		if selects(at.Job, at.Group) || (c.actsOn != nil && selects(c.actsOn.Job, c.actsOn.Group)) {
			return at
		}
	}
	return nil
}

// outliveOwnErasure returns the context for an erasure of the group or job in q. A handler that erases its own
// execution ends its context before the call has returned. So the erasure goes on without that context,
// and the handler may add items afterwards.
func (s *Scheduler) outliveOwnErasure(ctx context.Context, q Query) context.Context {
	c := s.callingHandler(ctx)
	if c == nil || (c.reachedBy(q) == nil && !c.descendsFrom(q.Job, q.Group)) {
		return ctx
	}
	c.detached.Store(true)
	return context.WithoutCancel(ctx)
}
