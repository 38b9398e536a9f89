package schedule

import (
	"fmt"
	"time"

	"github.com/adhocore/gronx"
)

// compilePlan turns an expression into tables of bits, in which the next match is found quickly.
// gronx decides which values a part matches, one by one, at reference times in UTC. This package
// decides how the fields combine.
func compilePlan(x *expression, s Spec) (*plan, error) {
	p := &plan{}
	var err error
	if p.cycle, err = compileCycle(s.Cycle); err != nil {
		return nil, err
	}
	mask := func(f field, lo, hi int) (bits uint64) {
		if err == nil {
			bits, err = maskOf(x.lists[f], f, lo, hi, f.sampleTime)
		}
		return bits
	}
	p.seconds, p.minutes = mask(second, 0, 59), mask(minute, 0, 59)
	p.hours, p.months = uint32(mask(hour, 0, 23)), uint16(mask(month, 1, 12))
	for i := 0; i < len(p.years) && err == nil; i++ { // 64 years in each
		p.years[i], err = maskOf(x.lists[year], year, 0, 63, func(v int) time.Time { return year.sampleTime(tableYear + 64*i + v) })
	}
	if err == nil {
		err = p.compileDays(x, s)
	}
	p.firstSecond, _ = p.nextClock(0)
	return p, err
}

// maskOf returns as bits which of the values from lo to hi a field matches. It ignores parts that
// depend on the month, such as L.
func maskOf(parts []part, f field, lo, hi int, at func(v int) time.Time) (uint64, error) {
	var mask uint64
	for _, p := range parts {
		if p.dependsOnMonth() {
			continue
		}
		for v := lo; v <= hi; v++ {
			due, err := partDue(p, f, at(v))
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

// partDue reports whether a part matches the value that the field has at a time.
func partDue(p part, f field, at time.Time) (bool, error) {
	if p.text == "*" {
		return true, nil
	}
	c := gronx.SegmentChecker{}
	c.SetRef(at)
	due, err := c.CheckDue(p.text, int(f))
	if err != nil {
		return false, &Error{f.spec().name, fmt.Sprintf("%q cannot be read: %v", p.text, err), "", -1, ""}
	}
	return due, nil
}

// compileDays computes which days match, for each kind of month: there are 28, by length and by the
// weekday on which the month begins.
func (p *plan) compileDays(x *expression, s Spec) error {
	plainDays, err := maskOf(x.lists[monthday], monthday, 1, 31, monthday.sampleTime)
	if err != nil {
		return err
	}
	plainWeekdays, err := maskOf(x.lists[weekday], weekday, 0, 6, weekday.sampleTime)
	if err != nil {
		return err
	}
	either := !s.AndDays && !x.star[monthday] && !x.star[weekday] // in cron, two restricted day fields mean "or"
	p.allDays = true
	for i := range p.days {
		length, first := monthOfShape(i)
		all := daysUpTo(length)
		days := uint32(plainDays) | shapedDays(x.lists[monthday], first, length, s.Short)
		if s.Short == ShortLast && days&^all != 0 { // a day beyond the end becomes the last one
			days |= 1 << length
		}
		weekdays := spread(plainWeekdays, first) | shapedDays(x.lists[weekday], first, length, s.Short)
		if either {
			p.days[i] = (days | weekdays) & all
		} else {
			p.days[i] = days & weekdays & all
		}
		p.allDays = p.allDays && p.days[i] == all
	}
	for _, y := range p.years {
		p.allDays = p.allDays && y == 1<<64-1
	}
	p.allDays = p.allDays && p.months == allMonths
	return nil
}

// shapedDays returns the days of a month of the given shape that match one of
// the parts that depend on it.
func shapedDays(parts []part, first, length int, short Short) (days uint32) {
	for _, p := range parts {
		days |= p.shape.DaysInMonth(first, length, short == ShortLast)
	}
	return days
}

// spread sets the bits of the days 1 to 31 whose weekday is in mask, in a month
// that starts on the weekday first.
func spread(mask uint64, first int) uint32 {
	var days uint32
	for d := range 31 {
		days |= uint32(mask>>((first+d)%7)&1) << (d + 1)
	}
	return days
}

// sampleTime returns a time at which the field has the value v, because gronx matches only times.
func (f field) sampleTime(v int) time.Time {
	if f == weekday {
		f, v = monthday, 7+v // 7 January 2001 was a Sunday
	}
	t := [fieldCount]int{year: 2001, month: 1, monthday: 1}
	t[f] = v
	return time.Date(t[year], time.Month(t[month]), t[monthday], t[hour], t[minute], t[second], 0, time.UTC)
}

// dependsOnMonth reports whether the part is a day such as L or FRI#2, which gronx is not asked about.
func (p part) dependsOnMonth() bool { return p.text == "" }
