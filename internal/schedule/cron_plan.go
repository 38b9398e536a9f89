package schedule

import (
	"math/bits"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// The year table starts a little before the first year, because civil time may
// lie west of it.
const (
	tableYear  = 1968
	tableYears = 320
)

// cronMasks is a compiled cron expression. It finds the next civil second that matches, and knows
// nothing of zones.
type cronMasks struct {
	seconds, minutes uint64
	hours            uint32
	firstSecond      int // of a matching day
	months           uint16
	allDays          bool                 // every day of every month and year matches
	daysByLayout     [monthLayouts]uint32 // bit d: day d of a month of that layout matches
	years            [tableYears / 64]uint64
	cycle            *cycle // nil: every day, week and month counts
}

// monthLayouts is the number of kinds of month: 28 to 31 days, starting on one of
// seven weekdays.
const monthLayouts = 4 * 7

// allMonths has the bits 1 to 12.
const allMonths = 1<<13 - 2

// monthOfLayout returns the kind of month that an index of daysByLayout stands for.
func monthOfLayout(i int) (length, firstWeekday int) { return 28 + i/7, i % 7 }

// daysUpTo returns a mask with the bits 1 to last.
func daysUpTo(last int) uint32 { return 1<<(last+1) - 2 }

// next returns the first time at or after local that the cron expression matches, or
// civil.Forever. Both are in seconds since 1970-01-01 00:00 on the local clock.
func (p *cronMasks) next(local int64) int64 {
	day := civil.FloorDiv(local, civil.DaySeconds)
	found, ok := p.nextDay(day)
	if !ok {
		return civil.Forever
	}
	if found == day {
		if s, ok := p.nextTimeOfDay(int(local - day*civil.DaySeconds)); ok {
			return day*civil.DaySeconds + int64(s)
		}
		if found, ok = p.nextDay(day + 1); !ok {
			return civil.Forever
		}
	}
	return found*civil.DaySeconds + int64(p.firstSecond)
}

// nextTimeOfDay returns the first matching time at or after from, both in seconds since midnight, or
// false if none is left that day. It tries the current minute, then later minutes of this hour,
// then later hours. In a shifted mask, the number of trailing zeros is the distance to the next
// match.
func (p *cronMasks) nextTimeOfDay(from int) (int, bool) {
	h := from / 3600
	m := from / 60 % 60
	if p.hours>>h&1 != 0 {
		if p.minutes>>m&1 != 0 {
			if remaining := p.seconds >> (from % 60); remaining != 0 {
				return from + bits.TrailingZeros64(remaining), true
			}
		}
		if remaining := p.minutes >> (m + 1); remaining != 0 {
			m += 1 + bits.TrailingZeros64(remaining)
			return h*3600 + m*60 + bits.TrailingZeros64(p.seconds), true
		}
	}
	remaining := p.hours >> (h + 1)
	if remaining == 0 {
		return 0, false
	}
	h += 1 + bits.TrailingZeros32(remaining)
	return h*3600 + bits.TrailingZeros64(p.minutes)*60 + bits.TrailingZeros64(p.seconds), true
}

// nextDay returns the first day at or after day that matches both the cron date fields and the
// optional cycle, such as "every=2 weeks". It advances by each in turn until they agree. Days
// count from 1970-01-01; false means that there is none.
func (p *cronMasks) nextDay(day int64) (int64, bool) {
	for {
		found, ok := p.nextDate(p.cycle.next(day))
		if !ok || p.cycle.has(found) {
			return found, ok
		}
		day = found
	}
}

// nextDate returns the first day at or after day (counted from 1970-01-01) that the year, month
// and day fields match, or false. The fields are bit masks: after a shift, the number of trailing
// zeros is the distance to the next match.
func (p *cronMasks) nextDate(day int64) (int64, bool) {
	if p.allDays {
		return day, true
	}
	y, m, d := civil.Date(day)
	for ; y <= civil.LastYear; y, m, d = y+1, 1, 1 {
		if !p.hasYear(y) {
			continue
		}
		for monthsLeft := p.months >> m; monthsLeft != 0; monthsLeft = p.months >> m {
			if skip := bits.TrailingZeros16(monthsLeft); skip > 0 {
				m += skip
				d = 1
			}
			firstOfMonth := civil.DayOf(y, m, 1)
			layout := monthLayout(firstOfMonth, civil.MonthLength(y, m)) // months of equal length and first weekday share a mask
			if days := p.daysByLayout[layout] >> d; days != 0 {
				return firstOfMonth + int64(d+bits.TrailingZeros32(days)) - 1, true
			}
			m++
			d = 1
		}
	}
	return 0, false
}

// matchesEveryDay reports whether the day-of-month and day-of-week fields together exclude no day. It
// checks the bit mask of matching days for each possible layout of a month: 28 to 31 days long,
// and beginning on any weekday.
func (p *cronMasks) matchesEveryDay() bool {
	for layout, matchingDays := range p.daysByLayout {
		if length, _ := monthOfLayout(layout); matchingDays != daysUpTo(length) {
			return false
		}
	}
	return true
}

// hasDay reports whether day matches.
func (p *cronMasks) hasDay(day int64) bool {
	y, m, d := civil.Date(day)
	return p.hasYear(y) && p.months>>m&1 != 0 && p.daysByLayout[monthLayout(civil.DayOf(y, m, 1), civil.MonthLength(y, m))]>>d&1 != 0
}

func (p *cronMasks) hasYear(y int) bool {
	i := y - tableYear
	return i >= 0 && i < tableYears && p.years[i/64]>>(i%64)&1 != 0
}

// monthLayout returns a month's index in cronMasks.daysByLayout, given its first day and length.
func monthLayout(firstOfMonth int64, length int) int {
	return (length-28)*7 + civil.WeekdayOf(firstOfMonth)
}
