package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// commandID returns an ID for a call. If the same command is sent again, it gets the answer of
// the first one.
func commandID() (uuid.UUID, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return id, fmt.Errorf("chronos: no randomness: %w", err)
	}
	return id, nil
}

// commitCall commits a command on behalf of a caller and converts a refusal to an error. With
// CODE_STALE there is no error: the job has changed meanwhile, and the caller must build the
// command again.
func (s *Scheduler) commitCall(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return nil, err
	}
	id, err := commandID()
	if err != nil {
		return nil, err
	}
	c.Id, c.Actor = id[:], actor
	res, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	if res.Code == raftfsm.Code_CODE_STALE {
		return res, nil // the caller looks again
	}
	return res, resultError(res)
}

// proposeCheckpoint tries once to commit a checkpoint. All members must support checkpoints.
func (s *Scheduler) proposeCheckpoint(ctx context.Context, body *raftfsm.Checkpoint) (*raftfsm.Result, error) {
	if err := s.requireLevel(ctx, raftfsm.Level4, "Checkpoint"); err != nil {
		return nil, err
	}
	return s.propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Checkpoint{Checkpoint: body}})
}

// Delete removes the job. Its unfinished executions end as canceled: the contexts of running
// handlers end, and their results are refused. Its history and versions stay readable as long
// as Retention says. A job that is later put under the same ID is a new generation, which
// nothing old affects.
//
// While triggers wait for their time (TriggerRequest.At), Delete changes nothing and returns
// ErrTriggersWaiting with their number. DeleteWith can drop them.
func (s *Scheduler) Delete(ctx context.Context, id string) error {
	return s.delete(ctx, id, DeleteOptions{})
}

// DeleteOptions has the options of DeleteWith.
type DeleteOptions struct {
	// Version is the Job.Version that the caller last saw. If the job has another one by now,
	// it is not deleted (ErrConflict). Default: any.
	Version uint64
	// DropTriggers cancels triggers that wait for their time.
	DropTriggers bool
}

// DeleteWith is Delete with options.
func (s *Scheduler) DeleteWith(ctx context.Context, id string, o DeleteOptions) error {
	if o.Version == MustNotExist {
		return invalid("DeleteOptions.Version", "must be the Job.Version that a read gave")
	}
	return s.delete(ctx, id, o)
}

// DeleteIf is Delete on the condition that the job still has the version that the caller last
// saw. Otherwise it returns ErrConflict.
func (s *Scheduler) DeleteIf(ctx context.Context, id string, version uint64) error {
	if version == 0 || version == MustNotExist {
		return invalid("version", "is required: the Job.Version that a read gave")
	}
	return s.delete(ctx, id, DeleteOptions{Version: version})
}

// delete removes a job and ends its executions.
func (s *Scheduler) delete(ctx context.Context, id string, o DeleteOptions) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	for {
		cmd, err := s.deleteCommand(ctx, id, o.DropTriggers)
		if err != nil {
			return err
		}
		body := cmd.GetDelete()
		body.HasExpect, body.ExpectVersion = o.Version != 0, o.Version
		res, err := s.commitCall(ctx, cmd)
		switch {
		case refusedForTriggers(res, err):
			return fmt.Errorf("%w: %s", ErrTriggersWaiting, res.Text)
		case err != nil:
			return err
		case res.Code == raftfsm.Code_CODE_STALE:
			continue // the job has changed since it was read, and nothing was done
		case hasExecutionsLeft(res):
			return s.endRemainingExecutions(ctx, id, o.DropTriggers)
		}
		return nil
	}
}

// endRemainingExecutions repeats the Delete command for a deleted job until all its executions have
// ended, because one command ends only a limited number.
func (s *Scheduler) endRemainingExecutions(ctx context.Context, id string, dropTriggers bool) error {
	const versionOfNoJob = 0
	for {
		cmd, err := s.deleteCommand(ctx, id, dropTriggers)
		if err != nil {
			return err
		}
		body := cmd.GetDelete()
		body.HasExpect, body.ExpectVersion = true, versionOfNoJob // spares a job that was put again
		res, err := s.commitCall(ctx, cmd)
		switch {
		case errors.Is(err, ErrNotFound), errors.Is(err, ErrConflict):
			return nil // another call has removed the rest, or the job was put again
		case err != nil:
			return err
		case res.Code != raftfsm.Code_CODE_STALE && !hasExecutionsLeft(res):
			return nil
		}
	}
}

// refusedForTriggers reports whether a Delete was refused because triggers wait. Count is their number.
func refusedForTriggers(res *raftfsm.Result, err error) bool {
	return errors.Is(err, ErrConflict) && res.GetCount() > 0
}

// hasExecutionsLeft reports whether an accepted Delete has left executions for another one to end.
func hasExecutionsLeft(res *raftfsm.Result) bool { return res.Count != 0 }

// deleteCommand makes the command that deletes a job. It records due times that passed while no node
// was running, because nothing would record them after the deletion. The three Base fields identify the
// state of the job that was read, so that the state machine can refuse an outdated command.
func (s *Scheduler) deleteCommand(ctx context.Context, id string, dropTriggers bool) (*raftfsm.Command, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	old, err := s.readJob(id)
	if err != nil {
		return nil, err
	}
	now := s.now()
	unrecordedDueTimes := s.dueTimes.UnrecordedUpTo(id, old, now, store.Reason_REASON_DELETED)
	body := &raftfsm.Delete{
		Job: id, BaseVersion: old.Job.GetVersion(), BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn,
		Overdue:      unrecordedDueTimes,
		DropTriggers: dropTriggers && s.node.Level() >= raftfsm.Level4, // triggers with a time exist only from this level on
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Delete{Delete: body}}, nil
}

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

// Sync waits until this node has applied every change that any node acknowledged before the
// call. Reads after it are linearizable.
func (s *Scheduler) Sync(ctx context.Context) error {
	_, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}})
	return err
}

// syncInCluster is Sync for calls that depend on the current state of a job, which another node may
// have just changed. Without a cluster it does not wait.
func (s *Scheduler) syncInCluster(ctx context.Context) error {
	if s.options.Cluster == nil || s.closed() {
		return s.begin(ctx)
	}
	return s.Sync(ctx)
}

// proposeAll commits commands and returns their results. With an error, it returns the results
// of the commands that were applied before it.
func (s *Scheduler) proposeAll(ctx context.Context, all []*raftfsm.Command) ([]*raftfsm.Result, error) {
	results, err := s.node.Propose(ctx, all)
	return results, translate(err)
}

// propose commits one command and returns its result. It sets the command's time if that is
// missing.
func (s *Scheduler) propose(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.Now == 0 {
		c.Now = s.now().UnixNano()
	}
	results, err := s.proposeAll(ctx, []*raftfsm.Command{c})
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

// readJob reads the current definition and schedule state of a job.
func (s *Scheduler) readJob(job string) (out planner.StoredJob, err error) {
	err = s.view(func(r *store.Reader) (err error) {
		out, err = planner.ReadStoredJob(r, job)
		return err
	})
	return out, err
}

type actorKey struct{}

// WithActor returns a context that names the person or program on whose behalf calls are made.
// Versions, pauses, triggers and backfills store the actor, and a handler sees it in
// Execution.Actor. At most 256 bytes.
func WithActor(ctx context.Context, actor string) context.Context {
	return context.WithValue(ctx, actorKey{}, actor)
}

// actorOf returns the actor that WithActor has set, "" if there is none, and an error if it is not
// valid.
func actorOf(ctx context.Context) (string, error) {
	actor, _ := ctx.Value(actorKey{}).(string)
	return actor, checkText("actor", actor, maxActor)
}

// view calls fn with the current state, and translates errors to those of this package.
func (s *Scheduler) view(fn func(*store.Reader) error) error {
	return translate(s.viewStore(fn))
}

// viewStore calls fn with the current state, and returns the store's errors as they are.
func (s *Scheduler) viewStore(fn func(*store.Reader) error) error { return s.node.Store().View(fn) }

// commitOne changes one job and returns it as stored. command makes the change from the job's
// current state, and is called again if the job changes meanwhile. If there is nothing to do,
// commitOne returns the zero Job.
func (s *Scheduler) commitOne(ctx context.Context, id string, command func(planner.StoredJob) (*raftfsm.Command, error)) (stored Job, err error) {
	err = s.commits.Each(ctx, commit.Changes{
		Jobs:    1,
		ID:      func(int) string { return id },
		Command: func(_ int, old planner.StoredJob) (*raftfsm.Command, error) { return command(old) },
		Done: func(_ int, cmd *raftfsm.Command, res *raftfsm.Result, err error) error {
			if err = cmp.Or(err, resultError(res)); err == nil && cmd != nil {
				stored = s.jobAfterPut(cmd, res)
			}
			return err
		},
	})
	return stored, err
}
