package notable

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// ChronosActor is the actor of the changes that Chronos makes by itself.
const ChronosActor = store.ChronosActor

var kindOfJobChange = map[command.ChangeKind]store.NotableKind{
	command.JobPut: store.NotableKind_NOTABLE_JOBS_EDITED, command.JobDeleted: store.NotableKind_NOTABLE_JOBS_DELETED,
	command.JobPaused: store.NotableKind_NOTABLE_JOBS_PAUSED, command.JobResumed: store.NotableKind_NOTABLE_JOBS_RESUMED,
}

// NoteJobChange records the change of a job, unless it is routine or a part of a bulk action. cause is the
// command that is being applied. Report a deletion while the store still has the job as it was before.
func (w Writer) NoteJobChange(c command.Change, cause *command.Command) error {
	isCreation := c.Kind == command.JobPut && c.Replaces == 0
	endsTimedPause := w.HasLastWord && cause.GetResume().GetExpectUntil() != 0
	isUpkeep := cause.Actor == ChronosActor && !endsTimedPause
	isInBulkAction := cause.PartOf != nil && !c.Self
	if isCreation || isUpkeep || isInBulkAction {
		return nil
	}
	if isByHand := cause.ByHand && w.HasLastWord && !c.Self; c.Kind == command.JobDeleted && !isByHand {
		if routine, err := w.isRoutineRemoval(c); routine || err != nil {
			return err
		}
	}
	like := &store.Notable{Kind: kindOfJobChange[c.Kind], Actor: c.Actor, Note: c.Note}
	if c.Self { // its note names an execution, so each job that an outage pauses would begin a series
		like.Actor = ChronosActor
		like.Note = ""
	}
	return w.countInSeries(like, c.Job)
}

// isRoutineRemoval reports whether the deletion of a job is too ordinary to record: the job removes itself, the
// program names no actor, or the job's creator removes it unedited.
func (w Writer) isRoutineRemoval(c command.Change) (bool, error) {
	if c.Self || c.Actor == "" {
		return true, nil
	}
	old, err := w.Tx.Job(c.Job)
	return old.GetVersion() == 1 && old.Actor == c.Actor, err
}

// NoteSkip records that a command has asked to skip the next run of a job or, without skips, has taken that back.
func (w Writer) NoteSkip(job string, skips bool, cause *command.Command) error {
	if !w.HasLastWord || cause.Actor == ChronosActor {
		return nil
	}
	like := &store.Notable{Kind: store.NotableKind_NOTABLE_UNSKIPPED, Actor: cause.Actor}
	if skips {
		like.Kind = store.NotableKind_NOTABLE_SKIPPED
	}
	return w.countInSeries(like, job)
}
