package schedule

import (
	"slices"
	"strings"
	"time"
)

func (s Spec) hasEnd() bool { return !s.Until.IsZero() || s.LastDay != "" }

// HasEnd reports whether a rule of the schedule has a last time or day (Until).
func (s *Schedule) HasEnd() bool {
	return slices.ContainsFunc(s.rules, func(r rule) bool { return r.spec.hasEnd() })
}

// End returns the last moment that Until leaves the schedule, in Unix nanoseconds. It is 0 if a rule has no end.
func (s *Schedule) End() (end int64) {
	for i := range s.rules {
		if !s.rules[i].spec.hasEnd() {
			return 0
		}
		end = max(end, s.rules[i].until)
	}
	return end
}

// EndOf is End for a stored text. It compiles no expression, and returns 0 if it cannot read the text.
func EndOf(text string) (end int64) {
	if !strings.Contains(text, "until=") { // saves parsing most texts
		return 0
	}
	specs, _ := Parse(text)
	for _, spec := range specs {
		r := rule{until: lastNano}
		var err error
		if spec.LastDay != "" {
			r.zone, err = loadZone(spec.Zone)
		}
		if err != nil || !spec.hasEnd() || r.setBounds(Spec{Until: spec.Until, LastDay: spec.LastDay}) != nil {
			return 0
		}
		end = max(end, r.until)
	}
	return end
}

// AllowingEarlyEnd returns a schedule that compiles although Until ends rules before their first due time, as for a
// subscription that is canceled during its trial. No release reads such a rule, so a date in 1970 takes its place.
func (b Builder) AllowingEarlyEnd() Builder {
	if b.err != nil || !slices.ContainsFunc(b.specs, Spec.hasEnd) || b.refusal() != nil {
		return b
	}
	specs := slices.Clone(b.specs)
	for i, spec := range specs {
		endless := spec
		endless.Until = time.Time{}
		endless.LastDay = ""
		ended := Spec{Kind: KindAt, Anchor: time.Unix(1, 0), Zone: spec.Zone, Until: spec.Until, LastDay: spec.LastDay}
		if !compiles(spec) && compiles(endless) && compiles(ended) {
			specs[i] = ended
		}
	}
	if slices.Equal(specs, b.specs) {
		return b
	}
	return NewBuilder(nil, specs...)
}

func compiles(specs ...Spec) bool {
	_, err := Compile(For("any", specs)...) // H needs a name
	return err == nil
}
