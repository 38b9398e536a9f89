package testhook

import (
	"sync/atomic"
	"time"
)

// Clock is the wall clock of a scheduler whose test sets it forward and back, as an
// operator or NTP does. Timers and elapsed time do not notice. A new Clock is right, and a nil
// one is the clock of the machine.
type Clock struct {
	ahead atomic.Int64
}

// Set has the clock run ahead of the right time from now on; a negative duration has it
// lag behind.
func (c *Clock) Set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

// Now returns what the clock shows.
func (c *Clock) Now() time.Time {
	if c == nil {
		return time.Now()
	}
	return time.Now().Round(0).Add(c.Ahead())
}

// Ahead returns by how much the clock differs from time.Now.
func (c *Clock) Ahead() time.Duration {
	if c == nil {
		return 0
	}
	return time.Duration(c.ahead.Load())
}
