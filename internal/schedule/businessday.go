package schedule

import "fmt"

// maxBusinessDay is more business days than any month has.
const maxBusinessDay = 31

// businessDay is the n-th business day of a month: from its first one on, or from
// its last one back if n is negative.
type businessDay struct {
	n      int
	closed *days
}

// compileBusinessDay reads from a Spec on which business day of the month it is due, such as the
// first or the last. It returns nil if the Spec has none.
func compileBusinessDay(s Spec, x *expression) (*businessDay, error) {
	if s.BusinessDay == 0 {
		return nil, nil
	}
	if s.BusinessDay < -maxBusinessDay || s.BusinessDay > maxBusinessDay {
		return nil, &Error{"business-day", fmt.Sprintf("%d is not between 1 and %d, or -1 and -%[2]d", s.BusinessDay, maxBusinessDay), "write 1 for the first business day of the month, and -1 for the last", -1, ""}
	}
	if s.Roll != RollNone {
		return nil, &Error{"roll", "moves nothing: the n-th business day is one", "leave it out, or leave business-day out", -1, ""}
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
// the third. It looks only at the months of the plan.
func (b *businessDay) next(day int64, p *plan) (int64, bool) {
	for y, m, _ := date(day); y <= lastYear; {
		if p.hasYear(y) && p.months>>m&1 != 0 {
			if found, ok := b.inMonth(y, m); ok && found >= day && p.cycle.has(found) {
				return found, true
			}
		}
		if m++; m > 12 {
			y, m = y+1, 1
		}
	}
	return 0, false
}

// inMonth returns the chosen business day of one month, false if the month has too few business
// days.
func (b *businessDay) inMonth(y, m int) (int64, bool) {
	day, step, left := dayOf(y, m, 1), int64(1), b.n
	first, last := day, day+int64(monthLength(y, m))-1
	if left < 0 {
		day, step, left = last, -1, -left
	}
	for ; first <= day && day <= last; day += step {
		if b.closed.has(day) {
			continue
		}
		if left--; left == 0 {
			return day, true
		}
	}
	return 0, false
}
