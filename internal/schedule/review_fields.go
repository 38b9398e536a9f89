package schedule

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// writtenFields is a cron expression as it is written, for checks that are cheap enough for each job
// of a long list.
type writtenFields struct {
	spec  Spec
	text  [fieldCount]string
	first field // the first field that the text has: second or minute
	count int
}

// fieldWarnings returns what is probably not meant in the expression of s.
func fieldWarnings(s Spec, daysChosen bool) (warnings []string) {
	w := writtenFields{spec: s, first: minute}
	tokens, hasSeconds, err := splitFields(s.Expr)
	if err != nil {
		return nil
	}
	for f, t := range tokens {
		w.text[f] = t.text
	}
	if hasSeconds {
		w.first = second
	}
	w.count = int(year - w.first)
	if w.text[year] != "*" {
		w.count++
	}
	eitherDay := ""
	if !daysChosen {
		eitherDay = w.eitherDayWarning()
	}
	for _, text := range [...]string{w.forgottenFieldWarning(), w.unevenStepWarning(), eitherDay, w.wholeCycleWarning()} {
		if text != "" {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// hint returns the advice to write the schedule with these fields.
func (w writtenFields) hint() string {
	return w.spec.hintToWrite(strings.Join(w.text[w.first:int(w.first)+w.count], " "))
}

// isAny reports whether a field is a lone * or ?.
func (w writtenFields) isAny(f field) bool { return w.text[f] == "*" || w.text[f] == "?" }

// isOne reports whether a field has one value.
func (w writtenFields) isOne(f field) bool {
	_, isNumber := number(w.text[f])
	return isNumber || (startsWithLetter(w.text[f], 'H') && !strings.ContainsAny(w.text[f], "/,"))
}

// unitName returns what a field counts.
func (f field) unitName() string {
	if f == monthday {
		return "day"
	}
	return f.spec().name
}

// forgottenFieldWarning warns of a * below a field that picks single values. "* */5 * * *" is not
// every five hours, but every minute of those hours. A range, as in "* 9-17 * * *", is a span of time
// in which the * is meant.
func (w writtenFields) forgottenFieldWarning() string {
	lowestAny := second
	for lowestAny < month && w.isOne(lowestAny) {
		lowestAny++
	}
	picking := lowestAny
	for picking <= month && w.isAny(picking) {
		picking++
	}
	if picking == lowestAny || picking > month || (picking == month && (!w.isAny(weekday) || w.spec.BusinessDay != 0)) {
		return ""
	}
	list := w.text[picking]
	stepped := strings.Contains(list, "/") && !strings.HasSuffix(list, "/1")
	singleValues := !strings.ContainsAny(list, "-/") || startsWithLetter(list, 'H')
	plausible := picking == month || (picking == monthday && lowestAny == hour) // daily in March, or hourly on the 1st
	if !stepped && (!singleValues || plausible) {
		return ""
	}
	for f := lowestAny; f < picking; f++ {
		w.text[f] = strconv.Itoa(f.spec().min)
	}
	return fmt.Sprintf("it is due every %s of the %ss %s; for once in each of them, %s", lowestAny.unitName(), picking.unitName(), list, w.hint())
}

// unevenStepWarning warns of a step that fits into its field only once. "*/45 * * * *" is not every
// 45 minutes, but at the minutes 0 and 45.
func (w writtenFields) unevenStepWarning() string {
	for f, unit := range [...]time.Duration{second: time.Second, minute: time.Minute, hour: time.Hour} {
		f := field(f)
		if step := stepOf(w.text[f]); step > f.span()/2 && step < f.span() {
			return fmt.Sprintf("%s is the %ss 0 and %d, because steps begin again in each %s; for equal intervals write %q",
				w.text[f], f.unitName(), step, (f + 1).unitName(), "@every "+briefDuration(time.Duration(step)*unit))
		}
	}
	return ""
}

// eitherDayWarning warns of two day fields of which one is enough, where they look like two conditions:
// "0 8 1-7 * SAT" is not the first Saturday. Days that lie apart, as in "0 8 1,15 * SAT", are usually
// meant as further days. An H shows an expression of Jenkins, where both have to match.
func (w writtenFields) eitherDayWarning() string {
	if w.spec.AndDays || countsAsStar(w.text[monthday]) || countsAsStar(w.text[weekday]) {
		return ""
	}
	x, err := readExpression(w.spec.Expr, hasher(""))
	if err != nil {
		return ""
	}
	days, _ := maskOf(x.lists[monthday], monthday, 1, 31, monthday.sampleTime) // Compile reports the error
	if lieApart := bits.OnesCount64(days) > 1 && days&(days>>1) == 0; lieApart && !w.spec.needsSeed() {
		return ""
	}
	w.spec.AndDays = true
	return fmt.Sprintf("it is due on the days %s of the month, and also on every weekday %s; if a day has to be both, %s", w.text[monthday], w.text[weekday], w.hint())
}

// wholeCycleWarning warns of a daily time in every n-th week or month, which is due on all their days.
func (w writtenFields) wholeCycleWarning() string {
	c := w.spec.Cycle
	if c.Unit == Day || !w.isAny(monthday) || !w.isAny(weekday) || w.spec.BusinessDay != 0 || countsAsStar(w.text[minute]) || countsAsStar(w.text[hour]) {
		return ""
	}
	first, err := time.Parse(time.DateOnly, c.First)
	if err != nil || c.Unit > Month {
		return ""
	}
	if c.Unit == Week {
		w.text[weekday] = weekday.spec().names[first.Weekday()]
	} else if w.text[monthday] = strconv.Itoa(first.Day()); first.Day() > 28 {
		w.spec.Short = ShortLast
	}
	return fmt.Sprintf("it is due on every day of those %ss, because every= picks no day; for one day in each, %s", unitNames()[c.Unit], w.hint())
}
