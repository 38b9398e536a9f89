package schedule

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// cron computes the due times of a cron expression in a time zone. It converts the local times
// at which the rule is due to Unix times.
type cron struct {
	localTimes     *localTimes
	zone           *time.Location
	catchUpSkipped bool   // a due time in a gap is due right after it
	repeat         Repeat // RepeatFirst, RepeatBoth or RepeatLast
}

// next returns the first due Unix second at or after t, or a value beyond civil.LastSecond. It
// searches in local time, one period (a span in which the zone keeps its UTC offset) after the
// other.
func (c *cron) next(t int64) int64 {
	for t <= civil.LastSecond {
		c.localTimes.searchSteps.increment()
		period, change := civil.PeriodAndChange(c.zone, t)
		localFrom, dueNow := c.searchStart(period, change, t)
		if dueNow {
			return t
		}
		localMatch := c.localTimes.next(localFrom)
		if localMatch < c.matchLimit(period, localMatch) {
			return localMatch - period.Offset
		}
		if period.End-t > civil.Margin {
			// Skip ahead to shortly before the match. Margin exceeds every change of offset,
			// so no later change puts the clock back to before localFrom.
			t = max(period.End, localMatch-civil.Margin)
		} else {
			t = period.End
		}
	}
	return civil.Forever
}

// searchStart converts the Unix second t to the local time (Unix seconds plus UTC offset) at which the search
// for a due time begins. period has the zone's offset at t, and change led to that offset. dueNow reports that
// t itself is due, because daylight saving time has just skipped a due time.
func (c *cron) searchStart(period civil.Period, change civil.Change, t int64) (local int64, dueNow bool) {
	local = t + period.Offset
	jump := period.Offset - change.OldOffset
	putForward := 0 < jump && jump <= civil.MaxShift
	putBack := -civil.MaxShift <= jump && jump < 0
	jumpedFrom := change.At + change.OldOffset // in local time
	switch {
	case putForward && c.catchUpSkipped && t == change.At:
		// After a jump from 02:00 to 03:00, a job for 02:30 is due at 03:00.
		return local, c.localTimes.next(jumpedFrom) < local
	case putBack && c.repeat == RepeatFirst:
		// After a jump from 03:00 to 02:00, begin at 03:00, so that 02:30 is not due twice.
		return max(local, jumpedFrom), false
	}
	return local, false
}

// matchLimit returns the local time before which match must lie to be due in period, a span with one
// UTC offset. That is usually the period's end. But if the clock then goes back from 03:00 to
// 02:00, it is 02:00 for RepeatLast, so that only the second 02:30 is due.
func (c *cron) matchLimit(period civil.Period, match int64) int64 {
	localEnd := period.End + period.Offset
	if c.repeat != RepeatLast || match >= localEnd {
		return localEnd
	}
	changeAt, nextOffset := civil.ChangeAfter(c.zone, period, match-period.Offset)
	if putBackBy := period.Offset - nextOffset; 0 < putBackBy && putBackBy <= civil.MaxShift {
		return min(localEnd, changeAt+nextOffset)
	}
	return localEnd
}
