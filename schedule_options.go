package chronos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
)

// with returns a copy in which change was applied to each schedule of the union.
func (s Schedule) with(change func(*schedule.Spec)) Schedule {
	if s.IsZero() {
		return s
	}
	specs := slices.Clone(s.specs)
	for i := range specs {
		change(&specs[i])
	}
	return s.of(specs)
}

// of returns a copy with other specs, to be compiled again.
func (s Schedule) of(specs []schedule.Spec) Schedule {
	s.specs, s.memo = specs, new(compiled)
	return s
}

// failed returns a copy that has an error, unless it already has one.
func (s Schedule) failed(field, reason, hint string) Schedule {
	if s.err != nil || s.IsZero() {
		return s
	}
	s.err = &schedule.Error{Field: field, Reason: reason, Hint: hint, Pos: -1}
	return s.of(s.specs)
}

// In sets the time zone of a cron schedule, and of the days that ExceptDays excludes. Pass the
// result of time.LoadLocation for an IANA name such as "Europe/Berlin". In replaces a time zone
// that the text names; for texts that others write, use DefaultZone.
//
// In refuses time.Local, because it differs between machines (LocalZone finds its name). It
// also refuses nil and the results of time.FixedZone. For a fixed offset, use a name such as
// "Etc/GMT-2", which is UTC+2.
func (s Schedule) In(loc *time.Location) Schedule {
	if s = s.checkZone(loc); s.err != nil || s.IsZero() {
		return s
	}
	for i, spec := range s.specs {
		if was := cmp.Or(spec.Zone, "UTC"); s.zoned>>i&1 != 0 && was != loc.String() && s.zoneWarning == "" {
			s.zoneWarning = fmt.Sprintf("its text says CRON_TZ=%s, and In sets %s; DefaultZone keeps the zone of the text", was, loc)
		}
	}
	s.zoned = 1<<len(s.specs) - 1
	return s.with(func(spec *schedule.Spec) { spec.Zone = loc.String() })
}

// DefaultZone is In for schedules whose text names no time zone. A zone in the text (CRON_TZ=)
// stays. Use it for texts that users write.
func (s Schedule) DefaultZone(loc *time.Location) Schedule {
	if s = s.checkZone(loc); s.err != nil || s.IsZero() {
		return s
	}
	specs := slices.Clone(s.specs)
	for i := range specs {
		if s.zoned>>i&1 == 0 {
			specs[i].Zone = loc.String()
		}
	}
	s.zoned = 1<<len(s.specs) - 1
	return s.of(specs)
}

// checkZone refuses locations that other machines could not load by name.
func (s Schedule) checkZone(loc *time.Location) Schedule {
	switch {
	case loc == nil:
		return s.failed("zone", "is nil", "look at the error of time.LoadLocation")
	case schedule.Fixed(loc):
		return s.failed("zone", fmt.Sprintf("%q has a fixed offset and is not known by that name", loc), `load an IANA zone: "Etc/GMT-2" is UTC+2`)
	}
	return s
}

// From keeps only due times that are not before t. It does not move them: for an interval that
// begins at t, use StartingAt.
func (s Schedule) From(t time.Time) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.From, spec.FirstDay = t, "" })
}

// FromDay keeps only due times on or after a day ("2026-12-01", in the schedule's time zone).
func (s Schedule) FromDay(day string) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.From, spec.FirstDay = time.Time{}, day })
}

// Until keeps only due times that are not after t. For the whole of a last day, use UntilDay:
// Until with midnight of 31 December excludes the rest of that day.
func (s Schedule) Until(t time.Time) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Until, spec.LastDay = t, "" })
}

// UntilDay keeps only due times on or before a day ("2026-12-31", in the schedule's time zone).
func (s Schedule) UntilDay(day string) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Until, spec.LastDay = time.Time{}, day })
}

// StartingAt makes Every due first at t, and then after every period.
func (s Schedule) StartingAt(t time.Time) Schedule {
	if slices.ContainsFunc(s.specs, func(spec schedule.Spec) bool { return spec.Kind != schedule.KindEvery }) {
		return s.failed("anchor", "only Every starts at a time", "use From for the others")
	}
	return s.Anchor(t).From(t)
}

// Anchor sets the time to which the due times of Every are aligned.
func (s Schedule) Anchor(t time.Time) Schedule {
	if slices.ContainsFunc(s.specs, func(spec schedule.Spec) bool { return spec.Kind == schedule.KindAt }) {
		s = s.failed("anchor", "At has none", "set it on Every, before Union")
		return s
	}
	return s.with(func(spec *schedule.Spec) { spec.Anchor = t })
}

// Jitter delays each start by a part of d, at most 24 hours. The delay is different for each
// job and due time, but does not change. It never reaches the next due time. The ledger keeps
// the original due time.
func (s Schedule) Jitter(d time.Duration) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Jitter = d })
}

// SkipGap excludes fixed times that fall into a daylight-saving gap. By default, they run once
// after the gap.
func (s Schedule) SkipGap() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Gap = schedule.GapSkip })
}

// RepeatFirst runs only in the first pass of an hour that daylight saving repeats. It is the
// default for fixed times.
func (s Schedule) RepeatFirst() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Repeat = schedule.RepeatFirst })
}

// RepeatBoth runs in both passes of an hour that daylight saving repeats. It is the default for
// an expression whose minute or hour field starts with "*", "?" or "H/".
func (s Schedule) RepeatBoth() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Repeat = schedule.RepeatBoth })
}

// RepeatLast runs only in the second pass of an hour that daylight saving repeats.
func (s Schedule) RepeatLast() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Repeat = schedule.RepeatLast })
}

// MatchBothDays makes a day match only if both day-of-month and day-of-week do. By default, one
// of them is enough when both are restricted.
func (s Schedule) MatchBothDays() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.AndDays = true })
}

// Unit is what EveryNth counts.
type Unit string

// The units. A week begins on Monday.
const (
	Days   Unit = "days"
	Weeks  Unit = "weeks"
	Months Unit = "months"
)

// EveryNth makes a cron schedule due only in every n-th day, week or month of the calendar, in
// its time zone. It counts from the day, week or month that contains the date first, and is
// never due before that date. Every other Tuesday at 06:00 in Berlin is
//
//	Cron("0 6 * * TUE").In(berlin).EveryNth(2, Weeks, "2027-01-05")
func (s Schedule) EveryNth(n int, unit Unit, first string) Schedule {
	code, ok := schedule.UnitNamed(string(unit))
	if !ok {
		return s.failed("every", fmt.Sprintf("%.40q cannot be counted", string(unit)), "use the constants Days, Weeks and Months")
	}
	return s.with(func(spec *schedule.Spec) { spec.Cycle = schedule.Cycle{N: n, Unit: code, First: first} })
}

// OrLastDay makes a cron schedule due on the last day of months that are too short for the day
// in the expression. For example, Cron("0 9 30 * *").OrLastDay() is due on 28 or 29 February.
func (s Schedule) OrLastDay() Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Short = schedule.ShortLast })
}

// Window makes Every due only during a part of each day. It is due when the window opens
// ("11:00", in the schedule's time zone), and then after every period until the window closes.
// If it closes at an earlier time of day than it opens, it ends on the next day. ExceptDays
// excludes the days on which it would open:
//
//	Every(45*time.Minute).In(berlin).Window("11:00", "02:00").ExceptDays("SAT..SUN")
func (s Schedule) Window(opens, closes string) Schedule {
	return s.with(func(spec *schedule.Spec) { spec.Window = opens + ".." + closes })
}

// BusinessDay makes a cron schedule due on the n-th business day of each month. A negative n
// counts from the end: -1 is the last one. The expression sets the time and the months, and
// must have * for the days. Holidays are written as for OnBusinessDays.
func (s Schedule) BusinessDay(n int, holidays ...string) Schedule {
	if n == 0 {
		s = s.failed("business-day", "0 is none", "use 1 for the first business day of the month, and -1 for the last")
	}
	return s.with(func(spec *schedule.Spec) { spec.BusinessDay, spec.Holidays = n, strings.Join(holidays, ",") })
}

// ExceptDays excludes the due times of a cron schedule, or of Every, on the given days, in the
// schedule's time zone. It adds to the days that are already excluded. A day can be
//
//   - a date: "2026-12-24"
//   - a date in every year, month first: "12-25"
//   - a day of the week: "SAT"
//   - a range of one of these: "2026-12-24..2027-01-02", "12-24..01-02", "FRI..SUN"
func (s Schedule) ExceptDays(days ...string) Schedule {
	if len(days) == 0 {
		return s
	}
	if slices.Contains(days, "") {
		s = s.failed("except", "a day is empty", "name it, or leave it out")
	}
	return s.with(func(spec *schedule.Spec) { spec.Except = joined(spec.Except, strings.Join(days, ","), ",") })
}

// Except excludes the times of a cron schedule that another one matches on the wall clock.
// Every ten minutes, but not from 2 to 4, is
//
//	Cron("*/10 * * * *").Except(Cron("* 2-3 * * *"))
//
// The other schedule is a cron expression, or a union of several, in the same time zone and
// without options except MatchBothDays. Up to six expressions can be excluded. One without a
// seconds field excludes whole minutes.
//
// Daylight saving is applied afterwards: an excluded time is due in neither pass of a repeated
// hour. In a union, every member must be a cron schedule and must keep at least one due time.
func (s Schedule) Except(other Schedule) Schedule {
	if s.err == nil && other.err != nil && !s.IsZero() {
		s.err = other.err
		s = s.of(s.specs)
	}
	for _, out := range other.specs {
		plain := schedule.Spec{Expr: out.Expr, Zone: out.Zone, AndDays: out.AndDays}
		if out != plain || strings.ContainsAny(out.Expr, "+&") {
			s = s.failed("except", out.String()+" is not a plain cron expression", "leave out a cron expression without options, or days with ExceptDays")
		}
		for _, spec := range s.specs {
			if out.Zone != "" && out.Zone != cmp.Or(spec.Zone, "UTC") {
				s = s.failed("except", out.String()+" is in another zone", "set the zone of both, or only of the whole, after Except")
			}
		}
		s = s.with(func(spec *schedule.Spec) { spec.Not = joined(spec.Not, out.AsNot(), "+") })
	}
	return s
}

// Roll is what OnBusinessDays does with a due time that is not on a business day. Following,
// preceding and modified following are business day conventions of ISDA. Modified preceding and
// nearest are those of QuantLib.
type Roll string

// The conventions. They keep the time of day.
const (
	RollFollowing         Roll = "following"          // to the next business day
	RollPreceding         Roll = "preceding"          // to the one before
	RollModifiedFollowing Roll = "modified-following" // to the next one in the same month, else to the one before
	RollModifiedPreceding Roll = "modified-preceding" // to the one before in the same month, else to the next one
	RollNearest           Roll = "nearest"            // to the nearer one, to the next one if both are as near
)

// OnBusinessDays moves the due times of a cron schedule from holidays and weekends to a
// business day. Due times that then coincide become one. Holidays are written like the days of
// ExceptDays.
//
// The weekend is Saturday and Sunday, unless holidays contains days of the week ("FRI..SAT").
// In that case only the listed days are not business days. A second call replaces the first.
// Days that ExceptDays excludes are excluded after the move.
func (s Schedule) OnBusinessDays(roll Roll, holidays ...string) Schedule {
	code, ok := schedule.RollNamed(string(roll))
	if !ok {
		s = s.failed("roll", fmt.Sprintf("%.40q is not a business day convention", string(roll)), "use following, preceding, modified-following, modified-preceding or nearest: the constants of type Roll")
	}
	return s.with(func(spec *schedule.Spec) { spec.Roll, spec.Holidays = code, strings.Join(holidays, ",") })
}

// HashKey sets the text from which H in a cron expression gets its value (seed= in the text
// form). By default, Put uses the ID of the job, and so does a schedule that was read from the
// scheduler. To preview any other schedule with H, call HashKey first: otherwise H is derived
// from an empty ID.
func (s Schedule) HashKey(id string) Schedule {
	if !schedule.Hashed(s.specs) {
		return s
	}
	return s.of(schedule.For(id, s.specs))
}

// For is the older name of HashKey.
func (s Schedule) For(id string) Schedule { return s.HashKey(id) }

func joined(list, more, sep string) string {
	if list == "" {
		return more
	}
	return list + sep + more
}
