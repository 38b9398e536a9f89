// Package schedule answers one question: when is a job due next?
//
// A [Spec] describes a schedule: a cron expression, a period, a delay or one time, with a zone,
// bounds and policies. [Compile] checks one or more Specs and turns them into a [Schedule], and
// [Schedule.Next] computes its due times. The package reads no clock: the same Spec and the same
// time give the same answer on every machine that has the same time-zone data. A [Builder] puts
// Specs together step by step. Package civil has the arithmetic of dates and zones.
//
// # Range of due times
//
// Every due time lies between 1970-01-01T00:00:00Z and 2262-04-11T23:47:16.854775807Z, the range of
// int64 nanoseconds. The search ends there, too: "never" means that no time up to there is due. A
// time before 1970 given to Next counts as the start of 1970. Due times of cron expressions are
// whole seconds; the others keep their nanoseconds. Results are in UTC.
//
// # Kinds
//
// KindCron is a cron expression in a zone. KindEvery has times aligned to the anchor: Anchor +
// n*Period for every integer n, also before the anchor (From sets a start). It counts elapsed time
// and ignores daylight saving. KindAfter is a delay counted from the time given to Next, which is
// the end of the last execution. A delay that would end before From is due at From. KindAt is a
// single time.
//
// Several Specs form a union, which is due when one of them is. A KindAfter cannot be part of a
// union.
//
// Prev is computed from next by bisection, so that only one search has to be right.
//
// # Cron expressions
//
// At most [MaxExpr] bytes, fields separated by blanks:
//
//	second        0-59             only with 6 or 7 fields; 0 without
//	minute        0-59
//	hour          0-23
//	day-of-month  1-31             L (last day), L-3, 15W (weekday nearest to the 15th), LW, L-3W
//	month         1-12, JAN-DEC
//	day-of-week   0-7, SUN-SAT     0 and 7 are Sunday; 5L (last Friday), FRI#2 (second Friday)
//	year          1970-2262        only with 6 or 7 fields; any without
//
// Five fields start with the minute, seven with the second. Six are read as
// gronx reads them: if the last one has four digits in a row ("2026",
// "2026-2030") it is the year and the first one the minute; otherwise the first
// one is the second and the last one the day of the week ("0 0 1 1 * */2" too).
//
// A field is a list of parts separated by commas: a value, a range a-b, either with /step, or * and
// */step. A value with a step but without an end (5/15) runs to the end of the field. A range that
// ends before it begins (22-2, FRI-MON, 28-3) goes round the end of the field, and so do its steps.
// Only years have no such ranges. Names are case-insensitive and may stand wherever their numbers
// may. ? alone is the same as *. A step may be at most the number of values of the field: */90 in
// minutes would fire once an hour, which nobody means. The macros are @hourly @daily @midnight
// @weekly @monthly @yearly @annually.
//
// H stands for values of the field that the hash of a seed chooses. The seed is the job's ID unless
// the Spec has one. H is any value (of the days of the month, 1 to 28), and H(a-b) is one from a
// range. With a step, it is the values that lie whole steps from one of the first ones: H/15 is
// 7,22,37,52, for example.
//
// gronx interprets the parts that do not depend on the month, once, in Compile. Its search and its
// IsValid are not used, because they are wrong in zones and depend on the moment of the call.
//
// When both day fields are restricted a day matches if either does, as in Vixie
// cron; a field that starts with *, ? or H/ is not restricted, and then both must
// match (so "*/2" with a weekday is an AND). AndDays asks for AND always.
//
// # What moves and leaves out due times
//
// A cron schedule is computed on the wall clock first. The days that match move to business days
// (Roll). Then the days of Except are left out, and the times that an expression of Not matches.
// The zone and its policies turn what remains into due times. So the nominal day and time count,
// also where daylight saving moves a due time. A time that is left out is due in neither pass of a
// repeated hour. An expression of Not without a seconds field stands for whole minutes. KindEvery
// has no wall clock: Except leaves out due times by their date in the zone.
//
// The search goes from one candidate day to the next, and within a day by sets of hours, minutes
// and seconds. So a second that is left out for eleven months costs no more than a day.
//
// # Daylight saving
//
// The rule is Debian's cron(8). A fixed-time job is one whose minute field and
// hour field both start with none of *, ? and H/; the seconds field plays no
// part.
//
//   - Gap (the clock is put forward): a fixed-time job with due times inside the
//     gap runs once, at the first instant after the gap, however many of its
//     times fall in. GapSkip drops them. Other jobs get nothing extra.
//   - Repeat (the clock is put back): a fixed-time job runs in the first pass
//     only; other jobs run in both. Repeat asks for first, both or last.
//   - A shift of more than three hours (Apia skipping 30 December 2011) is a correction of the clock.
//     Neither policy applies: times that do not exist do not run, times that exist twice run twice.
//
// # Text form
//
// One line, which Parse reads and String writes:
//
//	CRON_TZ=Europe/Berlin */5 8-17 * * MON-FRI; jitter=30s
//	@every 1m30s; anchor=2026-11-23T06:00:00Z
//	@after 5m
//	@at 2026-11-23T06:00:00Z
//
//	0 9 * * MON-FRI; except=12-24..01-02 | 0 12 * * SAT
//
// Schedules of a union are separated by |. In each an optional CRON_TZ= (or TZ=)
// comes first, whose zone may be in quotes. Then come the schedule, and options
// separated by semicolons, each at most once:
// anchor=, from=, until= (RFC 3339), jitter= (a Go duration),
// gap=shift|skip, repeat=auto|first|both|last, days=or|and,
// roll=following|preceding|modified-following|modified-preceding|nearest,
// holidays= and except= (lists of days), not= (expressions separated by +; one
// that begins with & asks for both day fields), seed=. A list of days has items
// such as 2026-12-24, 2026-12-24..2027-01-02, 12-25, 12-24..01-02, SAT, FRI..SUN.
// There are also every=2 weeks from 2027-01-05 (Cycle), business-day=-2
// (BusinessDay), short=last (Short), window=11:00..02:00 (Window), and dates for from= and until=.
// An unknown option is an error, so that a node cannot misread an option that the next release adds.
//
// Parse also reads what other schedulers write (dialect.go, pasted.go), and returns the Spec that
// means the same. [Builder.Review] finds what is valid here but was probably meant differently. It is
// for new schedules only: stored ones keep their meaning.
//
// # How it is tested
//
// An oracle walks minutes and seconds with predicates that share no code with the package. Both are
// compared at every change of the clock of every IANA zone from 1970 to 2045, three hours to each
// side (make oracle). A control plants mistakes that the oracle has to catch. vectors_test.go has
// cases of crontab(5), cron(8), Quartz, systemd, Jenkins, RFC 5545 and ISDA.
//
// # No RRULE
//
// teambition/rrule-go v1.8.2 passes all 43 examples of RFC 5545 in ordinary time, but not in zones.
// It loses every occurrence of days without a midnight and repeats the day before (Santiago,
// Havana). It moves a time in a gap an hour back, and repeats or loses hours of hourly rules. It
// walks from DTSTART at every call, which takes 380 s for a secondly rule of 1997. It never returns
// for FREQ=HOURLY;INTERVAL=2;BYHOUR=10 with an odd start, and panics on some rules that it accepts.
// Cycle, BusinessDay and unions express what most rules are used for.
package schedule
