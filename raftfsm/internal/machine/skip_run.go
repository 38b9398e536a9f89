package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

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
