package chronos

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Schedule is the set of times at which a job is due. It is a value: its methods return changed
// copies. Constructors do not fail; Err and Put report what is wrong. The zero Schedule has no due times, which suits a
// queue.
//
// Schedules can be combined. [Union] joins them, Except and ExceptDays exclude times, From and
// Until limit them, and OnBusinessDays moves them. A method of a union applies to each of its
// schedules. The manual has the [rules and the grammar] of expressions.
//
// [rules and the grammar]: https://github.com/chronos-go/chronos/blob/main/docs/schedules.md
type Schedule struct{ builder schedule.Builder }

// Cron is due when a cron expression matches, in UTC unless the expression or [Schedule.In] names a time zone.
//
//	chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI") // 09:00 on weekdays
//
// An expression has 5 fields (minute hour day-of-month month day-of-week), 6 (seconds first) or 7 (a year last).
//
// A field can have names, ranges, steps and lists. Days can also be L, L-3, LW, 15W, FRIL and
// FRI#2, as in Quartz. H stands for a value that is derived from the job's ID, as in Jenkins.
// The macros are @yearly @annually @monthly @weekly @daily @midnight @hourly.
//
// Days of the week are 0 to 7, where 0 and 7 are Sunday (Quartz counts from 1). When both
// day-of-month and day-of-week are restricted, a day matches if either does, as in Vixie cron.
//
// A job with a fixed time that falls into a daylight-saving gap runs once, right after the gap. If its time comes
// twice, it runs the first time only. This follows Debian's cron(8). A clock change of more than three hours counts as
// a correction: a skipped time is not due, and a repeated time is due twice.
//
// Cron also accepts the complete text form, so that schedules from a configuration file need no other function: "@every
// 90s", "CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; except=12-25". A systemd calendar event follows systemd's rule for
// daylight saving only if it begins with "OnCalendar=".
func Cron(expr string) Schedule { return Schedule{schedule.CronBuilder(expr)} }

// Every is due every d, at least 1 ms. It counts from 1970-01-01T00:00:00Z, and not from the start of your program, so
// Every(time.Hour) is due at each full hour, on every node and after every restart. [Schedule.StartingAt] and
// [Schedule.Anchor] choose another beginning, and Job.RunAtStart adds a run at the start. Every counts elapsed time and
// ignores daylight saving.
func Every(d time.Duration) Schedule {
	return Schedule{schedule.NewBuilder(nil, schedule.Spec{Kind: schedule.KindEvery, Period: d})}
}

// After is a fixed delay between runs: it is due d after the end of the job's last scheduled execution. To run one item
// after a delay, use TriggerRequest.At instead. It is first due d after the job was put. Items and Job.RunAtStart do not
// restart the wait. An edit of d does, but a shorter d never postpones a run.
func After(d time.Duration) Schedule {
	return Schedule{schedule.NewBuilder(nil, schedule.Spec{Kind: schedule.KindAfter, Period: d})}
}

// At is due once. [Scheduler.Put] describes what happens if that time has passed.
func At(t time.Time) Schedule {
	return Schedule{schedule.NewBuilder(nil, schedule.Spec{Kind: schedule.KindAt, Anchor: t})}
}

// Union is due whenever one of the schedules is, and only once if several are due at the same
// time. It takes at most 64 schedules, none of them After. The jitter is that of the first due
// schedule that has some.
func Union(schedules ...Schedule) Schedule {
	parts := make([]schedule.Builder, len(schedules))
	for i, s := range schedules {
		parts[i] = s.builder
	}
	return Schedule{schedule.UnionBuilder(parts...)}
}

// ParseSchedule reads the text form that String writes.
//
// Like [Cron], it also reads the expressions of other schedulers with the syntax around them, and follows their rules.
// In all of them, a time that daylight saving skips does not run.
//
//   - Jenkins: cron('H 4 1-7 * 1'). Both day fields must match, and a time that daylight saving repeats runs twice.
//   - Spring: @Scheduled(cron = "…", zone = "…"). As in Jenkins; steps in the day of the week count from Monday.
//   - Amazon EventBridge: cron(0 10 * * ? *), rate(5 minutes) and at(…). Sunday is 1, and a repeated time runs once.
//   - systemd: OnCalendar=Mon..Fri *-*-* 09:00. Both day fields must match, and a repeated time runs once.
//
// Three differences remain: an expression without a zone is in UTC, H picks other times than in Jenkins, and rate
// counts its intervals from the Unix epoch.
func ParseSchedule(text string) (Schedule, error) {
	b, err := schedule.ParseBuilder(text)
	if err != nil {
		return Schedule{}, scheduleError(err)
	}
	s := Schedule{b}
	return s, s.Err()
}

// IsZero reports whether the schedule is the zero Schedule, which has no due times.
func (s Schedule) IsZero() bool { return s.builder.IsZero() }

// Err returns what is wrong with the schedule, nil if it is valid. A schedule that can never be due returns
// [ErrNeverDue]. For a new job, Put and Check also refuse expressions that mean something else to the scheduler whose
// notation they use. A job that is stored with such a schedule can be put with it again.
func (s Schedule) Err() error {
	_, err := s.builder.Compile()
	return scheduleError(err)
}

// Next returns the first due time after t, in UTC. It returns false if there is none, or if the
// schedule is not valid. For After, it returns t plus the delay. The first call compiles the
// schedule; later calls do not allocate.
func (s Schedule) Next(t time.Time) (time.Time, bool) {
	c, err := s.builder.Compile()
	if err != nil || c == nil {
		return time.Time{}, false
	}
	return c.Next(t)
}

// Prev returns the last due time before t, in UTC. It returns false if there is none, or if the
// schedule is not valid. It also does so for After, whose due times depend on when executions
// end.
func (s Schedule) Prev(t time.Time) (time.Time, bool) {
	c, err := s.builder.Compile()
	if err != nil || c == nil {
		return time.Time{}, false
	}
	return c.Prev(t)
}

// NextN returns the first n due times after t, in UTC, or fewer if there are no more.
func (s Schedule) NextN(t time.Time, n int) []time.Time {
	var out []time.Time
	for next, ok := s.Next(t); ok && len(out) < n; next, ok = s.Next(next) {
		out = append(out, next)
	}
	return out
}

// Between lists the due times between two times, both inclusive. If to is the zero Time, the
// list has no end.
func (s Schedule) Between(from, to time.Time) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for t, ok := s.Next(from.Add(-1)); ok && (to.IsZero() || !t.After(to)); t, ok = s.Next(t) {
			if !yield(t) {
				return
			}
		}
	}
}

// Describe says in words when the schedule is due: "At 09:00, Monday to Friday, Europe/Berlin".
// It returns "" for a schedule that is not valid.
func (s Schedule) Describe() string {
	c, err := s.builder.Compile()
	if err != nil || c == nil {
		return ""
	}
	return c.Describe()
}

// String returns the text form, which ParseSchedule reads: for example "CRON_TZ=Europe/Berlin 0
// 9 * * MON-FRI" or "@every 1m30s; jitter=10s".
func (s Schedule) String() string { return s.builder.String() }

// MarshalText implements encoding.TextMarshaler. It fails if a constructor or method had an
// error, because the text would then not express the intended schedule.
func (s Schedule) MarshalText() ([]byte, error) {
	if err := s.builder.Err(); err != nil {
		return nil, scheduleError(err)
	}
	return []byte(s.String()), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Schedule) UnmarshalText(text []byte) error {
	got, err := ParseSchedule(string(text))
	if err != nil {
		return err
	}
	*s = got
	return nil
}

// LocalZone returns the time zone of this machine by its IANA name, such as "Europe/Berlin". A
// Schedule needs the name, because time.Local differs between machines. Use LocalZone for
// schedules that come from cron or from another scheduler that runs on local time.
//
// The result is the zone that TZ names, and without TZ a zone whose clock agrees with time.Local. That
// also works on Windows, and in a container that has only the /etc/localtime of its host. There, the
// name can be that of another city with the same times. LocalZone fails if TZ is neither a known zone
// nor a path, or if no known zone agrees.
//
// A stored schedule keeps the name, whichever machine runs it. In a cluster, name the zone yourself,
// so that all nodes declare the same schedule.
//
// LocalZone needs no zone data on the machine, and refuses a POSIX rule in TZ, such as CST-8. Its names come from the
// IANA time zone database and, on Windows, from the Unicode CLDR.
func LocalZone() (*time.Location, error) {
	zone, err := civil.LocalZone()
	if err != nil {
		return nil, fmt.Errorf("chronos: %w", err)
	}
	return zone, nil
}

// In sets the time zone of a cron schedule, and of the days that ExceptDays excludes. Pass the
// result of time.LoadLocation for an IANA name such as "Europe/Berlin". In replaces a time zone
// that the text names; for texts that others write, use DefaultZone.
//
// In refuses time.Local, because it differs between machines (LocalZone finds its name). It
// also refuses nil and the results of time.FixedZone. For a fixed offset, use a name such as
// "Etc/GMT-2", which is UTC+2.
func (s Schedule) In(loc *time.Location) Schedule { return Schedule{s.builder.In(loc)} }

// DefaultZone sets the time zone of a schedule whose text names none; see [Schedule.In]. A zone in the text (CRON_TZ=)
// stays. Use it for texts that users write.
func (s Schedule) DefaultZone(loc *time.Location) Schedule {
	return Schedule{s.builder.DefaultZone(loc)}
}

// From keeps only due times that are not before t. It does not move them: for an interval that
// begins at t, use StartingAt.
func (s Schedule) From(t time.Time) Schedule {
	return s.with(func(spec *schedule.Spec) {
		spec.From = t
		spec.FirstDay = ""
	})
}

// FromDay keeps only due times on or after a day ("2026-12-01", in the schedule's time zone).
func (s Schedule) FromDay(day string) Schedule {
	return s.with(func(spec *schedule.Spec) {
		spec.From = time.Time{}
		spec.FirstDay = day
	})
}

// Until keeps only due times that are not after t. For the whole of a last day, use UntilDay:
// Until with midnight of 31 December excludes the rest of that day.
//
// If an edit puts t before due times that have passed, their executions start no further attempt, and end as canceled
// when their turn comes. That also stops a workflow between two steps; if a step has succeeded, a finding names the run for
// seven days. RedriveAll leaves all these executions. Redrive still runs a failed or canceled one by its ID.
func (s Schedule) Until(t time.Time) Schedule {
	return s.with(func(spec *schedule.Spec) {
		spec.Until = t
		spec.LastDay = ""
	})
}

// UntilDay keeps only due times on or before a day ("2026-12-31", in the schedule's time zone).
func (s Schedule) UntilDay(day string) Schedule {
	return s.with(func(spec *schedule.Spec) {
		spec.Until = time.Time{}
		spec.LastDay = day
	})
}

// StartingAt makes Every due first at t, and then after every period. A new schedule also runs for a t that has passed
// by up to 15 minutes, such as time.Now(). Storing the schedule again does not repeat that run.
//
// If it replaces a schedule that is under way, a t that has passed does not run. Under MisfireAll, a finding then asks
// you to run or dismiss it, as at a [change of plan].
//
// [change of plan]: https://github.com/chronos-go/chronos/blob/main/docs/customers.md#change-a-customers-plan
func (s Schedule) StartingAt(t time.Time) Schedule { return Schedule{s.builder.StartingAt(t)} }

// Anchor sets the time to which the due times of Every are aligned.
func (s Schedule) Anchor(t time.Time) Schedule { return Schedule{s.builder.Anchor(t)} }

// Jitter delays each start by up to d, which may be at most 24 hours. The delay is different for each job and due time,
// but does not change. It never reaches the next due time. The history keeps the original due time.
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
		return s.withError("every", fmt.Sprintf("%.40q cannot be counted", string(unit)), "use the constants Days, Weeks and Months")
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
		s = s.withError("business-day", "0 is none", "use 1 for the first business day of the month, and -1 for the last")
	}
	return s.with(func(spec *schedule.Spec) {
		spec.BusinessDay = n
		spec.Holidays = strings.Join(holidays, ",")
	})
}

// ExceptDays excludes the due times of a cron schedule, or of Every, on the given days, in the
// schedule's time zone. It adds to the days that are already excluded. A day can be
//
//   - a date: "2026-12-24"
//   - a date in every year, month first: "12-25"
//   - a day of the week: "SAT"
//   - a range of one of these: "2026-12-24..2027-01-02", "12-24..01-02", "FRI..SUN"
func (s Schedule) ExceptDays(days ...string) Schedule { return Schedule{s.builder.ExceptDays(days...)} }

// Except excludes the times of a cron schedule that another one matches on the wall clock.
// Every ten minutes, but not from 2 to 4, is
//
//	Cron("*/10 * * * *").Except(Cron("* 2-3 * * *"))
//
// The other schedule is a cron expression, or a union of several, in the same time zone and without options except
// MatchBothDays. Up to six expressions can be excluded. An expression without a seconds field excludes whole minutes.
// In the text form (not=), "+" joins the expressions, and a leading "&" stands for MatchBothDays.
//
// Daylight saving is applied afterwards: an excluded time is due in neither pass of a repeated
// hour. In a union, every member must be a cron schedule and must keep at least one due time.
func (s Schedule) Except(other Schedule) Schedule { return Schedule{s.builder.Except(other.builder)} }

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
// The weekend is Saturday and Sunday, unless holidays contains days of the week ("FRI..SAT"). In that case only the
// listed days are not business days. At most 31 days in a row may be non-business days. A second call replaces the
// first. Days that ExceptDays excludes are excluded after the move.
func (s Schedule) OnBusinessDays(roll Roll, holidays ...string) Schedule {
	code, ok := schedule.RollNamed(string(roll))
	if !ok {
		s = s.withError("roll", fmt.Sprintf("%.40q is not a business day convention", string(roll)), "use following, preceding, modified-following, modified-preceding or nearest: the constants of type Roll")
	}
	return s.with(func(spec *schedule.Spec) {
		spec.Roll = code
		spec.Holidays = strings.Join(holidays, ",")
	})
}

// HashKey sets the text from which H in a cron expression gets its value (seed= in the text
// form). By default, Put uses the ID of the job, and so does a schedule that was read from the
// scheduler. To preview any other schedule with H, call HashKey first: otherwise H is derived
// from an empty ID.
func (s Schedule) HashKey(id string) Schedule { return Schedule{s.builder.HashKey(id)} }

// with returns a copy in which change was applied to each schedule of the union.
func (s Schedule) with(change func(*schedule.Spec)) Schedule { return Schedule{s.builder.With(change)} }

// withError returns a copy that has an error, unless it already has one.
func (s Schedule) withError(field, reason, hint string) Schedule {
	return Schedule{s.builder.WithError(field, reason, hint)}
}
