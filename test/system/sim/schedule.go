package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// scheduleSpec is a schedule as the simulation knows it: what it takes to count its
// instants by looking at every second.
type scheduleSpec struct {
	Every  time.Duration `json:",omitempty"`
	Anchor int64         `json:",omitempty"`

	// A cron schedule, if Every is 0.
	SecondStep int    `json:",omitempty"` // "*/n" seconds; 0: second 0
	MinuteStep int    `json:",omitempty"` // "*/n" minutes; 1 is "*"
	Minutes    []int  `json:",omitempty"`
	Hours      []int  `json:",omitempty"` // none: "*"
	Days       []int  `json:",omitempty"` // of the week; none: "*"
	Zone       string `json:",omitempty"`

	NotHours []int `json:",omitempty"` // Except(Cron("* 2,3 * * *"))
	NotDays  []int `json:",omitempty"` // ExceptDays("SAT")
}

// cron returns the schedule as a cron expression.
func (w *scheduleSpec) cron() string {
	minute, hour, day := "*", "*", "*"
	if w.MinuteStep > 1 {
		minute = fmt.Sprintf("*/%d", w.MinuteStep)
	}
	if len(w.Minutes) > 0 {
		minute = joinInts(w.Minutes)
	}
	if len(w.Hours) > 0 {
		hour = joinInts(w.Hours)
	}
	if len(w.Days) > 0 {
		day = joinInts(w.Days)
	}
	expr := strings.Join([]string{minute, hour, "*", "*", day}, " ")
	if w.SecondStep > 0 {
		return fmt.Sprintf("*/%d %s", w.SecondStep, expr)
	}
	return expr
}

func joinInts(of []int) string {
	var out []string
	for _, n := range of {
		out = append(out, fmt.Sprint(n))
	}
	return strings.Join(out, ",")
}

// location returns the schedule's time zone, UTC by default.
func (w *scheduleSpec) location() *time.Location {
	if w.Zone == "" {
		return time.UTC
	}
	loc, err := time.LoadLocation(w.Zone)
	if err != nil {
		panic(err)
	}
	return loc
}

var dayNames = []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}

// schedule returns the schedule that is put.
func (w *scheduleSpec) schedule() chronos.Schedule {
	if w.Every > 0 {
		s := chronos.Every(w.Every)
		if w.Anchor != 0 {
			s = s.Anchor(time.Unix(0, w.Anchor))
		}
		return s
	}
	s := chronos.Cron(w.cron())
	if len(w.NotHours) > 0 {
		s = s.Except(chronos.Cron("* " + joinInts(w.NotHours) + " * * *"))
	}
	for _, d := range w.NotDays {
		s = s.ExceptDays(dayNames[d])
	}
	if w.Zone != "" {
		s = s.In(w.location())
	}
	return s
}

// dueTimes returns the due times in (from, to], in Unix nanoseconds. An interval schedule is due at
// Anchor plus multiples of Every. For a cron schedule it tests every minute or second, to stay
// independent of the library's algorithm.
func (w *scheduleSpec) dueTimes(from, to int64) (out []int64) {
	if w.Every > 0 {
		step := int64(w.Every)
		first := w.Anchor + (from-w.Anchor)/step*step - step // a due time that is not after from
		for t := first; t <= to; t += step {
			if t > from {
				out = append(out, t)
			}
		}
		return out
	}
	step := int64(time.Minute)
	if w.SecondStep > 0 {
		step = int64(time.Second)
	}
	loc := w.location()
	for t := from - from%step; t <= to; t += step {
		if t > from && w.due(time.Unix(0, t).In(loc), time.Duration(step)) {
			out = append(out, t)
		}
	}
	return out
}

// due reports whether the cron schedule is due at t; the caller tests times that are step apart. As
// in Debian's cron(8), a fixed time of day such as 02:30 runs once despite daylight saving changes.
// If the clock skips it, it runs right after the jump; if the clock repeats it, only the first time.
func (w *scheduleSpec) due(t time.Time, step time.Duration) bool {
	fixedTimeOfDay := len(w.Minutes) > 0 && len(w.Hours) > 0
	before := t.Add(-step)
	_, offset := t.Zone()
	_, previousOffset := before.Zone()
	if fixedTimeOfDay && offset > previousOffset { // the clock jumped forward: test the skipped times, in UTC, where they exist
		end := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
		for skipped := end.Add(-time.Duration(offset-previousOffset) * time.Second); skipped.Before(end); skipped = skipped.Add(step) {
			if w.matches(skipped) {
				return true
			}
		}
	}
	if !w.matches(t) {
		return false
	}
	return !fixedTimeOfDay || !isRepeatedTime(t)
}

// isRepeatedTime reports whether the local clock shows t for the second time, as at the end of
// daylight saving time. It tests for clock changes of 30 minutes to 3 hours.
func isRepeatedTime(t time.Time) bool {
	for setBack := 30 * time.Minute; setBack <= 3*time.Hour; setBack += 30 * time.Minute {
		if localClockText(t.Add(-setBack)) == localClockText(t) {
			return true
		}
	}
	return false
}

func localClockText(t time.Time) string { return t.Format("2006-01-02 15:04:05") }

// matches reports whether a local time matches all cron fields of the schedule. Each empty case
// below is a mismatch.
func (w *scheduleSpec) matches(t time.Time) bool {
	switch {
	case w.SecondStep > 0 && t.Second()%w.SecondStep != 0, w.SecondStep == 0 && t.Second() != 0:
	case w.MinuteStep > 0 && t.Minute()%w.MinuteStep != 0:
	case len(w.Minutes) > 0 && !slices.Contains(w.Minutes, t.Minute()):
	case len(w.Hours) > 0 && !slices.Contains(w.Hours, t.Hour()):
	case len(w.Days) > 0 && !slices.Contains(w.Days, int(t.Weekday())):
	case slices.Contains(w.NotHours, t.Hour()), slices.Contains(w.NotDays, int(t.Weekday())):
	default:
		return true
	}
	return false
}
