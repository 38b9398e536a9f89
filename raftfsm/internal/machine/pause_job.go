package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pause pauses a job on request, until c.Until or, with 0, until it is resumed. If the job has a longer pause, that
// goes on; see pause_ends.go.
//
// A job with SucceedWithin becomes overdue if it does not succeed in time. A requested pause stops that
// countdown, the success timer; an automatic pause does not. So if the timer still runs, the request
// changes even a job that is already paused.
func (e *entry) pause(job *jobState, c *command.Pause) (_ *command.Result, err error) {
	request := &store.JobPause{Actor: e.cmd.Actor, Note: e.cmd.Note, Until: c.Until}
	isNew := e.rememberPause(job, request)
	if longer := e.pauseBeyond(job, request); longer != nil {
		return e.pauseWithin(job, c, longer)
	}
	wasUnrequested := job.state.SelfPausedFrom != never
	job.state.SelfPausedFrom = never
	switch {
	case c.InForce(job.state) && (wasUnrequested || isNew):
		return &command.Result{Version: job.version()}, e.saveJob(job)
	case c.InForce(job.state):
		return &command.Result{Version: job.version()}, nil
	case job.state.Paused:
		err = e.recordPause(job, e.cmd.Actor, e.cmd.Note)
	default:
		err = e.beginPause(job, e.cmd.Actor, e.cmd.Note)
	}
	if err != nil {
		return nil, err
	}
	if err := e.holdFor(job, c); err != nil {
		return nil, err
	}
	job.stopSuccessTimer()
	if err := e.setPauseEnd(job, c.Until); err != nil {
		return nil, err
	}
	return &command.Result{Version: job.version(), Changed: true}, e.saveJob(job)
}

// holdFor has a paused job hold what a request asks for, and asks nodes for the attempts that must not start.
func (e *entry) holdFor(job *jobState, c *command.Pause) error {
	if c.HoldAll && !job.state.PauseHoldsAll { // only the resume lets go, so that a pause of many jobs releases nothing by accident
		job.state.PauseHoldsAll = true
		if err := e.recallAhead(job); err != nil {
			return err
		}
	}
	return e.recallHeld(job)
}

// recordPause stores who has paused a job and why, and reports the pause.
func (e *entry) recordPause(job *jobState, actor, note string) error {
	job.state.PauseActor = actor
	job.state.PauseNote = note
	automatic := e.cmd.GetPause() == nil // no Pause command asked for it
	return e.reportJob(job, command.Change{Kind: command.JobPaused, Version: job.version(),
		Actor: actor, Note: note, Self: automatic})
}

// setPauseEnd sets when the planner resumes a paused job, also in the due index. With 0 it never
// does.
func (e *entry) setPauseEnd(job *jobState, until int64) error {
	if old := job.state.PauseUntil; old != 0 {
		if err := e.tx.DeleteDue(store.DueEntry{At: old, Kind: store.DueResume, Job: job.id}); err != nil {
			return err
		}
	}
	job.state.PauseUntil = until
	if until == 0 {
		return nil
	}
	return e.putDue(store.DueEntry{At: until, Kind: store.DueResume, Job: job.id}, job.definitionOrNil())
}

// pauseAfterFailure pauses a job if its policy asks for it now that an execution has failed.
func (e *entry) pauseAfterFailure(job *jobState, exec string) error {
	def := job.definition()
	inRow := job.failuresTowardPause()
	switch {
	case def.PauseOnFailure:
		return e.pauseAutomatically(job, fmt.Sprintf("execution %s ended as failed", store.JoinID(job.id, exec)))
	case def.PauseAfterFailures > 0 && inRow >= uint32(def.PauseAfterFailures):
		return e.pauseAutomatically(job, fmt.Sprintf("%d executions in a row have failed; the newest is %s", inRow, store.JoinID(job.id, exec)))
	}
	return nil
}

// pauseAutomatically pauses a job that somebody has to look at, as with PauseOnFailure. If a user has
// paused the job until some time, that pause becomes indefinite.
//
// A job is reported as overdue if it does not succeed within SucceedWithin. A user's pause stops that
// countdown (the success timer), but an automatic pause lets it run.
func (e *entry) pauseAutomatically(job *jobState, note string) error {
	const actor = "chronos"
	if err := e.holdEarlierWork(job); err != nil {
		return err
	}
	e.rememberPause(job, &store.JobPause{Actor: actor, Note: note, ByFailures: true})
	if job.state.Paused && job.state.PauseUntil == never {
		return nil
	}
	if e.follows(returnEndsSelfPause) {
		job.state.SelfPausedFrom = max(job.state.PauseUntil, e.now)
	}
	if !job.state.Paused {
		return e.beginPause(job, actor, note)
	}
	if err := e.recordPause(job, actor, note); err != nil {
		return err
	}
	e.restartSuccessTimer(job) // the user's pause kept the job from becoming overdue; this one must not
	return e.setPauseEnd(job, never)
}

// beginPause pauses a job that is not paused. Neither due times nor waiting triggers start until it is
// resumed, and executions that were created ahead of their time are taken back.
func (e *entry) beginPause(job *jobState, actor, note string) error {
	if err := e.stopSchedule(job); err != nil {
		return err
	}
	job.state.PauseKeepsOwed = e.follows(pauseKeepsOwed)
	if err := e.recordPause(job, actor, note); err != nil {
		return err
	}
	return e.recallAhead(job)
}

// stopSchedule marks a job as paused, and takes its next due time and its next trigger out of the due index.
func (e *entry) stopSchedule(job *jobState) error {
	due := job.state.NextDue // the resume runs or skips the due times from here on
	if err := e.clearNextDue(job.ownSeries()); err != nil {
		return err
	}
	if err := e.setNextTrigger(job, never); err != nil {
		return err
	}
	job.state.Paused = true
	job.state.PausedDue = due
	job.state.PausedAt = e.now
	return nil
}

// resume resumes the schedule of a paused job. The due times that have passed meanwhile are recorded as skipped, or
// c.NextDue is the first of them. It also takes back a request to skip the next run.
func (e *entry) resume(job *jobState, c *command.Resume) (*command.Result, error) {
	if c.ExpectUntil != 0 && c.ExpectUntil != job.state.PauseUntil { // meant to end a timed pause that has changed since
		return &command.Result{Code: command.Code_CODE_STALE, Version: job.version()}, nil
	}
	endsByItself := c.ExpectUntil != 0 && e.follows(timedResumeKeepsSkip)                             // nobody has asked to take the skip back
	hasPassed := job.state.Paused && job.state.SkipDue <= e.now && e.follows(dueTimesHaveObligations) // its record must not be owed
	unskipped := !endsByItself && !hasPassed && job.cancelSkip()
	switch {
	case !job.state.Paused && unskipped:
		return e.saveSkip(job)
	case !job.state.Paused:
		return &command.Result{Version: job.version()}, nil
	}
	if job.changedSinceProposed(c) { // the proposer computed the due times from an older state
		return &command.Result{Code: command.Code_CODE_STALE, Version: job.version()}, nil
	}
	if unskipped {
		if err := e.auditLog().NoteSkip(job.id, false, e.cmd); err != nil {
			return nil, err
		}
	}
	dueDuringPause := c.Paused
	if err := e.recordPassedDueTimes(job, dueDuringPause); err != nil {
		return nil, err
	}
	e.noteJobResumed(job)
	if err := e.clearPause(job); err != nil {
		return nil, err
	}
	if err := e.restartRetryDeadlines(job); err != nil {
		return nil, err
	}
	if err := e.restartSchedule(job, c.NextDue); err != nil {
		return nil, err
	}
	if err := e.scheduleFirstTrigger(job); err != nil { // triggers with a start time have waited during the pause
		return nil, err
	}
	e.restartSuccessTimer(job)
	if err := e.reportPutOrResume(job, command.Change{Kind: command.JobResumed}); err != nil {
		return nil, err
	}
	res := &command.Result{Version: job.version(), Changed: true}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	return res, e.saveJob(job)
}

// recordPassedDueTimes makes sure that each due time up to now has a record, before a resume or an edit
// moves the schedule past them. passed is the range of those without an execution, nil if none.
func (e *entry) recordPassedDueTimes(job *jobState, passed *command.Span) error {
	if passed != nil {
		if err := e.recordRange(job.ownSeries(), passed); err != nil {
			return err
		}
	}
	return e.dropRecallsOfDueExecutions(job) // keeps the executions of the others from being deleted
}

// restartSchedule makes a resumed job due at next, and ends any catch-up of missed due times. The job
// gets no due time if it has reached MaxRuns, or if its fixed delay has yet to begin.
func (e *entry) restartSchedule(job *jobState, next int64) error {
	def := job.definition()
	waitsForActiveRun := def.FixedDelay > 0 && job.state.Active > 0 // the end of the active execution sets the next due time
	if def.FixedDelay > 0 && !waitsForActiveRun && e.m.held[job.id] > 0 {
		var err error
		if waitsForActiveRun, err = e.scheduledRunWaits(job); err != nil {
			return err
		}
	}
	next, err := e.dueWithinMaxRuns(job, next)
	if err != nil {
		return err
	}
	if waitsForActiveRun {
		next = never
	}
	job.ownSeries().endCatchUp()
	if err := e.setNextDue(job.ownSeries(), next); err != nil {
		return err
	}
	job.state.Exhausted = scheduleHasEnded(def, next, waitsForActiveRun)
	return nil
}

// clearPause removes all that marks a job as paused.
func (e *entry) clearPause(job *jobState) error {
	if err := e.setPauseEnd(job, never); err != nil {
		return err
	}
	job.state.PausedFor = e.timePaused(job)
	if job.state.PauseKeepsOwed {
		job.state.OwedKeptThrough = e.now
	} else if job.state.Paused {
		job.state.OwedKeptThrough = never
	}
	job.state.Paused = false
	job.state.PauseKeepsOwed = false
	job.state.Pauses = nil
	job.state.PausedDue = 0
	job.state.PausedAt = 0
	job.state.PauseActor = ""
	job.state.PauseNote = ""
	job.state.PauseHoldsAll = false
	job.state.SelfPause = 0
	job.state.SelfPausedFrom = never
	job.state.SkippedFollowRun = "" // the next pause counts its skipped Job.Follow runs in a new record
	if e.follows(resumeForgivesFailures) {
		job.state.FailuresAtResume = job.state.Failures
		job.state.DismissedFailures = 0
	}
	return nil
}

// A caller can have the next run of a job skipped. The due time stays in the job's schedule until
// the schedule has passed it. So it is skipped whichever fire names it, on time or late.

// skipRun has the next due time of a job skipped, if it is still the one that the caller saw.
func (e *entry) skipRun(job *jobState, c *command.SkipRun) (*command.Result, error) {
	switch {
	case job.state.Paused:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("job %q is paused, so it has no next run", c.Job)}, nil
	case c.Due == 0 || job.state.NextDue != c.Due:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this run of job %q is not the next one any more", c.Job)}, nil
	case job.state.SkipDue == c.Due:
		return &command.Result{Version: job.version()}, nil
	}
	job.state.SkipDue = c.Due
	job.state.SkipActor = e.cmd.Actor
	return e.saveSkip(job)
}

// saveSkip stores that a job's next run is skipped, or is not skipped after all, and records who has asked for that.
func (e *entry) saveSkip(job *jobState) (*command.Result, error) {
	if err := e.auditLog().NoteSkip(job.id, job.state.SkipDue != 0, e.cmd); err != nil {
		return nil, err
	}
	return &command.Result{Version: job.version(), Changed: true}, e.saveJob(job)
}

// cancelSkip withdraws a request to skip a run. It reports whether there was one.
func (job *jobState) cancelSkip() bool {
	was := job.state.SkipDue != 0
	job.state.SkipDue = 0
	job.state.SkipActor = ""
	return was
}

// dropPassedSkip forgets a request to skip a run, once the schedule has passed that due time or has no
// next one.
func (job *jobState) dropPassedSkip() {
	if next := job.nextDue(); next == 0 || next > job.state.SkipDue {
		job.cancelSkip()
	}
}

// recordSkipped records a due time that was to be skipped.
func (e *entry) recordSkipped(job *jobState, base string, run *command.Run) error {
	x := &store.Execution{Generation: job.generation(), Due: run.Due, ReadyAt: max(run.StartAt, run.Due), Actor: job.state.SkipActor}
	return e.recordNotRun(job, base, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_REQUEST)
}

// failuresTowardPause returns the job's failures in a row since its last resume, dismissed or not.
func (job *jobState) failuresTowardPause() uint32 {
	return job.state.Failures - job.state.FailuresAtResume + job.state.DismissedFailures
}
