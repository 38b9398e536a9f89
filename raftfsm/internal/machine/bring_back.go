package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job with RemoveAfter, and so a retired one, is removed when its last execution has ended, however that
// went. A redrive brings it back as it was: the same generation, and no due time. So it is removed again
// when that execution has ended. A job that a caller has deleted stays deleted.

// mayComeBack reports whether a job has removed itself, so that a redrive of x may bring it back.
func mayComeBack(job *jobState, x *store.Execution) bool {
	return job.state.RemovedByItself && job.record.Generation == x.Generation
}

// auditSaysRemovedByItself reports whether Chronos has deleted a job, and not a caller. Below feature level 5,
// only the job's audit records say so.
func (e *entry) auditSaysRemovedByItself(job *jobState) (byItself bool, err error) {
	read := 0
	err = e.tx.Changes(job.id, func(_ store.ChangeID, c *store.JobChange) (bool, error) {
		byItself = c.Changed == store.Changed_CHANGED_DELETED && c.Version == job.record.Version && c.Actor == "chronos"
		read++
		return !byItself && read < indexReadMax, nil
	})
	return byItself, err
}

// planComeback gives a removed job its last definition again, if a redrive of x may bring it back. It
// writes nothing, because the redrive may still be refused: completeComeback does that.
func (e *entry) planComeback(job *jobState, x *store.Execution) error {
	isRemoved := job.record.GetDeleted() && job.countUnfinished() == 0 // otherwise its removal is under way
	if !isRemoved || job.record.Generation != x.Generation || !e.follows(redriveBringsJobBack) {
		return nil
	}
	last, err := e.tx.Version(job.id, job.record.Version-1) // the deletion is a version of its own
	if err != nil || !last.GetDefinition().GetRemoveAfter() {
		return err
	}
	if !job.state.RemovedByItself {
		if byItself, err := e.auditSaysRemovedByItself(job); !byItself {
			return err
		}
	}
	job.makeRecordWritable()
	job.record.Deleted = false
	job.record.Definition = last.Definition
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
	job.record.UpdatedAt = e.now
	job.record.Actor = e.cmd.Actor
	job.record.Note = e.cmd.Note
	if err := e.restorePause(job); err != nil {
		return err
	}
	if err := e.unlistRemovedSuccesses(job); err != nil {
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
