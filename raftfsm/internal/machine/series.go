package machine

import (
	"fmt"
	"math"

	"github.com/chronos-go/chronos/store"
)

// A series is the due times of one schedule: a job's own, or that of one of its groups. It has the job's policies,
// and its runs are in the job's ledger. saveJob writes it.
type series struct {
	job   *jobState
	state *store.Schedule // how far it has come; nil if the group has no schedule
	group string          // "" for the job's own

	record *store.GroupSchedule // of the group
}

// ownSeries returns the series of the job's own schedule.
func (job *jobState) ownSeries() series { return series{job: job, state: job.state} }

// loadSeries returns the series of a group, or the job's own if group is "".
func (e *entry) loadSeries(job *jobState, group string) (series, error) {
	if group == "" {
		return job.ownSeries(), nil
	}
	record, err := e.loadGroupSchedule(job, group)
	return series{job: job, state: record.GetState(), group: group, record: record}, err
}

// loadSeriesOfRun returns the series that has created an unfinished execution.
func (e *entry) loadSeriesOfRun(job *jobState, x *store.Execution) (series, error) {
	s, err := e.loadSeries(job, x.Group)
	if err == nil && s.state == nil {
		err = fmt.Errorf("the schedule of a group of job %s has a run, and %w", job.id, errNoRecord)
	}
	return s, err
}

// isOwnRun reports whether the job's own schedule has created an execution.
func isOwnRun(x *store.Execution) bool {
	return x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Group == ""
}

func (s series) isOfGroup() bool { return s.group != "" }

// exists reports whether the series and its job were created, and have not been removed since.
func (s series) exists() bool { return s.job.exists() && s.state != nil && !s.record.GetRemoved() }

// version counts the edits of the series. It is 0 if the series does not exist.
func (s series) version() uint64 {
	switch {
	case !s.exists():
		return 0
	case s.isOfGroup():
		return s.record.Version
	}
	return s.job.version()
}

// keyOf returns the key of the execution for a due time.
func (s series) keyOf(due int64) string { return store.ScheduledKey(due, s.state.Generation) }

// fixedDelay returns how long after the end of a run the series is due again, 0 if it has other due times.
func (s series) fixedDelay() int64 {
	if s.isOfGroup() {
		return s.record.Timing.FixedDelay
	}
	return s.job.definition().FixedDelay
}

// until returns the last due time to which a fixed delay may lead, or never.
func (s series) until() int64 {
	if s.isOfGroup() {
		return s.record.Timing.Until
	}
	return s.job.definition().Until
}

// forPlanner returns the fields by which the planner lines the series up.
func (s series) forPlanner() *store.Definition {
	def := s.job.definitionOrNil()
	if !s.isOfGroup() {
		return def
	}
	return &store.Definition{Schedule: s.record.Timing.Schedule, FixedDelay: s.fixedDelay(), Priority: def.GetPriority(), StartDeadline: def.GetStartDeadline(), Expires: def.GetExpires()}
}

// endCatchUp notes that the series runs no further missed due times late, and resets the count of such runs.
func (s series) endCatchUp() {
	s.state.CatchingUp = false
	s.state.CaughtUp = 0
}

// continueCatchUp notes that the series is still running missed due times late. It adds lateRuns to the count
// of such runs (CaughtUp), which the planner limits.
func (s series) continueCatchUp(lateRuns int) {
	s.state.CatchingUp = true
	s.state.CaughtUp += uint64(lateRuns)
}

// reachedMaxRuns reports whether the series has created as many executions as MaxRuns allows.
func (s series) reachedMaxRuns() bool {
	limit := s.job.definition().MaxRuns
	return limit > 0 && s.state.Runs >= uint64(limit)
}

// endsAtMaxRuns reports whether MaxRuns leaves the series without a due time. That of a group keeps its due times,
// because an edit that raises the limit could not give them back.
func (s series) endsAtMaxRuns() bool { return s.reachedMaxRuns() && !s.isOfGroup() }

// runsLeft returns how many of n further runs MaxRuns allows.
func (s series) runsLeft(n int) int {
	limit := uint64(s.job.definition().MaxRuns)
	if limit == 0 {
		return n
	}
	return int(min(uint64(n), limit-min(limit, s.state.Runs)))
}

// owes reports whether no later run makes up for a due time of one of the series' schedules.
func (s series) owes(schedule string, fixedDelay int64) bool {
	return store.Owes(s.job.definitionOrNil(), schedule, fixedDelay)
}

// isKeptByPause reports whether the job is paused, and the due times of the series wait for the end of that pause.
func (s series) isKeptByPause() bool {
	if !s.isOfGroup() {
		return store.PauseKeepsOwn(s.job.state, s.job.definitionOrNil())
	}
	return store.PauseKeeps(s.job.state, s.job.definitionOrNil(), s.record.Timing.GetSchedule(), s.record.Timing.GetFixedDelay())
}

// obligationOfRun returns the obligation with which a run of the series begins.
func (e *entry) obligationOfRun(s series) store.Obligation {
	schedule := s.job.definition().Schedule
	if s.isOfGroup() {
		schedule = s.record.Timing.Schedule
	}
	if s.owes(schedule, s.fixedDelay()) && e.follows(dueTimesHaveObligations) {
		return owed
	}
	return unknownObligation
}

// obligationOfRange returns what it means that some due times of a series do not run. during is their holiday, or nil.
func (e *entry) obligationOfRange(s series, during *store.Holiday) (store.Obligation, error) {
	if !e.follows(dueTimesHaveObligations) {
		return unknownObligation, nil
	}
	if during != nil {
		return excused, nil
	}
	present, err := e.timingsSince(s, math.MaxInt64)
	if len(present) > 0 && s.owes(present[0].Schedule, present[0].FixedDelay) {
		return owed, err
	}
	return optional, err
}

// timingsSince returns the timings of a series since a time, newest first. An edit under way is not among them.
func (e *entry) timingsSince(s series, since int64) ([]*store.Timing, error) {
	if s.isOfGroup() {
		return store.GroupTimings(s.record, since), nil
	}
	return e.tx.JobTimings(s.job.id, since)
}

// noteTimings lets the record of a range say which due times it has, whatever becomes of the schedule.
func (e *entry) noteTimings(s series, x *store.Execution) (err error) {
	if x.RangeCount > 1 && x.RangeTimings == nil && e.follows(dueTimesHaveObligations) {
		x.RangeTimings, err = e.timingsSince(s, x.Due)
	}
	return err
}

// carryRangeOver prepares the series' newest range for an edit that gives it another schedule. The range takes further due
// times only if it can tell afterwards which they are.
func (e *entry) carryRangeOver(s series, schedule string, fixedDelay int64) error {
	exec := s.state.LastRange
	if exec == "" || !e.follows(dueTimesHaveObligations) {
		return nil
	}
	s.state.LastRange = ""
	x, err := e.tx.Execution(s.job.id, exec)
	if x.GetRangeCount() == 0 || x.RangeTo != s.state.LastDue {
		return err
	}
	timings := x.RangeTimings
	if timings == nil {
		timings, err = e.timingsSince(s, x.Due)
	}
	next := &store.Timing{Schedule: schedule, FixedDelay: fixedDelay, Since: e.now}
	if err != nil || !store.MayFollow(next, timings) {
		return err
	}
	s.state.LastRange = exec
	x.RangeTimings = append([]*store.Timing{next}, timings...)
	return e.tx.PutExecution(s.job.id, exec, x)
}
