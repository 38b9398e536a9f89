package schedule

import (
	"math/bits"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// wall is the set of civil seconds at which a rule is due: those that its expression matches, on
// days moved to business days, without the days and times that are left out. It does not depend on
// the zone.
type wall struct {
	plan     *plan
	roll     *calendar    // nil: days stay
	business *businessDay // nil: the day fields choose
	except   *civil.Days  // nil: none
	not      []*plan
	firstDue []int // by set of active plans in not: first second of a day that is left, -1 if none is
	simple   bool  // only the plan
	meter    meter
}

// newWall returns a wall. For each combination of expressions in not, it computes the first second
// of a day that remains.
func newWall(p *plan, roll *calendar, except *civil.Days, not []*plan) *wall {
	w := &wall{plan: p, roll: roll, except: except, not: not, simple: roll == nil && except == nil && len(not) == 0}
	if len(not) > 0 {
		w.firstDue = make([]int, 1<<len(not))
	}
	for active := range w.firstDue {
		w.firstDue[active] = -1
		if s, ok := w.nextNotExcluded(0, active); ok {
			w.firstDue[active] = s
		}
	}
	return w
}

// next returns the first civil second at or after c that is due, or civil.Forever.
func (w *wall) next(c int64) int64 {
	if w.simple {
		return w.plan.next(c)
	}
	day := civil.FloorDiv(c, civil.DaySeconds)
	clock := int(c - day*civil.DaySeconds)
	for {
		w.meter.step()
		found, ok := w.nextDay(day)
		if !ok {
			return civil.Forever
		}
		if found > day {
			clock = 0
		}
		if s, ok := w.nextClock(found, clock); ok {
			return found*civil.DaySeconds + int64(s)
		}
		day, clock = found+1, 0
	}
}

// nextDay returns the first day at or after day on which something may be due.
func (w *wall) nextDay(day int64) (int64, bool) {
	for day <= civil.LastDay {
		w.meter.step()
		found, ok := w.nextMoved(day)
		if !ok {
			return 0, false
		}
		if day = w.except.NextFree(found); day == found {
			return day, true
		}
	}
	return 0, false
}

// nextMoved returns the first due day at or after day, with the rules for business days applied.
// With roll=, the search begins earlier, because a match on Saturday may move to Monday.
func (w *wall) nextMoved(day int64) (int64, bool) {
	switch {
	case w.business != nil:
		return w.business.next(day, w.plan)
	case w.roll == nil:
		return w.plan.nextDay(day)
	}
	for from := w.roll.first(day); ; {
		w.meter.step()
		found, ok := w.plan.nextDay(from)
		if !ok {
			return 0, false
		}
		if moved := w.roll.moveToBusinessDay(found); moved >= day {
			return moved, true
		}
		from = found + 1
	}
}

// nextClock returns the first second of the day at or after s that is due, and that no expression
// of not= excludes.
func (w *wall) nextClock(day int64, s int) (int, bool) {
	active := 0 // bit i: w.not[i] applies on this day
	for i, p := range w.not {
		if p.hasDay(day) {
			active |= 1 << i
		}
	}
	if active == 0 {
		return w.plan.nextClock(s)
	}
	if first := w.firstDue[active]; first < 0 || s <= first { // precomputed; -1 if the whole day is excluded
		return first, first >= 0
	}
	return w.nextNotExcluded(s, active)
}

// nextNotExcluded returns the first second of a day at or after s that the plan matches, and that is not
// excluded. Bit i of active says that the exclusion w.not[i] applies.
func (w *wall) nextNotExcluded(s, active int) (int, bool) {
	for {
		at, ok := w.plan.nextClock(s)
		if !ok {
			return 0, false
		}
		minute := at / 60
		if left := w.secondsLeft(minute, active) >> (at % 60); left != 0 {
			return at + bits.TrailingZeros64(left), true
		}
		if s = (minute + 1) * 60; s >= civil.DaySeconds {
			return 0, false
		}
	}
}

// secondsLeft returns as bits the plan's seconds that are not excluded in a minute of the day,
// which the plan must match. Bit i of active says that the exclusion w.not[i] applies.
func (w *wall) secondsLeft(minute, active int) uint64 {
	left := w.plan.seconds
	for i, p := range w.not {
		if active>>i&1 != 0 && p.hours>>(minute/60)&1 != 0 && p.minutes>>(minute%60)&1 != 0 {
			left &^= p.seconds
		}
	}
	return left
}

// maxSteps is what a search may cost: eight steps for every day of the horizon,
// however many due times are moved or left out. Tests hold every search to it.
const maxSteps = 8 * civil.LastDay

// meter counts the steps of searches, if it has been given something to count
// in.
type meter struct{ count *int64 }

func (m meter) step() {
	if m.count != nil {
		*m.count++
	}
}
