package planner

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// missedPerFireMax limits how many missed due times of a job one Fire accounts for.
	missedPerFireMax = 10_000
	// runsPerFireMax limits how many of them one Fire runs.
	runsPerFireMax = 500
	// spansMax is how many spans (ranges of missed due times) the first Fire of a catch-up has before
	// they overlap.
	spansMax = 100
	// oneSpanPerReason is the span limit of the later Fires: a span with the same reason is always extended.
	oneSpanPerReason = 0
)

// missedRecorder adds consecutive missed due times to a Fire. Some run late. The others are
// recorded as missed, with one span for many of them.
type missedRecorder struct {
	fire      *raftfsm.Fire
	open      *raftfsm.Span
	spanLimit int // from this many spans on, earlier ones are extended, so their ranges overlap

	lastAlreadyRecorded int64 // the last due time that was left out because it has a record; 0: none
}

// addRun adds a missed due time that runs late. That ends the current range of those that do not.
func (m *missedRecorder) addRun(due, start int64) {
	m.closeSpan()
	m.fire.Runs = append(m.fire.Runs, &raftfsm.Run{Due: due, StartAt: start})
}

// addMissed records a due time that does not run. Consecutive ones with the same reason share one
// record, a span.
func (m *missedRecorder) addMissed(due int64, why store.Reason) {
	if m.open != nil && m.open.Reason != why {
		m.closeSpan()
	}
	if m.open == nil && len(m.fire.Spans) >= m.spanLimit { // the command must stay small
		m.reopenSpan(why)
	}
	if m.open == nil {
		m.open = &raftfsm.Span{From: due, Status: store.Status_STATUS_MISSED, Reason: why}
	}
	m.open.To = due
	m.open.Count++
}

// reopenSpan makes the newest range of missed due times with this reason the current one again, if there is one. It
// may then grow to overlap ranges with other reasons. It never overlaps one with the same reason, because a repair could not
// tell which due times belong to which.
func (m *missedRecorder) reopenSpan(why store.Reason) {
	for i, span := range slices.Backward(m.fire.Spans) {
		if span.Reason == why {
			m.open = span
			m.fire.Spans = slices.Delete(m.fire.Spans, i, i+1)
			return
		}
	}
}

// finish adds the last range of missed due times to the Fire. If a due time was left out because it has a
// record already, the Fire also protects that record, which a recent edit may be about to delete.
func (m *missedRecorder) finish() {
	m.closeSpan()
	if m.lastAlreadyRecorded != 0 {
		keepExistingExecutions(m.fire, m.lastAlreadyRecorded)
	}
}

// closeSpan adds the current range of missed due times to the Fire, if there is one.
func (m *missedRecorder) closeSpan() {
	if m.open != nil {
		m.fire.Spans = append(m.fire.Spans, m.open)
		m.open = nil
	}
}

// catchUp adds the due times of a job that have passed, from st.NextDue up to now, to a Fire command: to run
// late if the job's policy allows, otherwise as missed. records lists those that are on record already. If
// there are too many for one Fire, CatchingUp is set, and the next Fire continues.
func catchUp(fire *raftfsm.Fire, sched *schedule.Schedule, def *store.Definition, st *store.Schedule, records recordedDueTimes, t present) {
	m := &missedRecorder{fire: fire, spanLimit: spansMax}
	if st.CatchingUp { // not the first Fire: a long outage must not flood the history
		m.spanLimit = oneSpanPerReason
	}
	policy := newLateRunPolicy(sched, def, overlapOf(fire, def), st, t)
	due := st.NextDue
	hasPassed := true
	for handled := 0; hasPassed && handled < missedPerFireMax && len(fire.Runs) < runsPerFireMax; handled++ {
		next, nextHasPassed := nextAndWhetherPassed(sched, due, t.now)
		start := startOf(sched, seriesOf(fire), due, next)
		switch run, reasonIfNot := policy.decide(due, start, !nextHasPassed); {
		case run && records[due] != mustNotRunAgain:
			m.addRun(due, start)
			policy.lateRuns++
		case records[due] == noRecord:
			m.addMissed(due, reasonIfNot)
		default:
			m.lastAlreadyRecorded = due
		}
		due = next
		hasPassed = nextHasPassed
	}
	m.finish()
	fire.NextDue = due
	fire.CatchingUp = hasPassed
}

// lateRunPolicy decides which missed due times of a job still run.
type lateRunPolicy struct {
	sched   *schedule.Schedule
	def     *store.Definition
	st      *store.Schedule
	overlap store.Overlap // of the late runs
	present
	lateRuns int64 // so far, including those of the earlier Fires of this catch-up

	// latestKeptByEdit is the last missed due time that the schedule has both before and after an edit, 0 if
	// there is none. It is only set for an edited job with MISFIRE_LATEST.
	latestKeptByEdit int64
}

// newLateRunPolicy returns the policy that decides which of a job's missed due times, from st.NextDue up to
// now, still run. With MISFIRE_LATEST, only the latest one runs. If the schedule was edited meanwhile, that
// means the latest one which the edit has kept, so it is looked up here.
func newLateRunPolicy(sched *schedule.Schedule, def *store.Definition, overlap store.Overlap, st *store.Schedule, t present) lateRunPolicy {
	p := lateRunPolicy{sched: sched, def: def, st: st, overlap: overlap, present: t, lateRuns: int64(st.CaughtUp)}
	if wasEdited := sched.HasFormer(); wasEdited && def.Misfire == store.Misfire_MISFIRE_LATEST {
		// Last considers only due times that both the old and the new schedule have.
		if last, ok := sched.Last(time.Unix(0, st.NextDue), time.Unix(0, t.now)); ok {
			p.latestKeptByEdit = last.UnixNano()
		}
	}
	return p
}

// decide reports whether a passed due time still runs. start includes its jitter, and isLatest means that no
// later one has passed. The latest runs unless an outage has missed it. For the others the misfire policy
// decides, with some exceptions if the schedule was edited while the job was overdue.
func (p *lateRunPolicy) decide(due, start int64, isLatest bool) (run bool, reasonIfNot store.Reason) {
	wasEdited := p.sched.HasFormer()
	isFirst := due == p.st.NextDue && !p.st.CatchingUp
	onlyWaited := start > p.outageEnd || (isFirst && !p.missed(start))
	switch {
	case wasEdited && !p.sched.Counts(time.Unix(0, due)):
		return false, store.Reason_REASON_EDIT
	case due <= p.keptThrough && p.def.Misfire != store.Misfire_MISFIRE_ALL: // one of several fixed dates
		return true, store.Reason_REASON_NONE
	case p.sched.PassedAtMove(due) && start < p.now-misfireAfter: // the move has missed it, so the misfire policy decides without an outage
	case wasEdited && ((isFirst && !isLate(p.st, p.now)) || p.sched.Is(schedule.KindAt)): // a fixed date runs however late it is
		return true, store.Reason_REASON_NONE
	case onlyWaited && isLatest:
		return true, store.Reason_REASON_NONE
	case onlyWaited && skipsNewer(p.overlap): // it would take the place of the latest
		return false, store.Reason_REASON_CATCH_UP
	case wasEdited && p.def.Misfire == store.Misfire_MISFIRE_LATEST:
		isLatest = due == p.latestKeptByEdit
	}
	return p.applyMisfirePolicy(due, isLatest)
}

// skipsNewer reports whether an overlap policy may skip the last of several runs that are created together.
func skipsNewer(overlap store.Overlap) bool {
	return overlap == store.Overlap_OVERLAP_SKIP || overlap == store.Overlap_OVERLAP_BUFFER_ONE
}

// isLate reports whether a job's next due time is overdue by more than misfireAfter, or
// the job is still working through a series of missed ones.
func isLate(st *store.Schedule, now int64) bool {
	return now-st.NextDue > misfireAfter || st.CatchingUp
}

// nextAndWhetherPassed returns the due time that follows due, 0 if there is none, and whether it has
// passed by now.
func nextAndWhetherPassed(sched *schedule.Schedule, due, now int64) (next int64, passed bool) {
	t, ok := sched.Next(time.Unix(0, due))
	if !ok {
		return 0, false
	}
	return t.UnixNano(), t.UnixNano() <= now
}

// keepExistingExecutions makes a Fire tell the state machine to keep the job's executions that are
// already due, even if a recent edit was about to delete them. The signal for that is any span (range of
// missed due times) in the Fire. So a Fire without one gets an empty span, which adds no record.
func keepExistingExecutions(fire *raftfsm.Fire, due int64) {
	if len(fire.Spans) == 0 {
		fire.Spans = []*raftfsm.Span{{From: due, To: due, Count: 0, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}}
	}
}

// applyMisfirePolicy reports whether a job's misfire policy lets a missed due time run late. reasonIfNot
// matters only if it does not. isLatest means that it is the newest of the missed due times.
func (p *lateRunPolicy) applyMisfirePolicy(due int64, isLatest bool) (run bool, reasonIfNot store.Reason) {
	const excludedByPolicy = store.Reason_REASON_CATCH_UP
	if p.def.Expires > 0 && p.now-due > p.def.Expires { // it must not take the place of one that can still run
		return false, store.Reason_REASON_EXPIRED
	}
	if p.def.CatchUpWindow > 0 && p.now-due > p.def.CatchUpWindow {
		return false, store.Reason_REASON_WINDOW
	}
	switch p.def.Misfire {
	case store.Misfire_MISFIRE_SKIP:
		return false, excludedByPolicy
	case store.Misfire_MISFIRE_EARLIEST:
		return p.lateRuns == 0, excludedByPolicy
	case store.Misfire_MISFIRE_ALL:
		return p.lateRuns < p.def.CatchUpMax, store.Reason_REASON_CATCH_UP_MAX
	default: // only the latest runs
		return isLatest, excludedByPolicy
	}
}
