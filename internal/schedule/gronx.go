package schedule

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/adhocore/gronx"
)

// compileMasks turns a parsed cron expression into one bit mask per field, so that the next match
// is found quickly. It fills the masks by asking the cron library gronx about each possible value.
func compileMasks(expr *expression, s Spec) (*cronMasks, error) {
	p := &cronMasks{}
	var err error
	if p.cycle, err = compileCycle(s.Cycle); err != nil {
		return nil, err
	}
	mask := func(f field, lo, hi int) (bits uint64) {
		if err == nil {
			bits, err = maskOf(expr.lists[f], f, lo, hi, f.sampleTime)
		}
		return bits
	}
	p.seconds = mask(second, 0, 59)
	p.minutes = mask(minute, 0, 59)
	p.hours = uint32(mask(hour, 0, 23))
	p.months = uint16(mask(month, 1, 12))
	for i := 0; i < len(p.years) && err == nil; i++ { // 64 years in each
		p.years[i], err = maskOf(expr.lists[year], year, 0, 63, func(v int) time.Time { return year.sampleTime(tableYear + 64*i + v) })
	}
	if err == nil {
		err = p.compileDays(expr, s)
	}
	p.firstSecond, _ = p.nextTimeOfDay(0)
	return p, err
}

// maskOf returns a mask in which bit v is set if one of the parts of the cron field f matches the
// value v, for v from lo to hi. Matching needs a whole time, which timeWithValue supplies. Parts
// that depend on the month, such as L, are ignored.
func maskOf(parts []part, f field, lo, hi int, timeWithValue func(v int) time.Time) (uint64, error) {
	var mask uint64
	for _, p := range parts {
		if p.dependsOnMonth() {
			continue
		}
		if p.text == "*" {
			mask |= math.MaxUint64 >> (63 - hi + lo) << lo
			continue
		}
		first, last := lo, hi
		if n, err := strconv.Atoi(p.text); err == nil && f != year && lo <= n && n <= hi { // a number matches no other value
			first, last = n, n
		}
		for v := first; v <= last; v++ {
			due, err := partDue(p, f, timeWithValue(v))
			if err != nil {
				return 0, err
			}
			if due {
				mask |= 1 << v
			}
		}
	}
	return mask, nil
}

// partDue asks the cron library gronx whether p, one item of the field f (such as the hours 9-17),
// matches the time at.
func partDue(p part, f field, at time.Time) (bool, error) {
	if p.text == "*" {
		return true, nil
	}
	c := gronx.SegmentChecker{}
	c.SetRef(at)
	due, err := c.CheckDue(p.text, int(f))
	if err != nil {
		return false, &Error{f.spec().name, fmt.Sprintf("%q cannot be read: %v", p.text, err), "", noPos, ""}
	}
	return due, nil
}

// compileDays computes the mask of matching days (bit d for day d) for each of the 28 layouts of a
// month: four lengths times seven first weekdays. It also sets allDays, a shortcut for expressions
// that match every date.
func (p *cronMasks) compileDays(expr *expression, s Spec) error {
	plainDays, err := maskOf(expr.lists[monthday], monthday, 1, 31, monthday.sampleTime)
	if err != nil {
		return err
	}
	plainWeekdays, err := maskOf(expr.lists[weekday], weekday, 0, 6, weekday.sampleTime)
	if err != nil {
		return err
	}
	either := !s.AndDays && !expr.startsWithWildcard[monthday] && !expr.startsWithWildcard[weekday] // in cron, two restricted day fields mean "or"
	p.allDays = true
	for layout := range p.daysByLayout {
		length, weekdayOfFirst := monthOfLayout(layout)
		wholeMonth := daysUpTo(length)
		days := uint32(plainDays) | relativeDays(expr.lists[monthday], weekdayOfFirst, length, s.Short)
		if s.Short == ShortLast && days&^wholeMonth != 0 { // a day beyond the end becomes the last one
			days |= 1 << length
		}
		weekdays := daysOnWeekdays(plainWeekdays, weekdayOfFirst) | relativeDays(expr.lists[weekday], weekdayOfFirst, length, s.Short)
		if either {
			p.daysByLayout[layout] = (days | weekdays) & wholeMonth
		} else {
			p.daysByLayout[layout] = days & weekdays & wholeMonth
		}
		p.allDays = p.allDays && p.daysByLayout[layout] == wholeMonth
	}
	for _, yearBits := range p.years {
		p.allDays = p.allDays && yearBits == 1<<64-1
	}
	p.allDays = p.allDays && p.months == allMonths
	return nil
}

// relativeDays returns the days that parts such as L or FRI#2 select in one month. Bit d stands for
// day d.
func relativeDays(parts []part, weekdayOfFirst, monthLength int, short Short) (days uint32) {
	for _, p := range parts {
		days |= p.relativeDay.DaysInMonth(weekdayOfFirst, monthLength, short == ShortLast)
	}
	return days
}

// daysOnWeekdays converts a mask of weekdays (bit 0 is Sunday) to a mask of days of the month (bit 1 is
// the 1st). In a month that begins on a Sunday, Monday becomes the days 2, 9, 16, 23 and 30.
func daysOnWeekdays(weekdays uint64, weekdayOfFirst int) uint32 {
	const eachWeek = 1 | 1<<7 | 1<<14 | 1<<21 | 1<<28
	firstWeek := (weekdays | weekdays<<7) >> weekdayOfFirst & 0x7f
	return uint32(firstWeek * eachWeek << 1)
}

// sampleTime returns some time at which the cron field f has the value v, such as 09:00 for hour
// 9. The cron library gronx can test a field only against a whole time, not against a number.
func (f field) sampleTime(v int) time.Time {
	if f == weekday {
		f = monthday
		v = 7 + v // 7 January 2001 was a Sunday
	}
	t := [fieldCount]int{year: 2001, month: 1, monthday: 1}
	t[f] = v
	return time.Date(t[year], time.Month(t[month]), t[monthday], t[hour], t[minute], t[second], 0, time.UTC)
}

// dependsOnMonth reports whether the part is a day such as L or FRI#2, which gronx is not asked about.
func (p part) dependsOnMonth() bool { return p.text == "" }
