package planner

import (
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Resume returns the command that resumes a paused job. It accounts for the due times of the pause,
// and sets the next one. The error is about a schedule that cannot be read.
func (d *DueTimes) Resume(job string, old StoredJob, now time.Time) (*raftfsm.Resume, error) {
	st, def := old.State, old.Job.Definition
	// The Base fields say what this was computed from. The state machine refuses the command if
	// the job was edited, its due time has moved, or an execution was withdrawn meanwhile.
	out := &raftfsm.Resume{Job: job, BaseVersion: old.Job.Version, BaseDue: st.PausedDue, BaseWithdrawn: st.Withdrawn}
	if st.Paused {
		out.Paused = d.UnrecordedUpTo(job, old, now, store.Reason_REASON_PAUSED)
	}
	if def.Schedule == "" || st.PausedDue == 0 { // no due time was ahead when the pause began
		return out, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return nil, err
	}
	if next, ok := sched.Next(now); ok {
		out.NextDue = next.UnixNano()
	}
	return out, nil
}

// endPause returns the command that resumes a job whose pause has come to its end. It returns nil
// if the pause has another end by now. If the job cannot be read now, or its schedule is invalid,
// it also returns nil, and tries again later.
func (p *Planner) endPause(r *store.Reader, e store.DueEntry, now int64) *raftfsm.Command {
	old, err := ReadStoredJob(r, e.Job)
	if err != nil {
		p.agenda.hold(e, now+int64(retryDelay)) // the store cannot read it now
		p.logRetry(err)
		return nil
	}
	if old.Job == nil || !old.State.Paused || old.State.PauseUntil != e.At {
		return nil
	}
	// Resume has to read the same state as this pass, so its View reuses r.
	due := DueTimes{View: func(fn func(*store.Reader) error) error { return fn(r) }, Schedules: p.cfg.Schedules}
	body, err := due.Resume(e.Job, old, time.Unix(0, now))
	if err != nil {
		p.holdUnplannable(e, now, &scheduleError{old.Job.Definition.Schedule, err})
		return nil
	}
	body.ExpectUntil = e.At // refused if the end of the pause is changed meanwhile
	return &raftfsm.Command{Now: now, Actor: plannerActor, Note: endNote, Body: &raftfsm.Command_Resume{Resume: body}}
}

// endNote is the note with which the planner resumes a job.
const endNote = "the pause was to end now"
