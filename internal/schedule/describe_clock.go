package schedule

import (
	"fmt"
	"strings"
	"time"
)

// usesZone reports whether the zone makes a difference to the due times.
func (s Spec) usesZone() bool {
	return s.Kind == KindCron || s.Except != "" || s.Window != "" || s.FirstDay != "" || s.LastDay != ""
}

// describeEvery returns English clauses for an @every rule, such as
// "Every 45 minutes from 11:00 to 02:00".
func (r *rule) describeEvery() []string {
	s := r.spec
	text := "Every " + everyText(s.Period)
	if opens, closes, ok := strings.Cut(s.Window, ".."); ok {
		return []string{text + " from " + opens + " to " + closes}
	}
	if s.Anchor.IsZero() {
		return []string{text}
	}
	return []string{text, "counted from " + instantText(s.Anchor)}
}

// businessDayText describes the n-th business day of the month in English. A negative n counts
// from the end.
func businessDayText(n int) string {
	switch {
	case n == -1:
		return "on the last business day of the month"
	case n < 0:
		return "on the " + ordinal(-n) + " to last business day of the month"
	}
	return "on the " + ordinal(n) + " business day of the month"
}

// boundTexts returns English clauses for the rule's start and end, such as "from 2027-01-05". If
// the rule has a start but is first due later, a clause names that first due time.
func (r *rule) boundTexts() (clauses []string) {
	s := r.spec
	switch {
	case s.FirstDay != "":
		clauses = append(clauses, "from "+s.FirstDay)
	case !s.From.IsZero():
		clauses = append(clauses, "from "+instantText(s.From))
	}
	hasStart := len(clauses) > 0 || s.Cycle != Cycle{}
	if first := r.next(-1); hasStart && s.Kind != KindAfter && first != r.from {
		clauses = append(clauses, "first due at "+time.Unix(0, first).In(r.zone).Format("2006-01-02 15:04:05.999999999 MST"))
	}
	switch {
	case s.LastDay != "":
		clauses = append(clauses, "until the end of "+s.LastDay)
	case !s.Until.IsZero():
		clauses = append(clauses, "until "+instantText(s.Until))
	}
	return clauses
}

// usualYear is a year in which zones follow only the rule that holds from now on.
const usualYear = 2037

// calendarCycle is the number of years after which dates fall on the same days of the week again.
const calendarCycle = 28

// changeTexts describes the surprising effects of daylight saving time on the rule, except those for
// which the user has chosen a policy. It looks at enough years around usualYear to meet each date on
// which the clock can change.
func (r *rule) changeTexts() (clauses []string) {
	if r.zone == time.UTC {
		return nil
	}
	from := time.Date(usualYear-11, 1, 1, 0, 0, 0, 0, time.UTC)
	unbounded := *r
	unbounded.from = 0
	unbounded.until = lastNano
	forwardDone := r.spec.Gap != GapShift
	backDone := r.spec.Repeat != RepeatAuto
	unbounded.eachShift(from, from.AddDate(calendarCycle, 0, 0), func(shift Shift) bool {
		done := &forwardDone
		if shift.By < 0 {
			done = &backDone
		}
		if text := unbounded.changeText(shift); text != "" && !*done {
			clauses = append(clauses, text)
		}
		*done = true
		return !forwardDone || !backDone
	})
	return clauses
}

// changeText describes what one clock change does to the rule, if that may surprise: a frequent job
// pauses or has an extra run, or a rare one runs twice or not at all. Otherwise it returns "". Of two
// rules with the same times of day that behave differently, one always gets a text.
func (r *rule) changeText(shift Shift) string {
	first := shift.First.Unix()
	frequent := r.cron.localTimes.next(first+1)-first <= int64(max(shift.By, -shift.By)/time.Second) // due again within the size of the change
	clock := shift.First.Format("15:04")
	putBack := shift.By < 0
	putForward := shift.By > 0
	dueAfterJump := shift.Fill // a skipped time is caught up
	_, offset := shift.At.Zone()
	landing := shift.At.Unix() + int64(offset) // on the wall clock
	switch {
	case putBack && shift.Repeat == RepeatFirst && frequent:
		return fmt.Sprintf("only in the first of the two hours that begin at %s when the clock is put back", clock)
	case putBack && shift.Repeat == RepeatBoth && !frequent:
		return fmt.Sprintf("twice at %s when the clock is put back", clock)
	case putForward && dueAfterJump && frequent && r.cron.localTimes.next(landing) != landing:
		return fmt.Sprintf("once at %s when the clock is put forward over %s", shift.At.Format("15:04"), clock)
	case putForward && !dueAfterJump && !frequent:
		return fmt.Sprintf("not at %s when the clock is put forward over it", clock)
	}
	return ""
}
