package schedule

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Recurrence rules of iCalendar are not accepted (see the package documentation). This file only
// says what to write in their place.

var (
	rruleMark  = regexp.MustCompile(`(?i)(^|[\s;:])FREQ=[A-Z]+LY\b`)
	rruleStart = regexp.MustCompile(`^DTSTART(?:;TZID=([^:]+))?[:=](\d{8}T\d{6})Z?[\s;]+`)
	rruleDay   = regexp.MustCompile(`^(-1|\+?[1-5])?(SU|MO|TU|WE|TH|FR|SA)$`)
)

// exampleStart stands in for a start that a text does not have. It is a Monday.
var exampleStart = time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)

// rruleError returns the error for a text that is a recurrence rule, and nil for other texts.
func rruleError(text string) error {
	if !strings.Contains(text, "=") || !strings.Contains(strings.ToUpper(text), "FREQ=") || !rruleMark.MatchString(text) {
		return nil
	}
	start := exampleStart
	zone := ""
	advice := ", with the day and time of its DTSTART"
	if m := rruleStart.FindStringSubmatch(text); m != nil {
		if at, err := time.Parse("20060102T150405", m[2]); err == nil {
			start = at
			zone = m[1]
			advice = ""
			text = text[len(m[0]):]
		}
	}
	hint := `write a cron expression, such as "0 9 * * MON; every=2 weeks from 2027-01-04"; COUNT is Job.MaxRuns, and UNTIL is until=`
	if s, ok := fromRRule(strings.TrimPrefix(strings.ToUpper(text), "RRULE:"), start); ok {
		if s.Kind == KindCron {
			s.Zone = zone
		}
		if isEverDue(s.String()) {
			hint = fmt.Sprintf("write %q%s", s, advice)
		}
	}
	return &Error{"schedule", "is a recurrence rule of iCalendar (RRULE), which Chronos does not read", hint, noPos, ""}
}

// fromRRule translates a rule whose first time is start. ok is false unless it knows each part.
func fromRRule(rule string, start time.Time) (s Spec, ok bool) {
	parts := map[string]string{}
	for part := range strings.SplitSeq(strings.TrimSuffix(rule, ";"), ";") {
		name, value, _ := strings.Cut(part, "=")
		parts[name] = value
	}
	take := func(name, otherwise string) string {
		defer delete(parts, name)
		return cmp.Or(parts[name], otherwise)
	}
	frequency := take("FREQ", "")
	interval, _ := number(take("INTERVAL", "1"))
	if unit, elapsed := map[string]time.Duration{"SECONDLY": time.Second, "MINUTELY": time.Minute, "HOURLY": time.Hour}[frequency]; elapsed {
		return Spec{Kind: KindEvery, Period: time.Duration(interval) * unit}, len(parts) == 0 && interval > 0 && start.Equal(exampleStart)
	}
	// What the rule takes from start, unless it names days itself.
	days := "*"
	months := "*"
	weekdays := "*"
	if parts["BYDAY"]+parts["BYMONTHDAY"] == "" {
		switch frequency {
		case "WEEKLY":
			weekdays = weekday.spec().names[start.Weekday()]
		case "YEARLY":
			days = fmt.Sprint(start.Day())
			months = fmt.Sprint(int(start.Month()))
		case "MONTHLY":
			days = fmt.Sprint(start.Day())
		}
	}
	if list := take("BYDAY", ""); list != "" {
		countsInMonth := frequency == "MONTHLY" || parts["BYMONTH"] != ""
		weekdays = fromRRuleDays(list)
		if weekdays == "" || (strings.ContainsAny(list, "12345") && !countsInMonth) {
			return s, false
		}
	}
	days = take("BYMONTHDAY", days)
	s.Expr = repairFields(strings.Join([]string{
		take("BYMINUTE", fmt.Sprint(start.Minute())), take("BYHOUR", fmt.Sprint(start.Hour())), days, take("BYMONTH", months), weekdays,
	}, " "))
	if seconds := take("BYSECOND", fmt.Sprint(start.Second())); seconds != "0" {
		s.Expr = seconds + " " + s.Expr
	}
	s.AndDays = days != "*" && weekdays != "*"
	unit, counted := map[string]Unit{"DAILY": Day, "WEEKLY": Week, "MONTHLY": Month}[frequency]
	if interval != 1 {
		s.Cycle = Cycle{interval, unit, start.Format(time.DateOnly)}
	}
	return s, take("WKST", "MO") == "MO" && len(parts) == 0 && (counted || (frequency == "YEARLY" && interval == 1))
}

// fromRRuleDays translates the value of BYDAY: "MO,-1FR" becomes "MON,FRIL". It returns "" if it
// cannot.
func fromRRuleDays(list string) string {
	items := strings.Split(list, ",")
	for i, item := range items {
		m := rruleDay.FindStringSubmatch(item)
		if m == nil {
			return ""
		}
		items[i] = weekday.spec().names[strings.Index("SU MO TU WE TH FR SA", m[2])/3]
		if m[1] == "-1" {
			items[i] += "L"
		} else if m[1] != "" {
			items[i] += "#" + strings.TrimPrefix(m[1], "+")
		}
	}
	return strings.Join(items, ",")
}
