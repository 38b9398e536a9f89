package jobfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// isTimeField reports whether a word looks like a time field: it has only digits, cron's symbols,
// and names of months or weekdays, as in */5 or mon-fri.
func isTimeField(word string) bool {
	const cronCharacters = "*?0123456789,/-~#()HLWhlw" // H is hashed, L is last, W is nearest weekday
	if strings.Trim(word, cronCharacters) == "" {
		return word != "-"
	}
	// Whatever stands between the digits and symbols must be a name.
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

// isSurplusField reports whether a word after the fifth time field is surely another one, such as
// 2027, MON or mon-fri. Words such as jan, /mon or ( may be a user or begin a command.
func isSurplusField(word string) bool {
	if !strings.ContainsFunc(word, unicode.IsLetter) {
		return !strings.ContainsAny(word, "()")
	}
	return len(word) >= 3 && cronName(strings.ToLower(word[:3])) && (word == strings.ToUpper(word) || (len(word) >= 7 && strings.ContainsAny(word, ",-")))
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

// checkUser records a problem and returns false if the user column of a line looks like a command.
// Only system crontabs have that column; for others, user is empty. If a user is named like a common
// program, or the reverse, it notes that CrontabOptions.System may be wrong.
func (c *crontab) checkUser(user, command string) bool {
	looksLikeCommand := strings.ContainsAny(user, "/|&;<>()$'\"=[") || user == "." || strings.HasSuffix(user, ".sh")
	switch program, arguments := firstWords(command, 1); {
	case looksLikeCommand:
		c.problem("names the user %.60q, which is not a name; is this the crontab of one user (System: false)?", user)
		return false
	case slices.Contains(commonPrograms, user):
		c.note("names the user %q, which is also a program; is this the crontab of one user (System: false)?", user)
	case user == "" && arguments != "" && looksLikeUser(program[0], arguments):
		c.note("runs the program %q, which looks like a user; if the crontab has a user column, set System: true (chronos: --system)", program[0])
	}
	return true
}

var (
	commonPrograms = []string{"bash", "cd", "curl", "echo", "env", "find", "flock", "nice", "perl", "php", "python", "python3", "sh", "sleep", "sudo", "test", "wget"}
	commonUsers    = strings.Fields("apache daemon ec2-user http jenkins munin mysql nginx nobody oracle postgres redis root tomcat ubuntu www www-data")
	// starters are further programs whose first argument is a program or a script.
	starters = strings.Fields(`ash bun cat chronic command cp cronic dash deno exec ionice java ksh lua mv node nodejs nohup pwsh python2 rm Rscript
		ruby run-one run-parts setsid source systemd-cat tclsh time touch which zsh`)

	userName = regexp.MustCompile(`^[a-z_][a-z_-]*[0-9]*$`)
	// commandStart is a path into a directory of programs, the path of a script, or a word that begins
	// the commands of many system crontabs.
	commandStart = regexp.MustCompile(`^((/\S*)?/s?bin/\S|[/~.]\S*\.(sh|py|pl|php|rb)(\s|$)|(cd|test|\[|bash|sh|php|python3?|perl|flock|nice|curl|wget) +\S)`)
)

// looksLikeUser reports whether the first word of a command is rather a user, judging also by the rest.
func looksLikeUser(word, rest string) bool {
	if slices.Contains(commonUsers, word) {
		return rest[0] != '-' && rest[0] != '<' // mysql -e …
	}
	return userName.MatchString(word) && !slices.Contains(commonPrograms, word) && !slices.Contains(starters, word) && commandStart.MatchString(rest)
}

const weekdayPattern = `(sun|mon|tue|wed|thu|fri|sat)((s|nes|rs|ur)?days?|l)?`

// strayField is the beginning of a command that may belong to the time fields: an operator, days of the
// week, a time of day, or a time zone.
var strayField = regexp.MustCompile(`(?i)^([*?,]\S*|-[0-9]*|[0-9][0-9:,/*-]*([ap]m)?|(to |through |and |[-/])?` + weekdayPattern +
	`([-,/#]+(` + weekdayPattern + `|[0-9]*))*|UTC|GMT|(Africa|America|Asia|Australia|Etc|Europe|Pacific|US)/\S+)(\s|$)`)

// noteStrayField notes a command, or a user, that looks like the rest of a mistyped time field, as in
// "0 9 * * mon - fri report".
func (c *crontab) noteStrayField(rest string) {
	if stray := strayField.FindString(rest[:min(len(rest), 64)]); stray != "" {
		c.note("%q stands behind the time fields, so it does not count as one, but as the beginning of what is run; write a field without blanks, as in mon-fri", strings.TrimSpace(stray))
	}
}

// checkFields reports whether a line begins with exactly five time fields, as a crontab has. If
// not, it records a problem that says what is wrong.
func (c *crontab) checkFields(line string) bool {
	count := 0
	words := strings.Fields(line)
	for _, word := range words {
		// After five fields, count a word only if it is clearly another time field, such as a year.
		// In "0 0 * * * MON", nothing follows MON, so it is taken as the command.
		mayBeWholeCommand := len(words) == 6 && unicode.IsLetter(rune(word[0]))
		if !isTimeField(word) || (count >= 5 && (mayBeWholeCommand || !isSurplusField(word))) {
			break
		}
		if strings.Trim(word, ",") != word {
			c.problem("has a blank next to the comma in %.40q; write a list as 0,30", word)
			return false
		}
		count++
	}
	numerals := map[int]string{2: "two", 3: "three", 4: "four", 6: "six", 7: "seven"}
	switch {
	case count < 2:
		c.problem("is neither NAME=value nor five time fields and a command")
	case count == 5:
		return true
	case count < 5:
		c.problem("has %s time fields, and needs five: minute, hour, day of the month, month, day of the week", numerals[count])
	default:
		text := cmp.Or(numerals[count], strconv.Itoa(count))
		c.problem("has %s time fields; a crontab has five, which begin with the minute, and cron would run %q", text, words[5])
	}
	return false
}

// cronField describes one of the five time fields.
type cronField struct {
	name         string
	lowest, size int    // its first value, and how many it has
	everyUnit    string // its unit in @every, if it has one
}

// The positions of the day fields.
const dayOfMonth, dayOfWeek = 2, 4

var cronFields = []cronField{{"minute", 0, 60, "m"}, {"hour", 0, 24, "h"}, {"day-of-month", 1, 31, ""}, {"month", 1, 12, ""}, {"day-of-week", 0, 7, ""}}

// shortenSteps rewrites steps that are longer than their time field, so that the job runs when cron
// would. For example, "*/90 * * * *" becomes "0 * * * *", because cron restarts counting each hour.
func (c *crontab) shortenSteps(timing string) string {
	fields := strings.Fields(timing)
	if len(fields) != len(cronFields) {
		return timing
	}
	for i, field := range cronFields {
		items := strings.Split(fields[i], ",")
		// Cron requires both day fields to match if one begins with *, and otherwise just one of them.
		// Removing the only * of the two would therefore change the days.
		keepStar := (i == dayOfMonth && !strings.HasPrefix(fields[dayOfWeek], "*")) ||
			(i == dayOfWeek && !strings.HasPrefix(fields[dayOfMonth], "*"))
		for j, item := range items {
			items[j] = c.shortenStep(field, item, keepStar)
		}
		fields[i] = strings.Join(items, ",")
	}
	return strings.Join(fields, " ")
}

// shortenStep rewrites an item of a time field, such as */40 for the day of the month, if its step
// exceeds the size of the field. Cron then matches only the first value, so shortenStep returns that
// (1), and adds a note for the user. If the result must still begin with * (keepStar), it returns
// the equivalent */31.
func (c *crontab) shortenStep(field cronField, item string, keepStar bool) string {
	valueRange, stepText, _ := strings.Cut(item, "/")
	step, err := strconv.Atoi(stepText)
	if err != nil || step <= field.size {
		return item
	}
	first, _, _ := strings.Cut(valueRange, "-")
	if valueRange == "*" {
		first = strconv.Itoa(field.lowest)
	}
	hint := ""
	if field.everyUnit != "" {
		hint = fmt.Sprintf("; if every %d %ss was meant, write @every %d%s", step, field.name, step, field.everyUnit)
	}
	c.note("cron runs %s in the %s field only at %s, and so does the job%s", item, field.name, first, hint)
	if valueRange == "*" && keepStar {
		return fmt.Sprintf("*/%d", field.size)
	}
	return first
}
