package schedule

import (
	"slices"
	"time"
)

// These comparisons tell a new plan from an edit that only adjusts the old one.

// Continues reports whether s differs from former at most by an earlier end, its zone, its excepted days and its jitter.
func (s *Schedule) Continues(former *Schedule) bool {
	return slices.EqualFunc(s.rules, former.rules, func(a, b rule) bool {
		hasSameLastDay := a.spec.LastDay != "" && a.spec.LastDay == b.spec.LastDay // the zone moves its end
		return a.spec.plan() == b.spec.plan() && (a.until <= b.until || hasSameLastDay)
	})
}

// HasPlanOf reports whether s differs from former at most by its end, its zone, its excepted days and its jitter.
func (s *Schedule) HasPlanOf(former *Schedule) bool {
	return slices.EqualFunc(s.rules, former.rules, func(a, b rule) bool { return a.spec.plan() == b.spec.plan() })
}

// HasRhythmOf reports whether s differs from former at most by its start, its end, its zone, its excepted days and its jitter.
func (s *Schedule) HasRhythmOf(former *Schedule) bool {
	return slices.EqualFunc(s.rules, former.rules, func(a, b rule) bool { return a.spec.rhythm() == b.spec.rhythm() })
}

func (s Spec) plan() Spec {
	s.Until = time.Time{}
	s.LastDay = ""
	s.Zone = ""
	s.Except = ""
	s.Jitter = 0
	return s.normalized()
}

func (s Spec) rhythm() Spec {
	s.From = time.Time{}
	s.Anchor = time.Time{}
	return s.plan()
}
