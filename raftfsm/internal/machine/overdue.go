package machine

import "github.com/chronos-go/chronos/store"

// A job may have to succeed within some time (Definition.SucceedWithin). The state has the
// time from which that counts. Each node compares it with its own clock (SucceedBy), so that
// overdue jobs are also noticed while nothing can be committed.

// mustSucceed reports whether the job has to succeed within some time.
func (job *jobState) mustSucceed() bool {
	return job.exists() && job.live.Definition.SucceedWithin > 0
}

// restartSuccessTimer has the time within which a job must succeed (SucceedWithin) count from now. For
// a job without that limit, it stops the timer.
func (e *entry) restartSuccessTimer(job *jobState) {
	job.state.SucceedFrom = 0
	if job.mustSucceed() {
		job.state.SucceedFrom = e.now
	}
}

// editSuccessTimer restarts the time within which a job must succeed, if an edit changes that limit or
// the schedule. Other edits do not, because a job that each deployment edits would never be overdue.
// If the job was paused by a request, the resume restarts it.
func (e *entry) editSuccessTimer(job *jobState, old *store.Definition) {
	def := job.live.Definition
	switch {
	case def.SucceedWithin == 0:
		job.state.SucceedFrom = 0 // no limit, so the timer is off
	case job.state.Paused && job.state.SucceedFrom == 0: // paused by a request: the timer stays off
	case def.SucceedWithin != old.SucceedWithin || def.Schedule != old.Schedule:
		job.state.SucceedFrom = e.now
	}
}

// SucceedBy returns the latest time at which a job may succeed without being overdue. It returns 0
// if the job has no such limit or was paused by a request. It also returns 0 if the schedule has
// ended and the job has succeeded after its last due time.
func SucceedBy(def *store.Definition, st *store.Schedule) int64 {
	if def.GetSucceedWithin() == 0 || st.GetSucceedFrom() == 0 ||
		st.Exhausted && st.LastSuccess != 0 && st.LastSuccess >= st.LastDue {
		return 0
	}
	return max(st.LastSuccess, st.SucceedFrom) + def.SucceedWithin
}
