package schedule

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// cron computes the due times of a cron expression in a time zone. The wall has the civil times at
// which it is due.
type cron struct {
	wall   *wall
	zone   *time.Location
	fill   bool   // a due time in a gap is due right after it
	repeat Repeat // RepeatFirst, RepeatBoth or RepeatLast
}

// next returns the first due second at or after t, or one beyond civil.LastSecond. While a zone keeps its
// offset (a period), civil time and elapsed time advance together. So next looks for the next civil
// match. If that lies beyond the period, it continues in the next one.
func (c *cron) next(t int64) int64 {
	for t <= civil.LastSecond {
		c.wall.meter.step()
		p := civil.PeriodAt(c.zone, t)
		from, gap := c.enter(p, t)
		if gap {
			return t
		}
		match := c.wall.next(from)
		if match < c.passEnd(p, match) {
			return match - p.Offset
		}
		if p.End-t > civil.Margin {
			// Nothing before match is due: no later repeat reaches back to
			// where this search began.
			t = max(p.End, match-civil.Margin)
		} else {
			t = p.End
		}
	}
	return civil.Forever
}

// enter returns the civil second at which the search in p begins for t. If the
// clock was put forward at t, over a due time, it reports that t is due.
func (c *cron) enter(p civil.Period, t int64) (from int64, gap bool) {
	from = t + p.Offset
	start, before := civil.ChangeBefore(c.zone, p, t)
	switch shift := p.Offset - before; {
	case 0 < shift && shift <= civil.MaxShift && c.fill && t == start:
		return from, c.wall.next(start+before) < from
	case -civil.MaxShift <= shift && shift < 0 && c.repeat == RepeatFirst:
		return max(from, start+before), false
	}
	return from, false
}

// passEnd returns the civil second at which p ends for a job that is due at
// match: earlier than the period's own end if what follows repeats its last
// hours and only the last pass counts.
func (c *cron) passEnd(p civil.Period, match int64) int64 {
	own := p.End + p.Offset
	if c.repeat != RepeatLast || match >= own {
		return own
	}
	end, after := civil.ChangeAfter(c.zone, p, match-p.Offset)
	if shift := p.Offset - after; 0 < shift && shift <= civil.MaxShift {
		return min(own, end+after)
	}
	return own
}
