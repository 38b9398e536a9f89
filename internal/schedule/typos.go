package schedule

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// exampleDate is the first date in hints that need one.
const exampleDate = "2027-01-01"

// Each function of this file guesses what a text with one kind of mistake means. guessMeant checks
// the guess.

var (
	blanksAtOperator = regexp.MustCompile(` ?([-/]) ?`)
	gluedStar        = regexp.MustCompile(`([*0-9])\*`)
	springInterval   = regexp.MustCompile(`^@Scheduled\( ?fixed(Rate|Delay)(?:String)? ?= ?"?([0-9A-Z_]+?)L?"?(?:, ?timeUnit ?= ?(?:TimeUnit\.)?([A-Z]+))? ?\)$`)
)

// withoutComment removes " # nightly" from the end.
func withoutComment(expr string) string {
	before, _, _ := strings.Cut(expr, " #")
	return before
}

// withoutBlanksAtOperators joins "1 - 5" and "* /5". It keeps a blank that probably separates two
// fields, as in "0 12 -1 * *" and "0 /5 * * *".
func withoutBlanksAtOperators(expr string) string {
	return blanksAtOperator.ReplaceAllStringFunc(expr, func(operator string) string {
		if operator == " -" || (operator == " /" && !strings.Contains(expr, "* /")) {
			return operator
		}
		return strings.TrimSpace(operator)
	})
}

// withBlanksAtStars splits "*/5****" into its five fields.
func withBlanksAtStars(expr string) string {
	for gluedStar.MatchString(expr) {
		expr = gluedStar.ReplaceAllString(expr, "$1 *")
	}
	if len(strings.Fields(expr)) != 5 {
		return ""
	}
	return expr
}

// swapHourAndMinute suggests a correction for an invalid expression that has the hour before the minute:
// "9:30 * * *" and "9 30 * * *" become "30 9 * * *". It returns "" for other expressions.
func swapHourAndMinute(expr string) string {
	fields := strings.Fields(strings.Replace(expr, ":", " ", 1))
	if len(fields) != 5 {
		return ""
	}
	// Without a colon, only a number far too large for an hour shows a swap:
	// "0 24 * * *" probably means midnight, not 00:24.
	const lowestLikelyMinute = 30
	if secondNumber, _ := number(fields[1]); secondNumber < lowestLikelyMinute && !strings.Contains(expr, ":") {
		return ""
	}
	minuteAndHour := clockTime(fields[0] + ":" + fields[1])
	if minuteAndHour == "" {
		return ""
	}
	return minuteAndHour + " " + strings.Join(fields[2:], " ")
}

// asCycle suggests a correction for a step that is too long for the day or month field. For
// example, "0 0 */45 * *" becomes "0 0 * * *; every=45 days from" and a date. It returns "" for
// other expressions.
func asCycle(expr string) string {
	fields := strings.Fields(expr)
	if len(fields) != 5 && len(fields) != 6 {
		return ""
	}
	for i, unit := range []string{"days", "months"} {
		index := len(fields) - 3 + i // the last three fields are day, month and weekday
		step, stepped := strings.CutPrefix(fields[index], "*/")
		if n, _ := number(step); stepped && n > (monthday+field(i)).span() {
			fields[index] = "*"
			return fmt.Sprintf("%s; every=%d %s from %s", strings.Join(fields, " "), n, unit, exampleDate)
		}
	}
	return ""
}

// fromForeignMacro knows @quarterly and the like.
func fromForeignMacro(expr string) string {
	return calendarWords[strings.ToLower(strings.TrimPrefix(expr, "@"))]
}

// foreignInterval recognizes an interval of Spring or systemd, and returns the nearest schedule for
// a hint: "@every 5m" for OnUnitActiveSec=300. These are not accepted, because they count from the
// start of a program or a unit.
func foreignInterval(expr string) (dialect, nearest string) {
	kind, length, _ := strings.Cut(expr, "=")
	dialect = "systemd"
	defaultUnit := "s"
	if m := springInterval.FindStringSubmatch(expr); m != nil {
		dialect = "Spring"
		defaultUnit = "ms"
		// Rate or Delay; the amount and its optional TimeUnit.
		kind = m[1]
		length = strings.ReplaceAll(m[2], "_", "") + m[3]
	}
	keyword := map[string]string{"Rate": "@every", "Delay": "@after", "OnUnitActiveSec": "@every", "OnUnitInactiveSec": "@after"}[kind]
	if strings.Trim(length, "0123456789") == "" {
		length += defaultUnit
	}
	d, err := ParseDuration(length)
	if keyword == "" || err != nil || d < MinPeriod {
		return "", ""
	}
	return dialect, keyword + " " + briefDuration(d)
}

// asASCII replaces the characters that word processors and web pages put into a schedule.
func asASCII(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Zs, r):
			return ' '
		case unicode.Is(unicode.Pd, r) || r == '−':
			return '-'
		case r == '∗':
			return '*'
		case '！' <= r && r <= '～': // the full-width forms of East Asian keyboards
			return r - '！' + '!'
		case unicode.In(r, unicode.Cf, unicode.Pi, unicode.Pf) || r == '„': // invisible, or a quote
			return -1
		}
		return r
	}, text)
}

// timeHint says what to write in place of a time that is not in the form of RFC 3339.
func timeHint(text string) string {
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return "write it as " + t.Format(time.RFC3339) + " if it is in UTC, or with an offset such as +01:00 in place of the Z"
		}
	}
	return "write it as 2026-11-23T06:00:00Z"
}

// fromPhrase turns a few words, such as "every Monday at 5pm", into an expression. It returns ""
// unless it knows each word and there is exactly one time of day.
func fromPhrase(text string) string {
	var clock, lastFiller string
	var days []string
	for word := range strings.FieldsSeq(strings.ToLower(strings.ReplaceAll(text, ",", " "))) {
		switch strings.TrimSuffix(strings.TrimPrefix(word, "@"), "s") {
		case "every", "each", "at", "on", "and", "day", "daily":
			lastFiller = word
			continue
		case "weekday":
			days = append(days, "MON-FRI")
			continue
		case "weekend":
			days = append(days, "SAT", "SUN")
			continue
		}
		if name := shortName(weekday, strings.TrimSuffix(word, "s")); name != "" {
			days = append(days, name)
			continue
		}
		at := clockTime(word)
		if _, isBareNumber := number(word); at == "" || clock != "" || (isBareNumber && lastFiller != "at") { // "at 5" is a time, "every 5" is not
			return ""
		}
		clock = at
	}
	if clock == "" {
		return ""
	}
	if len(days) == 0 {
		days = []string{"*"}
	}
	return clock + " * * " + strings.Join(days, ",")
}

// cyclePhrase is a number of days or weeks, perhaps with further words: "every other Tuesday at 9".
var cyclePhrase = regexp.MustCompile(`^(?:every )?(?:(other|second|\d+)(?:nd|rd|th)? )?(day|week|fortnight|[a-z]+day)s?\b(.*)$`)

// fromCyclePhrase turns "every 2 weeks" into a schedule that counts on the calendar. An interval of
// 336 hours would begin on a Thursday, as 1970 did, and drift by an hour with daylight saving. It
// returns "" for other texts.
func fromCyclePhrase(text string) string {
	m := cyclePhrase.FindStringSubmatch(strings.NewReplacer("fortnightly", "fortnight", "biweekly", "fortnight").Replace(strings.ToLower(text)))
	if m == nil {
		return ""
	}
	cycle := Cycle{N: 1, Unit: Week, First: exampleStart.Format(time.DateOnly)}
	rest := m[3]
	if m[1] != "" {
		cycle.N, _ = number(m[1])
		if !digit(m[1][0]) {
			cycle.N = 2
		}
	}
	switch m[2] {
	case "day":
		cycle.Unit = Day
	case "fortnight":
		cycle.N *= 2
	case "week":
	default:
		if m[1] != "" && m[1] != "other" { // "every 2nd Tuesday" may be one in each month
			return ""
		}
		rest = m[2] + rest
	}
	expr := cmp.Or(fromPhrase(rest), fromPhrase(rest+" at midnight"))
	if expr == "" || cycle.N == 0 {
		return ""
	}
	if cycle.Unit == Week && strings.HasSuffix(expr, "*") {
		expr = strings.TrimSuffix(expr, "*") + "MON"
	}
	if cycle.N == 1 {
		return expr
	}
	return expr + "; every=" + cycle.String()
}

// clockTime returns minute and hour of a time such as 17:00, 5pm or noon.
func clockTime(word string) string {
	switch word {
	case "noon":
		return "0 12"
	case "midnight":
		return "0 0"
	}
	for _, layout := range []string{"15:04", "3:04pm", "3pm", "15"} {
		if at, err := time.Parse(layout, word); err == nil {
			return fmt.Sprintf("%d %d", at.Minute(), at.Hour())
		}
	}
	return ""
}

// zoneFirst turns "0 9 * * * Europe/Berlin" into "CRON_TZ=Europe/Berlin 0 9 * * *". It returns ""
// unless a known zone follows at least five fields or a macro.
func zoneFirst(text string) string {
	fields := strings.Fields(text)
	last := len(fields) - 1
	afterMacro := last == 1 && fields[0][0] == '@' // "@daily UTC"
	if last < 5 && !afterMacro {
		return ""
	}
	if zone := fields[last]; zone != "UTC" && (!strings.Contains(zone, "/") || zone[0] == '*') {
		return ""
	}
	if _, err := time.LoadLocation(fields[last]); err != nil {
		return ""
	}
	return "CRON_TZ=" + fields[last] + " " + strings.Join(fields[:last], " ")
}
