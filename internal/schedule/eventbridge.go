package schedule

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Amazon EventBridge writes cron(0 10 * * ? *), rate(5 minutes) and at(2026-11-20T13:00:00). Its
// expressions have six fields, from the minute to the year. They count the days of the week from 1
// = Sunday, and steps of years from 1970. It skips a time that does not exist, and runs one that comes
// twice only once.

var eventBridgeRate = regexp.MustCompile(`(?i)^[1-9][0-9]* +(minute|hour|day)s?$`)

// readEventBridge reads a schedule in the form of Amazon EventBridge, such as rate(5 minutes). ok
// is false if the text is not one.
func readEventBridge(s *Spec, src *source, text string) (ok bool, err error) {
	if argument, ok := cutCall(text, "cron"); ok {
		return true, readEventBridgeCron(s, src, argument)
	}
	if argument, ok := cutCall(text, "at"); ok {
		return true, readEventBridgeTime(s, src, argument)
	}
	argument, ok := cutCall(text, "rate")
	if !ok {
		return false, nil
	}
	s.Kind = KindEvery
	if err := readDuration(&s.Period, argument); err != nil {
		return true, &Error{"rate(…)", fmt.Sprintf("%.40q is not a rate", argument), "write rate(5 minutes), or @every 5m", noPos, ""}
	}
	if !eventBridgeRate.MatchString(argument) {
		src.refuse("rate(…)", "Amazon EventBridge accepts only whole minutes, hours and days", fmt.Sprintf("write %q", "@every "+briefDuration(s.Period)))
	}
	return true, nil
}

// readEventBridgeCron reads what stands in cron(…).
func readEventBridgeCron(s *Spec, src *source, argument string) error {
	expr, wrong := fromEventBridge(argument)
	if wrong != "" {
		return &Error{"cron(…)", wrong, "Amazon EventBridge writes it as cron(0 10 * * ? *)", noPos, ""}
	}
	s.Expr = expr
	fields := strings.Fields(argument)
	if (fields[monthday-minute] == "?") == (fields[weekday-minute] == "?") {
		src.refuse("cron(…)", "Amazon EventBridge needs a ? in exactly one of the two day fields", s.hintWithoutScheduler())
	}
	for i, list := range fields {
		f := minute + field(i)
		for item := range strings.SplitSeq(list, ",") {
			base, _, _ := strings.Cut(item, "/")
			wrongDay := f == weekday && (strings.Contains(base, "0") || (strings.Contains(item, "#") && item != list))
			if wrongDay || startsWithLetter(item, 'H') || (item == "?" && f != monthday && f != weekday) {
				src.refuse(f.spec().name, fmt.Sprintf("Amazon EventBridge does not accept %.40q", list), "its days of the week are 1-7 or SUN-SAT, with one # at most, and it has no H")
			}
		}
	}
	if src.refusal == nil {
		src.clock = clockRules{GapSkip, RepeatFirst}
	}
	return nil
}

// readEventBridgeTime reads what stands in at(…). Of a time that comes twice it takes the first.
func readEventBridgeTime(s *Spec, src *source, argument string) error {
	const layout = "2006-01-02T15:04:05"
	wall, err := time.Parse(layout, argument)
	if err != nil {
		return &Error{"at(…)", fmt.Sprintf("%.40q is not a time", argument), "write at(2026-11-20T13:00:00), or @at 2026-11-20T13:00:00Z", noPos, ""}
	}
	zone, err := loadZone(s.Zone)
	if err != nil {
		return err
	}
	if s.Zone == "" {
		return &Error{"at(…)", "names no time zone", fmt.Sprintf("write \"@at %sZ\" for UTC, or CRON_TZ=Europe/Berlin in front", argument), noPos, ""}
	}
	at := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), 0, zone)
	_, offsetBefore := at.Add(-24 * time.Hour).Zone()
	if first := time.Unix(wall.Unix()-int64(offsetBefore), 0).In(zone); first.Format(layout) == wall.Format(layout) {
		at = first
	}
	if !inSupportedRange(at) {
		return &Error{"at(…)", argument + " is out of range", "choose a time from " + timeRange, noPos, ""}
	}
	if at.Format(layout) != wall.Format(layout) {
		src.refuse("at(…)", fmt.Sprintf("the clock of %s skips %s, and so does Amazon EventBridge", s.Zone, argument), "choose a time that exists")
	}
	if problem := civil.Misspelled(s.Zone); problem != nil {
		src.refuse("zone", problem.Reason, problem.Hint)
	}
	s.Kind = KindAt
	s.Anchor = at
	s.Zone = ""
	return nil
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
	fields[4] = weekdaysFromOne(fields[4])
	if fields[4] == "?" {
		fields[4] = "*"
	}
	if step := stepOf(fields[5]); step > 0 && civil.FirstYear%step != 0 { // here * counts from the year 0
		fields[5] = fmt.Sprintf("%d/%d", civil.FirstYear, step)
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
