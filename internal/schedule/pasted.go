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
		trimmed := unquoted(strings.TrimFunc(text, around))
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

func around(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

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
	return strings.TrimFunc(value, around), true
}

// lineHint returns the hint for a text that is not one line of ASCII: the same in ASCII, or the union
// of its lines, if that is a schedule.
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

// readAnnotation reads Spring's @Scheduled(cron = "0 0 9 * * MON-FRI", zone = "Europe/Berlin").
// Its day fields have to match both.
func readAnnotation(s *Spec, text string) bool {
	expr, ok := quotedAttribute(text, "cron")
	if !ok || !strings.HasPrefix(text, "@Scheduled(") {
		return false
	}
	if zone, ok := quotedAttribute(text, "zone"); ok && s.Zone == "" {
		s.Zone = strings.TrimSpace(zone)
	}
	s.Expr = expr
	if fields := strings.Fields(expr); len(fields) == 6 {
		free := func(field string) bool { return field == "*" || field == "?" }
		s.AndDays = !free(fields[3]) && !free(fields[5])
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

// Zoned returns which of the schedules that Parse has read from a text name a time zone, one bit
// for each. The Specs alone do not show that for UTC.
func Zoned(text string, specs []Spec) (mask uint64) {
	utc := strings.Contains(text, "UTC")
	if utc {
		text, _ = withoutSurroundings(text)
	}
	for i, s := range specs {
		rule, rest, _ := strings.Cut(text, "|")
		if s.Zone != "" || utc && strings.Contains(rule, "UTC") {
			mask |= 1 << i
		}
		text = rest
	}
	return mask
}
