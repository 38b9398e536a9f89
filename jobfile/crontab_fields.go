package jobfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// timeField reports whether a word of a crontab can only be a time field.
func timeField(word string) bool {
	if strings.Trim(word, "*?0123456789,/-~#()HLWhlw") == "" {
		return word != "-"
	}
	for part := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune(",/-#()0123456789*", r) }) {
		if !cronName(strings.ToLower(part)) {
			return false
		}
	}
	return true
}

const longNames = " january february march april may june july august september october november december" +
	" sunday monday tuesday wednesday thursday friday saturday"

// cronName reports whether letters belong into a time field: fri, friday, fril, h or l.
func cronName(letters string) bool {
	begins := func(text string) bool { return len(text) >= 3 && strings.Contains(longNames, " "+text) }
	return letters == "h" || letters == "l" || begins(letters) || begins(strings.TrimSuffix(letters, "l"))
}

// extraField reports whether a time field after the fifth cannot be a user or a command, as jan,
// /mon and the parenthesis of a subshell can.
func extraField(word string) bool {
	if !strings.ContainsFunc(word, unicode.IsLetter) {
		return !strings.ContainsAny(word, "()")
	}
	return len(word) >= 3 && cronName(strings.ToLower(word[:3])) && (word == strings.ToUpper(word) || len(word) >= 7 && strings.ContainsAny(word, ",-"))
}

// checkCharacters refuses time fields with characters that word processors and web pages put in.
// Some are invisible, so the problem names them.
func (c *crontab) checkCharacters(line string) bool {
	fields, _ := firstWords(line, 5)
	for _, r := range strings.Join(fields, "") {
		if r > unicode.MaxASCII && !unicode.IsLetter(r) {
			c.problem("has the character %#U in its time fields; type them again with plain spaces and hyphens", r)
			return false
		}
	}
	return true
}

// checkUser reports whether the user column of a system crontab can be a user. It adds a note if
// CrontabOptions.System is probably wrong.
func (c *crontab) checkUser(user, command string) bool {
	switch first, rest := firstWords(command, 1); {
	case strings.ContainsAny(user, "/|&;<>()$'\"=[") || user == "." || strings.HasSuffix(user, ".sh"):
		c.problem("names the user %.60q, which is not a name; is this the crontab of one user (System: false)?", user)
		return false
	case slices.Contains(commonPrograms, user):
		c.note("names the user %q, which is also a program; is this the crontab of one user (System: false)?", user)
	case user == "" && rest != "" && slices.Contains(commonUsers, first[0]):
		c.note("runs the program %q, which is also a user; is this a crontab with a user column (System: true)?", first[0])
	}
	return true
}

var (
	commonPrograms = []string{"bash", "cd", "curl", "echo", "env", "find", "flock", "nice", "perl", "php", "python", "python3", "sh", "sleep", "sudo", "test", "wget"}
	commonUsers    = []string{"nobody", "root", "www-data"}
)

// checkFields reports whether a line begins with exactly five time fields, as a crontab has. If
// not, it records a problem that says what is wrong.
func (c *crontab) checkFields(line string) bool {
	n := 0
	words := strings.Fields(line)
	for _, word := range words {
		isCommand := n >= 5 && (!extraField(word) || len(words) == 6 && unicode.IsLetter(rune(word[0])))
		if !timeField(word) || isCommand {
			break
		}
		if strings.Trim(word, ",") != word {
			c.problem("has a blank next to the comma in %.40q; write a list as 0,30", word)
			return false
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
	for i, bounds := range [][2]int{{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 6}} {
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
			// A day field that begins with * makes cron ask for both day fields, not for one of them.
			if base == "*" && (i == 2 && fields[4][0] != '*' || i == 4 && fields[2][0] != '*') {
				items[j] = fmt.Sprintf("*/%d", bounds[1]-bounds[0]+1)
			}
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
