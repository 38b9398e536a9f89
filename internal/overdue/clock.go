package overdue

import "time"

const (
	// clockGrace is how long no job becomes overdue after the wall clock has been set forward: jobs
	// that this made due get the chance to run first. The planner notices such a step within a
	// second.
	clockGrace = time.Minute
	// stepMin is the difference to the elapsed time which shows that the wall clock was set.
	stepMin = time.Second
)

// wallClock notices that the wall clock was set, or that the machine has slept: then the
// wall clock has moved by more than the elapsed time.
type wallClock struct {
	now       func() time.Time
	wall      int64     // what it showed at the last look
	looked    time.Time // when that was, in elapsed time
	graceEnds time.Time
	back      bool // it was set back
}

// settled checks the wall clock for a step. It reports false for clockGrace after a step forward, so that the
// jobs which the step made due can run before they count as overdue.
func (c *wallClock) settled() bool {
	now, wall := time.Now(), c.now().UnixNano()
	mayBeginGrace := now.Sub(c.graceEnds) >= clockGrace // or a clock that keeps stepping would silence all alerts
	switch step := time.Duration(wall-c.wall) - now.Sub(c.looked); {
	case c.looked.IsZero(): // no earlier reading to compare with
	case step >= stepMin && mayBeginGrace:
		c.graceEnds = now.Add(clockGrace)
	case step <= -stepMin:
		c.back = true
	}
	c.wall, c.looked = wall, now
	return !now.Before(c.graceEnds)
}

// wentBack reports, once, whether the clock was set back.
func (c *wallClock) wentBack() bool {
	back := c.back
	c.back = false
	return back
}

// untilSettled returns how long it takes until settled is true.
func (c *wallClock) untilSettled() time.Duration { return time.Until(c.graceEnds) }
