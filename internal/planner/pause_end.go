package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Resume returns the command that resumes a paused job. The command records the due times that passed
// during the pause as skipped, and sets the next one. It fails if the schedule is invalid, or cannot be read.
//
// If the pause has kept owed due times, the first of them is the next one, and the planner catches up from there.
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
	// The state machine refuses the command if the job no longer matches the Base fields. Withdrawn counts
	// the job's executions that were created ahead of time and then deleted unstarted.
	out := &raftfsm.Resume{Job: job, BaseVersion: stored.Job.Version, BaseDue: nextDueAtPause, BaseWithdrawn: st.Withdrawn}
	if store.PauseKeepsOwn(st, def) && nextDueAtPause != 0 && nextDueAtPause <= now.UnixNano() {
		out.NextDue = nextDueAtPause
		return out, nil
	}
	if st.Paused { // a caller may also resume a job that is not paused
		out.Paused = d.UnrecordedUpTo(job, stored, lastPaused, store.Reason_REASON_PAUSED)
	}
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

// afterPause lets a pause that has kept the next due time of a series count as an outage.
func (t present) afterPause(ofJob *store.Schedule, def *store.Definition, nextDue int64) present {
	end := ofJob.OwedKeptThrough
	isFromFastClock := end > t.now+clockSlack
	if end == 0 || isFromFastClock || !store.Owes(def, def.Schedule, def.FixedDelay) {
		return t
	}
	t.keptThrough = end
	if nextDue <= end {
		t.outageEnd = max(t.outageEnd, min(end, t.now))
	}
	return t
}

// skipBackfilled records the due times that a pause has kept as skipped, if a backfill has run them meanwhile.
func skipBackfilled(r *store.Reader, fire *raftfsm.Fire, t present) error {
	if fire.Group != "" || fire.ExpectDue > t.keptThrough {
		return nil
	}
	backfills, err := r.Backfills(fire.Job)
	fire.Runs = slices.DeleteFunc(fire.Runs, func(run *raftfsm.Run) bool {
		if run.Due > t.keptThrough || !store.IsBackfilled(backfills, run.Due, run.Due) {
			return false
		}
		fire.Spans = append(fire.Spans, &raftfsm.Span{From: run.Due, To: run.Due, Count: 1, Status: store.Status_STATUS_SKIPPED, Reason: store.Reason_REASON_PAUSED})
		return true
	})
	slices.SortStableFunc(fire.Spans, func(a, b *raftfsm.Span) int { return cmp.Compare(a.From, b.From) })
	return err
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
