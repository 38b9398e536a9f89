package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pause pauses a job by a request. If the job is paused already, the request counts only if it
// asks for another end, or if a policy of the job has paused it.
func (e *entry) pause(c *command.Pause) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil {
		return notFound("job", c.Job), nil
	}
	switch {
	case s.st.Paused && s.st.SucceedFrom == 0 && s.st.PauseUntil == c.Until:
		return &command.Result{Version: s.version()}, nil
	case s.st.Paused: // if its own policy has paused it, it can still be overdue: that ends now
		err = e.replacePause(s, e.cmd.Actor, e.cmd.Note)
	default:
		err = e.pauseSchedule(s, e.cmd.Actor, e.cmd.Note)
	}
	if err != nil {
		return nil, err
	}
	s.st.SucceedFrom = 0
	if err := e.setPauseEnd(s, c.Until); err != nil {
		return nil, err
	}
	return &command.Result{Version: s.version(), Changed: true}, e.saveJob(s)
}

// replacePause notes who has paused a job that was paused before, and why.
func (e *entry) replacePause(s *jobState, actor, note string) error {
	s.st.PauseActor, s.st.PauseNote = actor, note
	return e.reportJob(command.Change{Kind: command.JobPaused, Job: s.id, Version: s.version(),
		Actor: actor, Note: note, Self: e.cmd.GetPause() == nil})
}

// setPauseEnd sets when the planner resumes a paused job, also in the due index. With 0 it never
// does.
func (e *entry) setPauseEnd(s *jobState, until int64) error {
	if old := s.st.PauseUntil; old != 0 {
		if err := e.tx.DeleteDue(store.DueEntry{At: old, Kind: store.DueResume, Job: s.id}); err != nil {
			return err
		}
	}
	s.st.PauseUntil = until
	if until == 0 {
		return nil
	}
	e.reportDue(until)
	return e.tx.PutDue(store.DueEntry{At: until, Kind: store.DueResume, Job: s.id})
}

// pauseAfterFailure pauses a job if its policy asks for it now that an execution has failed.
func (e *entry) pauseAfterFailure(s *jobState, exec string) error {
	def := s.job.Definition
	inRow := s.st.Failures - s.st.FailuresAtResume
	switch {
	case def.PauseOnFailure:
		return e.pauseSchedule(s, "chronos", fmt.Sprintf("execution %s ended as failed", store.JoinID(s.id, exec)))
	case def.PauseAfterFailures > 0 && inRow >= uint32(def.PauseAfterFailures):
		return e.pauseSchedule(s, "chronos", fmt.Sprintf("%d executions in a row have failed; the newest is %s", inRow, store.JoinID(s.id, exec)))
	}
	return nil
}

// pauseSchedule pauses a job, by a request or a policy. It has no due time until it is resumed. If
// the job is paused until some time, a policy extends that: it pauses until somebody has looked.
func (e *entry) pauseSchedule(s *jobState, actor, note string) error {
	if s.st.Paused {
		if s.st.PauseUntil == 0 {
			return nil
		}
		if err := e.replacePause(s, actor, note); err != nil {
			return err
		}
		e.restartSuccessTimer(s)
		return e.setPauseEnd(s, 0)
	}
	due := s.st.NextDue
	if err := e.clearNextDue(s); err != nil {
		return err
	}
	if err := e.setNextTrigger(s, 0); err != nil {
		return err
	}
	s.st.Paused, s.st.PausedDue, s.st.PausedAt = true, due, e.now
	s.st.PauseActor, s.st.PauseNote = actor, note
	if err := e.reportJob(command.Change{Kind: command.JobPaused, Job: s.id, Version: s.version(),
		Actor: actor, Note: note, Self: e.cmd.GetPause() == nil}); err != nil {
		return err
	}
	return e.recallAhead(s)
}

// resume resumes the schedule of a paused job, and records the due times that have passed meanwhile
// as skipped. It also takes back a request to skip the next run.
func (e *entry) resume(c *command.Resume) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil {
		return notFound("job", c.Job), nil
	}
	if c.ExpectUntil != 0 && c.ExpectUntil != s.st.PauseUntil {
		return &command.Result{Code: command.Code_CODE_STALE, Version: s.version()}, nil
	}
	unskipped := s.unskip()
	switch {
	case !s.st.Paused && unskipped:
		return &command.Result{Version: s.version(), Changed: true}, e.saveJob(s)
	case !s.st.Paused:
		return &command.Result{Version: s.version()}, nil
	}
	if c.BaseVersion != s.version() || c.BaseDue != s.st.PausedDue || c.BaseWithdrawn != s.st.Withdrawn {
		return &command.Result{Code: command.Code_CODE_STALE, Version: s.version()}, nil
	}
	if c.Paused != nil {
		if err := e.recordRange(s, c.Paused); err != nil {
			return nil, err
		}
	}
	if err := e.dropLateRecalls(s); err != nil {
		return nil, err
	}
	if err := e.setPauseEnd(s, 0); err != nil {
		return nil, err
	}
	s.st.Paused, s.st.PausedDue, s.st.PausedAt, s.st.PauseActor, s.st.PauseNote = false, 0, 0, "", ""
	s.st.PausedEnds = ""
	if command.LevelOf(e.applied) >= command.Level4 {
		s.st.FailuresAtResume = s.st.Failures
	}
	next := c.NextDue
	def := s.job.Definition
	waits := def.FixedDelay > 0 && s.st.Active > 0
	if used, err := e.hadAllRuns(s); err != nil {
		return nil, err
	} else if used || waits {
		next = 0
	}
	s.st.CatchingUp, s.st.CaughtUp = false, 0
	if err := e.setNextDue(s, next); err != nil {
		return nil, err
	}
	s.st.Exhausted = next == 0 && !waits && def.Schedule != ""
	if err := e.watchFirstTrigger(s); err != nil {
		return nil, err
	}
	e.restartSuccessTimer(s)
	if err := e.reportJob(command.Change{Kind: command.JobResumed, Job: s.id, Version: s.version(), Limited: s.mustSucceed(),
		Actor: e.cmd.Actor, Note: e.cmd.Note}); err != nil {
		return nil, err
	}
	res := &command.Result{Version: s.version(), Changed: true}
	if err := e.removeIfDone(s); err != nil {
		return nil, err
	}
	return res, e.saveJob(s)
}

// A caller can have the next run of a job skipped. The due time stays in the job's schedule until
// the schedule has passed it. So it is skipped whichever fire names it, on time or late.

// skipRun has the next due time of a job skipped, if it is still the one that the caller saw.
func (e *entry) skipRun(c *command.SkipRun) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	switch {
	case s.job == nil:
		return notFound("job", c.Job), nil
	case s.st.Paused:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("job %q is paused, so it has no next run", c.Job)}, nil
	case c.Due == 0 || s.st.NextDue != c.Due:
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("this run of job %q is not the next one any more", c.Job)}, nil
	case s.st.SkipDue == c.Due:
		return &command.Result{Version: s.version()}, nil
	}
	s.st.SkipDue, s.st.SkipActor = c.Due, e.cmd.Actor
	return &command.Result{Version: s.version(), Changed: true}, e.saveJob(s)
}

// unskip has a run take place that was to be skipped. It reports whether there was one.
func (s *jobState) unskip() bool {
	was := s.st.SkipDue != 0
	s.st.SkipDue, s.st.SkipActor = 0, ""
	return was
}

// dropPassedSkip forgets a skipped due time when the schedule has passed it. An execution that was
// fired ahead may be withdrawn, and the schedule is then before that time again.
func (s *jobState) dropPassedSkip() {
	if next := s.nextDue(); next == 0 || next > s.st.SkipDue {
		s.unskip()
	}
}

// recordSkipped records a due time that was to be skipped.
func (e *entry) recordSkipped(s *jobState, base string, run *command.Run) error {
	x := &store.Execution{Generation: s.job.Generation, Due: run.Due, ReadyAt: max(run.StartAt, run.Due), Actor: s.st.SkipActor}
	return e.recordNotRun(s, base, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_REQUEST)
}
