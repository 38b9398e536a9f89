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
		from, gap := c.searchStart(p, t)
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

// searchStart returns the wall-clock second from which to search for due times at or after t. That is
// what the clock shows at t, except in the second pass of a repeated hour, which RepeatFirst skips.
// gap reports that t itself is due, because the clock has just jumped over a due time.
func (c *cron) searchStart(p civil.Period, t int64) (from int64, gap bool) {
	from = t + p.Offset
	start, oldOffset := civil.ChangeBefore(c.zone, p, t)
	switch shift := p.Offset - oldOffset; {
	case 0 < shift && shift <= civil.MaxShift && c.fill && t == start: // put forward, as from 02:00 to 03:00
		return from, c.wall.next(start+oldOffset) < from
	case -civil.MaxShift <= shift && shift < 0 && c.repeat == RepeatFirst: // put back
		return max(from, start+oldOffset), false
	}
	return from, false
}

// passEnd returns the wall-clock second before which a match counts in period p: usually the end of
// p. If the clock then goes back from 03:00 to 02:00, it is 02:00 for RepeatLast, so that 02:30 is
// due only in the next period.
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
