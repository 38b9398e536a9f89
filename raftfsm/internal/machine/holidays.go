package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The planner may get to the due times of a holiday only after its end, so the group's schedule remembers when it was.

// earlierHolidaysMax limits the holidays that wait for the planner. The due times of older ones are reported as owed.
const earlierHolidaysMax = 32

// isHoliday reports whether the due times that the pause of a group skips are excused. pause may be nil.
func (e *entry) isHoliday(pause *store.GroupPause) bool {
	return e.follows(dueTimesHaveObligations) && store.IsHoliday(pause, e.follows(requestedPausesAreHolidays))
}

// holidayOf returns the holiday that has skipped a range of due times, nil if none has. The planner ends a range where a
// holiday begins or ends.
func (e *entry) holidayOf(s series, c *command.Span) (*store.Holiday, error) {
	if !s.isOfGroup() || c.Reason != store.Reason_REASON_PAUSED {
		return nil, nil
	}
	pause, err := e.groupPause(s.job, s.group)
	for _, h := range store.Holidays(s.record, pause, e.follows(requestedPausesAreHolidays)) {
		if h.From <= c.From && c.From <= h.Through {
			return h, err
		}
	}
	return nil, err
}

// beganAfter reports whether a holiday, which may be nil, must not extend a record, because a redrive of its ID would
// then also run an earlier holiday.
func (e *entry) beganAfter(h *store.Holiday, x *store.Execution) bool {
	return h != nil && h.From > x.Due && e.follows(requestedPausesAreHolidays)
}

// noteIfHolidayEnds has the schedule of a group remember a pause that ends or is replaced, if that is a holiday.
func (e *entry) noteIfHolidayEnds(job *jobState, group string, pause *store.GroupPause) error {
	if !e.isHoliday(pause) {
		return nil
	}
	g, err := e.loadGroupSchedule(job, group)
	if g == nil {
		return err
	}
	isPlanned := func(h *store.Holiday) bool { return g.State.NextDue > h.Through || g.State.NextDue == never }
	earlier := slices.DeleteFunc(store.Holidays(g, nil, false), isPlanned)
	switch {
	case e.follows(requestedPausesAreHolidays):
		g.EarlierHolidays = earlier[max(0, len(earlier)-earlierHolidaysMax):]
		g.ExcusedFrom = pause.At
	case len(earlier) == 0: // otherwise the two count as one
		g.ExcusedFrom = pause.At
	}
	g.ExcusedThrough = e.now - 1
	return nil
}

// lastSkippedBy returns the ID of the newest record with due times that the present pause of a group has skipped, "" if
// it knows none.
func (e *entry) lastSkippedBy(job *jobState, group string) (string, error) {
	if job.state.GroupSchedules == 0 {
		return "", nil
	}
	g, err := e.loadGroupSchedule(job, group)
	exec := g.GetState().GetLastRange()
	if exec == "" {
		return "", err
	}
	x, err := e.tx.Execution(job.id, exec)
	if x.GetReason() != store.Reason_REASON_PAUSED {
		return "", err
	}
	pause, err := e.tx.GroupPause(job.id, group)
	if x.RangeTo < pause.GetAt() {
		return "", err
	}
	return store.JoinID(job.id, exec), err
}
