package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

func monthName(m int) string { return time.Month(m).String() }

func weekdayName(d int) string { return time.Weekday(d % 7).String() }

// daysText describes the day-of-month and day-of-week fields in English, such as
// "on the 13th if that is Friday". In cron, either field may match, unless andDays is set or one
// of them begins with a wildcard.
func (x *expression) daysText(andDays bool) string {
	days := x.dayTexts(monthday, x.monthDays())
	weekdays := x.dayTexts(weekday, x.weekdays())
	switch {
	case len(days) == 0 && len(weekdays) == 0:
		return ""
	case len(weekdays) == 0:
		return "on " + joinWithAnd(days)
	case len(days) == 0 && x.plainDays(weekday):
		return joinWithAnd(weekdays)
	case len(days) == 0:
		return "on " + joinWithAnd(weekdays)
	case !andDays && !x.startsWithWildcard[monthday] && !x.startsWithWildcard[weekday]:
		return "on " + joinWithAnd(days) + ", and also on " + joinWithAnd(weekdays)
	}
	return "on " + joinWithAnd(days) + " if that is " + joinText(weekdays, " or ")
}

// plainDays reports whether the day field f has no item such as L, 15W or FRI#2, whose date
// differs from month to month.
func (x *expression) plainDays(f field) bool {
	for _, p := range x.lists[f] {
		if p.dependsOnMonth() {
			return false
		}
	}
	return true
}

// dayTexts completes the English description of the day field f. To plainTexts, which describe its
// plain values, it appends a phrase for each item such as L or FRI#2. It returns nil if the field
// has a bare *, which needs no description.
func (x *expression) dayTexts(f field, plainTexts []string) []string {
	texts := plainTexts
	for _, p := range x.lists[f] {
		if p.text == "*" {
			return nil
		}
		if p.dependsOnMonth() {
			texts = append(texts, monthDayText(p.relativeDay))
		}
	}
	return texts
}

// monthDays describes the plain numbers in the day-of-month field: as a list ("the 1st and 15th"),
// or by their step if the list is long and regular.
func (x *expression) monthDays() []string {
	mask, err := maskOf(x.lists[monthday], monthday, 1, 31, monthday.sampleTime)
	if err != nil || mask == 0 {
		return nil
	}
	if list := rangesOf(mask, 1, 31); len(list) <= 6 {
		return []string{"the " + listText(list, ordinal)}
	}
	pattern := patternOf(mask>>1, 31) // shifted so that the 1st is bit 0
	for step := 2; step < 8; step++ {
		if mask>>1 == steppedMask(pattern.first, step, 31) {
			return []string{fmt.Sprintf("every %s day of the month from the %s on", ordinal(step), ordinal(pattern.first+1))}
		}
	}
	return []string{"the " + listText(rangesOf(mask, 1, 31), ordinal)}
}

// weekdays names the days of the week that do not depend on the month.
func (x *expression) weekdays() []string {
	mask, err := maskOf(x.lists[weekday], weekday, 0, 6, weekday.sampleTime)
	if err != nil || mask == 0 {
		return nil
	}
	week := mask>>1 | mask&1<<6 // move Sunday from bit 0 to bit 6, so that the week begins on Monday
	if u := patternOf(week, 7); u.isRange && u.count > 2 {
		return []string{weekdayName(u.first+1) + " to " + weekdayName(u.last+1)}
	}
	var names []string
	for _, r := range rangesOf(week, 0, 6) {
		for d := r[0]; d <= r[1]; d++ {
			names = append(names, weekdayName(d+1))
		}
	}
	return names
}

// monthDayText returns a day that depends on the month in words, such as "the last Friday of the
// month".
func monthDayText(m civil.MonthDay) string {
	before := "the last day of the month"
	if m.N == 1 {
		before = "the day before " + before
	} else if m.N > 1 {
		before = "the " + ordinal(m.N) + " day before " + before
	}
	switch m.Kind {
	case civil.FromEnd:
		return before
	case civil.NearestWorkday:
		return "the day from Monday to Friday nearest to the " + ordinal(m.N)
	case civil.WorkdayFromEnd:
		if m.N == 0 {
			return "the last day from Monday to Friday of the month"
		}
		return "the day from Monday to Friday nearest to " + before
	case civil.LastWeekday:
		return "the last " + weekdayName(m.N) + " of the month"
	}
	return fmt.Sprintf("the %s %s of the month", ordinal(m.Week), weekdayName(m.N))
}

func rollText(r Roll) string {
	return map[Roll]string{
		RollFollowing: "or the next business day", RollPreceding: "or the business day before",
		RollModifiedFollowing: "or the next business day of the month, else the one before",
		RollModifiedPreceding: "or the business day before in the month, else the next one",
		RollNearest:           "or the nearest business day",
	}[r]
}

// closedText describes in English the days that are not business days, given the option holidays=.
// Saturday and Sunday are added, unless the option lists weekdays of its own.
func closedText(holidays string) string {
	if holidays == "" {
		return "Saturday and Sunday"
	}
	if set, err := parseDays("holidays", holidays); err != nil || set.HasWeekdays() {
		return daysText(holidays)
	}
	return daysText("SAT,SUN," + holidays)
}

// daysText describes a list of days: dates as they are, days of every year and
// of the week by name.
func daysText(list string) string {
	items := strings.Split(list, ",")
	for i, item := range items {
		low, high, ranged := strings.Cut(item, "..")
		items[i] = dayItemText(low)
		if ranged {
			items[i] += " to " + dayItemText(high)
		}
	}
	return joinWithAnd(items)
}

// dayItemText writes "12-25" as "25 December", and "SAT" as "Saturday". A full date stays as it is.
func dayItemText(item string) string {
	if t, err := time.Parse("2006-01-02", "2000-"+item); err == nil {
		return t.Format("2 January")
	}
	for d, name := range weekday.spec().names {
		if name == item {
			return weekdayName(d)
		}
	}
	return item
}
