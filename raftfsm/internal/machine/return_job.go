package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/notable"
	"github.com/chronos-go/chronos/store"
)

// A job that has left the program's code, as in a rollback, returns as the same job: with its generation, and so its
// keys and failures, and with its requested pauses. The proposer skips the due times of its absence.

// keepOrDropPauses notes the pauses of a retired job that is about to be removed. Any other Delete gives them up.
func (e *entry) keepOrDropPauses(job *jobState, c *command.Delete) {
	st := job.state
	switch {
	case !c.Retired && st.KeepsPauses:
		job.endRemoval() // without its pauses, it must not return as the same job
	case c.Retired && job.exists() && (st.Paused || st.PausedGroups > 0) && e.follows(removedJobKeepsPauses):
		st.KeepsPauses = true
		st.WasPaused = st.Paused
		st.WasPausedUntil = st.PauseUntil
	}
}

// endRemoval forgets what the removal of a job has noted for its return.
func (job *jobState) endRemoval() {
	job.state.RemovedByItself = false
	job.state.KeepsPauses = false
	job.state.WasPaused = false
	job.state.WasPausedUntil = never
}

// isAbsent reports whether a job is retired, or has removed itself.
func (job *jobState) isAbsent() bool {
	return job.state.RemovedByItself || store.IsRetired(job.definitionOrNil())
}

// mayReturnFrom reports whether a job is still at the version that has retired or removed it.
func (job *jobState) mayReturnFrom(version uint64) bool {
	return job.record.GetVersion() == version && (job.exists() || job.state.RemovedByItself)
}

// returnJob gives a retired or removed job a definition again.
func (e *entry) returnJob(job *jobState, c *command.Put) error {
	if !job.exists() {
		if err := e.undoRemoval(job); err != nil {
			return err
		}
	}
	job.state.ReturnedAt = e.now
	if err := e.endSelfPause(job); err != nil {
		return err
	}
	return e.editJob(job, c)
}

// endSelfPause ends the pause that the failures of a returning job have caused, and leaves what somebody has requested. A
// pause that holds executions or customers stays, because nobody has said that they may go on.
func (e *entry) endSelfPause(job *jobState) error {
	st := job.state
	holdsWork := job.countUnfinished()+st.GroupSchedules > 0
	switch {
	case st.SelfPausedFrom == never || holdsWork:
		return nil
	case st.SelfPausedFrom > e.now:
		return e.leaveRequestedPauses(job)
	}
	if err := e.clearPause(job); err != nil {
		return err
	}
	return e.reportJob(job, command.Change{Kind: command.JobResumed, Version: job.version(), Actor: notable.ChronosActor, Note: "it has returned to the program"})
}

func (e *entry) undoRemoval(job *jobState) error {
	last, err := e.tx.Version(job.id, job.record.Version-1) // the deletion is a version of its own
	if err != nil {
		return err
	}
	if !store.IsRetired(last.GetDefinition()) { // it has finished its schedule, and begins another
		job.state.Runs = 0
	}
	job.makeRecordWritable()
	job.record.Deleted = false
	if err := e.restorePause(job); err != nil {
		return err
	}
	return e.unlistRemovedSuccesses(job)
}

// restorePause ends the removal of a job, which has left the details of its pause.
func (e *entry) restorePause(job *jobState) error {
	defer job.endRemoval()
	if !job.state.WasPaused {
		return e.clearPause(job)
	}
	job.state.Paused = true
	return e.setPauseEnd(job, job.state.WasPausedUntil)
}
