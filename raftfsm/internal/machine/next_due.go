package machine

import "github.com/chronos-go/chronos/store"

// The store keeps a schedule's next due time as a record of the due index, or packed into a page with its neighbors.
// A page pays only if a log entry changes several of its entries. So a due time is packed if it continues a run: the
// entry has given the same time to several jobs, in the order of their IDs, as it does for a crowd.
//
// The choice is made anew for each due time. So the jobs of formats 1 to 5, or of a backup, move to pages one by one,
// as they run.

// tickRun describes a sequence of jobs with rising IDs that have got the same next due time.
type tickRun struct {
	lastJob string
	length  int
}

// packedRunMin is the length from which a run is packed. One in 24 jobs with random IDs ends such a run.
const packedRunMin = 4

// setNextDue sets when the schedule is due next, also in the due index.
func (e *entry) setNextDue(s series, due int64) error {
	if err := e.clearNextDue(s); err != nil {
		return err
	}
	s.state.NextDue = due
	if due == 0 {
		return nil
	}
	e.tellPlanner(s.nextTick(), s.forPlanner())
	if e.follows(crowdsArePacked) && store.Packable(s.job.id, s.group) {
		runLength := e.extendTickRun(store.SeriesID(s.job.id, s.group), due)
		if runLength >= packedRunMin {
			s.state.NextDueIsPacked = true
			return nil
		}
	}
	return e.tx.insertDue(s.nextTick())
}

// extendTickRun adds a job to the run for its next due time, or begins a new run, and returns the length.
func (e *entry) extendTickRun(job string, due int64) int {
	if e.tickRuns == nil {
		e.tickRuns = map[int64]tickRun{}
	}
	run := e.tickRuns[due]
	if job <= run.lastJob {
		run.length = 0
	}
	e.tickRuns[due] = tickRun{job, run.length + 1}
	return run.length + 1
}

// nextTick returns the schedule's entry in the due index.
func (s series) nextTick() store.DueEntry {
	return store.DueEntry{At: s.state.NextDue, Kind: store.DueTick, Job: s.job.id, Exec: s.group}
}

// clearNextDue removes the schedule from the due index.
func (e *entry) clearNextDue(s series) error {
	old := s.nextTick()
	wasPacked := s.state.NextDueIsPacked
	s.state.NextDue = 0
	s.state.NextDueIsPacked = false
	if old.At == 0 || wasPacked {
		return nil
	}
	return e.tx.DeleteDue(old)
}

// unpackNextDue gives a packed next due time a record of its own. A restore loads no pages.
func (e *entry) unpackNextDue(s series) error {
	wasPacked := s.state.NextDueIsPacked
	s.state.NextDueIsPacked = false
	if !wasPacked || s.state.NextDue == 0 {
		return nil
	}
	return e.tx.PutDue(s.nextTick())
}
