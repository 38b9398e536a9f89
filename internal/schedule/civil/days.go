package civil

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Days is a set of civil days: weekdays, days of every year, and ranges of
// dates.
type Days struct {
	weekdays uint8      // bit 0 = Sunday
	yearly   [13]uint32 // by month, bit d = day d
	ranges   []dayRange // in order, apart from each other
}

// dayRange is a range of days since 1970, both ends included.
type dayRange struct{ from, to int64 }

// MaxDays is the number of items that a list of days may have.
const MaxDays = 1000

// ParseDays reads a list of days: items separated by commas, each one of
//
//	2026-12-24, 2026-12-24..2027-01-02   a date, a range of dates
//	12-25, 12-24..01-02                  the same in every year
//	SAT, FRI..SUN                        days of the week
func ParseDays(text string) (*Days, *Problem) {
	set := &Days{}
	items := strings.Split(text, ",")
	if len(items) > MaxDays {
		return nil, &Problem{fmt.Sprintf("has %d items", len(items)), fmt.Sprintf("list at most %d, and write neighbours as ranges", MaxDays)}
	}
	for _, item := range items {
		if wrong := set.add(NormalDay(item)); wrong != "" {
			return nil, &Problem{fmt.Sprintf("%.40q %s", item, wrong), "write 2026-12-24, 2026-12-24..2027-01-02, 12-25, 12-24..01-02, SAT or FRI..SUN"}
		}
	}
	set.merge()
	return set, nil
}

// NormalDay returns an item in normal form.
func NormalDay(item string) string { return strings.ToUpper(strings.Join(strings.Fields(item), "")) }

// add adds one item to the set of days: a date, a day of the year, a day of the week, or a range of
// them. It returns what is wrong with the item, "" if nothing is.
func (s *Days) add(item string) string {
	low, high, ranged := strings.Cut(item, "..")
	if !ranged {
		high = low
	}
	switch {
	case len(low) == len("2006-01-02") && len(high) == len(low):
		return s.addDates(low, high)
	case len(low) == len("01-02") && len(high) == len(low):
		return s.addYearly(low, high)
	case len(low) == len("MON") && len(high) == len(low) && !strings.ContainsAny(item, "0123456789"):
		return s.addWeekdays(low, high)
	}
	return "is not a day"
}

// addDates adds a range of dates; it returns what is wrong with it.
func (s *Days) addDates(low, high string) string {
	from, err := time.Parse(time.DateOnly, low)
	if err != nil {
		return "is not a date"
	}
	to, err := time.Parse(time.DateOnly, high)
	if err != nil {
		return "is not a date"
	}
	if from.Year() < FirstYear || to.Year() > LastYear {
		return fmt.Sprintf("lies outside %d to %d", FirstYear, LastYear)
	}
	if to.Before(from) {
		return "runs backwards"
	}
	s.ranges = append(s.ranges, dayRange{from.Unix() / DaySeconds, to.Unix() / DaySeconds})
	return ""
}

// addYearly adds a range of days in every year; it returns what is wrong with it.
func (s *Days) addYearly(low, high string) string {
	const leapYear = "2000-"
	from, err := time.Parse(time.DateOnly, leapYear+low)
	if err != nil {
		return "is not a day of a year"
	}
	to, err := time.Parse(time.DateOnly, leapYear+high)
	if err != nil {
		return "is not a day of a year"
	}
	for d := from; ; d = d.AddDate(0, 0, 1) {
		if d.Year() > from.Year() { // wrap around within the leap year, so that 29 February is not missed
			d = d.AddDate(-1, 0, 0)
		}
		s.yearly[d.Month()] |= 1 << d.Day()
		if d.Equal(to) {
			return ""
		}
	}
}

// addWeekdays adds a range of days of the week; it returns what is wrong with it.
func (s *Days) addWeekdays(low, high string) string {
	names := WeekdayNames()
	from := slices.Index(names, low)
	to := slices.Index(names, high)
	if from < 0 || to < 0 {
		return "is not a day of the week"
	}
	for d := from; ; d = (d + 1) % 7 {
		s.weekdays |= 1 << d
		if d == to {
			return ""
		}
	}
}

// merge puts the ranges in order and joins those that touch.
func (s *Days) merge() {
	slices.SortFunc(s.ranges, func(a, b dayRange) int { return int(a.from - b.from) })
	var merged []dayRange
	for _, r := range s.ranges {
		if n := len(merged) - 1; n >= 0 && r.from <= merged[n].to+1 {
			merged[n].to = max(merged[n].to, r.to)
		} else {
			merged = append(merged, r)
		}
	}
	s.ranges = merged
}

// Has reports whether day is in the set. The nil set is empty.
func (s *Days) Has(day int64) bool {
	if s == nil {
		return false
	}
	if s.weekdays>>WeekdayOf(day)&1 != 0 {
		return true
	}
	if s.yearly != [13]uint32{} {
		if _, m, d := Date(day); s.yearly[m]>>d&1 != 0 {
			return true
		}
	}
	return s.rangeEnd(day) >= day
}

// rangeEnd returns the last day of the set's date range that contains day. It returns day-1 if no
// range contains it.
func (s *Days) rangeEnd(day int64) int64 {
	i, found := slices.BinarySearchFunc(s.ranges, day, func(r dayRange, day int64) int { return int(r.from - day) })
	if !found {
		i--
	}
	if i >= 0 && day <= s.ranges[i].to {
		return s.ranges[i].to
	}
	return day - 1
}

// NextFree returns the first day at or after day that is not in the set, or one
// beyond the horizon.
func (s *Days) NextFree(day int64) int64 {
	for s.Has(day) && day <= LastDay {
		day = max(day, s.rangeEnd(day)) + 1
	}
	return day
}

// LongestRun returns the first day and the length of the longest run of consecutive days in the
// set. It stops at the first run longer than limit. Weekdays and yearly days repeat, so it scans
// one cycle of them, and then the days that lead up to each range of dates.
func (s *Days) LongestRun(limit int64) (from, length int64) {
	scan := func(day, to int64) {
		for ; day <= to && length <= limit; day++ {
			end := s.runEnd(day, limit)
			if end-day > length {
				from = day
				length = end - day
			}
			day = max(day, end)
		}
	}
	cycle := int64(14) // two weeks include a run across the end of a week
	if s.yearly != [13]uint32{} {
		cycle = 28*366 + 366 // 28 years contain every kind of year; one more covers runs across New Year
	}
	scan(0, cycle)
	for _, r := range s.ranges {
		scan(max(0, r.from-limit-1), r.from)
	}
	return from, length
}

// runEnd returns the end of the run of days in the set that begins at day, at most
// a little more than limit later; day itself if it is not in the set.
func (s *Days) runEnd(day, limit int64) int64 {
	for first := day; s.Has(day) && day-first <= limit; {
		day = max(day, s.rangeEnd(day)) + 1
	}
	return day
}

// AddDefaultWeekend adds Saturday and Sunday to the set, unless it names days of the week itself.
func (s *Days) AddDefaultWeekend() {
	if s.weekdays == 0 {
		s.weekdays = 1<<0 | 1<<6
	}
}

// HasWeekdays reports whether the set names days of the week, such as SAT.
func (s *Days) HasWeekdays() bool { return s.weekdays != 0 }
