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

// plan is a compiled cron expression. It finds the next civil second that matches, and knows
// nothing of zones.
type plan struct {
	seconds, minutes uint64
	hours            uint32
	firstSecond      int // of a matching day
	months           uint16
	allDays          bool           // every day of every month and year matches
	days             [shapes]uint32 // bit d: day d of a month of that shape matches
	years            [tableYears / 64]uint64
	cycle            *cycle // nil: every day, week and month counts
}

// shapes is the number of kinds of month: 28 to 31 days, starting on one of
// seven weekdays.
const shapes = 4 * 7

// allMonths has the bits 1 to 12.
const allMonths = 1<<13 - 2

// monthOfShape returns the kind of month that an index of plan.days stands for.
func monthOfShape(i int) (length, firstWeekday int) { return 28 + i/7, i % 7 }

// daysUpTo returns a mask with the bits 1 to last.
func daysUpTo(last int) uint32 { return 1<<(last+1) - 2 }

// next returns the first second at or after c that matches. Both are civil times: what a clock on
// the wall shows, in seconds. It returns civil.Forever if there is none.
func (p *plan) next(c int64) int64 {
	day := civil.FloorDiv(c, civil.DaySeconds)
	found, ok := p.nextDay(day)
	if !ok {
		return civil.Forever
	}
	if found == day {
		if s, ok := p.nextClock(int(c - day*civil.DaySeconds)); ok {
			return day*civil.DaySeconds + int64(s)
		}
		if found, ok = p.nextDay(day + 1); !ok {
			return civil.Forever
		}
	}
	return found*civil.DaySeconds + int64(p.firstSecond)
}

// nextClock returns the first matching second of the day at or after s.
func (p *plan) nextClock(s int) (int, bool) {
	h, m := s/3600, s/60%60
	if p.hours>>h&1 != 0 {
		if p.minutes>>m&1 != 0 {
			if left := p.seconds >> (s % 60); left != 0 {
				return s + bits.TrailingZeros64(left), true
			}
		}
		if left := p.minutes >> (m + 1); left != 0 {
			m += 1 + bits.TrailingZeros64(left)
			return h*3600 + m*60 + bits.TrailingZeros64(p.seconds), true
		}
	}
	left := p.hours >> (h + 1)
	if left == 0 {
		return 0, false
	}
	h += 1 + bits.TrailingZeros32(left)
	return h*3600 + bits.TrailingZeros64(p.minutes)*60 + bits.TrailingZeros64(p.seconds), true
}

// nextDay returns the first matching day at or after day.
func (p *plan) nextDay(day int64) (int64, bool) {
	for {
		found, ok := p.nextDate(p.cycle.next(day))
		if !ok || p.cycle.has(found) {
			return found, ok
		}
		day = found
	}
}

// nextDate returns the first matching day at or after day, by year, month and day of the month. It
// ignores business days and cycles of weeks; see nextDay.
func (p *plan) nextDate(day int64) (int64, bool) {
	if p.allDays {
		return day, true
	}
	y, m, d := civil.Date(day)
	for ; y <= civil.LastYear; y, m, d = y+1, 1, 1 {
		if !p.hasYear(y) {
			continue
		}
		for left := p.months >> m; left != 0; left = p.months >> m {
			if skip := bits.TrailingZeros16(left); skip > 0 {
				m, d = m+skip, 1
			}
			first := civil.DayOf(y, m, 1)
			if days := p.days[shape(first, civil.MonthLength(y, m))] >> d; days != 0 {
				return first + int64(d+bits.TrailingZeros32(days)) - 1, true
			}
			m, d = m+1, 1
		}
	}
	return 0, false
}

// everyDay reports whether the day fields match every day of a month.
func (p *plan) everyDay() bool {
	for i, days := range p.days {
		if length, _ := monthOfShape(i); days != daysUpTo(length) {
			return false
		}
	}
	return true
}

// hasDay reports whether day matches.
func (p *plan) hasDay(day int64) bool {
	y, m, d := civil.Date(day)
	return p.hasYear(y) && p.months>>m&1 != 0 && p.days[shape(civil.DayOf(y, m, 1), civil.MonthLength(y, m))]>>d&1 != 0
}

func (p *plan) hasYear(y int) bool {
	i := y - tableYear
	return i >= 0 && i < tableYears && p.years[i/64]>>(i%64)&1 != 0
}

// shape returns the index of a month's shape, given its first day and length.
func shape(first int64, length int) int {
	return (length-28)*7 + civil.WeekdayOf(first)
}
