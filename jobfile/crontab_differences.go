package jobfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
)

// Debian's cron, cronie and BusyBox read some lines differently. A crontab does not say which of them
// ran it, so a note says what each does, and what the job does.

// timeDifferences returns the notes for valid time fields.
func timeDifferences(timing string, zone *time.Location) (notes []string) {
	if effect := schedule.EffectOfClockChanges(timing, zone); effect.FixedTime && (effect.Skipped || effect.Repeated) {
		notes = append(notes, "when the clock changes at this hour, the job runs once, as with Debian's cron and cronie; BusyBox skips or repeats the line")
	}
	fields := strings.Fields(strings.ToLower(timing))
	if len(fields) != len(cronFields) {
		return notes
	}
	for i, list := range strings.Fields(timing) {
		for item := range strings.SplitSeq(list, ",") {
			if note := itemDifference(i, item); note != "" {
				notes = append(notes, note)
				break
			}
		}
	}
	if note := dayDifference(fields[dayOfMonth], fields[dayOfWeek]); note != "" {
		notes = append(notes, note)
	}
	return notes
}

// cronItem is an item of a time field in the grammar that the three crons share.
type cronItem struct {
	from, to, step        int
	star, ranged, stepped bool
}

// readItem reads an item of the i-th field. ok is false for one such as L or H.
func readItem(i int, text string) (item cronItem, ok bool) {
	base, stepText, stepped := strings.Cut(text, "/")
	low, high, ranged := strings.Cut(base, "-")
	item = cronItem{step: 1, star: base == "*", ranged: ranged, stepped: stepped}
	if stepped {
		item.step, _ = strconv.Atoi(stepText)
	}
	if field := cronFields[i]; item.star {
		item.from = field.lowest
		item.to = field.lowest + field.size - 1
		return item, true
	}
	item.from, ok = cronValue(i, low)
	item.to = item.from
	if ranged && ok {
		item.to, ok = cronValue(i, high)
	}
	return item, ok
}

// cronValue reads a number or a name of the i-th field.
func cronValue(i int, text string) (int, bool) {
	if n, err := strconv.Atoi(text); err == nil {
		return n, true
	}
	names := "jan feb mar apr may jun jul aug sep oct nov dec"
	if i == dayOfWeek {
		names = "sun mon tue wed thu fri sat"
	}
	at := slices.Index(strings.Fields(names), strings.ToLower(text))
	return cronFields[i].lowest + at, at >= 0
}

// itemDifference returns the note for an item of the i-th field, or "".
func itemDifference(i int, text string) string {
	switch item, ok := readItem(i, text); {
	case !ok:
		return fmt.Sprintf("Debian's cron, cronie and BusyBox do not know %s, so the line has probably not run; the job does", text)
	case item.stepped && !item.star && !item.ranged:
		return fmt.Sprintf("the job runs %s from %d to the end of the %s field; Debian's cron refuses it, and BusyBox takes only %d", text, item.from, cronFields[i].name, item.from)
	case item.from > item.to:
		return fmt.Sprintf("the job runs %s around the end of the %s field, as BusyBox does; Debian's cron and cronie do not run such a range", text, cronFields[i].name)
	case i == dayOfMonth && item.star && item.step > 1:
		return fmt.Sprintf("the job counts the days %s from the 1st, as Debian's cron and cronie do; BusyBox counts from 0, and so runs a day earlier", text)
	case i == dayOfWeek && item.to == 7 && (item.from > 1 || item.step > 1):
		return fmt.Sprintf("the 7 in %s is Sunday for the job, Debian's cron and cronie; BusyBox knows only 0 for it", text)
	}
	return ""
}

// dayDifference returns the note for the two day fields together, or "". Debian's cron and cronie need
// both to match if one begins with *, and otherwise either. BusyBox ignores a field that has all its
// values, and needs either of two others.
func dayDifference(days, weekdays string) string {
	allDays := slices.ContainsFunc(strings.Split(days, ","), func(item string) bool { return item == "*" || item == "*/1" }) // its days begin at 0
	var covered uint
	for text := range strings.SplitSeq(weekdays, ",") {
		item, ok := readItem(dayOfWeek, text)
		for day := item.from; ok && day <= item.to; day += max(item.step, 1) {
			covered |= 1 << (day % 7)
		}
	}
	allWeekdays := covered == 1<<7-1
	needsBoth := days[0] == '*' || weekdays[0] == '*'
	switch {
	case days == "?" || weekdays == "?":
	case needsBoth && !allDays && !allWeekdays:
		return "a day has to match both day fields, because one begins with *, as with Debian's cron and cronie; for BusyBox, either is enough"
	case !needsBoth && allDays != allWeekdays:
		return "the job runs on every day, because one day field has all days and does not begin with *, as with Debian's cron and cronie; BusyBox looks only at the other field"
	}
	return ""
}

// maxDebianCommand is the length of the longest command that Debian's cron accepts.
const maxDebianCommand = 998

// noteCommandDifferences notes what the crons make of a command, as the line has it.
func (c *crontab) noteCommandDifferences(command string) {
	if len(command) > maxDebianCommand {
		c.note("the job runs the whole command; Debian's cron refuses one of more than %d bytes, and cronie cuts it off", maxDebianCommand)
	}
	var quote byte
	var hasHash, hasQuotedPercent bool
scan:
	for i := 0; i < len(command); i++ {
		switch b := command[i]; {
		case b == '%', b == '#' && quote == 0 && (i == 0 || command[i-1] == ' ' || command[i-1] == '\t'): // input, or a comment of the shell
			break scan
		case strings.HasPrefix(command[i:], `\%`):
			hasQuotedPercent = hasQuotedPercent || quote != 0
			i++
		case b == '#':
			hasHash = true
		case b == quote:
			quote = 0
		case quote == 0 && (b == '"' || b == '\''):
			quote = b
		}
	}
	if hasHash {
		c.note("the job runs the whole command, as Debian's cron and cronie do; BusyBox ends it at the #")
	}
	if hasQuotedPercent {
		c.note(`the job gets %% for \%%, as with Debian's cron and cronie; within quotes, BusyBox leaves the backslash there`)
	}
}
