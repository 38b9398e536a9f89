package machine

import "github.com/chronos-go/chronos/store"

// A job may have to succeed within some time (Definition.SucceedWithin). The state has the
// time from which that counts. Each node compares it with its own clock (SucceedBy), so that
// overdue jobs are also noticed while nothing can be committed.

// mustSucceed reports whether the job has to succeed within some time.
func (job *jobState) mustSucceed() bool {
	return job.exists() && job.definition().SucceedWithin > 0
}

// restartSuccessTimer has the time within which a job must succeed (SucceedWithin) count from now. For
// a job without that limit, it stops the timer.
func (e *entry) restartSuccessTimer(job *jobState) {
	job.state.SucceedFrom = 0
	if job.mustSucceed() {
		job.state.SucceedFrom = e.now
	}
}

// successTimerStopped reports whether the time within which a job must succeed does not run. That is so
// if the job has no such limit, or a user has paused it. An automatic pause does not stop the timer.
func successTimerStopped(st *store.Schedule) bool { return st.GetSucceedFrom() == 0 }

// stopSuccessTimer keeps a job from becoming overdue.
func (job *jobState) stopSuccessTimer() { job.state.SucceedFrom = 0 }

// updateSuccessTimer handles an edit for Job.SucceedWithin, the time a job may go without a success before
// it is overdue. That time starts again only if the edit changes SucceedWithin or the schedule. Otherwise
// a job that each deployment edits would never be overdue. If a user has paused the job, the time starts
// again at the resume.
func (e *entry) updateSuccessTimer(job *jobState, old *store.Definition) {
	def := job.definition()
	switch {
	case def.SucceedWithin == 0:
		job.stopSuccessTimer()
	case job.state.Paused && successTimerStopped(job.state): // paused by a request: the timer stays off
	case def.SucceedWithin != old.SucceedWithin || def.Schedule != old.Schedule:
		job.state.SucceedFrom = e.now
	}
}

// SucceedBy returns when a job becomes overdue unless it succeeds. It has SucceedWithin for that, counted
// from its last success or, if later, from SucceedFrom (such as its creation or last resume). The result
// is 0 if the job has no such limit, a user has paused it, or its only schedule has ended with a success.
func SucceedBy(def *store.Definition, st *store.Schedule) int64 {
	if def.GetSucceedWithin() == 0 || successTimerStopped(st) {
		return 0
	}
	lastRunSucceeded := st.LastSuccess != 0 && st.LastSuccess >= st.LastDue
	if st.Exhausted && lastRunSucceeded && st.GroupSchedules == 0 {
		return 0
	}
	return max(st.LastSuccess, st.SucceedFrom) + def.SucceedWithin
}
