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
		e.Field, e.Reason, e.Hint = "expression", "is an interval of "+dialect, s.offer(nearest)
		return
	}
	if isCrontabLine(expr) {
		e.Field, e.Reason, e.Hint = "expression", "is a line of a crontab, with a command", "import it with jobfile.ParseCrontab, or write only the schedule"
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
		return
	}
	e.Hint = s.offer(better)
	if better == withoutBlanksAtCommas(expr) && better != plainExpr(expr) {
		e.Field, e.Reason, e.Pos = "expression", "has a blank next to a comma", strings.Index(expr, ",")
	}
}

// offer returns the hint to write another expression. It includes the time zone and the options,
// so that a copy of it loses nothing.
func (s Spec) offer(expr string) string {
	s.Expr, s.Seed = expr, "" // Put sets the seed
	if whole := s.String(); isDue(whole) {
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
		plainExpr, withoutBlanksAtOperators, withBlanksAtStars, repairFields, minuteFirst, fromLastWorkday,
		asInterval, asCycle, repairDate, fromPhrase, fromForeignMacro, zoneFirst,
	} {
		if repaired := guess(joined); repaired != "" && repaired != plainExpr(expr) && isDue(repaired) {
			return repaired
		}
	}
	return ""
}

// isDue reports whether a text is a schedule that is due at some time.
func isDue(text string) bool {
	specs, err := parseUnion(text)
	if err != nil {
		return false
	}
	for _, s := range specs {
		if s.Kind == KindCron {
			x, err := readExpression(s.Expr, hasher(s.Seed))
			if err != nil {
				return false
			}
			w, err := compileWall(s, &x)
			if err != nil || w.next(0) == civil.Forever {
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

// repairFields repairs each field by itself, and adds a day of the week that is missing.
func repairFields(expr string) string {
	fields := strings.Fields(expr)
	if len(fields) == 4 {
		fields = append(fields, "*")
	}
	first := second
	switch n := len(fields); {
	case n < 5 || n > 7:
		return ""
	case n == 5 || n == 6 && fourDigits(fields[5]):
		first = minute
	}
	if slices.Contains(strings.Split(fields[hour-first], ","), "24") && strings.Trim(strings.Join(fields[monthday-first:], ""), "*?") != "" {
		return "" // hour 24 of a Friday is hour 0 of another day
	}
	for i, list := range fields {
		items := strings.Split(list, ",")
		kept := items[:0]
		for _, item := range items {
			if item != "" {
				kept = append(kept, repairPart(first+field(i), item))
			}
		}
		fields[i] = strings.Join(kept, ",")
	}
	return strings.Join(fields, " ")
}

// repairPart writes one part of a field in the syntax of this package, if it is known what other
// schedulers, or people, mean by it.
func repairPart(f field, part string) string {
	part = strings.NewReplacer("..", "-", `\`, "/").Replace(part)
	if low, high, random := strings.Cut(part, "~"); random { // of OpenBSD and cronie
		return strings.TrimSuffix("H("+low+"-"+high+")", "(-)")
	}
	base, step, stepped := strings.Cut(part, "/")
	switch {
	case base == "" && stepped: // "/5"
		base = "*"
	case len(base) > 1 && base[0] == '*' && digit(base[1]): // "*5"
		base, step, stepped = "*", base[1:], true
	}
	switch f {
	case weekday:
		if day, week, nth := strings.Cut(base, "#"); nth {
			if strings.EqualFold(week, "L") || strings.EqualFold(week, "last") || week == "-1" {
				return repairValue(f, day) + "L"
			}
			return repairValue(f, day) + "#" + week
		}
		if hasLetter(base, 'L') && len(base) > 1 { // L5 of croniter
			return repairValue(f, base[1:]) + "L"
		}
	case monthday:
		if strings.EqualFold(base, "WL") {
			return "LW"
		}
		if n, ok := number(strings.TrimPrefix(base, "-")); ok && base[0] == '-' && n > 0 {
			return strings.TrimSuffix("L-"+strconv.Itoa(n-1), "-0")
		}
		if strings.EqualFold(base, "last") {
			return "L"
		}
	}
	if low, high, ranged := strings.Cut(base, "-"); ranged {
		if high = repairValue(f, high); f == hour && high == "24" || f <= minute && high == "60" {
			high = strconv.Itoa(f.spec().max)
		}
		base = repairValue(f, low) + "-" + high
	} else if base = repairValue(f, base); f == hour && base == "24" || f <= minute && base == "60" {
		base = "0"
	}
	if stepped {
		base += "/" + step
	}
	return base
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

// fromLastWorkday turns LW-2, two working days before the last one, into business-day=-3.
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

// asInterval turns a text that is a duration, or a step that does not fit into its
// field, into @every.
func asInterval(expr string) string {
	interval, every := strings.CutPrefix(strings.ToLower(expr), "every ")
	if !every {
		interval = expr // the case matters in PT5M and 5M
	}
	if calendar := fromMonths(interval); calendar != "" {
		return calendar
	}
	var d time.Duration
	if readDuration(&d, interval) == nil && d >= MinPeriod || every && readDuration(&d, "1 "+interval) == nil {
		return "@every " + briefDuration(d)
	}
	fields := strings.Fields(expr)
	if len(fields) == 6 {
		if seconds := stepOf(fields[0]); seconds > 60 && strings.Trim(strings.Join(fields[1:], ""), "*?") == "" {
			return "@every " + briefDuration(time.Duration(seconds)*time.Second)
		}
		if fields[0] != "0" {
			return ""
		}
		fields = fields[1:]
	}
	if len(fields) != 5 || strings.Trim(strings.Join(fields[2:], ""), "*?") != "" {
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

// repairDate replaces a day that the month does not have by its last one.
func repairDate(expr string) string {
	fields := strings.Fields(expr)
	i := len(fields) - 3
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
		return (macro || strings.EqualFold(tokens[0].text, "@reboot")) && command(tokens[1].text)
	}
	if len(tokens) < 6 {
		return false
	}
	_, err := readExpression(text[:tokens[5].pos], hasher(""))
	return err == nil && command(tokens[5].text)
}

// command reports whether a word is the path or the name of a program, or a user, rather than a
// sixth field.
func command(word string) bool {
	if strings.IndexByte("/.~$", word[0]) >= 0 {
		return true
	}
	if _, zone := cutZone(word); zone || shortName(weekday, word) != "" {
		return false
	}
	name := strings.TrimLeft(word, "abcdefghijklmnopqrstuvwxyz_")
	return len(word)-len(name) >= 3
}
