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

// catchUp adds the missed due times of a job to a Fire, the command that accounts for due times, from
// the next one up to now. The misfire policy decides which of them run late. The others are recorded as
// missed, in ranges (spans). If there are too many for one Fire, CatchingUp is set, and the next Fire
// continues.
//
// records holds the due times that already have a record, and get no second one. The value false means
// that a fast clock has wrongly recorded the time as missed, so it may still run.
func catchUp(fire *raftfsm.Fire, sched *schedule.Schedule, def *store.Definition, st *store.Schedule, records recordedDueTimes, now int64) {
	m := &missedRecorder{fire: fire, spanLimit: spansMax}
	if st.CatchingUp {
		m.spanLimit = 0 // this continues an earlier Fire: keep to one span (range of due times) for each reason
	}
	lateRuns := int64(st.CaughtUp) // those of the earlier Fires of this catch-up
	due := st.NextDue
	var next, lastRecorded int64
	var moreMissed bool
	latest := latestSharedDue(sched, def, due, now) // 0 unless an edit decides which one is the latest
	for n := 0; ; n++ {
		next, moreMissed = 0, false
		if t, ok := sched.Next(time.Unix(0, due)); ok {
			next = t.UnixNano()
			moreMissed = next <= now
		}
		isLatest := due == latest || latest == 0 && !moreMissed
		why, run := runsLate(def, due, now, lateRuns, isLatest)
		if sched.HasFormer() { // the schedule was edited while due times were missed
			why, run = runsLateAfterEdit(sched, st, due, now, why, run)
		}
		recordStays, recorded := records[due]
		switch {
		case recordStays: // it has a record that stays
			lastRecorded = due
		case run:
			m.addRun(due)
			lateRuns++
		case recorded: // it does not run, and has a record already
			lastRecorded = due
		default:
			m.addSkipped(due, why)
		}
		fireIsFull := n+1 == missedPerFireMax || len(fire.Runs) >= runsPerFireMax
		if !moreMissed || fireIsFull {
			break
		}
		due = next
	}
	m.closeSpan()
	// The schedule moves past an existing record. If an edit withdrew that now, its due time would have
	// none. Any span in the Fire, even an empty one, makes the state machine keep it.
	if lastRecorded != 0 && len(fire.Spans) == 0 {
		fire.Spans = []*raftfsm.Span{emptySpan(lastRecorded)}
	}
	fire.NextDue = next
	fire.CatchingUp = moreMissed
}

// emptySpan returns a range of zero missed due times. It adds no record, and is only a signal: if a
// Fire has any span, the state machine drops the job's open recalls of executions that have come due.
//
// A Fire needs that when it passes over a due time that already has an execution. If a recall withdrew
// that execution later, the due time would have no record.
func emptySpan(due int64) *raftfsm.Span {
	return &raftfsm.Span{From: due, To: due, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}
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
