package schedule

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Limits of a Spec.
const (
	MaxExpr   = 512              // bytes of a cron expression
	MaxText   = 16 << 10         // bytes of the text form
	MaxRules  = 64               // Specs in a union
	MaxSeed   = 128              // bytes of a seed
	MinPeriod = time.Millisecond // of KindEvery and KindAfter
	MaxJitter = 24 * time.Hour
)

const (
	lastNano  = math.MaxInt64
	timeRange = "1970-01-01T00:00:00Z to 2262-04-11T23:47:16Z"
)

// Kind is the sort of schedule a Spec describes.
type Kind uint8

// The kinds of schedule.
const (
	KindCron  Kind = iota // a cron expression
	KindEvery             // Anchor + n*Period
	KindAfter             // Period after the end of the last execution
	KindAt                // once, at Anchor
)

// String returns the kind as it is written in a schedule, such as "every".
func (k Kind) String() string {
	switch k {
	case KindCron:
		return "cron"
	case KindEvery:
		return "every"
	case KindAfter:
		return "after"
	case KindAt:
		return "at"
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// Gap says what a fixed-time job does with civil times that do not exist.
type Gap uint8

// What to do in a gap.
const (
	GapShift Gap = iota // run once, at the first instant after the gap
	GapSkip             // do not run
)

// Repeat says in which passes a job runs when civil times occur twice.
type Repeat uint8

// What to do in a repeat.
const (
	RepeatAuto  Repeat = iota // fixed-time jobs as RepeatFirst, others as RepeatBoth
	RepeatFirst               // first pass only
	RepeatBoth                // both passes
	RepeatLast                // second pass only
)

// Short says what happens to a day of the month in a month that does not have it.
type Short uint8

// What to do in a month that is too short.
const (
	ShortSkip Short = iota // it is not due
	ShortLast              // it is due on the last day
)

// Spec describes a schedule, or one rule of a union. It is a comparable value:
// two Specs in normal form (see [Schedule.Specs]) describe the same schedule in
// the same words if and only if they are equal.
type Spec struct {
	Kind   Kind
	Expr   string        // KindCron: the expression, without a time zone
	Period time.Duration // KindEvery, KindAfter: at least MinPeriod
	Anchor time.Time     // KindEvery: one of the due times, zero = 1970; KindAt: the due time
	Zone   string        // IANA name, "" = UTC; KindCron and Except depend on it

	From, Until time.Time     // inclusive bounds on due times, zero = none
	FirstDay    string        // in place of From: a date in the zone, the first day on which it can be due
	LastDay     string        // in place of Until: a date in the zone, the last day on which it can be due
	Jitter      time.Duration // at most MaxJitter, 0 = none

	Gap     Gap    // KindCron
	Repeat  Repeat // KindCron
	AndDays bool   // KindCron: a day must match day-of-month and day-of-week
	Short   Short  // KindCron: what becomes of days of the month that a month does not have
	Cycle   Cycle  // KindCron: only every n-th day, week or month
	Seed    string // KindCron: H is taken from its hash; see [For]

	Roll        Roll   // KindCron: days move to business days
	BusinessDay int    // KindCron: the n-th business day of the month, from its end if negative
	Holidays    string // with Roll or BusinessDay: a list of days, see [civil.ParseDays]; "" = Saturdays and Sundays
	Except      string // KindCron, KindEvery: a list of days that are left out
	Not         string // KindCron: expressions, separated by +, whose times are left out; see [Spec.AsNot]
	Window      string // KindEvery: the part of each day in which it is due, such as 11:00..02:00
}

// normalized returns s in the form in which equal schedules are equal: single blanks in the
// expression, times in UTC without a monotonic reading, and the zone UTC written as "".
func (s Spec) normalized() Spec {
	s.Expr = plainExpr(s.Expr)
	s.Anchor = plainTime(s.Anchor)
	s.From = plainTime(s.From)
	s.Until = plainTime(s.Until)
	s.Holidays = normalList(s.Holidays, ",", ",", civil.NormalDay)
	s.Except = normalList(s.Except, ",", ",", civil.NormalDay)
	s.Not = normalList(s.Not, "+", " + ", plainExpr)
	if s.Window != "" {
		s.Window = plainWindow(s.Window)
	}
	if s.Zone == "UTC" {
		s.Zone = ""
	}
	return s
}

// normalList writes the items of a list in their normal form.
func normalList(list, sep, join string, normal func(string) string) string {
	if list == "" {
		return ""
	}
	items := strings.Split(list, sep)
	for i, item := range items {
		items[i] = normal(strings.Trim(item, " \t"))
	}
	return strings.Join(items, join)
}

// plainExpr returns the expression with single blanks.
func plainExpr(expr string) string {
	if !strings.Contains(expr, "\t") && !strings.Contains(expr, "  ") { // as with most
		return strings.Trim(expr, " ")
	}
	var b strings.Builder
	b.Grow(len(expr))
	for rest, _ := trim(expr, 0); rest != ""; rest, _ = trim(rest, 0) {
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		var word string
		word, rest = cutWord(rest)
		b.WriteString(word)
	}
	return b.String()
}

func plainTime(t time.Time) time.Time {
	if t.IsZero() {
		return time.Time{}
	}
	return time.Unix(t.Unix(), int64(t.Nanosecond())).UTC()
}

// validate checks everything but the expression and the zone.
func (s Spec) validate() error {
	if s.Kind > KindAt {
		return &Error{"kind", fmt.Sprintf("%d is not a kind of schedule", s.Kind), "use KindCron, KindEvery, KindAfter or KindAt", noPos, ""}
	}
	if err := s.validateTimes(); err != nil {
		return err
	}
	if s.Jitter < 0 || s.Jitter > MaxJitter {
		return &Error{"jitter", s.Jitter.String() + " is not between 0 and 24h", "spread due times by at most a day", noPos, ""}
	}
	if s.Gap > GapSkip {
		return &Error{"gap", fmt.Sprintf("%d is not a gap policy", s.Gap), "use GapShift or GapSkip", noPos, ""}
	}
	if s.Repeat > RepeatLast {
		return &Error{"repeat", fmt.Sprintf("%d is not a repeat policy", s.Repeat), "use RepeatAuto, RepeatFirst, RepeatBoth or RepeatLast", noPos, ""}
	}
	if s.Short > ShortLast {
		return &Error{"short", fmt.Sprintf("%d is not a policy for short months", s.Short), "use ShortSkip or ShortLast", noPos, ""}
	}
	if s.Roll > RollNearest {
		return &Error{"roll", fmt.Sprintf("%d is not a business day convention", s.Roll), "use " + strings.Join(rollNames()[1:], ", "), noPos, ""}
	}
	if s.Kind == KindCron {
		return s.validateCron()
	}
	return s.validateElapsed()
}

// validateTimes refuses times out of range, and an end before the beginning.
func (s Spec) validateTimes() error {
	for _, v := range []struct {
		field string
		at    time.Time
	}{{"anchor", s.Anchor}, {"from", s.From}, {"until", s.Until}} {
		if !v.at.IsZero() && !inSupportedRange(v.at) {
			return &Error{v.field, v.at.UTC().Format(time.RFC3339) + " is out of range", "choose a time from " + timeRange, noPos, ""}
		}
	}
	if !s.From.IsZero() && !s.Until.IsZero() && s.Until.Before(s.From) {
		return &Error{"until", "is before from", "swap them, or leave one out", noPos, ""}
	}
	return nil
}

// validateCron refuses options that a cron schedule cannot have.
func (s Spec) validateCron() error {
	if s.Period != 0 {
		return &Error{"period", "a cron schedule has none", "use KindEvery for a period, or leave it out", noPos, ""}
	}
	if !s.Anchor.IsZero() {
		return &Error{"anchor", "a cron schedule has none", "use From for the first due time, or leave it out", noPos, ""}
	}
	if s.Holidays != "" && s.Roll == RollNone && s.BusinessDay == 0 {
		return &Error{"holidays", "change nothing without roll", "say where due times on these days move, or leave the days out with except", noPos, ""}
	}
	if s.Window != "" {
		return &Error{"window", "is for an interval, and this is a cron expression", "write @every 45m; window=11:00..02:00, or name the hours in the expression", noPos, ""}
	}
	if !seedText(s.Seed) {
		return &Error{"seed", fmt.Sprintf("%.40q is not allowed", s.Seed), fmt.Sprintf("use up to %d letters, digits and ._-/", MaxSeed), noPos, ""}
	}
	return nil
}

func seedText(seed string) bool {
	for i := range len(seed) {
		if c := seed[i]; !digit(c) && (c|0x20 < 'a' || c|0x20 > 'z') && strings.IndexByte("._-/", c) < 0 {
			return false
		}
	}
	return len(seed) <= MaxSeed
}

// validateElapsed refuses options that only a cron schedule can have. The other kinds count elapsed
// time, whatever clocks show.
func (s Spec) validateElapsed() error {
	if s.Expr != "" {
		return &Error{"expression", "only a cron schedule has one", "leave it out, or use KindCron", noPos, ""}
	}
	if s.Gap != GapShift || s.Repeat != RepeatAuto || s.AndDays {
		return &Error{"gap, repeat, days", "only a cron schedule has these", "leave them out: " + s.Kind.String() + " does not depend on civil time", noPos, ""}
	}
	for _, o := range []struct {
		field string
		set   bool
	}{
		{"roll", s.Roll != RollNone}, {"business-day", s.BusinessDay != 0}, {"holidays", s.Holidays != ""}, {"not", s.Not != ""}, {"seed", s.Seed != ""},
		{"every", s.Cycle != Cycle{}}, {"short", s.Short != ShortSkip},
	} {
		if o.set {
			return &Error{o.field, "only a cron schedule has it, and this is @" + s.Kind.String(), "leave it out, or write a cron expression", noPos, ""}
		}
	}
	if s.Window != "" && s.Kind != KindEvery {
		return &Error{"window", "only an interval has it, and this is @" + s.Kind.String(), "leave it out, or write @every 45m", noPos, ""}
	}
	if s.Except != "" && s.Kind != KindEvery {
		return &Error{"except", "only a cron schedule and a period have days to leave out, and this is @" + s.Kind.String(), "leave it out", noPos, ""}
	}
	if s.Kind == KindAt {
		if s.Anchor.IsZero() {
			return &Error{"anchor", "is missing", "set it to the time at which the job is due", noPos, ""}
		}
		if s.Period != 0 {
			return &Error{"period", "a one-shot has none", "use KindEvery for a period, or leave it out", noPos, ""}
		}
		return nil
	}
	if s.Period < MinPeriod {
		return &Error{"period", s.Period.String() + " is too short", "use at least " + MinPeriod.String(), noPos, ""}
	}
	if s.Kind == KindAfter && !s.Anchor.IsZero() {
		return &Error{"anchor", "a delay after completion has none", "use From for the first due time, or leave it out", noPos, ""}
	}
	return nil
}

func inSupportedRange(t time.Time) bool {
	s := t.Unix()
	return s >= 0 && (s < civil.LastSecond || (s == civil.LastSecond && int64(t.Nanosecond()) <= lastNano%int64(time.Second)))
}
