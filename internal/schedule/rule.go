package schedule

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// rule is a compiled Spec.
type rule struct {
	spec        Spec
	from, until int64 // inclusive bounds, Unix nanoseconds
	zone        *time.Location
	cron        cron        // KindCron
	fixed       bool        // KindCron: a fixed-time job
	except      *civil.Days // KindEvery; a cron has them in its wall
	window      *dayWindow  // KindEvery: nil for the whole day
	meter       meter
}

// never is the answer of a rule that is not due any more.
const never = int64(-1)

// compileRule compiles a Spec. It returns an error if the rule is never due.
func compileRule(s Spec, zone *time.Location, m meter) (rule, error) {
	r := rule{spec: s.normalized(), until: lastNano, zone: zone, meter: m}
	err := r.setBounds(s)
	switch {
	case err != nil:
	case s.Kind == KindCron:
		r.cron, r.fixed, err = compileCron(s, zone)
	case s.Window != "":
		r.window, err = compileWindow(r.spec, zone, m)
	case s.Except != "":
		r.except, err = parseDays("except", s.Except)
	}
	if err != nil {
		return r, err
	}
	if r.cron.wall != nil {
		r.cron.wall.meter = m
	}
	return r, r.errNeverDue()
}

// compileCron compiles the expression and the policies of a cron schedule. fixed reports whether it
// is due at fixed times of the day, in contrast to every hour or minute. That decides what happens
// when clocks are put forward or back.
func compileCron(s Spec, zone *time.Location) (c cron, fixed bool, err error) {
	x, err := parseExpression(s)
	if err != nil {
		return cron{}, false, withText(err, "", s.Expr)
	}
	w, err := compileWall(s, &x)
	if err != nil {
		return cron{}, false, err
	}
	fixed = x.fixed()
	c = cron{wall: w, zone: zone, fill: fixed && s.Gap == GapShift, repeat: s.Repeat}
	if c.repeat == RepeatAuto {
		c.repeat = RepeatBoth
		if fixed {
			c.repeat = RepeatFirst
		}
	}
	return c, fixed, nil
}

// compileWall compiles everything about a cron schedule that does not depend on the zone.
func compileWall(s Spec, x *expression) (*wall, error) {
	p, err := compilePlan(x, s)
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
	not, err := compileNot(s)
	if err != nil {
		return nil, err
	}
	w := newWall(p, roll, except, not)
	if w.business, err = compileBusinessDay(s, x); w.business != nil {
		w.simple = false
	}
	return w, err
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
	unbounded.from, unbounded.until = 0, lastNano
	switch {
	case unbounded.next(-1) != never:
		return noDue("from, until", "no due time lies between the bounds", "widen them")
	case r.spec.Except != "" || r.spec.Not != "":
		return noDue("except, not", "leave no due time before 2262-04-12", "leave out less")
	}
	hint := "a job that only runs when it is triggered has an empty schedule"
	if better := repairDate(r.spec.Expr); better != "" && isEverDue(better) {
		hint = fmt.Sprintf("for the last day of the month %s; %s", r.spec.offer(better), hint)
	}
	return noDue("expression", "is never due before 2262-04-12", hint)
}

// next returns the first due time after low, or never.
func (r *rule) next(low int64) int64 {
	next := never
	switch r.spec.Kind {
	case KindCron:
		next = r.nextCron(max(low, r.from-1))
	case KindEvery:
		if low = max(low, r.from-1); r.window != nil {
			next = r.window.next(low)
		} else {
			next = r.nextEvery(low)
		}
	case KindAfter:
		next = r.nextAfter(max(low, 0))
	case KindAt:
		next = r.nextAt(max(low, r.from-1))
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

// nextEvery returns the first due time of an interval after low. It skips the days that are left
// out.
func (r *rule) nextEvery(low int64) int64 {
	for {
		r.meter.step()
		at := r.nextAligned(low)
		if at == never || r.except == nil {
			return at
		}
		free := r.skipExceptedDays(at)
		if free == at || free == never {
			return free
		}
		low = free - 1
	}
}

// nextAligned returns the first time after low that is a whole number of periods from the anchor.
func (r *rule) nextAligned(low int64) int64 {
	period, anchor := int64(r.spec.Period), int64(0)
	if !r.spec.Anchor.IsZero() {
		anchor = r.spec.Anchor.UnixNano()
	}
	since := low - anchor
	step := period - (since - civil.FloorDiv(since, period)*period)
	if low > lastNano-step {
		return never
	}
	return low + step
}

// skipExceptedDays returns at, unless except= excludes its day in the zone. Then it returns the
// start of the next allowed day, or never. Both are Unix nanoseconds.
func (r *rule) skipExceptedDays(at int64) int64 {
	for t := civil.FloorDiv(at, int64(time.Second)); t <= civil.LastSecond; {
		r.meter.step()
		p := civil.PeriodAt(r.zone, t)
		day := civil.FloorDiv(t+p.Offset, civil.DaySeconds)
		free := r.except.NextFree(day)
		if free == day {
			return max(at, t*int64(time.Second))
		}
		if free > civil.LastDay && p.End-t > civil.Margin {
			return never // a clock that is put back comes to no earlier day
		}
		t = min(free*civil.DaySeconds-p.Offset, p.End) // if the offset changes first, look again from there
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
	if s.FirstDay != "" && !s.From.IsZero() || s.LastDay != "" && !s.Until.IsZero() {
		return &Error{"from, until", "is given as a day and as a time", "keep one", -1, ""}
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
		return &Error{"until", "is before from", "swap them, or leave one out", -1, ""}
	}
	return nil
}
