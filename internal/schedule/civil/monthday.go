package civil

// MonthDay is a day, or some days, of a month that depend on how long the month
// is and on which weekday it starts. The zero value is none.
type MonthDay struct {
	Kind MonthDayKind
	N    int // see the kinds
	Week int // NthWeekday: 1 to 5
}

// MonthDayKind says how a MonthDay is found.
type MonthDayKind uint8

// The kinds, with their forms in cron expressions.
const (
	NoMonthDay     MonthDayKind = iota
	FromEnd                     // L-n: n days before the last day
	NearestWorkday              // nW: the working day nearest to day n, in the same month
	WorkdayFromEnd              // L-nW, LW: the working day nearest to L-n, in the same month
	LastWeekday                 // nL: the last weekday n
	NthWeekday                  // n#week: the week-th weekday n
)

// DaysInMonth returns the day that this stands for (such as the last Friday) in a month that starts
// on the weekday first. The result has bit d for day d. With orLast, 31W counts from the last
// day of a shorter month.
func (m MonthDay) DaysInMonth(first, length int, orLast bool) uint32 {
	day := 0
	if m.Kind == NearestWorkday && orLast {
		m.N = min(m.N, length)
	}
	switch m.Kind {
	case FromEnd:
		day = length - m.N
	case NearestWorkday:
		day = workdayNear(m.N, first, length)
	case WorkdayFromEnd:
		day = workdayNear(length-m.N, first, length)
	case LastWeekday:
		day = weekdayInMonth(m.N, 5, first)
		if day > length {
			day -= 7
		}
	case NthWeekday:
		day = weekdayInMonth(m.N, m.Week, first)
	}
	if day < 1 || day > length {
		return 0
	}
	return 1 << day
}

// weekdayInMonth returns the day of the week-th given weekday of a month, which
// may be one that the month does not have.
func weekdayInMonth(weekday, week, first int) int {
	return 1 + (weekday-first+7)%7 + 7*(week-1)
}

// workdayNear returns the day from Monday to Friday nearest to a day, 0 if the
// month has no such day.
func workdayNear(day, first, length int) int {
	if day < 1 || day > length {
		return 0
	}
	switch (first + day - 1) % 7 {
	case 6: // Saturday
		if day == 1 {
			return 3
		}
		return day - 1
	case 0: // Sunday
		if day == length {
			return day - 2
		}
		return day + 1
	}
	return day
}
