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
		a.spec.Zone = b.spec.Zone
		a.spec.Jitter = b.spec.Jitter
		return a.spec == b.spec
	})
}

// IsMoveOf reports whether s differs from old only in zones and jitter, and a rule with fixed times has changed
// its zone.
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

// Continuing returns a copy of s for a job that has moved from old to s at movedAt, and had handled all due
// times before pending. [Schedule.SameButZones] must be true for s and old.
//
// A rule with fixed times continues with the first local time that the job has not handled. In the new zone,
// that time may be before movedAt, or so late that the rule omits some due times. Other rules count elapsed
// time, and continue from the move, or from pending if it is earlier.
func (s *Schedule) Continuing(old *Schedule, pending, movedAt time.Time) *Schedule {
	out := &Schedule{rules: slices.Clone(s.rules)}
	for i := range out.rules {
		r := &out.rules[i]
		was := &old.rules[i]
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

// WithMovesOf returns a copy of s that takes the times of its moves from other. [Schedule.PassedAtMove] needs
// them.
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

// Counterpart returns the due time of s that replaces due, and whether there is such a time. due is the first
// due time of old that the job has not handled, and s is a result of [Schedule.Continuing].
func (s *Schedule) Counterpart(old *Schedule, due int64) (int64, bool) {
	for i := range s.rules {
		if old.rules[i].next(due-1) == due {
			next := s.rules[i].next(never)
			return next, next != never
		}
	}
	return 0, false
}

// clockAt converts t, in Unix nanoseconds, to the local time in the rule's zone (Unix seconds plus UTC offset).
func (r *rule) clockAt(t int64) int64 {
	second := civil.FloorDiv(t, int64(time.Second))
	return second + civil.PeriodAt(r.zone, second).Offset
}

// clockBefore returns the local time up to which a job has handled its fixed times, given that it has handled
// all due times before pending. In an hour that daylight saving repeats, this can differ from the local time of
// pending.
func (r *rule) clockBefore(pending int64) int64 {
	clock := r.clockAt(pending - 1)
	if next := r.next(pending - 1); next != never { // next may be in the repetition of the hour, at an earlier local time
		clock = min(clock, r.clockAt(next)-1)
	}
	const longestRepeat = civil.MaxShift * int64(time.Second)
	for due := r.next(pending - longestRepeat); due != never && due < pending; due = r.next(due) {
		clock = max(clock, r.clockAt(due))
	}
	return clock
}

// firstAfterClock returns the rule's first due time whose local time is after reached, or never.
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
