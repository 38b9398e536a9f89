package schedule

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Roll says to which day a due time moves if its day is not a business day. The time of day stays
// the same. Following, preceding and modified following are business day conventions of ISDA, the
// others of QuantLib.
type Roll uint8

// The conventions.
const (
	RollNone              Roll = iota // it stays
	RollFollowing                     // the next business day
	RollPreceding                     // the one before
	RollModifiedFollowing             // the next one in the same month, else the one before
	RollModifiedPreceding             // the one before in the same month, else the next one
	RollNearest                       // the nearer one, the next one if both are as near
)

// RollNamed finds a convention by its name in the text form; RollNone has none.
func RollNamed(name string) (Roll, bool) {
	i := slices.Index(rollNames(), name)
	return Roll(max(i, 0)), i > 0
}

// maxClosed is how many days in a row may be no business days.
const maxClosed = 31

// calendar moves days to business days.
type calendar struct {
	roll   Roll
	closed *civil.Days // all days but the business days
}

// newCalendar returns a calendar for a list of days that are not business days.
func newCalendar(roll Roll, holidays string) (*calendar, error) {
	closed := &civil.Days{}
	if holidays != "" {
		var err error
		if closed, err = parseDays("holidays", holidays); err != nil {
			return nil, err
		}
	}
	closed.AddDefaultWeekend()
	if from, length := closed.LongestRun(maxClosed + 1); length > maxClosed {
		return nil, &Error{"holidays", "leave no business day for more than a month, from " + civil.DayText(from), "name the days that are closed; the others are business days", noPos, ""}
	}
	return &calendar{roll, closed}, nil
}

func (c *calendar) following(day int64) int64 { return c.closed.NextFree(day) }

func (c *calendar) preceding(day int64) int64 {
	for c.closed.Has(day) {
		day--
	}
	return day
}

// moveToBusinessDay returns the business day to which a due day moves, by the convention of the
// calendar. A business day stays.
func (c *calendar) moveToBusinessDay(day int64) int64 {
	if !c.closed.Has(day) {
		return day
	}
	after := c.following(day)
	before := c.preceding(day)
	switch c.roll {
	case RollFollowing:
		return after
	case RollPreceding:
		return before
	case RollModifiedFollowing:
		if civil.MonthIndex(after) == civil.MonthIndex(day) {
			return after
		}
		return before
	case RollModifiedPreceding:
		if civil.MonthIndex(before) == civil.MonthIndex(day) {
			return before
		}
		return after
	}
	if day-before < after-day {
		return before
	}
	return after
}

// earliestMovingTo returns the first day that may move to day or to a later one: no earlier
// one does.
func (c *calendar) earliestMovingTo(day int64) int64 { return c.preceding(day-1) + 1 }

// maxBusinessDay is more business days than any month has.
const maxBusinessDay = 31

// businessDay is the n-th business day of a month: from its first one on, or from
// its last one back if n is negative.
type businessDay struct {
	n      int
	closed *civil.Days
}

// compileBusinessDay reads from a Spec on which business day of the month it is due, such as the
// first or the last. It returns nil if the Spec has none.
func compileBusinessDay(s Spec, x *expression) (*businessDay, error) {
	if s.BusinessDay == 0 {
		return nil, nil
	}
	if s.BusinessDay < -maxBusinessDay || s.BusinessDay > maxBusinessDay {
		return nil, &Error{"business-day", fmt.Sprintf("%d is not between 1 and %d, or -1 and -%[2]d", s.BusinessDay, maxBusinessDay), "write 1 for the first business day of the month, and -1 for the last", noPos, ""}
	}
	if s.Roll != RollNone {
		return nil, &Error{"roll", "moves nothing: the n-th business day is one", "leave it out, or leave business-day out", noPos, ""}
	}
	for _, f := range []field{monthday, weekday} {
		if t := x.fields[f].text; t != "*" && t != "?" {
			return nil, &Error{f.spec().name, fmt.Sprintf("%q and business-day both choose the day", t), "write * for it", x.fields[f].pos, ""}
		}
	}
	calendar, err := newCalendar(RollNone, s.Holidays)
	if err != nil {
		return nil, err
	}
	return &businessDay{s.BusinessDay, calendar.closed}, nil
}

// next returns the first day at or after day that is the chosen business day of its month, such as
// the third. It looks only at the months that p matches.
func (b *businessDay) next(day int64, p *cronMasks) (int64, bool) {
	for y, m, _ := civil.Date(day); y <= civil.LastYear; {
		if p.hasYear(y) && p.months>>m&1 != 0 {
			if found, ok := b.inMonth(y, m); ok && found >= day && p.cycle.has(found) {
				return found, true
			}
		}
		m++
		if m > 12 {
			y++
			m = 1
		}
	}
	return 0, false
}

// inMonth returns the chosen business day of one month, false if the month has too few business
// days.
func (b *businessDay) inMonth(y, m int) (int64, bool) {
	day := civil.DayOf(y, m, 1)
	step := int64(1)
	left := b.n
	first := day
	last := day + int64(civil.MonthLength(y, m)) - 1
	if left < 0 {
		day = last
		step = -1
		left = -left
	}
	for ; first <= day && day <= last; day += step {
		if b.closed.Has(day) {
			continue
		}
		left--
		if left == 0 {
			return day, true
		}
	}
	return 0, false
}
