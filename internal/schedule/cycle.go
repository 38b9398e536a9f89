package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Cycle lets a cron schedule be due only in every N-th day, week or month. They
// count on the calendar of the schedule's zone, beginning with the one that holds
// First, and nothing is due before First. Weeks begin on Monday, as in ISO 8601.
// The zero value lets everything through.
type Cycle struct {
	N     int
	Unit  Unit
	First string // a date: 2027-01-05
}

// Unit is what a Cycle counts.
type Unit uint8

// The units.
const (
	Day Unit = iota
	Week
	Month
)

// MaxCycle limits Cycle.N.
const MaxCycle = 10_000

func unitNames() []string { return []string{Day: "day", Week: "week", Month: "month"} }

// UnitNamed finds a unit by its name, in the singular or the plural.
func UnitNamed(name string) (Unit, bool) {
	i := slices.Index(unitNames(), strings.TrimSuffix(strings.ToLower(name), "s"))
	return Unit(max(i, 0)), i >= 0
}

// String returns a Cycle in the form that Parse reads: "2 weeks from 2027-01-05".
func (c Cycle) String() string {
	if c == (Cycle{}) {
		return ""
	}
	name := fmt.Sprintf("Unit(%d)", c.Unit)
	if int(c.Unit) < len(unitNames()) {
		name = unitNames()[c.Unit]
	}
	return plural(c.N, name) + " from " + c.First
}

// readCycle reads the value of the option every=.
func readCycle(s *Spec, v string) error {
	wrong := &Error{Reason: fmt.Sprintf("%.40q does not say how many of what, and from when", v), Hint: "write every=2 weeks from 2027-01-05 (days, weeks or months)"}
	words := strings.Fields(v)
	if len(words) != 4 || !strings.EqualFold(words[2], "from") {
		return wrong
	}
	n, isNumber := number(words[0])
	unit, known := UnitNamed(words[1])
	if !isNumber || !known {
		return wrong
	}
	s.Cycle = Cycle{N: n, Unit: unit, First: words[3]}
	return nil
}

// cycle is a compiled Cycle. The nil cycle lets every day through.
type cycle struct {
	n          int64
	unit       Unit
	firstDay   int64 // counted from 1970-01-01
	firstIndex int64 // index of the unit that holds it
}

// compileCycle compiles a condition such as "only every second week". It returns nil if there is
// none.
func compileCycle(c Cycle) (*cycle, error) {
	if c == (Cycle{}) {
		return nil, nil
	}
	if c.N < 1 || c.N > MaxCycle || c.Unit > Month {
		return nil, &Error{"every", fmt.Sprintf("%q does not count from 1 to %d days, weeks or months", c, MaxCycle), "write every=2 weeks from 2027-01-05", noPos, ""}
	}
	first, err := parseDate("every", c.First)
	if err != nil {
		return nil, err
	}
	out := &cycle{n: int64(c.N), unit: c.Unit, firstDay: first}
	out.firstIndex = out.index(first)
	return out, nil
}

// parseDate reads a date as the number of its day.
func parseDate(field, text string) (int64, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return 0, &Error{field, fmt.Sprintf("%.40q is not a date", text), "write it as 2027-01-05", noPos, ""}
	}
	if t.Year() < civil.FirstYear || t.Year() > civil.LastYear {
		return 0, &Error{field, text + " is out of range", fmt.Sprintf("choose a year from %d to %d", civil.FirstYear, civil.LastYear), noPos, ""}
	}
	return t.Unix() / civil.DaySeconds, nil
}

// next returns the first day at or after day that the cycle allows. "every=2 weeks" allows the
// days of every second week, from c.firstDay on. A nil cycle allows all days.
func (c *cycle) next(day int64) int64 {
	if c == nil {
		return day
	}
	day = max(day, c.firstDay)
	index := c.index(day)
	if unitsIntoCycle := (index - c.firstIndex) % c.n; unitsIntoCycle != 0 {
		return c.start(index + c.n - unitsIntoCycle)
	}
	return day
}

func (c *cycle) has(day int64) bool { return c.next(day) == day }

// daysToMonday is how long before 1970-01-01, a Thursday, that week began.
const daysToMonday = 3

// index returns the serial number of the day, week or month (by c.unit) that contains day. Days
// count from 1970-01-01, and weeks begin on Monday.
func (c *cycle) index(day int64) int64 {
	switch c.unit {
	case Week:
		return civil.FloorDiv(day+daysToMonday, 7)
	case Month:
		return int64(civil.MonthIndex(day))
	}
	return day
}

// start returns the first day (counted from 1970-01-01) of the day, week or month with the given
// serial number. It is the inverse of cycle.index: weeks begin on Monday, and a month's number is
// 12*year + month.
func (c *cycle) start(index int64) int64 {
	switch c.unit {
	case Week:
		return index*7 - daysToMonday
	case Month:
		return civil.DayOf(int(index-1)/12, int(index-1)%12+1, 1)
	}
	return index
}
