package machine

import "github.com/chronos-go/chronos/store"

// The groups with schedules share the policies and the capacity of their job. These rules keep one from harming another.

// discountRepeatedFailure lets a group with a schedule count once among the failures in a row that pause its job. Call it
// before countOutcome.
func (e *entry) discountRepeatedFailure(job *jobState, x *store.Execution, status store.Status) error {
	if !failed(status) || !store.HasGroupSeries(job.state) || job.definitionOrNil().GetPauseAfterFailures() == 0 || !e.follows(groupsFailOnce) {
		return nil
	}
	if job.failuresTowardPause() == 0 || job.state.FailureStreak == 0 {
		job.state.FailureStreak = e.nextSequence()
	}
	g, err := e.loadGroupSchedule(job, x.Group)
	if g == nil {
		return err
	}
	if g.FailureStreak == job.state.FailureStreak {
		job.state.FailuresAtResume++
	}
	g.FailureStreak = job.state.FailureStreak
	return nil
}

// noteTurn lets a group keep the time that its run has waited for a slot in vain. Each run uses up half of it. Groups
// become due in the same order each time, so the last ones would always miss their deadlines otherwise.
func (e *entry) noteTurn(job *jobState, x *store.Execution, status store.Status, reason store.Reason) error {
	if !store.IsGroupRun(x) || !e.follows(starvedGroupsGoFirst) {
		return nil
	}
	x.HeadStart = 0
	s, err := e.loadSeriesOfRun(job, x)
	switch {
	case err != nil || !s.exists():
	case wasAttempted(x):
		s.setWaitedInVain(s.record.WaitedInVain / (2 * second) * second) // the rest decides among those that have just run
	case status != store.Status_STATUS_MISSED || job.state.Paused:
	case reason == store.Reason_REASON_EXPIRED:
		s.setWaitedInVain(s.record.WaitedInVain + job.definition().Expires)
	case reason == store.Reason_REASON_DEADLINE:
		s.setWaitedInVain(s.record.WaitedInVain + min(job.definition().StartDeadline, max(e.now-x.Due, 0)))
	}
	return err
}

func (s series) setWaitedInVain(d int64) {
	if s.record.WaitedInVain > 0 {
		s.job.state.StarvedGroups--
	}
	s.record.WaitedInVain = d
	if d > 0 {
		s.job.state.StarvedGroups++
	}
}

// mayPassStarved reports whether a new run must queue even for a free slot, because the same log entry may bring the
// run of a group that has waited longer.
func mayPassStarved(job *jobState, x *store.Execution) bool {
	return job.state.StarvedGroups > 0 && store.IsGroupRun(x)
}

// headStartOf returns how much earlier than its turn an execution ranks.
func headStartOf(x *store.Execution) int64 {
	if wasAttempted(x) {
		return 0
	}
	return x.HeadStart
}
