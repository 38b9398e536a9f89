package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pause pauses a job on request, until c.Until or, with 0, until it is resumed. It also stops the timer
// that makes a job without a success overdue (SucceedFrom). For a job that is already paused, it does
// nothing if the end is the same and that timer is off.
func (e *entry) pause(c *command.Pause) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() {
		return notFound("job", c.Job), nil
	}
	timerStopped := job.state.SucceedFrom == 0 // an automatic pause, as after a failure, lets it run
	switch {
	case job.state.Paused && timerStopped && job.state.PauseUntil == c.Until:
		return &command.Result{Version: job.version()}, nil
	case job.state.Paused:
		err = e.replacePause(job, e.cmd.Actor, e.cmd.Note)
	default:
		err = e.pauseSchedule(job, e.cmd.Actor, e.cmd.Note)
	}
	if err != nil {
		return nil, err
	}
	job.state.SucceedFrom = 0 // a job that is paused on request does not become overdue
	if err := e.setPauseEnd(job, c.Until); err != nil {
		return nil, err
	}
	return &command.Result{Version: job.version(), Changed: true}, e.saveJob(job)
}

// replacePause notes who has paused a job that was paused before, and why.
func (e *entry) replacePause(job *jobState, actor, note string) error {
	job.state.PauseActor, job.state.PauseNote = actor, note
	byPolicy := e.cmd.GetPause() == nil
	return e.reportJob(job, command.Change{Kind: command.JobPaused, Version: job.version(),
		Actor: actor, Note: note, Self: byPolicy})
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
	e.wakePlannerAt(until)
	return e.tx.PutDue(store.DueEntry{At: until, Kind: store.DueResume, Job: job.id})
}

// pauseAfterFailure pauses a job if its policy asks for it now that an execution has failed.
func (e *entry) pauseAfterFailure(job *jobState, exec string) error {
	def := job.live.Definition
	inRow := job.state.Failures - job.state.FailuresAtResume // failures before the last resume do not count
	switch {
	case def.PauseOnFailure:
		return e.pauseSchedule(job, "chronos", fmt.Sprintf("execution %s ended as failed", store.JoinID(job.id, exec)))
	case def.PauseAfterFailures > 0 && inRow >= uint32(def.PauseAfterFailures):
		return e.pauseSchedule(job, "chronos", fmt.Sprintf("%d executions in a row have failed; the newest is %s", inRow, store.JoinID(job.id, exec)))
	}
	return nil
}

// pauseSchedule pauses a job, on request or automatically, as with PauseOnFailure. Neither due times nor
// waiting triggers start until it is resumed, and executions created ahead of their time are recalled.
//
// An automatic pause makes a timed pause indefinite, because somebody has to look at the job first.
func (e *entry) pauseSchedule(job *jobState, actor, note string) error {
	if job.state.Paused {
		if job.state.PauseUntil == 0 {
			return nil
		}
		if err := e.replacePause(job, actor, note); err != nil {
			return err
		}
		// An automatically paused job must still become overdue. The request for the timed pause has
		// stopped that timer; for a job that was not paused, it still runs.
		e.restartSuccessTimer(job)
		return e.setPauseEnd(job, 0)
	}
	due := job.state.NextDue // the resume records skipped due times from here on
	if err := e.clearNextDue(job); err != nil {
		return err
	}
	if err := e.setNextTrigger(job, 0); err != nil {
		return err
	}
	job.state.Paused, job.state.PausedDue, job.state.PausedAt = true, due, e.now
	job.state.PauseActor, job.state.PauseNote = actor, note
	byPolicy := e.cmd.GetPause() == nil
	if err := e.reportJob(job, command.Change{Kind: command.JobPaused, Version: job.version(),
		Actor: actor, Note: note, Self: byPolicy}); err != nil {
		return err
	}
	return e.recallAhead(job)
}

// resume resumes the schedule of a paused job, and records the due times that have passed meanwhile
// as skipped. It also takes back a request to skip the next run.
func (e *entry) resume(c *command.Resume) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if !job.exists() {
		return notFound("job", c.Job), nil
	}
	if c.ExpectUntil != 0 && c.ExpectUntil != job.state.PauseUntil { // meant to end a timed pause that has changed since
		return &command.Result{Code: command.Code_CODE_STALE, Version: job.version()}, nil
	}
	unskipped := job.unskip()
	switch {
	case !job.state.Paused && unskipped:
		return &command.Result{Version: job.version(), Changed: true}, e.saveJob(job)
	case !job.state.Paused:
		return &command.Result{Version: job.version()}, nil
	}
	if job.changedSince(c.BaseVersion, c.BaseDue, c.BaseWithdrawn) { // the proposer computed the due times from an older state
		return &command.Result{Code: command.Code_CODE_STALE, Version: job.version()}, nil
	}
	if err := e.recordPassedDueTimes(job, c.Paused); err != nil {
		return nil, err
	}
	if err := e.clearPause(job); err != nil {
		return nil, err
	}
	if err := e.restartSchedule(job, c.NextDue); err != nil {
		return nil, err
	}
	if err := e.scheduleFirstTrigger(job); err != nil { // triggers with a start time were held during the pause
		return nil, err
	}
	e.restartSuccessTimer(job)
	canBeOverdue := job.mustSucceed() // if so, the nodes begin to watch for that
	if err := e.reportJob(job, command.Change{Kind: command.JobResumed, Version: job.version(), Limited: canBeOverdue,
		Actor: e.cmd.Actor, Note: e.cmd.Note}); err != nil {
		return nil, err
	}
	res := &command.Result{Version: job.version(), Changed: true}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	return res, e.saveJob(job)
}

// recordPassedDueTimes records the due times that have passed without a run before a resume or an edit.
// The proposer has computed that range, passed; it is nil if there are none.
func (e *entry) recordPassedDueTimes(job *jobState, passed *command.Span) error {
	if passed != nil {
		if err := e.recordRange(job, passed); err != nil {
			return err
		}
	}
	// The range omits due times that have an execution. That execution is their only record, so an open
	// recall must no longer withdraw it.
	return e.dropLateRecalls(job)
}

// restartSchedule makes a resumed job due at next, and ends any catch-up of missed due times. The job
// gets no due time if it has reached MaxRuns, or if its fixed delay has yet to begin.
func (e *entry) restartSchedule(job *jobState, next int64) error {
	def := job.live.Definition
	awaitsEnd := def.FixedDelay > 0 && job.state.Active > 0 // the end of the active execution sets the next due time
	if exhausted, err := e.hadAllRuns(job); err != nil {
		return err
	} else if exhausted || awaitsEnd {
		next = 0
	}
	job.state.CatchingUp, job.state.CaughtUp = false, 0
	if err := e.setNextDue(job, next); err != nil {
		return err
	}
	job.state.Exhausted = next == 0 && !awaitsEnd && def.Schedule != "" // the schedule has ended
	return nil
}

// clearPause removes all that marks a job as paused.
func (e *entry) clearPause(job *jobState) error {
	if err := e.setPauseEnd(job, 0); err != nil {
		return err
	}
	job.state.Paused, job.state.PausedDue, job.state.PausedAt, job.state.PauseActor, job.state.PauseNote = false, 0, 0, "", ""
	// One ledger record (PausedEnds) counts the runs after other jobs that a pause skips. The next pause
	// gets a new one.
	job.state.SkippedFollowRun = ""
	if e.usesLevel(command.Level4) { // older releases do not know PauseAfterFailures, which counts from here
		job.state.FailuresAtResume = job.state.Failures
	}
	return nil
}

// A caller can have the next run of a job skipped. The due time stays in the job's schedule until
// the schedule has passed it. So it is skipped whichever fire names it, on time or late.

// skipRun has the next due time of a job skipped, if it is still the one that the caller saw.
func (e *entry) skipRun(c *command.SkipRun) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	switch {
	case !job.exists():
		return notFound("job", c.Job), nil
	case job.state.Paused:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("job %q is paused, so it has no next run", c.Job)}, nil
	case c.Due == 0 || job.state.NextDue != c.Due:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this run of job %q is not the next one any more", c.Job)}, nil
	case job.state.SkipDue == c.Due:
		return &command.Result{Version: job.version()}, nil
	}
	job.state.SkipDue, job.state.SkipActor = c.Due, e.cmd.Actor
	return &command.Result{Version: job.version(), Changed: true}, e.saveJob(job)
}

// unskip has a run take place that was to be skipped. It reports whether there was one.
func (job *jobState) unskip() bool {
	was := job.state.SkipDue != 0
	job.state.SkipDue, job.state.SkipActor = 0, ""
	return was
}

// dropPassedSkip forgets a request to skip a run, once the schedule has passed that due time or has no
// next one.
func (job *jobState) dropPassedSkip() {
	if next := job.nextDue(); next == 0 || next > job.state.SkipDue {
		job.unskip()
	}
}

// recordSkipped records a due time that was to be skipped.
func (e *entry) recordSkipped(job *jobState, base string, run *command.Run) error {
	x := &store.Execution{Generation: job.live.Generation, Due: run.Due, ReadyAt: max(run.StartAt, run.Due), Actor: job.state.SkipActor}
	return e.recordNotRun(job, base, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_REQUEST)
}
