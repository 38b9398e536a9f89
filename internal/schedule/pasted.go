package schedule

import (
	"fmt"
	"strings"
	"unicode"
)

// withoutSurroundings removes what surrounds a schedule that was copied from a file: white space, a
// byte-order mark, quotes, and a key such as "cron:". pos is where the rest begins.
func withoutSurroundings(text string) (rest string, pos int) {
	for before := ""; before != text; {
		before = text
		trimmed := unquoted(strings.TrimFunc(text, isSpaceOrBOM))
		if value, ok := keyedValue(trimmed); ok {
			trimmed = value
		}
		pos += strings.Index(text, trimmed)
		text = trimmed
	}
	return joinZoneLine(text), pos
}

// joinZoneLine joins a first line that has only a time zone, as Jenkins writes it, to the next one.
// Blanks replace the line break, so that positions in errors stay right.
func joinZoneLine(text string) string {
	line, rest, more := strings.Cut(text, "\n")
	line = strings.TrimRight(line, " \t\r")
	if !more || len(strings.Fields(line)) != 1 {
		return text
	}
	if _, zone := cutZone(line); !zone {
		return text
	}
	return line + strings.Repeat(" ", len(text)-len(line)-len(rest)) + rest
}

// unquoted takes off quotes, unless there are more of them inside.
func unquoted(text string) string {
	n := len(text)
	if n < 2 || strings.IndexByte("\"'`", text[0]) < 0 || text[n-1] != text[0] || strings.Count(text, text[:1]) > 2 {
		return text
	}
	return text[1 : n-1]
}

func isSpaceOrBOM(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

// keyedValue finds the schedule in a line such as "- cron: '30 5 * * 1,3'  # comment".
func keyedValue(line string) (string, bool) {
	if value, ok := strings.CutPrefix(line, "OnCalendar="); ok { // of a timer of systemd
		return value, true
	}
	key, value, ok := strings.Cut(line, ":")
	if key = strings.TrimSpace(strings.TrimPrefix(key, "-")); !ok || key != "cron" && key != "schedule" {
		return "", false
	}
	value, _, _ = strings.Cut(value, " #")
	return strings.TrimFunc(value, isSpaceOrBOM), true
}

// lineHint returns the error hint for a schedule with line breaks or non-ASCII characters. It
// converts the text to ASCII, drops comment lines, and joins the others with " | ". It suggests
// the result if that is a valid schedule.
func lineHint(text string) string {
	var lines []string
	for line := range strings.Lines(asASCII(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	if joined := strings.Join(lines, " | "); joined != text && isEverDue(joined) {
		return fmt.Sprintf("write %q", joined)
	}
	return "a schedule is one line of ASCII"
}

// readSpringAnnotation parses Spring's @Scheduled(cron = "0 0 9 * * MON-FRI", zone = "Europe/Berlin")
// into s, and reports whether text has that form. Unlike cron, Spring requires both the day of the
// month and the weekday to match, so it sets AndDays if both are restricted.
func readSpringAnnotation(s *Spec, text string) bool {
	expr, ok := quotedAttribute(text, "cron")
	if !ok || !strings.HasPrefix(text, "@Scheduled(") {
		return false
	}
	if zone, ok := quotedAttribute(text, "zone"); ok && s.Zone == "" {
		s.Zone = strings.TrimSpace(zone)
	}
	s.Expr = expr
	if fields := strings.Fields(expr); len(fields) == 6 {
		isWildcard := func(field string) bool { return field == "*" || field == "?" }
		s.AndDays = !isWildcard(fields[3]) && !isWildcard(fields[5])
	}
	return true
}

// quotedAttribute returns the value in name = "value".
func quotedAttribute(text, name string) (string, bool) {
	for rest := text; ; {
		i := strings.Index(rest, name)
		if i < 0 {
			return "", false
		}
		rest = strings.TrimLeft(rest[i+len(name):], " ")
		if value, ok := strings.CutPrefix(rest, "="); ok {
			value = strings.TrimLeft(value, " ")
			if parts := strings.SplitN(value, `"`, 3); len(parts) == 3 && parts[0] == "" {
				return parts[1], true
			}
		}
	}
}

// Zoned returns a mask in which bit i is set if the i-th "|"-separated rule of text names a time
// zone. specs is the result of Parse(text). The text is needed too, because Parse stores an
// explicit UTC as "", the same as no zone.
func Zoned(text string, specs []Spec) (mask uint64) {
	mentionsUTC := strings.Contains(text, "UTC")
	if mentionsUTC {
		text, _ = withoutSurroundings(text)
	}
	for i, s := range specs {
		rule, rest, _ := strings.Cut(text, "|")
		if s.Zone != "" || mentionsUTC && strings.Contains(rule, "UTC") {
			mask |= 1 << i
		}
		text = rest
	}
	return mask
}
