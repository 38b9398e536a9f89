package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// This file stores what package until needs beyond the present schedule.

const (
	lapsesMax = 8
	// lapsePatience is how long an edit can take back an end, if the schedule has no next due time.
	lapsePatience = 24 * 60 * minute
)

// noteLapse remembers the due times that an edit puts beyond the end of a group's schedule, so that they stay ended when
// the customer returns. Until the schedule has left out a further due time, the next edit takes that back: a mistyped
// year must not forgive all debts. Call it before the edit sets the next due time.
func (e *entry) noteLapse(s series, until int64) {
	if !e.follows(untilEndsLaterRuns) {
		return
	}
	g := s.record
	finalAt := cmp.Or(s.state.NextDue, e.now+lapsePatience)
	if n := len(g.Lapses); n > 0 && e.now < g.Lapses[n-1].FinalAt {
		finalAt = g.Lapses[n-1].FinalAt
		g.Lapses = g.Lapses[:n-1]
	}
	through := min(s.state.LastDue, e.now) // a fast clock must not end later due times
	if !isPast(until, through) {
		return
	}
	g.Lapses = append(g.Lapses[max(len(g.Lapses)+1-lapsesMax, 0):], &store.Lapse{After: until, Through: through, FinalAt: finalAt})
	s.state.LastRange = "" // the due times after a return get a record of their own
}

// noteRedriveOfRun lets a scheduled run start whatever end its schedule has at present. Bulk repairs select no run
// beyond that end, so somebody has named it.
func (e *entry) noteRedriveOfRun(job *jobState, x *store.Execution) error {
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || !e.follows(untilEndsLaterRuns) {
		return nil
	}
	s, err := e.loadSeries(job, x.Group)
	if err == nil {
		x.RedrivenUnder = s.version()
	}
	return err
}
