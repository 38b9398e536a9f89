package civil

import (
	"fmt"
	"math"
	"time"
)

// DaySeconds is the length of every civil day.
const DaySeconds = 24 * 60 * 60

// The range of times is that of int64 nanoseconds from 1970 on.
const (
	FirstYear  = 1970
	LastYear   = 2262
	LastSecond = math.MaxInt64 / int64(time.Second)
	LastDay    = LastSecond/DaySeconds + 1 // the civil day of LastSecond in zones east of UTC
)

// Forever is later than any second that counts, and small enough to calculate
// with.
const Forever = int64(1) << 60

// WeekdayOf returns 0 for Sunday to 6 for Saturday.
func WeekdayOf(day int64) int {
	const firstSunday = 3 // 1970-01-04
	return int(day - firstSunday - 7*FloorDiv(day-firstSunday, 7))
}

// WeekdayNames returns the short names of the days of the week, from Sunday on.
func WeekdayNames() []string { return []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"} }

func leap(y int) bool { return y%4 == 0 && (y%100 != 0 || y%400 == 0) }

// MonthLength returns the number of days of month m (1 to 12) in year y.
func MonthLength(y, m int) int {
	switch m {
	case 2:
		if leap(y) {
			return 29
		}
		return 28
	case 4, 6, 9, 11:
		return 30
	}
	return 31
}

// Date returns the Gregorian date of a day. It counts in years that start in
// March, so that the leap day is the last one, and in eras of 400 years
// (H. Hinnant, "chrono-compatible low-level date algorithms").
func Date(day int64) (y, m, d int) {
	const toMarch0000, eraDays = 719468, 146097
	day += toMarch0000
	era := FloorDiv(day, eraDays)
	inEra := int(day - era*eraDays)
	yearOfEra := (inEra - inEra/1460 + inEra/36524 - inEra/146096) / 365
	inYear := inEra - (365*yearOfEra + yearOfEra/4 - yearOfEra/100)
	fromMarch := (5*inYear + 2) / 153
	d = inYear - (153*fromMarch+2)/5 + 1
	y = yearOfEra + int(era)*400
	if fromMarch < 10 {
		return y, fromMarch + 3, d
	}
	return y + 1, fromMarch - 9, d
}

// DayOf returns the number of days from 1970-01-01 to a date, for years from 1 on. It counts in
// years that begin in March, so that the leap day comes last (H. Hinnant's days_from_civil).
func DayOf(y, m, d int) int64 {
	const toMarch0000 = 719468 // days from 0000-03-01 to 1970-01-01
	fromMarch := m - 3
	if m < 3 {
		y--
		fromMarch = m + 9
	}
	daysBeforeYear := 365*y + y/4 - y/100 + y/400
	daysBeforeMonth := (153*fromMarch + 2) / 5 // from March on, every five months have 153 days
	return int64(daysBeforeYear+daysBeforeMonth+d-1) - toMarch0000
}

// DayText writes a day as 2026-12-24.
func DayText(day int64) string {
	y, m, d := Date(day)
	return fmt.Sprintf("%04d-%02d-%02d", y, m, d)
}

// FloorDiv divides by a positive b and rounds down, also below zero: -1 / 7 is -1.
func FloorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

// MonthIndex numbers the months through all years, and returns that of a day: 12*year + month.
func MonthIndex(day int64) int {
	y, m, _ := Date(day)
	return 12*y + m
}
