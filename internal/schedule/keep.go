package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// An operator who types a new time for a customer means to change nothing else. So the edit keeps the options that choose
// the days. Those of cron expressions do not apply to an interval or a date.
var (
	keptByAll  = []string{"from", "until", "except"}
	keptByCron = []string{"short", "every", "business-day", "roll", "holidays", "not"}
)

// KeptOptions returns the names of the options that Keeping takes over.
func KeptOptions() []string { return slices.Concat(keptByAll, keptByCron) }

// Keeping returns b with the KeptOptions of old, except for those that b has itself, and those named in leave. Where
// it cannot keep one, it fails.
func (b Builder) Keeping(old Builder, leave []string) (Builder, error) {
	if b.Err() != nil || old.err != nil {
		return b, nil //nolint:nilerr // b carries its own error, and an edit repairs a text that cannot be read
	}
	specs := slices.Clone(b.specs)
	var kept []string
	for _, o := range options() {
		if slices.Contains(leave, o.name) {
			continue
		}
		value, err := o.keep(old.specs, specs)
		if err != nil {
			return b, err
		}
		if value != "" {
			kept = append(kept, o.name+"="+value)
		}
	}
	for i := range specs {
		specs[i] = withBoundsOfSameDays(old.specs, b.specs[i], specs[i])
	}
	out := b.withSpecs(specs)
	if _, err := Compile(For("any", out.AllowingEarlyEnd().specs)...); err != nil && compiles(b.specs...) {
		return b, fmt.Errorf("cannot keep %s; change or drop what does not fit (%w)", strings.Join(kept, "; "), err)
	}
	return out, nil
}

func (o option) isKeptBy(s Spec) bool {
	return slices.Contains(keptByAll, o.name) || (s.Kind == KindCron && slices.Contains(keptByCron, o.name))
}

// valuesIn returns the distinct values of an option in the rules that keep it. "" comes first, if a rule has none.
func (o option) valuesIn(specs []Spec) (values []string) {
	for _, s := range specs {
		if o.isKeptBy(s) {
			values = append(values, o.write(s))
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// keep gives the edited rules that lack an option its old value, and returns that, or "" if it has changed nothing.
func (o option) keep(old, edited []Spec) (string, error) {
	was := o.valuesIn(old)
	is := o.valuesIn(edited)
	switch {
	case len(was) > 1 && slices.Equal(is, []string{""}):
		return "", fmt.Errorf("cannot keep %s=, which differs between the group's expressions; repeat it, or drop it", o.name)
	case len(was) != 1 || was[0] == "" || !slices.Contains(is, ""):
		return "", nil
	}
	for i, s := range edited {
		if !o.isKeptBy(s) || o.write(s) != "" {
			continue
		}
		if err := o.read(&edited[i], was[0]); err != nil {
			return "", err
		}
	}
	return was[0], nil
}

// withBoundsOfSameDays moves a kept bound to the beginning of its day, if the edit moves that day's run across it. A
// subscription that ends just before its bill at 12:00 must not get one at 09:00, and one that begins at 12:00 must.
func withBoundsOfSameDays(old []Spec, typed, edited Spec) Spec {
	if typed.Until.IsZero() && !edited.Until.IsZero() {
		if day, crosses := movesBefore(old, edited, edited.Until.Add(time.Nanosecond)); crosses {
			edited.Until = day.Add(-time.Second)
		}
	}
	if typed.From.IsZero() && !edited.From.IsZero() {
		if day, crosses := movesBefore(old, edited, edited.From); crosses {
			edited.From = day
		}
	}
	return edited
}

// movesBefore reports whether an edit moves the first due time of a day before a time of that day, and returns the day's
// beginning.
func movesBefore(old []Spec, edited Spec, at time.Time) (day time.Time, crosses bool) {
	zone, err := loadZone(edited.Zone)
	if err != nil {
		return day, false
	}
	date, err := parseDate("until", at.In(zone).Format(time.DateOnly))
	if err != nil {
		return day, false
	}
	day = time.Unix(civil.DayStart(date, zone), 0).UTC()
	was, wasDue := firstUnbounded(old, day)
	is, isDue := firstUnbounded([]Spec{edited}, day)
	endedEarly := old[0].Kind == KindAt && !wasDue // AllowingEarlyEnd has kept no time of day
	wasLater := endedEarly || (wasDue && !was.Before(at) && was.Unix() < civil.DayStart(date+1, zone))
	return day, wasLater && isDue && is.Before(at)
}

// firstUnbounded returns the first due time from a time on that rules would have without From and Until.
func firstUnbounded(specs []Spec, from time.Time) (time.Time, bool) {
	sched, err := NewBuilder(nil, specs...).With(func(s *Spec) {
		s.From = time.Time{}
		s.Until = time.Time{}
		s.FirstDay = ""
		s.LastDay = ""
	}).OfJob("any").Compile()
	if err != nil || sched.Is(KindAfter) {
		return time.Time{}, false
	}
	return sched.Next(from.Add(-time.Nanosecond))
}
