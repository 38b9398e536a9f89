package schedule

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// MaxMove is how far apart the clocks of two zones can be: from UTC-12 to UTC+14.
const MaxMove = 26 * time.Hour

// HasFixedTimes reports whether a rule of the schedule is due at fixed times of the day.
func (s *Schedule) HasFixedTimes() bool {
	return slices.ContainsFunc(s.rules, func(r rule) bool { return r.fixedTimeOfDay })
}

// IsUnion reports whether the schedule has more than one rule.
func (s *Schedule) IsUnion() bool { return len(s.rules) > 1 }

// SameButZones reports whether two schedules differ in nothing but zones and jitter.
func (s *Schedule) SameButZones(other *Schedule) bool {
	return slices.EqualFunc(s.rules, other.rules, func(a, b rule) bool {
		a.spec.Zone, a.spec.Jitter = b.spec.Zone, b.spec.Jitter
		return a.spec == b.spec
	})
}

// IsMoveOf reports whether s is the schedule old, with fixed times in another zone.
func (s *Schedule) IsMoveOf(old *Schedule) bool {
	if !s.SameButZones(old) {
		return false
	}
	for i := range s.rules {
		if s.rules[i].fixedTimeOfDay && s.rules[i].spec.Zone != old.rules[i].spec.Zone {
			return true
		}
	}
	return false
}

// Continuing returns s as the schedule of a job that has moved to it from old at movedAt, and had handled all due
// times before pending. The two must be [Schedule.SameButZones].
//
// Fixed times go on with the first time on the clock that the job has not had. That may be before movedAt, or
// omit times after it. Other rules count elapsed time, and go on from the move.
func (s *Schedule) Continuing(old *Schedule, pending, movedAt time.Time) *Schedule {
	out := &Schedule{rules: slices.Clone(s.rules)}
	for i := range out.rules {
		r, was := &out.rules[i], &old.rules[i]
		if !r.fixedTimeOfDay {
			r.from = max(r.from, min(pending.UnixNano(), movedAt.UnixNano()+1))
			continue
		}
		r.clockReached = max(was.clockReached, was.clockBefore(pending.UnixNano()))
		r.movedAt = was.movedAt
		if r.spec.Zone != was.spec.Zone {
			r.movedAt = movedAt.UnixNano()
		}
		if first := r.firstAfterClock(r.clockReached); first != never {
			r.from = first
		} else {
			r.until = never
		}
	}
	return out
}

// NotBefore returns s without the due times before t.
func (s *Schedule) NotBefore(t time.Time) *Schedule {
	out := &Schedule{rules: slices.Clone(s.rules)}
	for i := range out.rules {
		out.rules[i].from = max(out.rules[i].from, t.UnixNano())
	}
	return out
}

// WithMovesOf returns s with the times at which other has moved, for [Schedule.PassedAtMove].
func (s *Schedule) WithMovesOf(other *Schedule) *Schedule {
	out := &Schedule{rules: slices.Clone(s.rules)}
	for i := range out.rules {
		out.rules[i].movedAt = other.rules[i].movedAt
	}
	return out
}

// PassedAtMove reports whether at is a fixed time that had passed in its zone when the job moved there.
func (s *Schedule) PassedAtMove(at int64) bool {
	for i := range s.rules {
		if r := &s.rules[i]; at <= r.movedAt && r.next(at-1) == at {
			return true
		}
	}
	return false
}

// Counterpart returns the due time of s that has taken the place of due, the first one of old that the job has not
// handled. s is a result of [Schedule.Continuing].
func (s *Schedule) Counterpart(old *Schedule, due int64) (int64, bool) {
	for i := range s.rules {
		if old.rules[i].next(due-1) == due {
			next := s.rules[i].next(never)
			return next, next != never
		}
	}
	return 0, false
}

// clockAt returns what the clock of the rule's zone shows at t (Unix nanoseconds), in seconds since 1970 on that clock.
func (r *rule) clockAt(t int64) int64 {
	second := civil.FloorDiv(t, int64(time.Second))
	return second + civil.PeriodAt(r.zone, second).Offset
}

// clockBefore returns the time on the clock up to which a job has had its fixed times, if it has handled those that are
// due before pending. Where daylight saving repeats an hour, that is not what the clock shows just then.
func (r *rule) clockBefore(pending int64) int64 {
	clock := r.clockAt(pending - 1)
	if next := r.next(pending - 1); next != never { // it may be for the second pass
		clock = min(clock, r.clockAt(next)-1)
	}
	const longestRepeat = civil.MaxShift * int64(time.Second)
	for due := r.next(pending - longestRepeat); due != never && due < pending; due = r.next(due) {
		clock = max(clock, r.clockAt(due))
	}
	return clock
}

// firstAfterClock returns the due time of the first fixed time that is later on the clock than reached, or never.
func (r *rule) firstAfterClock(reached int64) int64 {
	clock := r.cron.localTimes.next(reached + 1)
	if clock > civil.LastSecond-civil.Margin {
		return never
	}
	const day = civil.DaySeconds
	largestOffset := max(civil.PeriodAt(r.zone, clock-day).Offset, civil.PeriodAt(r.zone, clock+day).Offset)
	due := r.next((clock-largestOffset)*int64(time.Second) - 1)
	for due != never && r.clockAt(due) < clock {
		due = r.next(due)
	}
	return due
}
