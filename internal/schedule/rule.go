package schedule

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// rule is a compiled Spec.
type rule struct {
	spec           Spec
	from, until    int64 // inclusive bounds, Unix nanoseconds
	zone           *time.Location
	cron           cron        // KindCron
	fixedTimeOfDay bool        // KindCron: a fixed-time job
	except         *civil.Days // KindEvery; a cron has them in its localTimes
	window         *dayWindow  // KindEvery: nil for the whole day
	searchSteps    stepCounter

	// Set by Schedule.Continuing, for fixed times.
	movedAt      int64 // when the job moved to the zone, Unix nanoseconds
	clockReached int64 // the local time, in seconds, up to which the job has handled its fixed times
}

// never is the answer of a rule that is not due any more.
const never = int64(-1)

// compileRule compiles one Spec for its time zone. It returns an error if the Spec is invalid or
// never due. steps lets tests measure the cost of searches for due times.
func compileRule(s Spec, zone *time.Location, steps stepCounter) (rule, error) {
	r := rule{spec: s.normalized(), until: lastNano, zone: zone, searchSteps: steps}
	err := r.setBounds(s)
	switch {
	case err != nil:
	case s.Kind == KindCron:
		r.cron, r.fixedTimeOfDay, err = compileCron(s, zone)
	case s.Window != "":
		r.window, err = compileWindow(r.spec, zone, steps)
	case s.Except != "":
		r.except, err = parseDays("except", s.Except)
	}
	if err != nil {
		return r, err
	}
	if r.cron.localTimes != nil {
		r.cron.localTimes.searchSteps = steps
	}
	return r, r.errNeverDue()
}

// compileCron compiles the expression and the policies of a cron schedule. fixed reports whether it
// is due at fixed times of the day, in contrast to every hour or minute. That decides what happens
// when clocks are put forward or back.
func compileCron(s Spec, zone *time.Location) (c cron, fixed bool, err error) {
	expr, err := parseExpression(s)
	if err != nil {
		return cron{}, false, withText(err, "", s.Expr)
	}
	times, err := compileLocalTimes(s, &expr)
	if err != nil {
		return cron{}, false, err
	}
	fixed = expr.fixedTimeOfDay()
	c = cron{localTimes: times, zone: zone, catchUpSkipped: fixed && s.Gap == GapShift, repeat: s.Repeat}
	if c.repeat == RepeatAuto {
		c.repeat = RepeatBoth
		if fixed {
			c.repeat = RepeatFirst
		}
	}
	return c, fixed, nil
}

// compileLocalTimes combines a parsed cron expression with the options that move or exclude its times:
// roll=, except=, not= and business-day=. The result works in local time, and knows no time zone.
func compileLocalTimes(s Spec, expr *expression) (*localTimes, error) {
	masks, err := compileMasks(expr, s)
	if err != nil {
		return nil, err
	}
	var roll *calendar
	if s.Roll != RollNone {
		if roll, err = newCalendar(s.Roll, s.Holidays); err != nil {
			return nil, err
		}
	}
	var except *civil.Days
	if s.Except != "" {
		if except, err = parseDays("except", s.Except); err != nil {
			return nil, err
		}
	}
	exclusions, err := compileNot(s)
	if err != nil {
		return nil, err
	}
	times := newLocalTimes(masks, roll, except, exclusions)
	if times.nthBusinessDay, err = compileBusinessDay(s, expr); times.nthBusinessDay != nil {
		times.masksOnly = false
	}
	return times, err
}

// errNeverDue returns an error if the rule has no due time at all, and says what to change.
func (r *rule) errNeverDue() error {
	if r.spec.Kind == KindAfter {
		return nil // it depends on when the executions end
	}
	if r.next(-1) != never {
		return nil
	}
	unbounded := *r
	unbounded.from = 0
	unbounded.until = lastNano
	switch {
	case unbounded.next(-1) != never:
		return noDue("from, until", "no due time lies between the bounds", "widen them")
	case r.spec.Except != "" || r.spec.Not != "":
		return noDue("except, not", "leave no due time before 2262-04-12", "leave out less")
	}
	hint := "a job that only runs when it is triggered has an empty schedule"
	if better := repairDate(r.spec.Expr); better != "" && isEverDue(better) {
		hint = fmt.Sprintf("for the last day of the month %s; %s", r.spec.hintToWrite(better), hint)
	}
	return noDue("expression", "is never due before 2262-04-12", hint)
}

// next returns the rule's first due time later than after, in Unix nanoseconds. It returns never
// if there is none within the inclusive bounds r.from and r.until.
func (r *rule) next(after int64) int64 {
	next := never
	switch r.spec.Kind {
	case KindCron:
		next = r.nextCron(max(after, r.from-1))
	case KindEvery:
		after = max(after, r.from-1)
		if r.window != nil {
			next = r.window.next(after)
		} else {
			next = r.nextEvery(after)
		}
	case KindAfter:
		next = r.nextAfter(max(after, 0))
	case KindAt:
		next = r.nextAt(max(after, r.from-1))
	}
	if next > r.until {
		return never
	}
	return next
}

func (r *rule) nextCron(low int64) int64 {
	t := r.cron.next(civil.FloorDiv(low, int64(time.Second)) + 1)
	if t > civil.LastSecond {
		return never
	}
	return t * int64(time.Second)
}

// nextEvery returns the first due time of an @every rule later than after (Unix nanoseconds), or
// never. It skips the days that the option except= excludes.
func (r *rule) nextEvery(after int64) int64 {
	for {
		r.searchSteps.increment()
		at := r.nextAligned(after)
		if at == never || r.except == nil {
			return at
		}
		allowed := r.skipExceptedDays(at)
		if allowed == at || allowed == never {
			return allowed
		}
		after = allowed - 1
	}
}

// nextAligned returns the first time later than after that is a whole number of periods from the
// rule's anchor (by default the Unix epoch). Times are Unix nanoseconds; on overflow it returns
// never.
func (r *rule) nextAligned(after int64) int64 {
	period := int64(r.spec.Period)
	anchor := int64(0)
	if !r.spec.Anchor.IsZero() {
		anchor = r.spec.Anchor.UnixNano()
	}
	sinceAnchor := after - anchor
	untilNext := period - (sinceAnchor - civil.FloorDiv(sinceAnchor, period)*period)
	if after > lastNano-untilNext {
		return never
	}
	return after + untilNext
}

// skipExceptedDays returns at, unless except= excludes its day in the zone. Then it returns the
// start of the next allowed day, or never. Both are Unix nanoseconds.
func (r *rule) skipExceptedDays(at int64) int64 {
	for t := civil.FloorDiv(at, int64(time.Second)); t <= civil.LastSecond; {
		r.searchSteps.increment()
		period := civil.PeriodAt(r.zone, t)
		day := civil.FloorDiv(t+period.Offset, civil.DaySeconds)
		allowedDay := r.except.NextFree(day)
		if allowedDay == day {
			return max(at, t*int64(time.Second))
		}
		if allowedDay > civil.LastDay && period.End-t > civil.Margin {
			return never // all later days are excluded, and no clock change is near that could return to an earlier one
		}
		t = min(allowedDay*civil.DaySeconds-period.Offset, period.End) // if the offset changes first, look again from there
	}
	return never
}

func (r *rule) nextAfter(low int64) int64 {
	if int64(r.spec.Period) > lastNano-low {
		return never
	}
	return max(low+int64(r.spec.Period), r.from)
}

func (r *rule) nextAt(low int64) int64 {
	if at := r.spec.Anchor.UnixNano(); at > low {
		return at
	}
	return never
}

// setBounds sets from when and until when a rule is due. A Spec has these as times, or as days,
// which begin and end in the zone of the rule.
func (r *rule) setBounds(s Spec) error {
	if (s.FirstDay != "" && !s.From.IsZero()) || (s.LastDay != "" && !s.Until.IsZero()) {
		return &Error{"from, until", "is given as a day and as a time", "keep one", noPos, ""}
	}
	if !s.From.IsZero() {
		r.from = s.From.UnixNano()
	}
	if !s.Until.IsZero() {
		r.until = s.Until.UnixNano()
	}
	if s.FirstDay != "" {
		day, err := parseDate("from", s.FirstDay)
		if err != nil {
			return err
		}
		r.from = max(0, civil.DayStart(day, r.zone)) * int64(time.Second)
	}
	if s.LastDay != "" {
		day, err := parseDate("until", s.LastDay)
		if err != nil {
			return err
		}
		if next := civil.DayStart(day+1, r.zone); next <= civil.LastSecond {
			r.until = next*int64(time.Second) - 1
		}
	}
	if r.until < r.from {
		return &Error{"until", "is before from", "swap them, or leave one out", noPos, ""}
	}
	return nil
}
