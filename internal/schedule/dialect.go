package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// A text that names its scheduler, such as cron('…') of Jenkins, gets every rule of that scheduler or
// is refused. Its translation is a Spec like any other, and only that is stored.

// source is what the author of a rule has said beyond its Spec. It is not stored.
type source struct {
	zone         zoneOrigin
	replacedZone string     // a zone of the author that In has replaced
	daysChosen   bool       // the text has the option days=
	clock        clockRules // of the scheduler that the text names
	// refusal says why the Spec is only a guess at what the text means. Jobs that are stored with
	// this guess go on, and others cannot have the text.
	refusal *Error
}

// zoneOrigin says who has chosen the time zone of a rule.
type zoneOrigin uint8

const (
	zoneUnset zoneOrigin = iota
	zoneOfText
	zoneOfIn
	zoneByDefault
)

// refuse records the first reason for which a new job cannot have the text.
func (src *source) refuse(field, reason, hint string) {
	if src.refusal == nil {
		src.refusal = &Error{field, reason, hint, noPos, ""}
	}
}

// refuseItem refuses an item of a field that this package reads, and the named scheduler does not.
// plain is the schedule that says the same without naming a scheduler.
func (src *source) refuseItem(scheduler string, f field, item string, plain Spec) {
	src.refuse(f.spec().name, fmt.Sprintf("%s does not accept %.40q", scheduler, item), plain.hintWithoutScheduler())
}

// hintWithoutScheduler returns the hint for a text that its own scheduler would refuse.
func (s Spec) hintWithoutScheduler() string {
	return "correct it, or for the rules of Chronos " + s.hintToWrite(s.Expr)
}

// readDialect stores in s the translation of a schedule of Jenkins, Amazon EventBridge, Spring or
// systemd. ok is false if the text is none of these.
func readDialect(s *Spec, src *source, text string) (ok bool, err error) {
	for _, read := range []func(*Spec, *source, string) (bool, error){readJenkins, readEventBridge, readSpring, readSystemd} {
		if ok, err := read(s, src, text); ok {
			return true, err
		}
	}
	return false, nil
}

// cutCall returns the argument of a text such as name(argument).
func cutCall(text, name string) (argument string, ok bool) {
	if n := len(name); len(text) < n+2 || !strings.EqualFold(text[:n], name) || text[n] != '(' || text[len(text)-1] != ')' {
		return "", false
	}
	return strings.TrimSpace(text[len(name)+1 : len(text)-1]), true
}

// rangeOf returns the ends of an item such as 22-2 or MON-FRI/2. ok is false for other items.
func (f field) rangeOf(item string) (from, to int, ok bool) {
	base, _, _ := strings.Cut(item, "/")
	low, high, ranged := strings.Cut(strings.Trim(strings.TrimPrefix(base, "H"), "()"), "-")
	if !ranged {
		return 0, 0, false
	}
	from, errFrom := f.parseValue(token{text: low})
	to, errTo := f.parseValue(token{text: high})
	return from, to, errFrom == nil && errTo == nil
}

// wraps reports whether an item is a range that ends before it begins.
func (f field) wraps(item string) bool {
	from, to, ok := f.rangeOf(item)
	return ok && from > to
}

// clockRules is what a scheduler does when the clock changes. The zero value is the rule of this
// package.
type clockRules struct {
	gap    Gap
	repeat Repeat
}

// applyTo gives s the policies with which it behaves in the zone as the scheduler does. It sets only
// those that make a difference, so that most schedules keep their plain text.
func (c clockRules) applyTo(s *Spec, zone *time.Location) {
	if c == (clockRules{}) || s.Kind != KindCron {
		return
	}
	effect := EffectOfClockChanges(s.Expr, zone)
	if effect.Skipped && effect.FixedTime && s.Gap == GapShift {
		s.Gap = c.gap
	}
	if isDefault := effect.FixedTime == (c.repeat == RepeatFirst); effect.Repeated && !isDefault && s.Repeat == RepeatAuto {
		s.Repeat = c.repeat
	}
}

// ClockEffect says how daylight saving meets a cron expression.
type ClockEffect struct {
	FixedTime         bool // it is a fixed-time job
	Skipped, Repeated bool // it has an hour that a change of the clock skips, or repeats
}

// EffectOfClockChanges compares the hours of an expression with those in which the zone changes its
// clock. It ignores the days, because changes fall on other days each year. An H counts as each hour
// that it can be.
func EffectOfClockChanges(expr string, zone *time.Location) ClockEffect {
	skipped, repeated := civil.ChangingHours(zone, usualYear)
	if skipped|repeated == 0 {
		return ClockEffect{}
	}
	var effect ClockEffect
	for pick, choices := 0, 1; pick < choices; pick++ {
		x, err := readExpression(expr, func(f field, n int) int {
			if f == hour {
				choices = max(choices, n)
			}
			return pick % n
		})
		if err != nil {
			break
		}
		hours, _ := maskOf(x.lists[hour], hour, 0, 23, hour.sampleTime) // Compile reports the error
		effect = ClockEffect{x.fixedTimeOfDay(), effect.Skipped || hours&skipped != 0, effect.Repeated || hours&repeated != 0}
	}
	return effect
}
