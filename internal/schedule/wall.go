package schedule

import (
	"math/bits"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// localTimes is the set of civil seconds at which a rule is due: those that its expression matches, on
// days moved to business days, without the days and times that are left out. It does not depend on
// the zone.
type localTimes struct {
	masks          *cronMasks
	roll           *calendar    // nil: days stay
	nthBusinessDay *businessDay // nil: the day fields choose
	except         *civil.Days  // nil: none
	exclusions     []*cronMasks
	firstDue       []int // by set of active exclusions: first second of a day that is left, -1 if none is
	masksOnly      bool  // no option moves or excludes times
	searchSteps    stepCounter
}

// newLocalTimes combines a cron expression (masks) with the options roll=, except= and not=
// (exclusions), each of which may be nil. Different exclusions apply on different days, so it
// precomputes a day's first due second for each subset of them.
func newLocalTimes(masks *cronMasks, roll *calendar, except *civil.Days, exclusions []*cronMasks) *localTimes {
	w := &localTimes{masks: masks, roll: roll, except: except, exclusions: exclusions, masksOnly: roll == nil && except == nil && len(exclusions) == 0}
	if len(exclusions) > 0 {
		w.firstDue = make([]int, 1<<len(exclusions))
	}
	for active := range w.firstDue { // bit i: exclusions[i] is in the subset
		w.firstDue[active] = -1 // the whole day is excluded
		if first, ok := w.nextNotExcluded(0, active); ok {
			w.firstDue[active] = first
		}
	}
	return w
}

// next returns the first due time at or after local, or civil.Forever if there is none. Both are
// local times, in seconds since 1970-01-01 00:00 on the local clock.
func (w *localTimes) next(local int64) int64 {
	if w.masksOnly {
		return w.masks.next(local)
	}
	day := civil.FloorDiv(local, civil.DaySeconds)
	secondOfDay := int(local - day*civil.DaySeconds)
	for {
		w.searchSteps.increment()
		dueDay, ok := w.nextDay(day)
		if !ok {
			return civil.Forever
		}
		if dueDay > day {
			secondOfDay = 0
		}
		if dueSecond, ok := w.nextTimeOfDay(dueDay, secondOfDay); ok {
			return dueDay*civil.DaySeconds + int64(dueSecond)
		}
		day = dueDay + 1
		secondOfDay = 0
	}
}

// nextDay returns the first day at or after day that the rule selects and that the option except=
// does not exclude. Days count from 1970-01-01. It returns false if there is none.
func (w *localTimes) nextDay(day int64) (int64, bool) {
	for day <= civil.LastDay {
		w.searchSteps.increment()
		candidate, ok := w.nextSelectedDay(day)
		if !ok {
			return 0, false
		}
		day = w.except.NextFree(candidate) // skips excluded days
		if day == candidate {
			return day, true
		}
	}
	return 0, false
}

// nextSelectedDay returns the first day at or after day that the expression selects, after business-day=
// or roll= is applied. roll= moves a match to a business day. The search then begins before day,
// because a match on Saturday may move to Monday.
func (w *localTimes) nextSelectedDay(day int64) (int64, bool) {
	switch {
	case w.nthBusinessDay != nil:
		return w.nthBusinessDay.next(day, w.masks)
	case w.roll == nil:
		return w.masks.nextDay(day)
	}
	for from := w.roll.earliestMovingTo(day); ; {
		w.searchSteps.increment()
		found, ok := w.masks.nextDay(from)
		if !ok {
			return 0, false
		}
		if moved := w.roll.moveToBusinessDay(found); moved >= day {
			return moved, true
		}
		from = found + 1
	}
}

// nextTimeOfDay returns the first due time on day at or after from, both in seconds since midnight. It
// skips times that match an exclusion, a cron expression in the option not=. It returns false if
// none is left that day.
func (w *localTimes) nextTimeOfDay(day int64, from int) (int, bool) {
	active := 0 // bit i: w.exclusions[i] applies on this day
	for i, exclusion := range w.exclusions {
		if exclusion.hasDay(day) {
			active |= 1 << i
		}
	}
	if active == 0 {
		return w.masks.nextTimeOfDay(from)
	}
	if first := w.firstDue[active]; first < 0 || from <= first { // precomputed; -1 if the whole day is excluded
		return first, first >= 0
	}
	return w.nextNotExcluded(from, active)
}

// nextNotExcluded returns the first time at or after from that the cron expression matches and no
// active exclusion (option not=) does. Times are seconds since midnight. Bit i of active is set if
// w.exclusions[i] applies on that day.
func (w *localTimes) nextNotExcluded(from, active int) (int, bool) {
	for {
		at, ok := w.masks.nextTimeOfDay(from)
		if !ok {
			return 0, false
		}
		minute := at / 60
		if left := w.secondsLeft(minute, active) >> (at % 60); left != 0 {
			return at + bits.TrailingZeros64(left), true
		}
		from = (minute + 1) * 60
		if from >= civil.DaySeconds {
			return 0, false
		}
	}
}

// secondsLeft returns the due seconds (bit s for second s) of a minute that the cron expression
// matches. It removes those that an active exclusion (option not=) matches. Bit i of active is set
// if w.exclusions[i] applies on that day.
func (w *localTimes) secondsLeft(minuteOfDay, active int) uint64 {
	left := w.masks.seconds
	for i, exclusion := range w.exclusions {
		if active>>i&1 != 0 && exclusion.hours>>(minuteOfDay/60)&1 != 0 && exclusion.minutes>>(minuteOfDay%60)&1 != 0 {
			left &^= exclusion.seconds
		}
	}
	return left
}

// maxSteps is what a search may cost: eight steps for every day of the horizon,
// however many due times are moved or left out. Tests hold every search to it.
const maxSteps = 8 * civil.LastDay

// stepCounter counts the steps of searches, so that tests can limit their cost. The zero value
// counts nothing.
type stepCounter struct{ count *int64 }

func (m stepCounter) increment() {
	if m.count != nil {
		*m.count++
	}
}
