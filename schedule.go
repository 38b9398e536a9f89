package chronos

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/localzone"
	"github.com/chronos-go/chronos/internal/schedule"
)

// Schedule is the set of times at which a job is due. It is a value: its methods return changed
// copies. Constructors do not fail; Err and Put report what is wrong. The zero Schedule has no
// due times: a job with it runs only when it is triggered.
//
// Schedules can be combined. [Union] joins them, Except and ExceptDays exclude times, From and
// Until limit them, and OnBusinessDays moves them. A method of a union applies to each of its
// schedules. docs/schedules.md has the rules and the grammar of expressions.
type Schedule struct {
	specs       []schedule.Spec // their union is the schedule; the zero Schedule has none
	err         error           // the first error of a constructor or method
	owner       string          // ID of the stored job that it was read from; H hashes it
	zoned       uint64          // one bit for each of specs whose zone was set by its text or by In
	zoneWarning string          // why Put warns that In has replaced the zone of the text; "": it has not
	memo        *compiled       // the compiled specs
}

// compiled caches the compiled form and the text of a Schedule. All copies of a value share it.
type compiled struct {
	once  sync.Once
	sched *schedule.Schedule
	err   error

	written sync.Once
	text    string
}

func newSchedule(err error, specs ...schedule.Spec) Schedule {
	return Schedule{specs: specs, err: err, memo: new(compiled)}
}

// Cron is due when a cron expression matches, in UTC unless In sets another time zone. An
// expression has 5 fields (minute hour day-of-month month day-of-week), 6 (seconds first) or 7
// (a year last).
//
// A field can have names, ranges, steps and lists. Days can also be L, L-3, LW, 15W, FRIL and
// FRI#2, as in Quartz. H stands for a value that is derived from the job's ID, as in Jenkins.
// The macros are @yearly @annually @monthly @weekly @daily @midnight @hourly.
//
// Days of the week are 0 to 7, where 0 and 7 are Sunday (Quartz counts from 1). When both
// day-of-month and day-of-week are restricted, a day matches if either does, as in Vixie cron.
//
// A job with a fixed time that falls into a daylight-saving gap runs once, right after the gap.
// If its time comes twice, it runs the first time only. This follows Debian's cron(8).
//
// Cron also accepts the complete text form, so that schedules from a configuration file need no
// other function: "@every 90s", "CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; except=12-25".
func Cron(expr string) Schedule {
	specs, err := schedule.Parse(expr)
	if err != nil {
		specs = []schedule.Spec{{Expr: expr}}
	}
	s := newSchedule(err, specs...)
	s.zoned = schedule.Zoned(expr, specs)
	return s
}

// Every is due every d, at least 1 ms. Its due times are aligned to an anchor,
// 1970-01-01T00:00:00Z unless Anchor sets another one. So they are the same on every node and
// after every restart. Every counts elapsed time and ignores daylight saving.
func Every(d time.Duration) Schedule {
	return newSchedule(nil, schedule.Spec{Kind: schedule.KindEvery, Period: d})
}

// After is due d after the committed end of the job's last execution. It is first due d after
// the job was put.
func After(d time.Duration) Schedule {
	return newSchedule(nil, schedule.Spec{Kind: schedule.KindAfter, Period: d})
}

// At is due once. Put describes what happens if that time has passed.
func At(t time.Time) Schedule {
	return newSchedule(nil, schedule.Spec{Kind: schedule.KindAt, Anchor: t})
}

// Union is due whenever one of the schedules is, and only once if several are due at the same
// time. It takes at most 64 schedules, none of them After. The jitter is that of the first due
// schedule that has some.
func Union(schedules ...Schedule) Schedule {
	var specs []schedule.Spec
	var err error
	var zoned uint64
	zoneWarning := ""
	for _, s := range schedules {
		zoned |= s.zoned << len(specs)
		specs = append(specs, s.specs...)
		if err == nil {
			err = s.err
		}
		zoneWarning = cmp.Or(zoneWarning, s.zoneWarning)
	}
	if err == nil && len(specs) == 0 {
		err = &schedule.Error{Field: "union", Reason: "has no schedules", Hint: "join 1 to 64", Pos: -1}
	}
	out := newSchedule(err, specs...)
	out.zoned, out.zoneWarning = zoned, zoneWarning
	return out
}

// ParseSchedule reads the text form that String writes.
func ParseSchedule(text string) (Schedule, error) {
	s, err := parseSchedule(text)
	if err != nil {
		return Schedule{}, err
	}
	return s, s.Err()
}

// parseSchedule is ParseSchedule without the check whether the schedule can be due.
func parseSchedule(text string) (Schedule, error) {
	if text == "" {
		return Schedule{}, nil
	}
	specs, err := schedule.Parse(text)
	if err != nil {
		return Schedule{}, scheduleError(err)
	}
	s := newSchedule(nil, specs...)
	s.zoned = schedule.Zoned(text, specs)
	return s, nil
}

// IsZero reports whether the schedule is the zero Schedule, which has no due times.
func (s Schedule) IsZero() bool { return s.memo == nil }

// Err returns what is wrong with the schedule, nil if it is valid. A schedule that can never be
// due is an error. For a new job, Put and Check also refuse expressions that mean something
// else to the scheduler whose notation they use.
func (s Schedule) Err() error {
	_, err := s.compile()
	return err
}

// Next returns the first due time after t, in UTC. It returns false if there is none, or if the
// schedule is not valid. For After, it returns t plus the delay. The first call compiles the
// schedule; later calls do not allocate.
func (s Schedule) Next(t time.Time) (time.Time, bool) {
	c, err := s.compile()
	if err != nil || c == nil {
		return time.Time{}, false
	}
	return c.Next(t)
}

// Prev returns the last due time before t, in UTC. It returns false if there is none, or if the
// schedule is not valid. It also does so for After, whose due times depend on when executions
// end.
func (s Schedule) Prev(t time.Time) (time.Time, bool) {
	c, err := s.compile()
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
	c, err := s.compile()
	if err != nil || c == nil {
		return ""
	}
	return c.Describe()
}

// String returns the text form, which ParseSchedule reads: for example "CRON_TZ=Europe/Berlin 0
// 9 * * MON-FRI" or "@every 1m30s; jitter=10s".
func (s Schedule) String() string {
	if s.memo == nil {
		return schedule.Format(s.specs)
	}
	s.memo.written.Do(func() { s.memo.text = schedule.Format(s.specs) })
	return s.memo.text
}

// MarshalText implements encoding.TextMarshaler. It fails if a constructor or method had an
// error, because the text would then not express the intended schedule.
func (s Schedule) MarshalText() ([]byte, error) {
	if s.err != nil {
		return nil, scheduleError(s.err)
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

// compile returns the compiled schedule. For the zero Schedule it returns nil without an error.
func (s Schedule) compile() (*schedule.Schedule, error) {
	if s.memo == nil {
		return nil, nil
	}
	s.memo.once.Do(func() {
		if s.memo.err = scheduleError(s.err); s.err != nil {
			return
		}
		specs := s.specs
		if s.owner != "" {
			specs = schedule.For(s.owner, specs)
		}
		c, err := schedule.Compile(specs...)
		s.memo.sched, s.memo.err = c, scheduleError(err)
	})
	return s.memo.sched, s.memo.err
}

// scheduleError converts an error of the internal package to a *FieldError for Job.Schedule.
func scheduleError(err error) error {
	if err == nil {
		return nil
	}
	out := &FieldError{Field: "Job.Schedule", Reason: err.Error()}
	if bad := (*schedule.Error)(nil); errors.As(err, &bad) {
		out.Reason = bad.Message()
	}
	if errors.Is(err, schedule.ErrNeverDue) {
		return neverDueError{out}
	}
	return out
}

// neverDueError is a *FieldError that also matches ErrNeverDue.
type neverDueError struct{ reason *FieldError }

func (e neverDueError) Error() string { return e.reason.Error() }

func (e neverDueError) Unwrap() error { return e.reason }

func (e neverDueError) Is(target error) bool { return target == ErrNeverDue }

// LocalZone returns the time zone of this machine by its IANA name, such as "Europe/Berlin". A
// Schedule needs the name, because time.Local differs between machines. Use LocalZone for
// schedules that come from cron or from another scheduler that runs on local time.
//
// It looks at TZ, /etc/localtime and /etc/timezone. If none of them exists, the zone is UTC, as
// in Go. It fails if it cannot find the name, as on Windows, or if /etc/localtime is a copy. In
// that case set TZ, or name the zone yourself.
func LocalZone() (*time.Location, error) {
	zone, err := localzone.Find()
	if err != nil {
		return nil, fmt.Errorf("chronos: %w", err)
	}
	return zone, nil
}
