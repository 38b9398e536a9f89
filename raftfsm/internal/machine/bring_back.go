package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job with RemoveAfter, and so a retired one, is removed when its last execution has ended, however that
// went. A redrive brings it back as it was: the same generation, and no due time. So it is removed again
// when that execution has ended. A job that a caller has deleted stays deleted.

// mayComeBack reports whether a job is deleted, and a redrive of x may bring it back.
func (e *entry) mayComeBack(job *jobState, x *store.Execution) bool {
	return e.usesLevel(command.Level5) && job.record.GetDeleted() && job.record.Generation == x.Generation && !job.state.DeletedForGood
}

// planComeback gives a removed job its last definition again, if a redrive of x may bring it back. It
// writes nothing, because the redrive may still be refused: completeComeback does that.
func (e *entry) planComeback(job *jobState, x *store.Execution) error {
	if !e.mayComeBack(job, x) || job.countUnfinished() > 0 { // its removal is under way
		return nil
	}
	last, err := e.tx.Version(job.id, job.record.Version-1) // the deletion is a version of its own
	if err != nil || !last.GetDefinition().GetRemoveAfter() {
		return err
	}
	job.makeRecordWritable()
	job.record.Deleted, job.record.Definition = false, last.Definition
	job.comesBack = true
	return nil
}

// completeComeback writes the job that planComeback has prepared, if any, as a new version.
func (e *entry) completeComeback(job *jobState) error {
	if !job.comesBack {
		return nil
	}
	job.comesBack = false
	job.record.Version++
	job.record.UpdatedAt, job.record.Actor, job.record.Note = e.now, e.cmd.Actor, e.cmd.Note
	if err := e.clearPause(job); err != nil { // the removal has left the details of a pause
		return err
	}
	e.restartSuccessTimer(job)
	if err := e.registerRateLimit(job.definition()); err != nil {
		return err
	}
	if err := e.updateFollowRule(job); err != nil {
		return err
	}
	if err := e.writeVersion(job, noRollback); err != nil {
		return err
	}
	return e.reportPutOrResume(job, command.Change{Kind: command.JobPut})
}
