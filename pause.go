package chronos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// Pause stops the job's schedule. Its current executions continue, and Trigger works. The note,
// at most 1 KiB, says why.
//
// Pausing a paused job changes nothing, with two exceptions. After PauseUntil, the pause has no
// end any more. A job that paused itself (Job.PauseOnFailure) can still become overdue
// (Job.SucceedWithin). Pausing it stores the note, and ends the alarm.
func (s *Scheduler) Pause(ctx context.Context, id, note string) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	if err := checkText("note", note, maxNote); err != nil {
		return err
	}
	_, err := s.commitCall(ctx, &raftfsm.Command{Note: note, Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: id}}})
	return err
}

// PauseUntil is Pause with an end: at that time the job resumes, as if somebody had called
// Resume.
//
// The newest call counts. PauseUntil gives a paused job another end, and Pause takes the end
// away. If the job pauses itself meanwhile (Job.PauseOnFailure), it stays paused until Resume.
func (s *Scheduler) PauseUntil(ctx context.Context, id string, until time.Time, note string) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	if err := checkText("note", note, maxNote); err != nil {
		return err
	}
	switch {
	case until.Year() >= 2262: // Unix nanoseconds overflow in that year
		return invalid("until", "%s is too far ahead; use Pause", until.UTC().Format(time.RFC3339))
	case !until.After(s.now()):
		return invalid("until", "%s is not after now", until.UTC().Format(time.RFC3339))
	}
	if err := s.requireLevel(ctx, raftfsm.Level4, "PauseUntil"); err != nil {
		return err
	}
	_, err := s.commitCall(ctx, &raftfsm.Command{Note: note, Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: id, Until: until.UnixNano()}}})
	return err
}

// SkipRun skips the job's next run. due is when that is, as the caller has seen it in
// JobState.NextDue. The ledger records it as skipped, with ReasonRequest. Resume takes the
// request back.
//
// If that run is not the next one any more, SkipRun returns ErrConflict. Chronos commits a run
// up to a second before it is due.
func (s *Scheduler) SkipRun(ctx context.Context, id string, due time.Time) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	if due.IsZero() {
		return invalid("due", "is required: the JobState.NextDue that a read gave")
	}
	if err := s.requireLevel(ctx, raftfsm.Level4, "SkipRun"); err != nil {
		return err
	}
	_, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_SkipRun{SkipRun: &raftfsm.SkipRun{Job: id, Due: due.UnixNano()}}})
	return err
}

// Resume continues the job's schedule from now. Due times during the pause are recorded as
// skipped. Use Backfill to run them late. Resume also takes back a SkipRun, and counts failures
// from now (Job.PauseAfterFailures).
func (s *Scheduler) Resume(ctx context.Context, id string) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	if err := s.syncInCluster(ctx); err != nil {
		return err
	}
	return s.resume(ctx, id)
}

// resume is Resume without Sync. It builds the command again if the job has changed meanwhile.
func (s *Scheduler) resume(ctx context.Context, id string) error {
	for {
		if err := s.begin(ctx); err != nil {
			return err
		}
		cmd, err := s.resumeCommand(id)
		if err != nil {
			return err
		}
		res, err := s.commitCall(ctx, cmd)
		if err != nil || res.Code == raftfsm.Code_CODE_OK { // else CODE_STALE
			return err
		}
	}
}

// resumeCommand makes the command that resumes a job. It accounts for the due times of the
// pause and sets the next one.
func (s *Scheduler) resumeCommand(id string) (*raftfsm.Command, error) {
	old, err := s.readJob(id)
	if err != nil {
		return nil, err
	}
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
	if err := checkText("note", note, maxNote); err != nil {
		return 0, err
	}
	return s.forEachJob(ctx, sel, func(j Job) (bool, error) { return !j.State.Paused, s.Pause(ctx, j.ID, note) })
}

// ResumeAll resumes every paused job that the selector picks, and returns how many it resumed.
func (s *Scheduler) ResumeAll(ctx context.Context, sel Selector) (int, error) {
	if err := s.syncInCluster(ctx); err != nil {
		return 0, err
	}
	return s.forEachJob(ctx, sel, func(j Job) (bool, error) { return j.State.Paused, s.resume(ctx, j.ID) })
}

// concurrentJobs is how many jobs are changed concurrently, so that they share commits.
const concurrentJobs = 64

// forEachJob calls fn concurrently for the jobs that a selector picks, until one call fails. It
// returns for how many jobs fn returned true.
func (s *Scheduler) forEachJob(ctx context.Context, sel Selector, fn func(Job) (bool, error)) (n int, err error) {
	var mu sync.Mutex
	var firstErr error
	var wg sync.WaitGroup
	failed := func() error {
		mu.Lock()
		defer mu.Unlock()
		return firstErr
	}
	slots := make(chan struct{}, concurrentJobs)
	for job, err := range s.Jobs(ctx, sel) {
		if err != nil {
			wg.Wait()
			return n, err
		}
		if failed() != nil {
			break
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			counts, err := fn(job)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, ErrNotFound): // deleted meanwhile
			case err != nil && firstErr == nil:
				firstErr = fmt.Errorf("job %s: %w", job.ID, err)
			case err == nil && counts:
				n++
			}
		})
	}
	wg.Wait()
	return n, firstErr
}
