package overdue

import "time"

const (
	// clockGrace is how long no job becomes overdue after the wall clock has been set forward: jobs
	// that this made due get the chance to run first. The planner notices such a step within a
	// second.
	clockGrace = time.Minute
	// jumpMin is the difference to the elapsed time which shows that the wall clock was set.
	jumpMin = time.Second
)

// wallClock notices that the wall clock was set, or that the machine has slept: then the
// wall clock has moved by more than the elapsed time.
type wallClock struct {
	now           func() time.Time
	lastWallNanos int64     // what it showed at the last look
	lastMonotonic time.Time // when that was, in elapsed time
	graceEnds     time.Time
	jumpedBack    bool // it was set back
}

// isSteady reports false for clockGrace after the wall clock has jumped ahead, so that jobs can run before
// they count as overdue. It detects a jump by comparing how far the wall clock and the monotonic clock
// have moved since the last call. A jump back is only noted in c.jumpedBack.
func (c *wallClock) isSteady() bool {
	monotonic := time.Now()
	wallNanos := c.now().UnixNano()
	mayBeginGrace := monotonic.Sub(c.graceEnds) >= clockGrace // or a clock that keeps jumping would silence all alerts
	switch jump := time.Duration(wallNanos-c.lastWallNanos) - monotonic.Sub(c.lastMonotonic); {
	case c.lastMonotonic.IsZero(): // no earlier reading to compare with
	case jump >= jumpMin && mayBeginGrace:
		c.graceEnds = monotonic.Add(clockGrace)
	case jump <= -jumpMin:
		c.jumpedBack = true
	}
	c.lastWallNanos = wallNanos
	c.lastMonotonic = monotonic
	return !monotonic.Before(c.graceEnds)
}

// wentBack reports, once, whether the clock was set back.
func (c *wallClock) wentBack() bool {
	back := c.jumpedBack
	c.jumpedBack = false
	return back
}

// untilSteady returns how long it takes until isSteady is true.
func (c *wallClock) untilSteady() time.Duration { return time.Until(c.graceEnds) }
