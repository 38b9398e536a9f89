package schedule

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// expression is a parsed cron expression: one list of parts for each field, in the order second to
// year.
type expression struct {
	fields             [fieldCount]token
	lists              [fieldCount][]part
	startsWithWildcard [fieldCount]bool // the field starts with *, ? or H/
	hasSeconds         bool             // it has a seconds field
}

// part is one element of a list: either written with numbers only, so that
// gronx reads it in one way, or days that depend on the layout of the month.
type part struct {
	text        string
	relativeDay civil.MonthDay
}

// token is a piece of the expression and where it stands.
type token struct {
	text string
	pos  int
}

// macros returns what the @ words stand for.
func macros() map[string]string {
	return map[string]string{
		"@hourly":   "0 * * * *",
		"@daily":    "0 0 * * *",
		"@midnight": "0 0 * * *",
		"@weekly":   "0 0 * * 0",
		"@monthly":  "0 0 1 * *",
		"@yearly":   "0 0 1 1 *",
		"@annually": "0 0 1 1 *",
	}
}

// fixedTimeOfDay reports whether this is a fixed-time job, as Debian's cron defines it.
func (x *expression) fixedTimeOfDay() bool {
	return !x.startsWithWildcard[minute] && !x.startsWithWildcard[hour]
}

// parseExpression reads a cron expression by the grammar in the package
// documentation. H is taken from the hash of the seed. An error offers what was
// probably meant.
func parseExpression(s Spec) (expression, error) {
	x, err := readExpression(s.Expr, hasher(s.Seed))
	if e := (*Error)(nil); errors.As(err, &e) {
		e.improveHint(s)
	}
	return x, err
}

// readExpression parses a cron expression. Its errors are plain; parseExpression adds what was
// probably meant.
func readExpression(text string, pick picker) (expression, error) {
	var x expression
	if len(text) > MaxExpr {
		return x, &Error{"expression", fmt.Sprintf("is longer than %d bytes", MaxExpr), "split the job in two, or write lists as ranges", MaxExpr, ""}
	}
	var err error
	if x.fields, x.hasSeconds, err = splitFields(text); err != nil {
		return x, err
	}
	for f := range fieldCount {
		list := x.fields[f]
		x.startsWithWildcard[f] = countsAsStar(list.text)
		if x.lists[f], err = f.parse(list, pick); err != nil {
			return x, err
		}
	}
	return x, nil
}

// hasHashItem reports whether an item of a comma-separated cron field begins with H, which stands for a
// value chosen by a hash of the job's ID.
func hasHashItem(list string) bool {
	for item := range strings.SplitSeq(list, ",") {
		if startsWithLetter(item, 'H') {
			return true
		}
	}
	return false
}

// startsWithLetter reports whether text begins with an upper-case letter or its lower-case one.
func startsWithLetter(text string, letter byte) bool { return text != "" && text[0]&^0x20 == letter }

// cutLetter cuts a letter off the end of a text, in upper or lower case. It reports whether it was
// there.
func cutLetter(text string, letter byte) (string, bool) {
	if n := len(text) - 1; n >= 0 && text[n]&^0x20 == letter {
		return text[:n], true
	}
	return text, false
}

// splitFields returns the seven fields, with those left out filled in. It reports whether the text
// has a seconds field.
func splitFields(text string) (fields [fieldCount]token, seconds bool, err error) {
	tokens := words(text)
	for _, t := range tokens {
		if _, zone := cutZone(t.text); zone {
			return fields, false, &Error{"expression", "holds a time zone", "CRON_TZ=Europe/Berlin stands in front of the expression, once", t.pos, ""}
		}
	}
	if len(tokens) > 0 && strings.HasPrefix(tokens[0].text, "@") {
		macro, err := expandMacro(tokens)
		if err != nil {
			return fields, false, err
		}
		tokens = words(macro)
	}
	firstField := second
	switch n := len(tokens); {
	case n < 5 || n > 7:
		return fields, false, &Error{"expression", "has " + plural(n, "field"),
			"write 5 (minute hour day-of-month month day-of-week), 6 or 7 fields, @daily or another macro, or @every 5m", noPos, ""}
	case n == 5 || (n == 6 && fourDigits(tokens[5].text)):
		firstField = minute // there is no seconds field; a sixth field is the year
	}
	fields[second].text = "0"
	fields[year].text = "*"
	copy(fields[firstField:], tokens)
	return fields, firstField == second, nil
}

// words splits a text at blanks.
func words(text string) []token {
	var tokens []token
	for rest, pos := trim(text, 0); rest != ""; {
		word, after := cutWord(rest)
		tokens = append(tokens, token{word, pos})
		rest, pos = trim(after, pos+len(word))
	}
	return tokens
}

// expandMacro returns the expression that an @ word stands for.
func expandMacro(tokens []token) (string, error) {
	word := tokens[0]
	if macro, ok := macros()[strings.ToLower(word.text)]; ok && len(tokens) == 1 {
		return macro, nil
	} else if ok {
		return "", &Error{"expression", fmt.Sprintf("goes on after %q", word.text), "leave the rest out", tokens[1].pos, ""}
	}
	hint := "use @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually, or @every 5m, @after 5m, @at 2026-11-23T06:00:00Z"
	switch strings.ToLower(word.text) {
	case "@every", "@after", "@at":
		hint = "it is a schedule of its own, not a cron expression"
	case "@reboot":
		hint = "set Job.RunAtStart to trigger the job when the program starts"
	}
	return "", &Error{"expression", fmt.Sprintf("%q is not a macro", word.text), hint, word.pos, ""}
}

// fourDigits reports whether text has four digits in a row. By this, gronx distinguishes a year
// from a day of the week.
func fourDigits(text string) bool {
	run := 0
	for i := range len(text) {
		if !digit(text[i]) {
			run = 0
		} else if run++; run == 4 {
			return true
		}
	}
	return false
}

// parse parses one comma-separated field of a cron expression, such as "1,10-20/5". A lone ? means
// the same as *. pick chooses the value for an H (hash) item.
func (f field) parse(list token, pick picker) ([]part, error) {
	if list.text == "?" {
		return []part{{text: "*"}}, nil
	}
	var parts []part
	pos := list.pos
	for item := range strings.SplitSeq(list.text, ",") {
		more, err := f.parsePart(token{item, pos}, pick)
		if err != nil {
			return nil, err
		}
		parts = append(parts, more...)
		pos += len(item) + 1
	}
	return parts, nil
}

// parsePart parses one item of a comma-separated cron field, such as 5, 1-10/2, L or H. pick
// chooses the value for H (hash). A range that wraps around, such as the hours 22-2, becomes two
// parts.
func (f field) parsePart(t token, pick picker) ([]part, error) {
	if t.text == "" {
		return nil, f.errorAt(t, "a part of the list is empty", "remove the extra comma")
	}
	if day, ok, err := f.parseDay(t); ok || err != nil {
		return []part{{relativeDay: day}}, err
	}
	if hint := f.unsupported(t.text); hint != "" {
		return nil, f.errorAt(t, fmt.Sprintf("%q is not supported", t.text), hint)
	}
	base, stepText, stepped := strings.Cut(t.text, "/")
	from, to, err := f.parseRange(token{base, t.pos}, stepped)
	if err != nil {
		return nil, err
	}
	step := 1
	ok := true
	if stepped {
		step, ok = number(stepText)
	}
	if !ok || step < 1 || step > f.span() {
		return nil, f.errorAt(token{stepText, t.pos + len(base) + 1}, fmt.Sprintf("step %q is not between 1 and %d", stepText, f.span()),
			"an interval that does not fit into the field is @every")
	}
	if base == "*" {
		return []part{{text: strings.TrimSuffix("*/"+strconv.Itoa(step), "/1")}}, nil
	}
	if startsWithLetter(base, 'H') {
		return f.hashValues(t, from, to, step, stepped, pick)
	}
	return f.partsFor(from, to, step), nil
}

// parseRange returns the first and last value of a cron item without its step: *, 5, 1-5, H or
// H(1-5). For H, that is the range from which a hash later picks. If a step follows (stepped), a
// single value extends to the end of the field: minute 5/10 means 5-59/10.
func (f field) parseRange(t token, stepped bool) (from, to int, err error) {
	limits := f.spec()
	if t.text == "*" {
		return limits.min, limits.max, nil
	}
	if startsWithLetter(t.text, 'H') {
		inner := t.text[1:]
		switch n := len(inner); {
		case f == year:
			return 0, 0, f.errorAt(t, "H has no meaning for years", "write the years, or * for every year")
		case n == 0 && f == monthday:
			return limits.min, 28, nil // the days that every month has
		case n == 0:
			return limits.min, f.lastDistinct(), nil
		case n < len("(1-5)") || inner[0] != '(' || inner[n-1] != ')' || !strings.Contains(inner, "-"):
			return 0, 0, f.errorAt(t, fmt.Sprintf("%q is not a hash", t.text), fmt.Sprintf("write H, H/5 or H(%d-%d)", limits.min, f.lastDistinct()))
		}
		t = token{inner[1 : len(inner)-1], t.pos + 2}
	}
	low, high, ranged := strings.Cut(t.text, "-")
	if from, err = f.parseValue(token{low, t.pos}); err != nil {
		return 0, 0, err
	}
	if !ranged {
		to = from
		if stepped {
			to = max(from, f.lastDistinct())
		}
		return from, to, nil
	}
	if to, err = f.parseValue(token{high, t.pos + len(low) + 1}); err != nil {
		return 0, 0, err
	}
	if f == weekday && from == 7 && to < 7 {
		from = 0 // 7 and 0 both mean Sunday
	}
	if f == year && from > to {
		return 0, 0, f.errorAt(t, fmt.Sprintf("the range %q runs backwards", t.text), "years do not come round again: write the earlier one first")
	}
	return from, to, nil
}

// hashValues returns the values that H stands for; pick chooses by the hash of the job's ID. In the
// minute field, H may become 37, and H/15 may become 7-59/15.
func (f field) hashValues(t token, from, to, step int, stepped bool, pick picker) ([]part, error) {
	if f == weekday && to == 7 {
		if from == 0 {
			to = 6 // 0-7 has Sunday twice
		} else {
			// 7 is Sunday, as 0 is.
			from %= 7
			to = 0
		}
	}
	size := to - from + 1
	if from > to { // the range wraps around, as the hours 22-2 do
		size += f.span()
	}
	choices := size
	if stepped {
		choices = step // the hash picks only where the steps begin
	}
	if choices > size {
		return nil, f.errorAt(t, fmt.Sprintf("step %d is longer than the range of %d", step, size), "choose a shorter step, or leave it out")
	}
	first := f.spec().min + (from-f.spec().min+pick(f, choices))%f.span()
	if !stepped {
		to = first
	}
	return f.partsFor(first, to, step), nil
}

// partsFor writes a range with a step in the syntax of gronx. A range that wraps around becomes two
// parts: the hours 20-4/3 are 20-23/3 and 2-4/3.
func (f field) partsFor(from, to, step int) []part {
	if from <= to {
		return []part{{text: formatRange(from, to, step)}}
	}
	top := f.lastDistinct()
	parts := []part{{text: formatRange(from, top, step)}}
	firstBeyondTop := from + step*((top-from)/step+1)
	if next := firstBeyondTop - f.span(); next <= to {
		parts = append(parts, part{text: formatRange(next, to, step)})
	}
	return parts
}

// formatRange writes a range in the shortest cron syntax: "5", "5-20" or "5-20/3".
func formatRange(from, to, step int) string {
	switch {
	case from == to:
		return strconv.Itoa(from)
	case step == 1:
		return fmt.Sprintf("%d-%d", from, to)
	}
	return fmt.Sprintf("%d-%d/%d", from, to, step)
}

// parseValue reads a number or a name.
func (f field) parseValue(t token) (int, error) {
	s := f.spec()
	for i, name := range s.names {
		if strings.EqualFold(name, t.text) {
			return s.min + i, nil
		}
	}
	n, ok := number(t.text)
	switch {
	case t.text == "":
		return 0, f.errorAt(t, "a value is missing", "write a range as 1-5 and a step as */5, without blanks")
	case !ok:
		return 0, f.errorAt(t, fmt.Sprintf("%.40q is not a value of this field", t.text), f.valueHint(t.text))
	}
	if n < s.min || n > s.max {
		return 0, f.errorAt(t, fmt.Sprintf("%s is not between %d and %d", t.text, s.min, s.max),
			"the order of the fields is (second) minute hour day-of-month month day-of-week (year)")
	}
	return n, nil
}

// valueHint says what a value looks like, to somebody who wrote something else.
func (f field) valueHint(text string) string {
	s := f.spec()
	if low, high, ok := strings.Cut(text, ".."); ok {
		return "a range is written " + low + "-" + high
	}
	for _, name := range s.names {
		if len(text) > 3 && strings.EqualFold(text[:3], name) {
			return "names have three letters: write " + name
		}
	}
	hint := fmt.Sprintf("write a number from %d to %d", s.min, s.max)
	if len(s.names) > 0 {
		hint += fmt.Sprintf(" or a name from %s to %s", s.names[0], s.names[len(s.names)-1])
	}
	return hint
}

// parseDay parses an item whose date differs from month to month, such as L (last day), 5L (last
// Friday) or FRI#2 (second Friday). ok reports whether t has such a form, even if it is invalid.
// Weekday 7 is stored as 0, since both mean Sunday.
func (f field) parseDay(t token) (day civil.MonthDay, ok bool, err error) {
	switch f {
	case monthday:
		return f.parseMonthDay(t)
	case weekday:
		if name, ok := cutLetter(t.text, 'L'); ok && name != "" {
			n, err := f.parseValue(token{name, t.pos})
			return civil.MonthDay{Kind: civil.LastWeekday, N: n % 7}, true, err
		}
		if name, nth, ok := strings.Cut(t.text, "#"); ok {
			n, err := f.parseValue(token{name, t.pos})
			week, isNumber := number(nth)
			if err == nil && (!isNumber || week < 1 || week > 5) {
				err = f.errorAt(token{nth, t.pos + len(name) + 1}, fmt.Sprintf("week %q is not between 1 and 5", nth), "write FRI#2 for the second Friday")
			}
			return civil.MonthDay{Kind: civil.NthWeekday, N: n % 7, Week: week}, true, err
		}
	}
	return civil.MonthDay{}, false, nil
}

// parseMonthDay parses the special items of the day-of-month field: L (last day), L-3 (three days
// before it), 15W (the workday nearest to the 15th), LW and L-3W. ok reports whether t has such a
// form, even if its number is invalid.
func (f field) parseMonthDay(t token) (day civil.MonthDay, ok bool, err error) {
	text, workday := cutLetter(t.text, 'W')
	switch {
	case startsWithLetter(text, 'L') && (text[1:] == "" || text[1] == '-'):
		day = civil.MonthDay{Kind: civil.FromEnd}
		if workday {
			day.Kind = civil.WorkdayFromEnd
		}
		if text[1:] == "" {
			return day, true, nil
		}
		n, isNumber := number(text[2:])
		if !isNumber || n < 1 || n > 30 {
			return day, true, f.errorAt(token{text[2:], t.pos + 2}, fmt.Sprintf("%q is not between 1 and 30", text[2:]), "write L-3 for three days before the last one")
		}
		day.N = n
		return day, true, nil
	case workday && text != "" && digit(text[0]):
		n, err := f.parseValue(token{text, t.pos})
		return civil.MonthDay{Kind: civil.NearestWorkday, N: n}, true, err
	}
	return civil.MonthDay{}, false, nil
}

// unsupported returns a hint for what other crons know and this one does not.
func (f field) unsupported(text string) string {
	switch {
	case text == "?" || strings.HasPrefix(text, "?/"):
		return "? stands alone; write * in lists and steps"
	case f == monthday && strings.EqualFold(text, "WL"):
		return "write LW for the last working day of the month"
	case f == weekday && strings.EqualFold(text, "L"):
		return "write SAT for every Saturday, or SATL for the last one of the month"
	}
	return ""
}

func (f field) errorAt(t token, reason, hint string) error {
	return &Error{f.spec().name, reason, hint, t.pos, ""}
}

// number reads one to four digits.
func number(text string) (int, bool) {
	if len(text) == 0 || len(text) > 4 {
		return 0, false
	}
	n := 0
	for i := range len(text) {
		if !digit(text[i]) {
			return 0, false
		}
		n = n*10 + int(text[i]-'0')
	}
	return n, true
}

func digit(c byte) bool { return '0' <= c && c <= '9' }
