package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// improveHint replaces the hint of an error by what the author of the expression probably meant.
func (e *Error) improveHint(s Spec) {
	expr := s.Expr
	if dialect, nearest := foreignInterval(plainExpr(expr)); dialect != "" {
		e.Field = "expression"
		e.Reason = "is an interval of " + dialect
		e.Hint = s.hintToWrite(nearest)
		return
	}
	if isCrontabLine(expr) {
		e.Field = "expression"
		e.Reason = "is a line of a crontab, with a command"
		e.Hint = "import it with jobfile.ParseCrontab, or write only the schedule"
		return
	}
	if fields := strings.Fields(expr); eventBridgeFields(fields) {
		if bridge := (*Error)(nil); errors.As(eventBridgeError(s), &bridge) {
			*e = *bridge
		}
		return
	}
	better := guessMeant(expr)
	if better == "" {
		if looksLikeCalendarEvent(expr) {
			*e = *calendarEventError()
		}
		return
	}
	e.Hint = s.hintToWrite(better)
	if better == withoutBlanksAtCommas(expr) && better != plainExpr(expr) {
		e.Field = "expression"
		e.Reason = "has a blank next to a comma"
		e.Pos = strings.Index(expr, ",")
	}
}

// hintToWrite returns the error hint `write "..."` for the corrected expression expr. If the result is
// valid, the hint includes the zone and options of s, so that the user can paste it.
func (s Spec) hintToWrite(expr string) string {
	s.Expr = expr
	s.Seed = "" // the seed usually comes from the job's ID, not from the user
	if whole := s.String(); isEverDue(whole) {
		expr = whole
	}
	return fmt.Sprintf("write %q", expr)
}

// guessMeant returns the schedule that the author of an invalid expression probably had in mind, ""
// if there is no good guess. The returned schedule is due at some time.
func guessMeant(expr string) string {
	if len(expr) > MaxExpr {
		return ""
	}
	joined := withoutBlanksAtCommas(withoutComment(expr))
	for _, guess := range []func(string) string{
		plainExpr, withoutBlanksAtOperators, withBlanksAtStars, repairFields, swapHourAndMinute, fromLastWorkday,
		fromCyclePhrase, asInterval, asCycle, repairDate, fromPhrase, fromForeignMacro, zoneFirst,
	} {
		if repaired := guess(joined); repaired != "" && repaired != plainExpr(expr) && isEverDue(repaired) {
			return repaired
		}
	}
	return ""
}

// isEverDue reports whether text parses as a schedule, and each cron expression in it matches at
// least once. Error hints use it to avoid suggesting a schedule such as 30 February.
func isEverDue(text string) bool {
	specs, sources, err := parseUnion(text)
	if err != nil || slices.ContainsFunc(sources, func(src source) bool { return src.refusal != nil }) {
		return false
	}
	for _, s := range specs {
		if s.Kind == KindCron {
			expr, err := readExpression(s.Expr, hasher(s.Seed))
			if err != nil {
				return false
			}
			times, err := compileLocalTimes(s, &expr)
			if err != nil || times.next(0) == civil.Forever {
				return false
			}
		}
	}
	return true
}

// withoutBlanksAtCommas joins "0, 30" to "0,30", unless too few fields are left then.
func withoutBlanksAtCommas(expr string) string {
	expr = plainExpr(expr)
	joined := strings.ReplaceAll(strings.ReplaceAll(expr, ", ", ","), " ,", ",")
	if len(strings.Fields(joined)) < 5 {
		return expr
	}
	return joined
}

// repairFields suggests a correction for an invalid cron expression. It repairs each item of each
// field, drops empty items, and adds * if the day of the week is missing. It returns "" if it has
// no safe guess.
func repairFields(expr string) string {
	fields := strings.Fields(expr)
	if len(fields) == 4 {
		fields = append(fields, "*")
	}
	firstField := second
	switch n := len(fields); {
	case n < 5 || n > 7:
		return ""
	case n == 5 || (n == 6 && fourDigits(fields[5])):
		firstField = minute // there is no seconds field; a sixth field is the year
	}
	if slices.Contains(strings.Split(fields[hour-firstField], ","), "24") && !allWildcards(fields[monthday-firstField:]) {
		return "" // hour 24 of a Friday is hour 0 of another day
	}
	for i, list := range fields {
		items := strings.Split(list, ",")
		kept := items[:0]
		for _, item := range items {
			if item != "" {
				kept = append(kept, repairPart(firstField+field(i), item))
			}
		}
		fields[i] = strings.Join(kept, ",")
	}
	return strings.Join(fields, " ")
}

// repairPart guesses what one item of a field's list means, and writes it in valid syntax for an
// error's hint. For example, "Monday..Friday" becomes "MON-FRI".
func repairPart(f field, part string) string {
	part = strings.NewReplacer("..", "-", `\`, "/").Replace(part)
	if low, high, random := strings.Cut(part, "~"); random { // a random value in OpenBSD and cronie
		return strings.TrimSuffix("H("+low+"-"+high+")", "(-)") // "0~30" is "H(0-30)", and "~" is "H"
	}
	base, step, stepped := strings.Cut(part, "/")
	switch {
	case base == "" && stepped: // "/5" means "*/5"
		base = "*"
	case len(base) > 1 && base[0] == '*' && digit(base[1]): // so does "*5"
		stepped = true
		step = base[1:]
		base = "*"
	}
	if day, ok := repairNthWeekday(base); ok && f == weekday {
		return day
	}
	if day, ok := repairLastDay(base); ok && f == monthday {
		return day
	}
	if stepped {
		return repairRange(f, base) + "/" + step
	}
	return repairRange(f, base)
}

// repairNthWeekday rewrites the n-th or last weekday of a month: "Friday#2" becomes "FRI#2", and
// "FRI#last" becomes "FRIL". It returns false for other texts.
func repairNthWeekday(text string) (string, bool) {
	if day, week, nth := strings.Cut(text, "#"); nth {
		if strings.EqualFold(week, "L") || strings.EqualFold(week, "last") || week == "-1" {
			return repairValue(weekday, day) + "L", true
		}
		return repairValue(weekday, day) + "#" + week, true
	}
	if startsWithLetter(text, 'L') && len(text) > 1 { // croniter writes L5 for 5L
		return repairValue(weekday, text[1:]) + "L", true
	}
	return "", false
}

// repairLastDay rewrites a day that counts from the end of the month: "last" and "-1" become "L".
// It returns false for other texts.
func repairLastDay(text string) (string, bool) {
	digits, negative := strings.CutPrefix(text, "-")
	switch n, _ := number(digits); {
	case negative && n > 0:
		return nthLastDay(n), true
	case strings.EqualFold(text, "last"):
		return "L", true
	case strings.EqualFold(text, "WL"):
		return "LW", true
	}
	return "", false
}

// nthLastDay writes the n-th day from the end of the month: 1 is "L", and 3 is "L-2".
func nthLastDay(n int) string { return strings.TrimSuffix("L-"+strconv.Itoa(n-1), "-0") }

// repairRange repairs a value or both ends of a range. Clocks have no hour 24 and no minute or
// second 60, so the hour "24" becomes "0", and "9-24" becomes "9-23".
func repairRange(f field, text string) string {
	onePastMax := func(v string) bool { return f <= hour && v == strconv.Itoa(f.spec().max+1) }
	low, high, ranged := strings.Cut(text, "-")
	low = repairValue(f, low)
	high = repairValue(f, high)
	switch {
	case ranged && onePastMax(high):
		return low + "-" + strconv.Itoa(f.spec().max)
	case ranged:
		return low + "-" + high
	case onePastMax(low):
		return "0"
	}
	return low
}

// repairValue shortens names that are written out, and turns 9am into 9 and 1st into 1.
func repairValue(f field, text string) string {
	lower := strings.ToLower(text)
	for i, name := range f.spec().names {
		if len(text) > 3 && strings.HasPrefix(strings.ToLower(longName(f, i))+"s", lower) {
			return name
		}
	}
	for _, suffix := range []string{"am", "pm", "st", "nd", "rd", "th"} {
		digits, cut := strings.CutSuffix(lower, suffix)
		n, ok := number(digits)
		switch {
		case !cut || !ok:
		case f == hour && suffix == "am" && n <= 12:
			return strconv.Itoa(n % 12)
		case f == hour && suffix == "pm" && n <= 12:
			return strconv.Itoa(n%12 + 12)
		case f == monthday:
			return digits
		}
	}
	return text
}

// fromLastWorkday suggests a replacement for the unsupported item LW-n, n working days before the
// month's last one. "0 9 LW-2 * *" becomes "0 9 * * *; business-day=-3", since -1 is the last. It
// returns "" for other expressions.
func fromLastWorkday(expr string) string {
	fields := strings.Fields(expr)
	for i, text := range fields {
		rest, ok := strings.CutPrefix(strings.ToUpper(text), "LW-")
		if n, isNumber := number(rest); ok && isNumber {
			fields[i] = "*"
			return fmt.Sprintf("%s; business-day=-%d", strings.Join(fields, " "), n+1)
		}
	}
	return ""
}

// asInterval turns a text that means an interval, such as "every 5 minutes" or "3 months", into a
// schedule. It returns "" for other texts.
func asInterval(expr string) string {
	interval, every := strings.CutPrefix(strings.ToLower(expr), "every ")
	if !every {
		interval = expr // the case matters in PT5M and 5M
	}
	if calendar := fromMonths(interval); calendar != "" {
		return calendar
	}
	var d time.Duration
	if readDuration(&d, interval) == nil && d >= MinPeriod {
		return "@every " + briefDuration(d)
	}
	if every && readDuration(&d, "1 "+interval) == nil { // "every hour"
		return "@every " + briefDuration(d)
	}
	return stepAsInterval(expr)
}

// stepAsInterval turns a step that is too long for its field into an interval: "*/90 * * * *"
// becomes "@every 1h30m". It returns "" for other expressions.
func stepAsInterval(expr string) string {
	fields := strings.Fields(expr)
	if len(fields) == 6 { // the first field is the second
		if seconds := stepOf(fields[0]); seconds > 60 && allWildcards(fields[1:]) {
			return "@every " + briefDuration(time.Duration(seconds)*time.Second)
		}
		if fields[0] != "0" {
			return ""
		}
		fields = fields[1:]
	}
	if len(fields) != 5 || !allWildcards(fields[2:]) {
		return ""
	}
	switch minutes, hours := stepOf(fields[0]), stepOf(fields[1]); {
	case minutes > 60 && fields[1] == "*":
		return "@every " + briefDuration(time.Duration(minutes)*time.Minute)
	case hours > 24 && fields[0] == "0":
		return "@every " + briefDuration(time.Duration(hours)*time.Hour)
	}
	return ""
}

// stepOf returns the 90 of */90 or 0/90, and 0 for other fields.
func stepOf(text string) int {
	base, step, _ := strings.Cut(text, "/")
	if n, ok := number(step); ok && (base == "*" || base == "0") {
		return n
	}
	return 0
}

// briefDuration writes 90m as 1h30m, not 1h30m0s.
func briefDuration(d time.Duration) string {
	text := writeDuration(d)
	if d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// repairDate replaces day 29, 30 or 31 of a given month by L, its last day: "0 0 30 2 *" becomes "0
// 0 L 2 *". It returns "" for other expressions.
func repairDate(expr string) string {
	fields := strings.Fields(expr)
	i := len(fields) - 3 // the day of the month; the month follows
	if len(fields) < 5 || len(fields) > 6 || fields[i+1] == "*" {
		return ""
	}
	if n, ok := number(fields[i]); !ok || n < 29 || n > 31 {
		return ""
	}
	fields[i] = "L"
	return strings.Join(fields, " ")
}

// isCrontabLine reports whether a text is a line of a crontab: five fields, or a word such as @daily,
// and then a command.
func isCrontabLine(text string) bool {
	tokens := words(text)
	if len(tokens) > 1 && tokens[0].text[0] == '@' {
		_, macro := macros()[strings.ToLower(tokens[0].text)]
		return (macro || strings.EqualFold(tokens[0].text, "@reboot")) && looksLikeCommand(tokens[1].text)
	}
	if len(tokens) < 6 {
		return false
	}
	_, err := readExpression(text[:tokens[5].pos], hasher(""))
	return err == nil && looksLikeCommand(tokens[5].text)
}

// looksLikeCommand guesses whether the word after a schedule begins the command of a crontab line. It does
// if it looks like a path, or begins with three lower-case letters (root, php) and is neither a
// zone nor a weekday.
func looksLikeCommand(word string) bool {
	if strings.IndexByte("/.~$", word[0]) >= 0 {
		return true
	}
	if _, zone := cutZone(word); zone || shortName(weekday, word) != "" {
		return false
	}
	name := strings.TrimLeft(word, "abcdefghijklmnopqrstuvwxyz_")
	return len(word)-len(name) >= 3
}

// allWildcards reports whether the fields have nothing but * and ?.
func allWildcards(fields []string) bool { return strings.Trim(strings.Join(fields, ""), "*?") == "" }
