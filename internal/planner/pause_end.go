package planner

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Resume returns the command that resumes a paused job. The command records the due times that passed
// during the pause as skipped, and sets the next one. It fails if the schedule is invalid, or cannot be read.
//
// A pause whose end has come was over at that time, however late this is. The next due time may then have
// passed, and the misfire policy applies to it.
func (d *DueTimes) Resume(job string, stored StoredJob, now time.Time) (*raftfsm.Resume, error) {
	st := stored.State
	def := stored.Job.Definition
	nextDueAtPause := st.PausedDue
	lastPaused := now
	endHasCome := st.PauseUntil != 0 && st.PauseUntil <= now.UnixNano()
	if endHasCome {
		lastPaused = time.Unix(0, st.PauseUntil-1) // a due time at the very end is not in the pause
	}
	var skippedDuringPause *raftfsm.Span
	if st.Paused { // a caller may also resume a job that is not paused
		skippedDuringPause = d.UnrecordedUpTo(job, stored, lastPaused, store.Reason_REASON_PAUSED)
	}
	// The state machine refuses the command if the job no longer matches the Base fields. Withdrawn counts
	// the job's executions that were created ahead of time and then deleted unstarted.
	out := &raftfsm.Resume{Job: job, Paused: skippedDuringPause, BaseVersion: stored.Job.Version, BaseDue: nextDueAtPause, BaseWithdrawn: st.Withdrawn}
	stoppedAt := cmp.Or(nextDueAtPause, st.WithheldDue) // a due time that MaxRuns withholds moves past the pause, too
	if def.Schedule == "" || stoppedAt == 0 {
		return out, nil
	}
	sched, err := d.currentSchedule(job, stored, now)
	if err != nil {
		return nil, err
	}
	countFrom := lastPaused
	switch {
	case !endHasCome:
	case def.FixedDelay > 0 && nextDueAtPause == st.PauseUntil:
		countFrom = time.Unix(0, nextDueAtPause-def.FixedDelay)
	case def.FixedDelay > 0:
		countFrom = time.Unix(0, max(st.PauseUntil, st.ReturnedAt)) // an absence from the program prolongs the pause
	case stoppedAt > st.PauseUntil: // earlier due times have a record, or are from before an edit
		countFrom = time.Unix(0, min(stoppedAt-1, now.UnixNano()))
	}
	if next, ok := sched.Next(countFrom); ok {
		out.NextDue = next.UnixNano()
	}
	return out, nil
}

// endPause returns the command that resumes a job whose pause has come to its end. It returns nil
// if the pause has another end by now. If the job cannot be read now, or its schedule is invalid,
// it also returns nil, and tries again later.
func (p *Planner) endPause(r *store.Reader, e task, now int64) *raftfsm.Command {
	stored, err := ReadStoredJob(r, e.Job)
	if err != nil {
		p.agenda.revisitAt(e, now+int64(retryDelay)) // the store cannot read it now
		p.logRetry(err)
		return nil
	}
	if stored.Job == nil || !stored.State.Paused || stored.State.PauseUntil != e.At {
		return nil
	}
	body, err := dueTimesIn(r, p.cfg.Schedules).Resume(e.Job, stored, time.Unix(0, now))
	if err != nil {
		p.putAsideUnplannable(e, now, &scheduleError{stored.Job.Definition.Schedule, err})
		return nil
	}
	body.ExpectUntil = e.At // refused if the end of the pause is changed meanwhile
	return &raftfsm.Command{Now: now, Actor: plannerActor, Note: endNote, Body: &raftfsm.Command_Resume{Resume: body}}
}

// endNote is the note with which the planner resumes a job.
const endNote = "the pause was to end now"
