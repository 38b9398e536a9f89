package schedule

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// withBoundsOfSameDays moves a kept bound, if the edit moves a day's runs across it. A subscription that ends just before its
// bill at 12:00 must not get one at 09:00. One that ends with its bill at 09:00 must get that at 12:00, unless it has had it.
func withBoundsOfSameDays(series string, old []Spec, typed, edited Spec, now time.Time) Spec {
	old = For(series, old)
	seeded := For(series, []Spec{edited})[0]
	if typed.Until.IsZero() && !edited.Until.IsZero() {
		switch day := crossingOf(old, seeded, edited.Until.Add(time.Nanosecond)); {
		case day == nil:
		case day.movesBack:
			edited.Until = day.begin.Add(-time.Second)
			if eve := runsBetween(old, day.begin, day.was.first); eve != nil && !eve.last.After(now) {
				edited.Until = eve.last // the new zone's day begins before the old zone's previous run, whose bill must stay due
			}
		case day.was.last.After(now) && !day.is.outnumber(day.was):
			edited.Until = day.end.Add(-time.Second)
		}
	}
	if typed.From.IsZero() && !edited.From.IsZero() {
		switch day := crossingOf(old, seeded, edited.From); {
		case day == nil:
		case !day.movesBack:
			edited.From = day.end
		case !day.is.outnumber(day.was):
			edited.From = day.begin
		}
	}
	return edited
}

// A crossing is a day whose runs are all on one side of a border, and of which an edit puts one on the other side.
type crossing struct {
	begin, end time.Time // in the new zone
	was, is    *runs     // before and after the edit
	movesBack  bool      // a run moves from after the border to before it; otherwise the other way
}

// crossingOf returns nil if there is no such day. A new zone can move the runs of the day before or after the border, too.
func crossingOf(old []Spec, edited Spec, border time.Time) *crossing {
	oldZone, errOld := loadZone(old[0].Zone)
	zone, err := loadZone(edited.Zone)
	if errOld != nil || err != nil {
		return nil
	}
	ofBorder, err := parseDate("until", border.In(oldZone).Format(time.DateOnly))
	for date := ofBorder - 1; date <= ofBorder+1 && err == nil; date++ {
		was := runsBetween(old, time.Unix(civil.DayStart(date, oldZone), 0), time.Unix(civil.DayStart(date+1, oldZone), 0))
		if old[0].Kind == KindAt && was == nil && date == ofBorder { // AllowingEarlyEnd has kept no time of day
			was = &runs{first: border, last: border}
		}
		begin := time.Unix(civil.DayStart(date, zone), 0).UTC()
		end := time.Unix(civil.DayStart(date+1, zone), 0).UTC()
		is := runsBetween([]Spec{edited}, begin, end)
		if was == nil || is == nil {
			continue
		}
		movesBack := !was.first.Before(border) && is.first.Before(border)
		if movesBack || (was.last.Before(border) && !is.last.Before(border)) {
			return &crossing{begin, end, was, is, movesBack}
		}
	}
	return nil
}

// runs are the due times of a schedule from first to last.
type runs struct {
	first, last time.Time
	of          *Schedule // needed only if first is before last
}

// outnumber reports whether r has more runs than other. A bound moves for a run that is moved, not for one that is added.
func (r *runs) outnumber(other *runs) bool {
	at, otherAt := r.first, other.first
	for range 24 * 60 * 60 { // the most that a cron expression has in a day; beyond that, the bound stays
		if !at.Before(r.last) {
			return false
		}
		if !otherAt.Before(other.last) {
			break
		}
		at, _ = r.of.Next(at)
		otherAt, _ = other.of.Next(otherAt)
	}
	return true
}

// runsBetween returns the due times that rules would have in [begin, end) without From and Until, nil if they have none.
func runsBetween(specs []Spec, begin, end time.Time) *runs {
	sched, err := NewBuilder(nil, specs...).With(func(s *Spec) {
		s.From = time.Time{}
		s.Until = time.Time{}
		s.FirstDay = ""
		s.LastDay = ""
	}).Compile()
	if err != nil || sched.Is(KindAfter) || !begin.Before(end) {
		return nil
	}
	last, found := sched.Last(begin, end.Add(-time.Nanosecond))
	if !found {
		return nil
	}
	first, _ := sched.Next(begin.Add(-time.Nanosecond))
	return &runs{first, last, sched}
}
