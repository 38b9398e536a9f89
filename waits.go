package chronos

import (
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/agent/steps"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file has what Await and AwaitAll share.

var awaitedNames = map[store.Awaited]Waiting{store.Awaited_AWAITED_SIGNAL: WaitingSignal, store.Awaited_AWAITED_CHILDREN: WaitingChildren}

// viewAwaits calls read with the waits of the handler's execution, which may be nil. Each attempt repeats all earlier waits, so
// it gets the record that an earlier call has read if that is enough.
func (c *handlerCall) viewAwaits(isEnough func(*store.Awaits) bool, read func(*store.Reader, *store.Awaits) error) error {
	job, exec, _ := store.SplitID(c.attempt.ID)
	return c.node.commits.View(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x.GetToken() != c.attempt.Token || x.Wait != store.Wait_WAIT_ASSIGNED { // its values may be gone
			return fmt.Errorf("%w: the attempt is recorded as ended", ErrFenced)
		}
		a := c.awaits.Load()
		if x.HasAwaits && !isEnough(a) {
			if a, err = r.Awaits(job, exec); err != nil {
				return err
			}
			c.awaits.Store(a)
		}
		return read(r, a)
	})
}

// enableWaits raises the feature level for a call that waits.
func (c *handlerCall) enableWaits(call string) error {
	log := c.node.commits
	if log.Node().Level() >= raftfsm.Level10 {
		return nil
	}
	const waitsForRoom = true // an error would use up an attempt
	err := c.persist(c.ctx, waitsForRoom, func() error { return log.RaiseLevel(c.ctx, commit.Need{Level: raftfsm.Level10, Field: call}) })
	if !errors.Is(err, ErrInvalid) && !errors.Is(err, raftfsm.ErrOldMember) {
		return err
	}
	c.node.warnOfOldMember.Do(func() {
		c.node.log.Warn("chronos: executions sleep before their waits until all members are upgraded", "job", c.attempt.Job, "error", err,
			"advice", "finish the upgrade, or remove the member")
	})
	return steps.ErrMemberTooOld
}
