package schedule

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// A calendar event of systemd.time(7), as OnCalendar= has it: days of the week, a date and
// a time of day, each of which may be missing, and a time zone behind them. All of
// them have to match.

// calendarWords are the events that systemd has names for.
var calendarWords = map[string]string{
	"minutely": "* * * * *", "hourly": "0 * * * *", "daily": "0 0 * * *", "weekly": "0 0 * * MON", "monthly": "0 0 1 * *",
	"quarterly": "0 0 1 1,4,7,10 *", "semiannually": "0 0 1 1,7 *", "yearly": "0 0 1 1 *", "annually": "0 0 1 1 *",
	"semi-annually": "0 0 1 1,7 *",
}

// systemdKey is the setting of a timer that has a calendar event. A text with it names systemd, which
// skips a time that does not exist, and runs one that comes twice only once.
const systemdKey = "OnCalendar="

// readSystemd reads a calendar event, such as "Mon..Fri 09:00". ok is false if the text is not one.
func readSystemd(s *Spec, src *source, text string) (ok bool, err error) {
	event, named := strings.CutPrefix(text, systemdKey)
	event, _ = withoutSurroundings(event)
	if !readCalendarEvent(s, src, event) {
		if named {
			s.Expr = event
			src.refusal = calendarEventError()
		}
		return named, nil
	}
	x, err := readExpression(s.Expr, hasher(""))
	if e := (*Error)(nil); errors.As(err, &e) {
		e.Reason = "as a calendar event of systemd, its " + e.Field + " is wrong: " + e.Reason
		e.Hint = calendarEventError().Hint
		return true, e
	}
	if !named {
		return true, nil
	}
	for f, list := range x.fields {
		for item := range strings.SplitSeq(list.text, ",") {
			if f := field(f); strings.HasPrefix(item, "*/") || (f.wraps(item) && !strings.HasSuffix(item, "-SUN")) || strings.HasPrefix(item, "SUN-") {
				src.refuseItem("systemd", f, strings.ReplaceAll(item, "-", ".."), *s)
				return true, nil
			}
		}
	}
	src.clock = clockRules{GapSkip, RepeatFirst}
	return true, nil
}

// calendarEventError is for a calendar event that has no translation.
func calendarEventError() *Error {
	return &Error{"schedule", "looks like a calendar event of systemd (OnCalendar), but is not one that Chronos reads",
		`write days, date, time and zone as in "Mon..Fri *-*-* 09:00:00 Europe/Berlin", with whole seconds, or a cron expression`, noPos, ""}
}

// calendarShape is a date or a time of day, or a range of days of the week, as systemd writes them.
var calendarShape = regexp.MustCompile(`(?i)[*0-9]:[*0-9]|(^| )[*0-9][*0-9.,/]*(-[*0-9.,/]+-|~|-[*0-9.,/]+~)|\*-|^(mon|tue|wed|thu|fri|sat|sun)[a-z]*(\.\.|[-, ])|^@\d+$`)

// looksLikeCalendarEvent reports whether a text that is no cron expression was probably written for
// systemd.
func looksLikeCalendarEvent(text string) bool {
	return len(strings.Fields(text)) < 5 && calendarShape.MatchString(text)
}

// readCalendarEvent stores the translation of an event in s, and reports whether there is one.
func readCalendarEvent(s *Spec, src *source, text string) (ok bool) {
	if strings.Count(text, " ") >= 4 && !strings.Contains(text, "  ") { // a cron expression: an event has four words at most
		return false
	}
	words := strings.Fields(text)
	if n := len(words) - 1; n > 0 && s.Zone == "" && looksLikeZone(words[n]) { // "09:00 Europe/Berlin"
		if strings.EqualFold(words[n], "UTC") {
			words[n] = "UTC"
		}
		if _, err := loadZone(words[n]); err == nil || civil.Misspelled(words[n]) != nil {
			s.Zone = words[n] // so that no second zone is read
			if readCalendarEvent(s, src, strings.Join(words[:n], " ")) {
				src.zone = zoneOfText
				return true
			}
			s.Zone = ""
		}
	}
	if expr, known := calendarWords[strings.ToLower(text)]; known {
		s.Expr = expr
		return true
	}
	event := calendarEvent{weekdays: "*", year: "*", month: "*", day: "*", hour: "0", minute: "0", second: "0"}
	if !event.read(words) {
		return false
	}
	s.Expr = event.expr()
	s.AndDays = event.day != "*" && event.weekdays != "*"
	return true
}

// calendarEvent holds the fields as a cron expression has them.
type calendarEvent struct{ weekdays, year, month, day, hour, minute, second string }

// read parses weekdays, date and time, in this order, as in "Mon *-*-01 09:00". Each is optional.
// It reports whether there was a word, and all words were understood.
func (c *calendarEvent) read(words []string) bool {
	some := len(words) > 0
	for _, read := range []func(string) bool{c.readWeekdays, c.readDate, c.readTime} {
		if len(words) > 0 && read(words[0]) {
			words = words[1:]
		}
	}
	return some && len(words) == 0
}

// readWeekdays reads a list of days of the week, such as Mon..Fri,Sun. A range may also be Mon-Fri.
func (c *calendarEvent) readWeekdays(word string) bool {
	var items []string
	for item := range strings.SplitSeq(strings.TrimSuffix(word, ","), ",") {
		low, high, ranged := strings.Cut(strings.Replace(item, "-", "..", 1), "..")
		from := shortName(weekday, low)
		to := shortName(weekday, high)
		if from == "" || (ranged && to == "") {
			return false
		}
		if ranged {
			from += "-" + to
		}
		items = append(items, from)
	}
	c.weekdays = strings.Join(items, ",")
	return true
}

// shortName returns cron's name for a month or weekday: "monday" and "Mon" both give "MON". It
// returns "" if the field has no such name.
func shortName(f field, text string) string {
	for i, name := range f.spec().names {
		if strings.EqualFold(text, name) || strings.EqualFold(text, longName(f, i)) {
			return name
		}
	}
	return ""
}

// longName writes out the i-th name of a field.
func longName(f field, i int) string {
	if f == month {
		return monthName(i + 1)
	}
	return weekdayName(i)
}

// readDate reads a date such as 2026-*-01, or *-*~02 with a day counted from the end of the month.
func (c *calendarEvent) readDate(word string) bool {
	_, behindTilde, fromEnd := strings.Cut(word, "~") // *-*~02: the day before the last one
	parts := strings.Split(strings.Replace(word, "~", "-", 1), "-")
	if len(parts) == 2 {
		parts = append([]string{"*"}, parts...)
	}
	if len(parts) != 3 || strings.Contains(word, ":") || strings.Contains(behindTilde, "-") {
		return false
	}
	year := calendarField(parts[0])
	month := calendarField(parts[1])
	day := calendarField(parts[2])
	if year == "" || month == "" || day == "" || (year != "*" && !fourDigits(year)) {
		return false
	}
	if fromEnd {
		day = daysFromEnd(day)
		if day == "" {
			return false
		}
	}
	c.year = year
	c.month = month
	c.day = day
	return true
}

// daysFromEnd translates systemd's days from the end of the month (after the ~ in "*-*~3") to
// cron, where L is the last day. "3" becomes "L-2", and "3/1", with a step, becomes "L-2,L-1,L".
// It returns "" for other forms.
func daysFromEnd(text string) string {
	first, stepText, stepped := strings.Cut(text, "/")
	n, _ := number(first)
	step := n
	if stepped {
		step, _ = number(stepText)
	}
	if step < 1 || n > 31 {
		return ""
	}
	var days []string
	for ; n > 0; n -= step {
		days = append(days, nthLastDay(n))
	}
	return strings.Join(days, ",")
}

// readTime reads a time of day, with or without seconds.
func (c *calendarEvent) readTime(word string) bool {
	parts := strings.Split(word, ":")
	if len(parts) == 2 {
		parts = append(parts, "0")
	}
	if len(parts) != 3 {
		return false
	}
	hour := calendarField(parts[0])
	minute := calendarField(parts[1])
	second := calendarField(parts[2])
	if hour == "" || minute == "" || second == "" {
		return false
	}
	c.hour = hour
	c.minute = minute
	c.second = second
	return true
}

// calendarField translates a field from the syntax of systemd to that of cron: "01..05,10/2"
// becomes "1-5,10/2". It returns "" if the text is not valid.
func calendarField(text string) string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		base, step, stepped := strings.Cut(item, "/")
		low, high, ranged := strings.Cut(base, "..")
		out := plainNumber(low)
		high = plainNumber(high)
		step = plainNumber(step)
		if base == "*" {
			out = "*"
		}
		if out == "" || (ranged && high == "") || (stepped && step == "") {
			return ""
		}
		if ranged {
			out += "-" + high
		}
		if stepped {
			out += "/" + step
		}
		items = append(items, out)
	}
	return strings.Join(items, ",")
}

// plainNumber writes a number without leading zeros. It returns "" if the text is not a number.
func plainNumber(text string) string {
	n, ok := number(text)
	if !ok {
		return ""
	}
	return strconv.Itoa(n)
}

// expr returns the event as a cron expression.
func (c *calendarEvent) expr() string {
	fields := []string{c.minute, c.hour, c.day, c.month, c.weekdays}
	if c.second != "0" || c.year != "*" {
		fields = append([]string{c.second}, fields...)
	}
	if c.year != "*" {
		fields = append(fields, c.year)
	}
	return strings.Join(fields, " ")
}

// looksLikeZone distinguishes Europe/Berlin and UTC from times and steps such as *:0/15.
func looksLikeZone(word string) bool {
	return !digit(word[0]) && !strings.ContainsAny(word, ":*,.")
}
