// Package logonce logs a condition that lasts: once when it begins and once when it ends, however
// often it is noticed in between. It imports no other package of the module, so that all of them
// can use it.
package logonce

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Condition is something that lasts, such as a full disk or a missing leader. Call Warn (or Error,
// or Debug) each time it is found to hold, and End each time it is found not to. Its zero value
// does not hold.
//
// A condition that comes and goes logs at most one beginning and one end a minute. If it is back
// within a minute of its end, it is logged after that minute, if it still holds. The line then has
// the number of times that it began meanwhile (field "count").
type Condition struct {
	// Patience is how long it has to hold before it is logged. Default: not at all.
	Patience time.Duration

	mu     sync.Mutex
	since  time.Time // when it began; zero: it does not hold
	count  int       // how often it began since its last line
	logged bool      // that it holds was logged, at this level
	level  slog.Level
	ended  time.Time // when an end was logged last
}

// quiet is how long after a logged end no new beginning is logged.
const quiet = time.Minute

// Debug notes that the condition holds, which Chronos deals with by itself.
func (c *Condition) Debug(log *slog.Logger, message string, args ...any) {
	c.Log(log, slog.LevelDebug, message, args...)
}

// Warn notes that the condition holds, which an operator should look at.
func (c *Condition) Warn(log *slog.Logger, message string, args ...any) {
	c.Log(log, slog.LevelWarn, message, args...)
}

// Error notes that the condition holds, which a person must act on.
func (c *Condition) Error(log *slog.Logger, message string, args ...any) {
	c.Log(log, slog.LevelError, message, args...)
}

// Log notes that the condition holds. It logs the message once, not at every call. If the condition
// has begun several times since the last line, the field "count" says how often.
func (c *Condition) Log(log *slog.Logger, level slog.Level, message string, args ...any) {
	if count, ok := c.holds(level); ok {
		if count > 1 {
			args = append(slices.Clip(args), "count", count)
		}
		log.Log(context.Background(), level, message, args...)
	}
}

// holds notes that a lasting problem, such as a full disk, is present. It reports whether to log that now,
// and how often the problem has begun since its last log line. A problem is logged only once, unless its
// level rises.
func (c *Condition) holds(level slog.Level) (count int, mustLog bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.since.IsZero() {
		c.since = now
		c.count++
	}
	alreadyLogged := c.logged && level <= c.level
	tooShort := now.Sub(c.since) < c.Patience
	flapping := !c.logged && !c.ended.IsZero() && now.Sub(c.ended) < quiet // it is back soon after its end was logged
	if alreadyLogged || tooShort || flapping {
		return 0, false
	}
	count = c.count
	c.count = 0
	c.logged = true
	c.level = level
	return count, true
}

// End notes that a lasting problem, such as a full disk, is over. If its beginning was logged, End logs
// message with the problem's duration. It uses the level of the beginning, but at most Info.
func (c *Condition) End(log *slog.Logger, message string, args ...any) {
	c.mu.Lock()
	now := time.Now()
	since := c.since
	logged := c.logged
	level := min(c.level, slog.LevelInfo)
	c.since = time.Time{}
	c.logged = false
	if logged {
		c.ended = now
	}
	c.mu.Unlock()
	if logged {
		lasted := now.Sub(since).Round(time.Millisecond)
		log.Log(context.Background(), level, message, append(slices.Clip(args), "duration", lasted)...)
	}
}

// Holds reports whether the condition holds, as far as was noted.
func (c *Condition) Holds() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.since.IsZero()
}

// Forget notes that the condition does not hold, without a line: another one says so.
func (c *Condition) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Time{}
	c.logged = false
	c.count = 0
}

// Retried takes the outcome of each try of an operation. It logs message once when the tries begin
// to fail, and "recovered" once when one succeeds again.
func (c *Condition) Retried(log *slog.Logger, level slog.Level, err error, message string, args ...any) {
	if err == nil {
		c.End(log, "chronos: recovered", append(slices.Clip(args), "event", message)...)
		return
	}
	c.Log(log, level, message, append(slices.Clip(args), "error", err)...)
}
