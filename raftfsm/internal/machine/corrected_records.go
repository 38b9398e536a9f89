package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// While a clock runs ahead, due times that are still to come are recorded as missed. When it is
// set back, they are due again, and these records must be removed. The planner names the records
// in a Fire, by spans that have no status.

// correctMissed corrects the record of missed due times that begins where a span does. The record
// then ends where the span ends, or is removed if the span has no due times. An execution that ran
// keeps its record.
func (e *entry) correctMissed(s *jobState, c *command.Span) error {
	exec := store.ScheduledKey(c.From, s.st.Generation)
	x, err := e.tx.Execution(s.id, exec)
	if err != nil || x == nil || !neverRan(x.Status) {
		return err
	}
	if s.st.LastRange == exec {
		s.st.LastRange = "" // the next range begins a record of its own
	}
	if c.Count == 0 {
		return e.removeRecord(s, ledgerRecord{exec, x})
	}
	x.RangeTo, x.RangeCount, x.RangeMore, x.EndedAt = c.To, c.Count, c.More, e.now
	return e.tx.PutExecution(s.id, exec, x)
}

// neverRan reports whether a status is one of due times that did not run.
func neverRan(s store.Status) bool {
	return s == store.Status_STATUS_MISSED || s == store.Status_STATUS_SKIPPED || s == store.Status_STATUS_DROPPED
}
