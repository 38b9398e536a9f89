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

// DaysInMonth resolves m, such as "the last Friday", for one month. It returns a mask with only
// bit d set for day d, or 0 if the month has no such day. With orLast,
// "the workday nearest to the 31st" uses the last day of a shorter month.
func (m MonthDay) DaysInMonth(weekdayOfFirst, monthLength int, orLast bool) uint32 {
	day := 0
	if m.Kind == NearestWorkday && orLast {
		m.N = min(m.N, monthLength)
	}
	switch m.Kind {
	case FromEnd:
		day = monthLength - m.N
	case NearestWorkday:
		day = workdayNear(m.N, weekdayOfFirst, monthLength)
	case WorkdayFromEnd:
		day = workdayNear(monthLength-m.N, weekdayOfFirst, monthLength)
	case LastWeekday:
		day = weekdayInMonth(m.N, 5, weekdayOfFirst)
		if day > monthLength {
			day -= 7
		}
	case NthWeekday:
		day = weekdayInMonth(m.N, m.Week, weekdayOfFirst)
	}
	if day < 1 || day > monthLength {
		return 0
	}
	return 1 << day
}

// weekdayInMonth returns the day of the week-th given weekday of a month, which
// may be one that the month does not have.
func weekdayInMonth(weekday, week, first int) int {
	return 1 + (weekday-first+7)%7 + 7*(week-1)
}

// workdayNear implements cron's W, as in 15W: it moves a day of the month from Saturday to Friday,
// and from Sunday to Monday, but never into another month. weekdayOfFirst is the weekday of the
// 1st (0 is Sunday). It returns 0 if day is not in the month.
func workdayNear(day, weekdayOfFirst, monthLength int) int {
	if day < 1 || day > monthLength {
		return 0
	}
	switch (weekdayOfFirst + day - 1) % 7 {
	case 6: // Saturday
		if day == 1 {
			return 3 // Friday is in the previous month, so take Monday the 3rd
		}
		return day - 1
	case 0: // Sunday
		if day == monthLength {
			return day - 2 // Monday is in the next month, so take Friday
		}
		return day + 1
	}
	return day
}
