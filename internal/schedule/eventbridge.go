package schedule

import (
	"fmt"
	"strings"
	"time"
)

// Amazon EventBridge writes cron(0 10 * * ? *), rate(5 minutes) and at(2026-11-20T13:00:00). Its
// expressions have six fields, from the minute to the year. They count the days of the week from 1
// = Sunday.

// readEventBridge reads a schedule in the form of Amazon EventBridge, such as rate(5 minutes). ok
// is false if the text is not one.
func readEventBridge(s *Spec, text string) (ok bool, err error) {
	name, argument, found := strings.Cut(strings.TrimSuffix(text, ")"), "(")
	if !found || !strings.HasSuffix(text, ")") {
		return false, nil
	}
	argument = strings.TrimSpace(argument)
	switch strings.ToLower(name) {
	case "cron":
		if n := len(argument); n > 1 && strings.IndexByte("\"'", argument[0]) >= 0 && argument[n-1] == argument[0] {
			s.Expr = argument[1 : n-1] // the trigger of a Jenkinsfile
			return true, nil
		}
		expr, wrong := fromEventBridge(argument)
		if wrong != "" {
			return true, &Error{"cron(…)", wrong, "Amazon EventBridge writes it as cron(0 10 * * ? *)", noPos, ""}
		}
		s.Expr = expr
	case "rate":
		s.Kind = KindEvery
		if err := readDuration(&s.Period, argument); err != nil {
			return true, &Error{"rate(…)", fmt.Sprintf("%.40q is not a rate", argument), "write rate(5 minutes), or @every 5m", noPos, ""}
		}
	case "at":
		at, err := time.Parse("2006-01-02T15:04:05", argument)
		if err != nil {
			return true, &Error{"at(…)", fmt.Sprintf("%.40q is not a time", argument), "write at(2026-11-20T13:00:00), or @at 2026-11-20T13:00:00Z", noPos, ""}
		}
		zone, err := loadZone(s.Zone)
		if err != nil {
			return true, err
		}
		if s.Zone == "" {
			return true, &Error{"at(…)", "names no time zone", fmt.Sprintf("write \"@at %sZ\" for UTC, or CRON_TZ=Europe/Berlin in front", argument), noPos, ""}
		}
		at = time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), 0, zone)
		if !inSupportedRange(at) {
			return true, &Error{"at(…)", argument + " is out of range", "choose a time from " + timeRange, noPos, ""}
		}
		s.Kind, s.Anchor, s.Zone = KindAt, at, ""
	default:
		return false, nil
	}
	return true, nil
}

// fromEventBridge translates the six fields of an EventBridge cron expression to those of this
// package. wrong says why it cannot.
func fromEventBridge(expr string) (out, wrong string) {
	fields := strings.Fields(expr)
	if len(fields) != 6 {
		return "", "has " + plural(len(fields), "field") + ", not 6"
	}
	if fields[2] == "?" {
		fields[2] = "*"
	}
	if fields[4] = weekdaysFromOne(fields[4]); fields[4] == "?" {
		fields[4] = "*"
	}
	switch {
	case fields[5] == "*":
		fields = fields[:5]
	case !fourDigits(fields[5]): // six fields would begin with the second
		fields = append([]string{"0"}, fields...)
	}
	return strings.Join(fields, " "), ""
}

// weekdaysFromOne writes a day-of-week field of EventBridge or Quartz with names. There Sunday is
// 1, and L is Saturday.
func weekdaysFromOne(list string) string {
	if strings.EqualFold(list, "L") {
		return "SAT"
	}
	return nameWeekdays(list, '1')
}

// nameWeekdays replaces the digits in a day-of-week field by names, given the digit for Sunday: with
// '0', "1-5" becomes "MON-FRI". What follows a / or # is not a day, and stays.
func nameWeekdays(list string, sunday byte) string {
	items := strings.Split(list, ",")
	for i, item := range items {
		end := strings.IndexAny(item, "/#")
		if end < 0 {
			end = len(item)
		}
		var b strings.Builder
		for _, c := range []byte(item[:end]) {
			if sunday <= c && c <= '7' {
				b.WriteString(weekday.spec().names[(c-sunday)%7])
			} else {
				b.WriteByte(c)
			}
		}
		items[i] = b.String() + item[end:]
	}
	return strings.Join(items, ",")
}
