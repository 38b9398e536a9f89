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

// settled reads the clock. It reports whether the last step forward is so long ago that the jobs
// which it made due have run. If the clock steps all the time, the grace takes at most half of the
// time, so that overdue jobs are reported eventually.
func (c *wallClock) settled() bool {
	now, wall := time.Now(), c.now()
	step := time.Duration(wall.UnixNano()-c.wall) - now.Sub(c.looked)
	if !c.looked.IsZero() && step >= stepMin && now.Sub(c.graceEnds) >= clockGrace {
		c.graceEnds = now.Add(clockGrace)
	}
	c.back = c.back || !c.looked.IsZero() && step <= -stepMin
	c.wall, c.looked = wall.UnixNano(), now
	return !now.Before(c.graceEnds)
}

// wentBack reports, once, whether the clock was set back.
func (c *wallClock) wentBack() bool {
	back := c.back
	c.back = false
	return back
}

// unsettled returns how long it takes until settled is true.
func (c *wallClock) unsettled() time.Duration { return time.Until(c.graceEnds) }
