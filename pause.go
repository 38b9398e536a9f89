package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
)

// Pause stops the job's schedule. Its current executions continue, and Trigger works. The note,
// at most 1 KiB, says why.
//
// Pausing a paused job changes nothing, with two exceptions. After PauseUntil, the pause has no
// end any more. A job that paused itself (Job.PauseOnFailure) can still become overdue
// (Job.SucceedWithin). Pausing it stores the note, and ends the alarm.
func (s *Scheduler) Pause(ctx context.Context, id, note string) error {
	c, err := s.beginCall(ctx, checkID("id", id), checkText("note", note, maxNote))
	if err != nil {
		return err
	}
	_, err = c.commit(ctx, fixed(need{}, pauseCommand(id, 0, note)))
	return err
}

// PauseUntil is Pause with an end: at that time the job resumes, as if somebody had called
// Resume.
//
// The newest call counts. PauseUntil gives a paused job another end, and Pause takes the end
// away. If the job pauses itself meanwhile (Job.PauseOnFailure), it stays paused until Resume.
func (s *Scheduler) PauseUntil(ctx context.Context, id string, until time.Time, note string) error {
	c, err := s.beginCall(ctx, checkID("id", id), checkText("note", note, maxNote), checkPauseEnd(until, s.now()))
	if err != nil {
		return err
	}
	_, err = c.commit(ctx, fixed(need{raftfsm.Level4, "PauseUntil"}, pauseCommand(id, until.UnixNano(), note)))
	return err
}

// checkPauseEnd refuses a time that has passed or cannot be stored.
func checkPauseEnd(until, now time.Time) error {
	switch {
	case until.Year() >= 2262: // Unix nanoseconds overflow in that year
		return invalid("until", "%s is too far ahead; use Pause", until.UTC().Format(time.RFC3339))
	case !until.After(now):
		return invalid("until", "%s is not after now", until.UTC().Format(time.RFC3339))
	}
	return nil
}

// pauseCommand makes the command that pauses a job. until is 0 for a pause without an end.
func pauseCommand(id string, until int64, note string) *raftfsm.Command {
	return &raftfsm.Command{Note: note, Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: id, Until: until}}}
}

// SkipRun skips the job's next run. due is when that is, as the caller has seen it in
// JobState.NextDue. The ledger records it as skipped, with ReasonRequest. Resume takes the
// request back.
//
// If that run is not the next one any more, SkipRun returns ErrConflict. Chronos commits a run
// up to a second before it is due.
func (s *Scheduler) SkipRun(ctx context.Context, id string, due time.Time) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if due.IsZero() {
		return invalid("due", "is required: the JobState.NextDue that a read gave")
	}
	cmd := &raftfsm.Command{Body: &raftfsm.Command_SkipRun{SkipRun: &raftfsm.SkipRun{Job: id, Due: due.UnixNano()}}}
	_, err = c.commit(ctx, fixed(need{raftfsm.Level4, "SkipRun"}, cmd))
	return err
}

// Resume continues the job's schedule from now. Due times during the pause are recorded as
// skipped. Use Backfill to run them late. Resume also takes back a SkipRun, and counts failures
// from now (Job.PauseAfterFailures).
func (s *Scheduler) Resume(ctx context.Context, id string) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if err := s.syncInCluster(ctx); err != nil {
		return err
	}
	_, err = c.commit(ctx, change{job: id, command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		return s.resumeCommand(id, old)
	}})
	return err
}

// resumeCommand makes the command that resumes a job. It accounts for the due times of the
// pause and sets the next one.
func (s *Scheduler) resumeCommand(id string, old planner.StoredJob) (*raftfsm.Command, error) {
	if old.Job == nil {
		return nil, noJob(id)
	}
	now := s.now()
	body, err := s.dueTimes.Resume(id, old, now)
	if err != nil {
		return nil, scheduleError(err)
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Resume{Resume: body}}, nil
}

// PauseAll pauses every job that the selector picks, and returns how many it paused.
func (s *Scheduler) PauseAll(ctx context.Context, sel Selector, note string) (int, error) {
	c, err := s.beginCall(ctx, checkText("note", note, maxNote))
	if err != nil {
		return 0, err
	}
	return c.setPaused(ctx, sel, true, func(id string, _ planner.StoredJob) (*raftfsm.Command, error) {
		return pauseCommand(id, 0, note), nil
	})
}

// ResumeAll resumes every paused job that the selector picks, and returns how many it resumed.
func (s *Scheduler) ResumeAll(ctx context.Context, sel Selector) (int, error) {
	c, err := s.beginCall(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.syncInCluster(ctx); err != nil {
		return 0, err
	}
	return c.setPaused(ctx, sel, false, s.resumeCommand)
}

// setPaused commits a command that pauses or resumes a job, for each job that a selector picks. It returns
// how many of them were in the other state before.
func (c *call) setPaused(ctx context.Context, sel Selector, paused bool, command func(id string, old planner.StoredJob) (*raftfsm.Command, error)) (n int, err error) {
	var ids []string
	var wasPaused []bool
	for job, err := range c.s.Jobs(ctx, sel) {
		if err != nil {
			return 0, err
		}
		ids, wasPaused = append(ids, job.ID), append(wasPaused, job.State.Paused)
	}
	err = c.commitEach(ctx, changes{
		count:   len(ids),
		job:     func(i int) string { return ids[i] },
		command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) { return command(ids[i], old) },
		done: func(i int, o outcome) error {
			switch {
			case errors.Is(o.err, ErrNotFound): // deleted meanwhile
			case o.err != nil:
				return fmt.Errorf("job %s: %w", ids[i], o.err)
			case wasPaused[i] != paused:
				n++
			}
			return nil
		},
	})
	return n, err
}
