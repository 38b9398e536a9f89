package schedule

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// maxCountedTimes limits how many due times of one shift are counted.
const maxCountedTimes = 1_000

// Shift is a change of a zone's offset that a rule has due times in: civil times
// that do not exist, or that occur twice.
type Shift struct {
	At    time.Time     // when the clock is put forward or back, in the zone
	Zone  string        // "UTC" has none
	By    time.Duration // forward if positive
	First time.Time     // the first due time in it, as the clock's face has it, in UTC
	Times int           // how many there are, up to 1,000

	Fill       bool   // of a gap: the rule is due right after it
	Skip       bool   // of a gap: it would be, but for GapSkip
	Repeat     Repeat // of a repeat: RepeatFirst, RepeatBoth or RepeatLast
	Correction bool   // it is too long for daylight saving: neither policy applies
}

// Shifts calls yield for each clock change in [from, to], such as the start of daylight saving
// time, that skips or repeats a due time. It goes through the schedule's rules one by one, and
// stops when yield returns false.
func (s *Schedule) Shifts(from, to time.Time, yield func(Shift) bool) {
	for i := range s.rules {
		r := &s.rules[i]
		followsLocalClock := r.spec.Kind == KindCron && r.zone != time.UTC
		if followsLocalClock && !r.eachShift(from, to, yield) {
			return
		}
	}
}

// eachShift calls yield for each change of the zone's UTC offset in [from, to] that skips or
// repeats a due time of the rule. It stops and returns false if yield returns false.
func (r *rule) eachShift(from, to time.Time, yield func(Shift) bool) bool {
	firstSecond := ceilSecond(unixNano(from))
	lastSecond := civil.FloorDiv(unixNano(to), int64(time.Second))
	for period := civil.PeriodAt(r.zone, firstSecond-1); period.End <= lastSecond; {
		following := civil.PeriodAt(r.zone, period.End)
		if following.Offset != period.Offset {
			if change, ok := r.shift(period.End, period.Offset, following.Offset); ok && !yield(change) {
				return false
			}
		}
		period = following
	}
	return true
}

func ceilSecond(nano int64) int64 { return -civil.FloorDiv(-nano, int64(time.Second)) }

// shift describes how a change of the zone's UTC offset, at the Unix second at, affects the rule.
// The change skips or repeats a span of local time, such as 02:00 to 03:00. It returns false if no
// due time lies in that span.
func (r *rule) shift(at, oldOffset, newOffset int64) (Shift, bool) {
	by := newOffset - oldOffset
	// That span, in wall-clock seconds.
	spanStart := at + oldOffset
	spanEnd := at + newOffset
	if by < 0 {
		spanStart, spanEnd = spanEnd, spanStart
	}
	length := (spanEnd - spanStart) * int64(time.Second)
	if nano := at * int64(time.Second); nano+length < r.from || nano-length > r.until { // the rule has not begun, or has ended
		return Shift{}, false
	}
	firstDue := r.cron.localTimes.next(spanStart)
	if firstDue >= spanEnd {
		return Shift{}, false
	}
	change := Shift{
		At: time.Unix(at, 0).In(r.zone), Zone: r.zone.String(), By: time.Duration(by) * time.Second, First: time.Unix(firstDue, 0).UTC(),
		Fill: r.cron.catchUpSkipped, Repeat: r.cron.repeat, Correction: spanEnd-spanStart > civil.MaxShift,
	}
	change.Skip = r.spec.Gap == GapSkip && r.fixedTimeOfDay
	for due := firstDue; due < spanEnd && change.Times < maxCountedTimes; due = r.cron.localTimes.next(due + 1) {
		change.Times++
	}
	return change, true
}
