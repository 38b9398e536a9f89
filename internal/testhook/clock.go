package testhook

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// Clock is the wall clock of a scheduler whose test sets it forward and back, as an
// operator or NTP does. Timers and elapsed time do not notice. Like Process, it is the
// handler of the scheduler's logger.
type Clock struct {
	slog.Handler
	ahead atomic.Int64
}

// NewClock makes a clock that is right, and logs to a handler.
func NewClock(h slog.Handler) *Clock { return &Clock{Handler: h} }

// Set has the clock run ahead of the right time from now on; a negative duration has it
// lag behind.
func (c *Clock) Set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

// Now is what the clock shows.
func (c *Clock) Now() time.Time { return time.Now().Round(0).Add(time.Duration(c.ahead.Load())) }

// ClockOf finds the clock that a logger belongs to, nil if there is none.
func ClockOf(l *slog.Logger) *Clock {
	c, _ := l.Handler().(*Clock)
	return c
}

// Ahead is by how much the wall clock that a logger's scheduler reads differs from
// time.Now: 0 outside of tests.
func Ahead(l *slog.Logger) time.Duration {
	if c := ClockOf(l); c != nil {
		return time.Duration(c.ahead.Load())
	}
	return 0
}
