package machine

import (
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// fire records that due times of a job have come. It gives each of them a record in the ledger, and
// sets the next due time in the same step. It refuses a command that was made from an older state
// of the job, and one that comes too early (tooEarly).
func (e *entry) fire(c *command.Fire) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil || s.job.Generation != c.Generation || s.job.Version != c.Version ||
		s.st.Paused || s.st.NextDue != c.ExpectDue || c.ExpectDue == 0 && !e.setsFirstDue(s, c) || s.st.Withdrawn != c.BaseWithdrawn {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	busy, err := e.tooEarly(s, c)
	if err != nil || busy {
		return &command.Result{Code: command.Code_CODE_BUSY}, err
	}
	s.keep = true
	if err := e.clearNextDue(s); err != nil {
		return nil, err
	}
	if len(c.Spans) > 0 {
		if err := e.dropLateRecalls(s); err != nil {
			return nil, err
		}
	}
	for _, span := range c.Spans {
		if span.Status == store.Status_STATUS_UNSPECIFIED && command.LevelOf(e.applied) >= command.Level3 {
			if err := e.correctMissed(s, span); err != nil {
				return nil, err
			}
			continue
		}
		if interrupted(s.st.LastDue, span, c.Runs) {
			s.st.LastRange = ""
		}
		if err := e.recordRange(s, span); err != nil {
			return nil, err
		}
	}
	used, err := e.fireRuns(s, c.Runs)
	if err != nil {
		return nil, err
	}
	if err := e.advanceSchedule(s, c, used); err != nil {
		return nil, err
	}
	s.keep = false
	if err := e.removeIfDone(s); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(s)
}

// setsFirstDue reports whether a fire runs nothing, and gives a due time to a job that has none. That
// is how the planner corrects a schedule after the clock was set back.
func (e *entry) setsFirstDue(s *jobState, c *command.Fire) bool {
	return command.LevelOf(e.applied) >= command.Level4 && c.NextDue != 0 && len(c.Runs) == 0 &&
		(s.job.Definition.FixedDelay == 0 || s.st.Active == 0) // a delay counts from the end to come
}

// interrupted reports whether a fire runs a due time between the ledger's last one and a
// span. The span then begins a record of its own.
func interrupted(last int64, span *command.Span, runs []*command.Run) bool {
	for _, run := range runs {
		if run.Due > last && run.Due < span.From {
			return true
		}
	}
	return false
}

// advanceSchedule sets the next due time after a fire. With a fixed delay, it is known only
// when the execution has ended.
func (e *entry) advanceSchedule(s *jobState, c *command.Fire, used bool) error {
	if s.job.Definition.FixedDelay > 0 {
		switch {
		case used:
			s.st.Exhausted = true
			return e.clearNextDue(s)
		case len(c.Runs) == 0 && command.LevelOf(e.applied) >= command.Level4:
			s.st.Exhausted = false
			return e.setNextDue(s, c.NextDue)
		}
		return nil
	}
	next := c.NextDue
	if used {
		next = 0
	}
	s.st.CatchingUp = c.CatchingUp && next != 0
	if s.st.CatchingUp {
		s.st.CaughtUp += uint64(len(c.Runs))
	} else {
		s.st.CaughtUp = 0
	}
	s.st.Exhausted = next == 0
	return e.setNextDue(s, next)
}

// tooEarly reports whether a fire must come again later. Before the due time, the job's
// running execution may still end, and an attempt under recall may still be requeued.
func (e *entry) tooEarly(s *jobState, c *command.Fire) (bool, error) {
	overlap := s.job.Definition.Overlap
	for _, run := range c.Runs {
		if run.Due > e.now && s.st.Active > 0 && overlap != store.Overlap_OVERLAP_ALLOW_ALL {
			return true, nil
		}
		if s.st.Active == 0 {
			continue
		}
		recalled, err := e.underRecall(s, run.Due)
		if err != nil || recalled {
			return recalled, err
		}
	}
	return false, nil
}

// remade is how long after an edit a due time may be that was fired before the edit. A fire is at
// most a second ahead, but clocks may differ.
const remade = int64(60_000_000_000)

// justEdited reports whether a due time may have been fired under an earlier version.
func justEdited(s *jobState, due int64) bool {
	return s.job.Version > 1 && due-s.job.UpdatedAt <= remade
}

// firedBefore reports whether a due time was fired before an edit that turns Placement.EveryNode
// on or off. The executions from before the edit then stand for it.
func (e *entry) firedBefore(s *jobState, base string, due int64) (found bool, err error) {
	if !justEdited(s, due) {
		return false, nil
	}
	every := s.job.Definition.EveryNode
	return e.hasRecord(s, base, func(exec string, _ *store.Execution) bool { return (exec == base) == every })
}

// hasRecord reports whether an occurrence has a record of a kind.
func (e *entry) hasRecord(s *jobState, base string, kind func(exec string, x *store.Execution) bool) (found bool, err error) {
	err = e.tx.Executions(s.id, base, func(exec string, x *store.Execution) (bool, error) {
		found = store.KeyOccurrence(exec) == base && kind(exec, x)
		return !found && strings.HasPrefix(exec, base), nil
	})
	return found, err
}

// underRecall reports whether an attempt of an occurrence is under recall.
func (e *entry) underRecall(s *jobState, due int64) (bool, error) {
	base := store.ScheduledKey(due, s.job.Generation)
	if s.job.Definition.EveryNode || justEdited(s, due) {
		return e.hasRecord(s, base, func(_ string, x *store.Execution) bool {
			return x.Status == store.Status_STATUS_PENDING && x.RecallAt != 0
		})
	}
	x, err := e.tx.Execution(s.id, base)
	return x.GetRecallAt() != 0, err
}

// fireRuns creates the executions of due times. A due time that has a record already, or that
// somebody has asked to skip, gets none. used reports whether the job has had all its runs.
func (e *entry) fireRuns(s *jobState, runs []*command.Run) (used bool, err error) {
	def := s.job.Definition
	for _, run := range runs {
		if def.MaxRuns > 0 && s.st.Runs >= uint64(def.MaxRuns) {
			return true, nil
		}
		base := store.ScheduledKey(run.Due, s.job.Generation)
		if run.Due > s.st.LastDue { // no record of this generation is beyond it
			if err := e.tx.NoExecution(s.id, base); err != nil {
				return false, err
			}
		}
		s.st.LastDue = max(s.st.LastDue, run.Due)
		if stands, err := e.firedBefore(s, base, run.Due); err != nil {
			return false, err
		} else if stands {
			continue
		}
		if run.Due == s.st.SkipDue {
			if err := e.recordSkipped(s, base, run); err != nil {
				return false, err
			}
			continue
		}
		made := func() *store.Execution {
			return &store.Execution{Generation: s.job.Generation, Due: run.Due, ReadyAt: max(run.StartAt, run.Due)}
		}
		keys, _, err := e.createPerNode(s, base, made, nil)
		if err == nil && len(keys) == 0 {
			err = e.recordNotRun(s, base, made(), store.Status_STATUS_MISSED, store.Reason_REASON_NODE)
		}
		if err != nil {
			return false, err
		}
	}
	return def.MaxRuns > 0 && s.st.Runs >= uint64(def.MaxRuns), nil
}

// recordRange records a range of due times that do not run. It extends the newest range if it
// can, so that a long outage or pause does not fill the ledger.
func (e *entry) recordRange(s *jobState, c *command.Span) error {
	if c.Count == 0 {
		return nil
	}
	defer func() { s.st.LastDue = max(s.st.LastDue, c.To) }()
	if s.st.LastRange != "" {
		x, err := e.tx.Execution(s.id, s.st.LastRange)
		if err != nil {
			return err
		}
		if x != nil && x.Status == c.Status && x.Reason == c.Reason && x.RangeTo == s.st.LastDue &&
			x.Generation == s.st.Generation && c.From > x.RangeTo {
			x.RangeTo, x.RangeCount, x.RangeMore = c.To, x.RangeCount+c.Count, x.RangeMore || c.More
			x.EndedAt = e.now
			e.reportRange(s.id, s.st.LastRange, x, c.Count)
			return e.tx.PutExecution(s.id, s.st.LastRange, x)
		}
	}
	from, count := c.From, c.Count
	exec := store.ScheduledKey(from, s.st.Generation)
	for {
		old, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return err
		}
		if old == nil {
			break
		}
		if count == 1 {
			return nil // the first record of an occurrence stands
		}
		from, count = from+1, count-1 // the range begins after it
		exec = store.ScheduledKey(from, s.st.Generation)
	}
	x := &store.Execution{
		Generation: s.st.Generation, Version: s.version(), Due: from,
		Status: c.Status, Reason: c.Reason, CreatedAt: e.now, EndedAt: e.now,
		RangeTo: c.To, RangeCount: count, RangeMore: c.More,
	}
	s.st.Rows++
	s.st.LastRange = exec
	s.lookFrom(exec)
	e.reportRange(s.id, exec, x, count)
	return e.tx.PutExecution(s.id, exec, x)
}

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
