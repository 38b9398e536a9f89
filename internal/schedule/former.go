package schedule

import (
	"slices"
	"time"
)

// maxSharedSteps limits the search for a due time that two schedules share. Beyond it, they count as
// sharing none.
const maxSharedSteps = 100_000

// WithFormer returns s as the schedule of a job that had a former one up to and including until. Up
// to then, the result is due when the former one is. Of these due times, only those count that s
// has, too.
func (s *Schedule) WithFormer(former *Schedule, until time.Time) *Schedule {
	return &Schedule{rules: s.rules, former: former, replacedAt: until.UnixNano()}
}

// HasFormer reports whether the schedule has replaced another one; see WithFormer.
func (s *Schedule) HasFormer() bool { return s.former != nil }

// Counts reports whether a due time of the schedule counts. All of them do, unless the schedule has
// replaced another one.
func (s *Schedule) Counts(at time.Time) bool {
	return s.former == nil || at.UnixNano() > s.replacedAt || (s.nextOwn(at.UnixNano()-1) == at.UnixNano() && s.former.Counts(at))
}

func (s *Schedule) nextReplacing(low int64) int64 {
	if at := s.former.next(low); at != never && at <= s.replacedAt {
		return at
	}
	return s.nextOwn(s.replacedAt)
}

// NextInBoth is like Next, but skips due times that do not count.
func (s *Schedule) NextInBoth(after time.Time) (time.Time, bool) {
	next := s.nextCounting(unixNano(after))
	return time.Unix(0, next).UTC(), next != never
}

// nextCounting returns the first due time later than after (Unix nanoseconds), or never. If s has
// replaced a job's former schedule, a time up to replacedAt counts only if both schedules are due
// then. It advances the two in turn until they agree.
func (s *Schedule) nextCounting(after int64) int64 {
	if s.former == nil || after >= s.replacedAt {
		return s.nextOwn(after)
	}
	for range maxSharedSteps {
		ownDue := s.nextOwn(after)
		if ownDue == never || ownDue > s.replacedAt {
			return ownDue
		}
		formerDue := s.former.nextCounting(ownDue - 1)
		if formerDue == ownDue {
			return ownDue
		}
		if formerDue == never || formerDue > s.replacedAt {
			break
		}
		after = formerDue - 1
	}
	return s.nextOwn(s.replacedAt)
}

// Last returns the last due time in [from, until], or false. If the schedule has replaced another
// one, times up to the replacement count only if both have them. It uses binary search, because a
// schedule can only compute the next due time.
func (s *Schedule) Last(from, until time.Time) (time.Time, bool) {
	last := s.nextCounting(unixNano(from) - 1)
	high := unixNano(until)
	if last == never || last > high {
		return time.Time{}, false
	}
	for last < high {
		middle := last + (high-last)/2
		if later := s.nextCounting(middle); later != never && later <= high {
			last = later
		} else {
			high = middle
		}
	}
	return time.Unix(0, last).UTC(), true
}

// LastDate returns the last due time in [from, until], provided that it comes from a one-time rule
// (@at). It returns false if no such rule is due in that range, or if another due time follows
// within the range.
func (s *Schedule) LastDate(from, until time.Time) (time.Time, bool) {
	return s.lastNamed(from, until, func(r *rule) bool { return r.spec.Kind == KindAt })
}

// LastStart is LastDate for the first due time of an interval that begins at its anchor (StartingAt).
func (s *Schedule) LastStart(from, until time.Time) (time.Time, bool) {
	return s.lastNamed(from, until, func(r *rule) bool {
		return r.spec.Kind == KindEvery && r.spec.From.Equal(r.spec.Anchor) && !r.spec.From.Before(from)
	})
}

func (s *Schedule) lastNamed(from, until time.Time, namesTime func(*rule) bool) (time.Time, bool) {
	last := never
	high := unixNano(until)
	for i := range s.rules {
		if r := &s.rules[i]; namesTime(r) {
			if at := r.next(unixNano(from) - 1); at <= high {
				last = max(last, at)
			}
		}
	}
	if last == never {
		return time.Time{}, false
	}
	next := s.next(last)
	return time.Unix(0, last).UTC(), next == never || next > high
}

// SameDue reports whether two schedules of a job are due at the same times, as far as their Specs
// show it: they differ in nothing but jitter.
func SameDue(job string, a, b []Spec) bool {
	return slices.EqualFunc(For(job, a), For(job, b), func(x, y Spec) bool {
		x = x.normalized()
		y = y.normalized()
		x.Jitter = 0
		y.Jitter = 0
		return x == y
	})
}
