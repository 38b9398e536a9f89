package schedule

import (
	"fmt"
	"regexp"
	"strings"
)

// Spring writes @Scheduled(cron = "0 0 9 * * MON-FRI", zone = "Europe/Berlin"). Its six fields begin
// with the second, and all of them have to match. Its week runs from 1, Monday, to 7, Sunday. It skips
// a time that does not exist, and runs one that comes twice both times.

// springAttribute is the first name = value of a list, with the comma or bracket behind it. Its groups
// are the name, the content of a string at the beginning of the value, the rest of the value, and that
// last character.
var springAttribute = regexp.MustCompile(`^\s*(\w+)\s*=\s*(?:"([^"]*)")?((?:"[^"]*"|\([^()]*\)|[^,()"])*)([,)]|$)`)

// readSpring reads an annotation of Spring that has a cron expression. ok is false if the text is
// not one.
func readSpring(s *Spec, src *source, text string) (ok bool, err error) {
	rest, ok := strings.CutPrefix(text, "@Scheduled(")
	if !ok {
		return false, nil
	}
	const field = "@Scheduled(…)"
	var expr, zone string
	var found source // becomes src only if this is an annotation with an expression
	for m := springAttribute.FindStringSubmatch(rest); m != nil; m = springAttribute.FindStringSubmatch(rest) {
		name := m[1]
		literal := m[2]
		code := strings.TrimSpace(m[3])
		switch name {
		case "cron":
			expr = literal
		case "zone":
			zone = strings.TrimSpace(literal)
		case "scheduler", "timeUnit": // they do not change when an expression is due
			literal = ""
			code = ""
		default:
			found.refuse(field, fmt.Sprintf("Spring does not accept %.40s next to cron", name), "leave it out")
		}
		if code != "" || strings.Contains(literal, "${") || strings.Contains(literal, "#{") {
			found.refuse(field, fmt.Sprintf("its %.40s is not a literal, so only the Java program knows it", name),
				`write the values out: @Scheduled(cron = "0 0 9 * * *", zone = "Europe/Berlin")`)
		}
		rest = rest[len(m[0]):]
		if m[4] != "," {
			break
		}
	}
	if expr == "" {
		if found.refusal != nil && strings.Contains(text, "cron") {
			return true, found.refusal
		}
		return false, nil
	}
	if strings.Contains(rest, "@Scheduled") || strings.Contains(rest, "zone") {
		found.refuse(field, "goes on behind its expression and zone", "write one annotation, or join several with |")
	}
	if s.Zone == "" && zone != "" && !strings.Contains(zone, "{") {
		s.Zone = zone
		src.zone = zoneOfText
	} else if zone != "" && zone != s.Zone {
		found.refuse("zone", fmt.Sprintf("is given twice, as %.64s and as %.64s", s.Zone, zone), "keep one")
	}
	src.refusal = found.refusal
	translateSpring(s, src, expr)
	return true, nil
}

// translateSpring stores in s what a cron expression of Spring means.
func translateSpring(s *Spec, src *source, expr string) {
	s.Expr = expr
	fields := strings.Fields(expr)
	if len(fields) == 6 {
		s.AndDays = !allWildcards(fields[monthday:month]) && !allWildcards(fields[weekday:])
	}
	if src.refusal != nil {
		return
	}
	if isMacro := len(fields) == 1; !isMacro {
		if len(fields) != 6 || fourDigits(fields[weekday]) {
			src.refuse("@Scheduled(…)", "Spring has six fields, from the second to the day of the week", s.hintWithoutScheduler())
			return
		}
		for i, list := range fields {
			f := field(i)
			items := strings.Split(list, ",")
			for j, item := range items {
				if !springAccepts(f, item) {
					src.refuseItem("Spring", f, item, *s)
					return
				}
				if f == weekday {
					items[j] = springWeekdays(item)
				}
			}
			fields[i] = strings.Join(items, ",")
		}
		s.Expr = strings.Join(fields, " ")
	}
	src.clock = clockRules{GapSkip, RepeatBoth}
}

// springAccepts reports whether Spring accepts an item that this package does.
func springAccepts(f field, item string) bool {
	switch {
	case item == "?":
		return f == monthday || f == weekday
	case f == weekday:
		item = strings.ReplaceAll(strings.ToUpper(item), "SUN", "7")
		return !startsWithLetter(item, 'H') && (!f.wraps(item) || item[0] == '7')
	}
	workdayFromEnd := strings.HasPrefix(item, "L-") && strings.HasSuffix(item, "W")
	return !startsWithLetter(item, 'H') && !f.wraps(item) && !workdayFromEnd
}

// springWeekdays translates an item of the days of the week. Steps count through Spring's week, so
// */2 is MON,WED,FRI,SUN. Sunday is 0 at the beginning of a range, so SUN-SUN is every day.
func springWeekdays(item string) string {
	numbers := strings.ReplaceAll(strings.ToUpper(item), "SUN", "7")
	base, stepText, stepped := strings.Cut(numbers, "/")
	from, to, ranged := weekday.rangeOf(base)
	if ranged && from == 7 && to == 7 {
		return "0-6" + numbers[len(base):]
	}
	step, _ := number(stepText)
	if !stepped || ranged || step < 1 {
		return item
	}
	from, err := weekday.parseValue(token{text: strings.Replace(base, "*", "1", 1)})
	if err != nil {
		return item
	}
	var days []string
	for day := from; day <= 7; day += step {
		days = append(days, weekday.spec().names[day%7])
	}
	return strings.Join(days, ",")
}
