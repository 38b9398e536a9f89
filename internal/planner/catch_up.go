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
	// spansMax is how many spans the first step of a catch-up has before their ranges overlap.
	spansMax = 100
	// oneSpanPerReason is the span limit of the later steps: a span with the same reason is always extended.
	oneSpanPerReason = 0
)

// missedRecorder adds consecutive missed due times to a Fire. Some run late. The others are
// recorded as missed, with one span for many of them.
type missedRecorder struct {
	fire      *raftfsm.Fire
	open      *raftfsm.Span
	spanLimit int // from this many spans on, earlier ones are extended, so their ranges overlap
}

// addRun adds a missed due time that runs late. That ends the current range of those that do not.
func (m *missedRecorder) addRun(due int64) {
	m.closeSpan()
	m.fire.Runs = append(m.fire.Runs, &raftfsm.Run{Due: due, StartAt: due})
}

// addSkipped records a due time that does not run. Consecutive ones with the same reason share one
// record, a span. So it extends the open span, or else begins another one.
func (m *missedRecorder) addSkipped(due int64, why store.Reason) {
	if m.open != nil && m.open.Reason != why {
		m.closeSpan()
	}
	if m.open == nil {
		m.open = m.reuseSpan(why)
	}
	if m.open == nil {
		m.open = &raftfsm.Span{From: due, Status: store.Status_STATUS_MISSED, Reason: why}
	}
	m.open.To = due
	m.open.Count++
}

// reuseSpan limits the number of spans (ranges of missed due times) in a Fire. At the limit, it takes
// out an earlier span with the same reason, for the caller to extend and add again. Ranges then
// overlap, but each due time is counted once. If it returns nil, the caller begins a new span.
func (m *missedRecorder) reuseSpan(why store.Reason) *raftfsm.Span {
	if len(m.fire.Spans) < m.spanLimit {
		return nil
	}
	i := slices.IndexFunc(m.fire.Spans, func(s *raftfsm.Span) bool { return s.Reason == why })
	if i < 0 {
		return nil
	}
	open := m.fire.Spans[i]
	m.fire.Spans = slices.Delete(m.fire.Spans, i, i+1)
	return open
}

// closeSpan adds the current range of missed due times to the Fire, if there is one.
func (m *missedRecorder) closeSpan() {
	if m.open != nil {
		m.fire.Spans = append(m.fire.Spans, m.open)
		m.open = nil
	}
}

// catchUp adds a job's missed due times, from st.NextDue up to now, to a Fire command. The misfire policy
// decides which of them run late. The others are recorded as missed, in ranges (spans), unless they are
// in records already. If there are too many for one Fire, CatchingUp is set, and the next Fire continues.
func catchUp(fire *raftfsm.Fire, sched *schedule.Schedule, def *store.Definition, st *store.Schedule, records recordedDueTimes, now int64) {
	m := &missedRecorder{fire: fire, spanLimit: spansMax}
	if st.CatchingUp { // this continues an earlier Fire
		m.spanLimit = oneSpanPerReason
	}
	lateRuns := int64(st.CaughtUp) // those of the earlier Fires of this catch-up
	due := st.NextDue
	scheduleWasEdited := sched.HasFormer()
	var latestShared, lastRecorded int64
	if scheduleWasEdited && def.Misfire == store.Misfire_MISFIRE_LATEST {
		latestShared = latestSharedDue(sched, due, now)
	}
	for handled := 1; ; handled++ {
		next, moreMissed := nextAndWhetherPassed(sched, due, now)
		isLatest := !moreMissed
		if latestShared != 0 { // only a time that both the old and the new schedule have can be the latest
			isLatest = due == latestShared
		}
		why, run := runsLate(def, due, now, lateRuns, isLatest)
		if scheduleWasEdited {
			why, run = runsLateAfterEdit(sched, st, due, now, why, run)
		}
		switch record := records[due]; {
		case run && record != finalRecord:
			m.addRun(due)
			lateRuns++
		case record == noRecord:
			m.addSkipped(due, why)
		default:
			lastRecorded = due
		}
		fireIsFull := handled == missedPerFireMax || len(fire.Runs) >= runsPerFireMax
		if !moreMissed || fireIsFull {
			fire.NextDue, fire.CatchingUp = next, moreMissed
			break
		}
		due = next
	}
	m.closeSpan()
	if lastRecorded != 0 {
		keepExistingExecutions(fire, lastRecorded)
	}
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

// keepExistingExecutions is for a Fire that passes over a due time without recording it. If an earlier
// edit still withdrew the execution that exists for that time, the time would have no record at all.
//
// The state machine gives up such withdrawals when a Fire has any span (range of missed due times). So
// a Fire without one gets a span with Count 0, which adds no record.
func keepExistingExecutions(fire *raftfsm.Fire, due int64) {
	if len(fire.Spans) == 0 {
		fire.Spans = []*raftfsm.Span{{From: due, To: due, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}}
	}
}

// runsLate applies the misfire policy of a job to a missed due time. It reports whether the due
// time runs late, and returns the reason if it does not. lateRuns is how many due times of this
// catch-up run already. last means that no later one has passed.
func runsLate(def *store.Definition, due, now, lateRuns int64, last bool) (store.Reason, bool) {
	if def.CatchUpWindow > 0 && now-due > def.CatchUpWindow {
		return store.Reason_REASON_WINDOW, false
	}
	switch def.Misfire {
	case store.Misfire_MISFIRE_SKIP:
		return store.Reason_REASON_CATCH_UP, false
	case store.Misfire_MISFIRE_EARLIEST:
		return store.Reason_REASON_CATCH_UP, lateRuns == 0
	case store.Misfire_MISFIRE_ALL:
		return store.Reason_REASON_CATCH_UP_MAX, lateRuns < def.CatchUpMax
	default: // only the latest runs
		return store.Reason_REASON_CATCH_UP, last
	}
}
