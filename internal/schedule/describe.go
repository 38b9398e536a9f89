package schedule

import (
	"cmp"
	"fmt"
	"math/bits"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Describe says in English when the schedule is due. It describes what was compiled, so that it
// cannot differ from what runs. For an H it names the value that the hash has chosen.
func (s *Schedule) Describe() string {
	s.described.Do(func() { // many jobs share a schedule of a Cache
		s.description = s.rules[0].describe()
		for i := range s.rules[1:] {
			s.description += "; and " + lowerFirst(s.rules[i+1].describe())
		}
	})
	return s.description
}

// describe returns the description of one rule in words, such as "At 09:00, Monday to Friday,
// Europe/Berlin".
func (r *rule) describe() string {
	s := r.spec
	var clauses []string
	add := func(format string, args ...any) { clauses = append(clauses, fmt.Sprintf(format, args...)) }
	switch s.Kind {
	case KindCron:
		clauses = r.describeCron()
	case KindEvery:
		clauses = r.describeEvery()
	case KindAfter:
		add("%s after the end of the last execution", durationText(s.Period))
	case KindAt:
		add("Once, at %s", instantText(s.Anchor))
	}
	if s.Except != "" {
		add("except on %s", daysText(s.Except))
	}
	if s.usesZone() {
		add("%s", cmp.Or(s.Zone, "UTC"))
	} else if s.Zone != "" {
		add("whatever the time in %s", s.Zone)
	}
	clauses = append(clauses, r.boundTexts()...)
	if s.Jitter != 0 {
		add("each start put off by up to %s", durationText(s.Jitter))
	}
	return strings.Join(clauses, ", ")
}

// describeCron returns the clauses of a cron expression and of what moves or
// leaves out its times.
func (r *rule) describeCron() []string {
	s := r.spec
	clauses := describeExpr(s)
	if s.BusinessDay != 0 {
		clauses = append(clauses, businessDayText(s.BusinessDay), "with no business on "+closedText(s.Holidays))
	}
	if s.Roll != RollNone {
		clauses = append(clauses, rollText(s.Roll), "with no business on "+closedText(s.Holidays))
	}
	if s.Not != "" {
		clauses = append(clauses, notTexts(s)...)
	}
	if s.needsSeed() {
		clauses = append(clauses, "with H still to be taken from a job's ID")
	}
	if s.Gap == GapSkip {
		clauses = append(clauses, "not at times that a clock put forward leaves out")
	}
	if s.Repeat != RepeatAuto {
		clauses = append(clauses, "at "+map[Repeat]string{RepeatFirst: "the first", RepeatBoth: "both", RepeatLast: "the second"}[s.Repeat]+" of times that come twice")
	}
	return append(clauses, r.changeTexts()...)
}

// notTexts describes in English the option not=, a list of cron expressions joined by "+" whose
// times are excluded: "but not at 12:00", "nor at 13:00".
func notTexts(s Spec) (clauses []string) {
	conjunction := "but not "
	for item := range strings.SplitSeq(s.Not, "+") {
		expr, andDays := cutAndDaysMark(item)
		text := strings.Join(describeExpr(Spec{Expr: expr, Seed: s.Seed, AndDays: andDays}), ", ")
		clauses = append(clauses, conjunction+lowerFirst(text))
		conjunction = "nor "
	}
	return clauses
}

// describeExpr returns English clauses for the cron expression of s: times of day, days, months
// and years. If the expression is invalid, it returns it unchanged.
func describeExpr(s Spec) []string {
	expr, err := parseExpression(s)
	if err != nil {
		return []string{s.Expr}
	}
	masks, err := compileMasks(&expr, s)
	if err != nil {
		return []string{s.Expr}
	}
	clauses := []string{masks.clockText()}
	if text := expr.daysText(s.AndDays); text != "" && !masks.matchesEveryDay() {
		clauses = append(clauses, text)
	}
	if s.Short == ShortLast {
		clauses = append(clauses, "or on the last day of a shorter month")
	}
	if c := s.Cycle; c != (Cycle{}) {
		clauses = append(clauses, fmt.Sprintf("only in every %s %s, counted from %s", ordinal(c.N), unitNames()[c.Unit], c.First))
	}
	if masks.months != allMonths {
		clauses = append(clauses, "in "+listText(rangesOf(uint64(masks.months), 1, 12), monthName))
	}
	if years := masks.yearList(); len(years) > 0 {
		clauses = append(clauses, "in "+listText(years, func(y int) string { return fmt.Sprint(y) }))
	}
	return clauses
}

// clockText describes the times of the day: as a list if they are few, and otherwise by a rule such
// as "Every 5 minutes".
func (p *cronMasks) clockText() string {
	seconds := patternOf(p.seconds, 60)
	minutes := patternOf(p.minutes, 60)
	hours := patternOf(uint64(p.hours), 24)
	if seconds.count*minutes.count*hours.count <= 6 {
		return "At " + p.clockList()
	}
	onFullMinute := p.seconds == 1 // only the bit of second 0
	onFullHour := onFullMinute && p.minutes == 1
	window := ""
	if !hours.isAll {
		window = fmt.Sprintf(" from %02d:00 to %02d:59", hours.first, hours.last)
	}
	switch {
	case !hours.isAll && !hours.isRange: // neither all hours nor neighbours
	case !onFullMinute && seconds.step > 0 && minutes.isAll:
		return "Every " + counted(seconds.step, "second") + seconds.start("second") + window
	case onFullMinute && minutes.step > 0:
		return "Every " + counted(minutes.step, "minute") + minutes.start("minute") + window
	case onFullHour && hours.isAll:
		return "Every hour"
	case onFullHour:
		return fmt.Sprintf("Every hour from %02d:00 to %02d:00", hours.first, hours.last)
	}
	if onFullHour && hours.step > 0 && hours.first == 0 {
		return "Every " + counted(hours.step, "hour")
	}
	text := minutes.text("minute") + " of " + hours.text("hour")
	if !onFullMinute {
		text = seconds.text("second") + " of " + text
	}
	return "At " + text
}

// clockList lists every time of day that the cron expression matches: "09:00 and 17:30".
func (p *cronMasks) clockList() string {
	var times []string
	for s, ok := p.nextTimeOfDay(0); ok; s, ok = p.nextTimeOfDay(s + 1) {
		text := fmt.Sprintf("%02d:%02d", s/3600, s/60%60)
		if p.seconds != 1 { // the mask has a second other than 0
			text += fmt.Sprintf(":%02d", s%60)
		}
		times = append(times, text)
		if s+1 == civil.DaySeconds {
			break
		}
	}
	return joinWithAnd(times)
}

// valuePattern describes the values of a clock field.
type valuePattern struct {
	mask        uint64
	size, count int
	isAll       bool
	isRange     bool // neighbours, perhaps round the end; from first to last
	first, last int
	step        int // distance of the values if they come at equal intervals all the time, else 0
}

// patternOf classifies the values of a cron field, so that they can be put into words. Bit v of
// mask is set if value v (0 to size-1) matches. It recognizes all values, one range (hours 9-17,
// or 22-2), and equal steps (minutes 5, 25, 45).
func patternOf(mask uint64, size int) valuePattern {
	pattern := valuePattern{mask: mask, size: size, count: bits.OnesCount64(mask)}
	pattern.isAll = pattern.count == size
	pattern.first = bits.TrailingZeros64(mask)
	pattern.last = 63 - bits.LeadingZeros64(mask)
	pattern.isRange = pattern.last-pattern.first+1 == pattern.count
	hasBothEnds := mask&1 != 0 && mask>>(size-1)&1 != 0
	if !pattern.isRange && hasBothEnds {
		// Hours 22-2 are one range across midnight, because the missing hours 3-21 are one range.
		missing := ^mask & (1<<size - 1)
		firstMissing := bits.TrailingZeros64(missing)
		lastMissing := 63 - bits.LeadingZeros64(missing)
		if lastMissing-firstMissing+1 == size-pattern.count {
			pattern.isRange = true
			pattern.first = lastMissing + 1
			pattern.last = firstMissing - 1
		}
	}
	step := size / pattern.count
	dividesEvenly := pattern.count > 1 && size%pattern.count == 0 // so the step from the last value to the first can be the same
	if dividesEvenly && pattern.first < step && mask == steppedMask(pattern.first, step, size) {
		pattern.step = step
	}
	return pattern
}

// steppedMask returns a mask with the bits from, from+step, from+2*step and so on, below size.
func steppedMask(from, step, size int) (mask uint64) {
	for v := from; v < size; v += step {
		mask |= 1 << v
	}
	return mask
}

// start says where the steps begin, if not at zero.
func (u valuePattern) start(name string) string {
	if u.first == 0 || u.isAll {
		return ""
	}
	return fmt.Sprintf(" from %s %d on", name, u.first)
}

// text describes the values of a cron field in English. For the unit "minute", it returns
// "every minute", "every 7th minute" (more than three evenly spaced values), or a list such as
// "minutes 5 and 10".
func (u valuePattern) text(unit string) string {
	if u.isAll {
		return "every " + unit
	}
	if u.count > 3 && !u.isRange {
		secondValue := bits.TrailingZeros64(u.mask &^ (1 << u.first))
		if step := secondValue - u.first; u.mask == steppedMask(u.first, step, u.size) {
			text := fmt.Sprintf("every %s %s", ordinal(step), unit)
			if u.first > 0 {
				text += fmt.Sprintf(" from %d on", u.first)
			}
			return text
		}
	}
	if u.count > 1 {
		unit += "s"
	}
	return unit + " " + listText(rangesOf(u.mask, 0, u.size-1), func(v int) string { return fmt.Sprint(v) })
}

// yearList returns the runs of years, nothing if all years match.
func (p *cronMasks) yearList() (list [][2]int) {
	for y := civil.FirstYear; y <= civil.LastYear; y++ {
		if p.hasYear(y) {
			list = addToRuns(list, y)
		}
	}
	if len(list) == 1 && list[0] == [2]int{civil.FirstYear, civil.LastYear} {
		return nil
	}
	return list
}

// rangesOf groups the set bits of mask, from bit lo to bit hi, into ranges of consecutive values. The
// bits 1, 2, 3 and 7 give {1, 3} and {7, 7}.
func rangesOf(mask uint64, lo, hi int) (list [][2]int) {
	for v := lo; v <= hi; v++ {
		if mask>>v&1 != 0 {
			list = addToRuns(list, v)
		}
	}
	return list
}

// addToRuns extends the last run if v follows it directly, and otherwise begins a new run.
func addToRuns(list [][2]int, v int) [][2]int {
	if n := len(list) - 1; n >= 0 && list[n][1] == v-1 {
		list[n][1] = v
		return list
	}
	return append(list, [2]int{v, v})
}

// listText writes ranges, each given as its first and last value, as an English list:
// "1, 2 and 5 to 9". name formats one value.
func listText(ranges [][2]int, name func(int) string) string {
	var texts []string
	for _, r := range ranges {
		switch r[1] - r[0] {
		case 0:
			texts = append(texts, name(r[0]))
		case 1:
			texts = append(texts, name(r[0]), name(r[1]))
		default:
			texts = append(texts, name(r[0])+" to "+name(r[1]))
		}
	}
	return joinWithAnd(texts)
}

func joinWithAnd(texts []string) string { return joinText(texts, " and ") }

func joinText(texts []string, last string) string {
	if len(texts) < 2 {
		return strings.Join(texts, "")
	}
	n := len(texts) - 1
	return strings.Join(texts[:n], ", ") + last + texts[n]
}

func plural(n int, name string) string {
	if n == 1 {
		return "1 " + name
	}
	return fmt.Sprintf("%d %ss", n, name)
}

// counted writes "5 minutes", and "minute" for one of them.
func counted(n int, name string) string {
	if n == 1 {
		return name
	}
	return fmt.Sprintf("%d %ss", n, name)
}

// ordinal returns a number as in "3rd".
func ordinal(n int) string {
	suffix := "th"
	if n%100 < 11 || n%100 > 13 {
		switch n % 10 {
		case 1:
			suffix = "st"
		case 2:
			suffix = "nd"
		case 3:
			suffix = "rd"
		}
	}
	return fmt.Sprint(n) + suffix
}

func lowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }

// everyText returns a duration as it follows "every": "hour" for one hour.
func everyText(d time.Duration) string {
	text := durationText(d)
	if one, ok := strings.CutPrefix(text, "1 "); ok && !strings.Contains(one, " ") {
		return one
	}
	return text
}

// durationText writes a duration in units: "90 seconds" as "1 minute 30 seconds".
func durationText(d time.Duration) string {
	if d%time.Second != 0 || d < time.Second {
		return d.String()
	}
	var texts []string
	seconds := int(d / time.Second)
	for _, u := range []struct {
		name string
		n    int
	}{{"hour", seconds / 3600}, {"minute", seconds / 60 % 60}, {"second", seconds % 60}} {
		if u.n > 0 {
			texts = append(texts, plural(u.n, u.name))
		}
	}
	return strings.Join(texts, " ")
}

func instantText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.999999999 UTC") }
