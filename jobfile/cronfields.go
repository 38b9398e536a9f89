package jobfile

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// timeField reports whether a word of a crontab can only be a time field.
func timeField(word string) bool {
	if strings.Trim(word, "*?0123456789,/-~#HL") == "" {
		return word != "-"
	}
	for part := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune(",/-#0123456789*", r) }) {
		if !cronNames[strings.ToLower(part)] {
			return false
		}
	}
	return true
}

var cronNames = map[string]bool{
	"jan": true, "feb": true, "mar": true, "apr": true, "may": true, "jun": true, "jul": true, "aug": true, "sep": true, "oct": true, "nov": true, "dec": true,
	"sun": true, "mon": true, "tue": true, "wed": true, "thu": true, "fri": true, "sat": true,
}

// checkFields reports whether a line begins with exactly five time fields, as a crontab has. If
// not, it records a problem that says what is wrong.
func (c *crontab) checkFields(line string) bool {
	n := 0
	for _, word := range strings.Fields(line) {
		if !timeField(word) || n >= 5 && strings.ContainsFunc(word, unicode.IsLetter) { // a user or a program may be named jan
			break
		}
		n++
	}
	names := []string{2: "two", "three", "four", 6: "six", "seven"}
	switch {
	case n < 2:
		c.problem("is neither NAME=value nor five time fields and a command")
	case n == 5:
		return true
	case n < 5:
		c.problem("has %s time fields, and needs five: minute, hour, day of the month, month, day of the week", names[n])
	default:
		text := fmt.Sprint(n)
		if n < len(names) {
			text = names[n]
		}
		c.problem("has %s time fields; a crontab has five, which begin with the minute, and cron would run %q", text, strings.Fields(line)[5])
	}
	return false
}

// shortenSteps rewrites steps that are longer than their field. Cron runs */90 in the minute field
// at minute 0 of each hour, and so does the job.
func (c *crontab) shortenSteps(timing string) string {
	fields := strings.Fields(timing)
	if len(fields) != 5 {
		return timing
	}
	for i, bounds := range [][2]int{{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 7}} {
		items := strings.Split(fields[i], ",")
		for j, item := range items {
			base, text, _ := strings.Cut(item, "/")
			step, err := strconv.Atoi(text)
			if err != nil || step <= bounds[1]-bounds[0]+1 {
				continue
			}
			first, _, _ := strings.Cut(base, "-")
			if base == "*" {
				first = strconv.Itoa(bounds[0])
			}
			items[j] = first
			c.note("cron runs %s in the %s field only at %s, and so does the job%s", item, [...]string{"minute", "hour", "day-of-month", "month", "day-of-week"}[i], first, everyText(i, step))
		}
		fields[i] = strings.Join(items, ",")
	}
	return strings.Join(fields, " ")
}

// everyText suggests how to write the interval that was probably meant.
func everyText(field, step int) string {
	switch field {
	case 0:
		return fmt.Sprintf("; if every %d minutes was meant, write @every %dm", step, step)
	case 1:
		return fmt.Sprintf("; if every %d hours was meant, write @every %dh", step, step)
	}
	return ""
}
