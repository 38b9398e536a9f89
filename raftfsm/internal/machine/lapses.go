package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// This file stores what package scheduleend needs beyond the present schedule.

// lapsesMax is for how many returns of a customer a schedule remembers what its ends have cut off.
const lapsesMax = 8

// noteLapse remembers the due times that an edit puts beyond the end of a group's schedule, so that they stay ended when
// the customer returns. Call it before the edit sets the timing and the next due time.
func (e *entry) noteLapse(s series, c *command.ScheduleGroup) {
	if !e.follows(untilEndsLaterRuns) {
		return
	}
	g := s.record
	lapse := &store.Lapse{
		After: c.Timing.Until, Through: min(s.state.LastDue, e.now), // a fast clock must not end later due times
		Schedule: g.Timing.Schedule, NextDue: s.state.NextDue,
	}
	// The time to take the end back counts from this edit, also if the next run is overdue, or has no time yet.
	if lapse.NextDue <= e.now {
		lapse.NextDue = e.now + max(g.Timing.FixedDelay, 1)
	}
	if corrected := store.NewestLapse(g); c.TakesEndBack && corrected != nil {
		g.Lapses = g.Lapses[:len(g.Lapses)-1]
		lapse.Schedule = corrected.Schedule
		lapse.NextDue = corrected.NextDue
	}
	if !isPast(lapse.After, lapse.Through) {
		return
	}
	if newest := store.NewestLapse(g); newest.GetThrough() == lapse.Through { // the schedule has not gone on since
		newest.After = min(newest.After, lapse.After)
		return
	}
	g.Lapses = append(g.Lapses[max(len(g.Lapses)+1-lapsesMax, 0):], lapse)
	s.state.LastRange = "" // the due times after a return get a record of their own
}

// redrivenUnder returns the version of the schedule whose end does not apply to a redriven run, or 0. Only a redrive by ID
// is exempt, because a bulk repair may have selected the run before the edit.
func (e *entry) redrivenUnder(job *jobState, x *store.Execution, inBulk bool) (version uint64, err error) {
	if inBulk || !store.IsForDueTime(x) || !e.follows(untilEndsLaterRuns) {
		return 0, nil
	}
	s, err := e.loadSeries(job, x.Group)
	if err != nil {
		return 0, err
	}
	return s.version(), nil
}
