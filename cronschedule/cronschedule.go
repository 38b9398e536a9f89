// Package cronschedule lets other schedulers use the cron parser of Chronos. A program that stays with robfig/cron,
// River or gocron gets correct daylight saving and the whole [notation of schedules]: business days,
// exceptions, "every other Tuesday". The package links neither those schedulers nor the storage of Chronos.
//
// A [Schedule] is a cron.Schedule of robfig/cron and a river.PeriodicSchedule. [Gocron] is a
// gocron.Cron. To replace the parser of robfig/cron, and leave all calls of AddFunc as they are:
//
//	type parser struct{}
//
//	func (parser) Parse(text string) (cron.Schedule, error) { return cronschedule.Parse(text, time.Local) }
//
//	c := cron.New(cron.WithParser(parser{}))
//
// To use a schedule that you have built in Go, parse the result of chronos.Schedule.MarshalText.
//
// [Some texts] do not mean what they mean in robfig/cron.
//
// [notation of schedules]: https://github.com/chronos-go/chronos/blob/main/docs/schedules.md
// [Some texts]: https://github.com/chronos-go/chronos/blob/main/docs/moving.md#your-schedules
package cronschedule

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Schedule computes the due times of an expression that [Parse] has read. The zero Schedule is never due.
type Schedule struct{ times *schedule.Schedule }

// Parse reads a schedule: a cron expression, or the complete text form of a chronos.Schedule. The
// zone is for texts that name none; nil is UTC. time.Local is the zone that TZ names, and otherwise
// that of the machine, also on Windows.
//
// It refuses what only Chronos can do: @after, which needs the end of the last run, and jitter=. An
// H needs a seed=, because a text has no job ID.
func Parse(text string, zone *time.Location) (Schedule, error) {
	times, err := parse(text, zone)
	if bad := (*schedule.Error)(nil); errors.As(err, &bad) {
		return Schedule{}, errors.New("cronschedule: " + bad.Message())
	}
	if err != nil {
		return Schedule{}, fmt.Errorf("cronschedule: %w", err)
	}
	return Schedule{times}, nil
}

// parse compiles a text, with zone for the schedules that name none. It refuses the features that
// only work inside Chronos.
func parse(text string, zone *time.Location) (*schedule.Schedule, error) {
	zone, err := namedZone(zone)
	if err != nil {
		return nil, err
	}
	b := schedule.CronBuilder(text)
	if err := b.Err(); err != nil {
		return nil, err
	}
	if _, err := b.Review(); err != nil { // refuses what was probably written for another scheduler
		return nil, err
	}
	compile := schedule.Compile
	if zone.String() == "Local" && !slices.ContainsFunc(b.Specs(), func(s schedule.Spec) bool { return s.Zone == "Local" }) {
		compile = schedule.CompileLocal
	}
	b = b.DefaultZone(zone)
	if b.Err() != nil {
		return nil, b.Err()
	}
	specs := b.Specs()
	for i := range specs {
		switch {
		case specs[i].Kind == schedule.KindAfter:
			return nil, &schedule.Error{Field: "@after", Reason: "counts from the end of a run, which only Chronos knows", Hint: "write @every", Pos: -1}
		case specs[i].Jitter != 0:
			return nil, &schedule.Error{Field: "jitter", Reason: "is added by Chronos, and has no effect here", Hint: "leave it out", Pos: -1}
		}
	}
	if schedule.Hashed(specs) {
		return nil, &schedule.Error{Field: "H", Reason: "stands for a value that depends on the job", Hint: `add "; seed=" and the job's name`, Pos: -1}
	}
	return compile(specs...)
}

// namedZone returns zone under its IANA name if it has one, and UTC for nil. Due times stay in this
// process, so time.Local also works without a name.
func namedZone(zone *time.Location) (*time.Location, error) {
	if zone == nil {
		return time.UTC, nil
	}
	if zone != time.Local || zone == time.UTC {
		return zone, nil
	}
	named, err := civil.LocalZone()
	if tz := strings.TrimPrefix(os.Getenv("TZ"), ":"); err != nil && (tz == "" || tz[0] == '/') { // a wrong name in TZ stays an error
		return zone, nil
	}
	return named, err
}

// Next returns the first due time after t, in the location of t. It returns the zero Time if there
// is none.
func (s Schedule) Next(t time.Time) time.Time {
	if s.times == nil {
		return time.Time{}
	}
	next, ok := s.times.Next(t)
	if !ok {
		return time.Time{}
	}
	return next.In(t.Location())
}
