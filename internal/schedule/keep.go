package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"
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
// it cannot keep one, it fails. series is the ID from which H gets its value.
func (b Builder) Keeping(old Builder, series string, leave []string, now time.Time) (Builder, error) {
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
		specs[i] = withBoundsOfSameDays(series, old.specs, b.specs[i], specs[i], now)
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
