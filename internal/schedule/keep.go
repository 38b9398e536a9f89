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
func (b Builder) Keeping(old Builder, leave []string, now time.Time) (Builder, error) {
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
		specs[i] = withBoundsOfSameDays(old.specs, b.specs[i], specs[i], now)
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
	case len(was) > 1 && slices.Contains(is, "") && (len(is) == 1 || was[0] != ""):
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

// withBoundsOfSameDays moves a kept bound, if the edit moves a day's runs across it. A subscription that ends just before its
// bill at 12:00 must not get one at 09:00. One that ends with its bill at 09:00 must get that at 12:00, unless it has had it.
func withBoundsOfSameDays(old []Spec, typed, edited Spec, now time.Time) Spec {
	if typed.Until.IsZero() && !edited.Until.IsZero() {
		border, lastRun := movedBorder(old, edited, edited.Until.Add(time.Nanosecond))
		if !border.IsZero() && (!border.After(edited.Until) || lastRun.After(now)) {
			edited.Until = border.Add(-time.Second)
		}
	}
	if typed.From.IsZero() && !edited.From.IsZero() {
		if border, _ := movedBorder(old, edited, edited.From); !border.IsZero() {
			edited.From = border
		}
	}
	return edited
}

// movedBorder finds a day whose runs are all on one side of a border, and of which an edit moves one across. It returns the
// beginning or the end of that day, which keeps them on their side, and the day's last run before the edit. Both are zero
// if there is no such day. A new zone can move the runs of the day before or after, too.
func movedBorder(old []Spec, edited Spec, border time.Time) (moved, lastRun time.Time) {
	oldZone, errOld := loadZone(old[0].Zone)
	zone, err := loadZone(edited.Zone)
	if errOld != nil || err != nil {
		return time.Time{}, time.Time{}
	}
	ofBorder, err := parseDate("until", border.In(oldZone).Format(time.DateOnly))
	for date := ofBorder - 1; date <= ofBorder+1 && err == nil; date++ {
		was := runsBetween(old, civil.DayStart(date, oldZone), civil.DayStart(date+1, oldZone))
		if old[0].Kind == KindAt && was == nil && date == ofBorder { // AllowingEarlyEnd has kept no time of day
			was = &runs{border, border}
		}
		begin := civil.DayStart(date, zone)
		end := civil.DayStart(date+1, zone)
		switch is := runsBetween([]Spec{edited}, begin, end); {
		case was == nil || is == nil:
		case !was.first.Before(border) && is.first.Before(border):
			return time.Unix(begin, 0).UTC(), was.last
		case was.last.Before(border) && !is.last.Before(border):
			return time.Unix(end, 0).UTC(), was.last
		}
	}
	return time.Time{}, time.Time{}
}

type runs struct{ first, last time.Time }

// runsBetween returns the due times that rules would have between two Unix times without From and Until, nil if they have none.
func runsBetween(specs []Spec, begin, end int64) *runs {
	sched, err := NewBuilder(nil, specs...).With(func(s *Spec) {
		s.From = time.Time{}
		s.Until = time.Time{}
		s.FirstDay = ""
		s.LastDay = ""
	}).OfJob("any").Compile()
	if err != nil || sched.Is(KindAfter) {
		return nil
	}
	last, found := sched.Last(time.Unix(begin, 0), time.Unix(end, -1))
	if !found {
		return nil
	}
	first, _ := sched.Next(time.Unix(begin, -1))
	return &runs{first, last}
}
