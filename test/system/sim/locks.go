package sim

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos"
)

// locks acquires, holds and releases one of two distributed locks until the simulation ends. It
// chooses at random between Lock, which waits, and TryLock.
func (c *caller) locks() {
	for c.waitBetweenCalls() {
		p := c.pickProc()
		if p == nil {
			return
		}
		name := fmt.Sprintf("lock/%d", c.rand.IntN(2))
		wait := c.rand.IntN(2) == 0
		op := "trylock"
		if wait {
			op = "lock"
		}
		var acquired *chronos.Lock
		logged := c.callOn(p, op, name, "", func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
			acquire := s.TryLock
			if wait {
				acquire = s.Lock
			}
			lock, err := acquire(ctx, name)
			// The returned function runs only after a success. checkLocks reads the token from version.
			return func() { acquired = lock; logged.version = lock.FencingToken() }, err
		})
		if logged.acked() {
			c.hold(p, logged, acquired)
		}
	}
}

// hold keeps a distributed lock for a random time, or until it is lost, and then unlocks it.
// Unlocking a lost lock must return an error.
func (c *caller) hold(p *proc, logged *call, lock *chronos.Lock) {
	held := &holding{name: lock.Name(), node: p.String(), proc: p, token: lock.FencingToken(), ctx: lock.Context(), call: logged}
	c.w.log.noteLock(held)
	select {
	case <-lock.Context().Done():
	case <-p.dead:
		return
	case <-c.w.after(randomDuration(c.rand, 0, 2*c.w.profile.Pause)):
	}
	c.w.log.releasing(held)
	unlock := c.callOn(p, "unlock", held.name, fmt.Sprint(held.token), func(ctx context.Context, _ *chronos.Scheduler, logged *call) (func(), error) {
		logged.expect = held.token
		return nil, lock.Unlock(ctx)
	})
	if unlock.acked() && errors.Is(context.Cause(lock.Context()), chronos.ErrFenced) {
		c.w.log.violation("lock", held.name, now(), "unlock of a lost lock was answered without an error: token %d", held.token)
	}
}
