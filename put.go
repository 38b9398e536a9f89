package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Put creates a job or replaces its definition while your program runs, and returns the job as stored. It is for jobs
// that are data; for those in your code, use [Define], whose definition returns at the next start. An unchanged
// definition creates no new version, so every node may put its jobs whenever it starts. With Job.Version set, Put is a
// compare and swap.
//
// After Put has returned, no execution starts under the old definition. An edit that keeps the schedule also keeps
// the next due time. If the job has missed due times, the new Misfire policy decides whether they run. After a
// change of the schedule, that applies only to the missed due times that both schedules have. An [After] schedule
// goes on counting from the end of the last execution, unless its delay changes.
//
// If only the time zone of a schedule with fixed times changes, each local time still runs once. The job does
// not repeat a time at which it has run in the old zone. Misfire decides about the times that have already
// passed in the new zone.
//
// A new job may have no due time left, for example if it is deployed late. If its last due time
// was in the last 15 minutes, it runs once, immediately. If that time was earlier, Put returns
// ErrInvalid, unless the job has RemoveAfter. Then Put stores nothing, and returns the job with
// Version 0 and State.Exhausted.
//
// Put gives that same answer for a job that RemoveAfter has removed after its last due time. So your
// program may put such a job at every start. If you change its date, the job runs again. A job that was
// removed after MaxRuns runs starts over if it has due times left; with Declare, only once its history has expired.
// An edit can give an existing job a date that has passed only if the job has RemoveAfter.
func (s *Scheduler) Put(ctx context.Context, job Job) (Job, error) {
	c, err := s.beginCall(ctx, s.checkJob(&job))
	if err != nil {
		return Job{}, err
	}
	if need := job.need(); need.Level > c.Needs.Level {
		c.Needs = need
	}
	o, err := c.Commit(ctx, commit.Change{Job: job.ID, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		cmd, err := s.checkedPutCommand(ctx, c, &job, old)
		if cmd.GetId() != nil { // all callers that create this job share the ID
			err = c.MarkBegun(ctx)
		}
		return cmd, err
	}})
	switch {
	case err != nil:
		return Job{}, err
	case o.Cmd == nil: // nothing was stored, because no due time is left
		return s.exhaustedJob(job), nil
	}
	return s.jobAfterPut(o), nil
}

// checkedPutCommand checks a single job against the state, and makes the command that puts it.
func (s *Scheduler) checkedPutCommand(ctx context.Context, c *commit.Call, job *Job, old planner.StoredJob) (*raftfsm.Command, error) {
	if err := s.checkAgainstStored(job, "", old); err != nil {
		return nil, err
	}
	if err := s.checkFollowCycle(job, noneListed); err != nil {
		return nil, err
	}
	return s.putJobCommand(ctx, c, job, old)
}

// Check reports what Put would do with the job, without doing it. It returns the job as it
// would be stored, with its defaults and its current version (0 if it is new). changes reports
// whether Put would create a new version.
//
// The errors are those of Put, including ErrConflict for Job.Version. Check uses what this node
// knows; in a cluster, call Sync first to bring it up to date.
func (s *Scheduler) Check(ctx context.Context, job Job) (stored Job, changes bool, err error) {
	c, err := s.beginCall(ctx, s.checkJob(&job))
	if err != nil {
		return Job{}, false, err
	}
	old, err := s.readJob(job.ID)
	if err != nil {
		return Job{}, false, err
	}
	cmd, err := s.checkedPutCommand(ctx, c, &job, old)
	if err != nil {
		return Job{}, false, err
	}
	if cmd == nil { // Put does not store a job that would never run
		return s.exhaustedJob(job), false, nil
	}
	put := cmd.GetPut()
	currentVersion := put.BaseVersion
	if job.Version != 0 && put.ExpectVersion != currentVersion {
		return Job{}, false, fmt.Errorf("%w: job %q is at version %d (0: there is none), not at %d", ErrConflict, job.ID, currentVersion, put.ExpectVersion)
	}
	stored = s.jobFrom(job.ID, put.Definition)
	stored.Version = currentVersion
	stored.Note = job.Note
	if old.Job != nil {
		stored.State = stateFrom(old.Job, old.State, s.now())
	}
	if !stored.State.NextDue.IsZero() && s.dueTimes.IsMove(job.ID, put.Definition, old) {
		stored.State.NextDue = timeFrom(put.NextDue) // the schedule alone does not tell
	}
	return stored, old.Job == nil || !proto.Equal(old.Job.Definition, put.Definition), nil
}

// PutAll puts many jobs and returns how many were new or changed. It validates all of them
// before it writes anything. Then it commits them in log entries of up to a few hundred jobs,
// each of which is applied as a whole. After an error, some jobs may have been put; calling
// PutAll again is safe. It writes nothing for jobs that are unchanged.
func (s *Scheduler) PutAll(ctx context.Context, jobs []Job) (changed int, err error) {
	c, err := s.beginCall(ctx)
	if err != nil {
		return 0, err
	}
	if _, bad := s.checkList(jobs, ""); len(bad) > 0 {
		if checkID("Job.ID", bad[0].Job) != nil { // it may be long, or not printable
			return 0, fmt.Errorf("job %d: %w", bad[0].Index, bad[0].Err)
		}
		return 0, fmt.Errorf("job %d (%s): %w", bad[0].Index, bad[0].Job, bad[0].Err)
	}
	if len(jobs) > 0 {
		if err := c.MakeCurrent(ctx); err != nil { // or a job could look unchanged that another node has edited
			return 0, err
		}
	}
	err = c.CommitEach(ctx, commit.Changes{
		Count: len(jobs),
		Needs: func(i int) commit.Need { return jobs[i].need() },
		Job:   func(i int) string { return jobs[i].ID },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			cmd, err := s.putJobCommand(ctx, c, &jobs[i], old)
			if cmd != nil && changesNothing(cmd.GetPut(), old) {
				return nil, nil
			}
			return cmd, err
		},
		Done: func(i int, o commit.Outcome) error {
			if o.Err != nil {
				return fmt.Errorf("job %s: %w", jobs[i].ID, o.Err)
			}
			if o.Res.GetChanged() {
				changed++
			}
			return nil
		},
	})
	return changed, err
}

// changesNothing reports whether a Put would neither change the job as it was read, nor be refused.
func changesNothing(put *raftfsm.Put, old planner.StoredJob) bool {
	versionFits := !put.HasExpect || put.ExpectVersion == put.BaseVersion
	hasNewDueTime := put.NextDue != 0 // only a change gets one, so this saves the comparison
	return old.Job != nil && versionFits && !hasNewDueTime && proto.Equal(old.Job.Definition, put.Definition)
}

// Rollback creates a new version of the job with the definition of an earlier version,
// including its secrets. Like Put, it refuses jobs that would follow each other in a circle.
func (s *Scheduler) Rollback(ctx context.Context, id string, version uint64) (Job, error) {
	return moduleCalls{s}.RollbackFrom(ctx, id, 0, version)
}

// rollbackCommand makes the command that restores an earlier definition.
func (s *Scheduler) rollbackCommand(ctx context.Context, c *commit.Call, id string, version uint64, old planner.StoredJob) (*raftfsm.Command, error) {
	if old.Job == nil {
		return nil, fmt.Errorf("%w: job %q does not exist; Put it, Versions still shows its definitions", ErrNotFound, id)
	}
	var v *store.Version
	err := s.view(func(r *store.Reader) (err error) {
		v, err = r.Version(id, version)
		return err
	})
	if err != nil {
		return nil, err
	}
	if v == nil || v.Deleted || raftfsm.Retired(v.Definition) {
		return nil, fmt.Errorf("%w: job %q has no version %d to go back to", ErrNotFound, id, version)
	}
	job := s.jobFrom(id, v.Definition)
	if err := s.checkFollowCycle(&job, noneListed); err != nil {
		return nil, err
	}
	cmd, err := s.putCommand(ctx, c, &job, v.Definition, old)
	if cmd != nil {
		cmd.GetPut().RollbackTo = version
	}
	return cmd, err
}

// putJobCommand makes the command that puts a valid job in place of what is stored.
func (s *Scheduler) putJobCommand(ctx context.Context, c *commit.Call, job *Job, old planner.StoredJob) (*raftfsm.Command, error) {
	def, err := job.definitionReplacing(old.Job.GetDefinition())
	if err != nil {
		return nil, err
	}
	dropRepeatedSkip(def, job, old.Job.GetDefinition())
	return s.putCommand(ctx, c, job, def, old)
}

// dropRepeatedSkip takes a job's OverlapSkip for no choice if it may come from a read, which shows the default so. An edit
// of another field, or a copy of a job, must not make it skip work or late runs. old may be nil.
func dropRepeatedSkip(def *store.Definition, job *Job, old *store.Definition) {
	mayRepeat := job.State.Generation != 0
	if old != nil {
		mayRepeat = old.Overlap == store.Overlap_OVERLAP_SKIP && !store.SkipIsChosen(old)
	}
	if mayRepeat && store.SkipIsChosen(def) {
		store.UnchooseSkip(def)
	}
	// A read shows no Overlap once late runs queue. So only the same edit again, without a version, still has the default.
	getsMisfireAll := old.GetMisfire() != store.Misfire_MISFIRE_ALL || (old.GetQueueLateRuns() && job.Version == 0)
	if mayRepeat && job.Misfire == MisfireAll && getsMisfireAll && job.Overlap == OverlapSkip && job.State.Generation != 0 {
		def.QueueLateRuns = true
	}
}

// putCommand makes the command that gives a job a definition, or nil for a new job that would never run.
// old is the job as this node has read it; the state machine notices if that is outdated.
func (s *Scheduler) putCommand(ctx context.Context, c *commit.Call, job *Job, def *store.Definition, old planner.StoredJob) (*raftfsm.Command, error) {
	unchanged := old.Job != nil && proto.Equal(old.Job.Definition, def)
	if !unchanged { // an edit could drop a run that is about to start, so it may wait up to a second
		if err := s.letImminentRunStart(ctx, job.ID, def, old); err != nil {
			return nil, err
		}
	}
	now := s.now()
	put := newPut(job, def, old)
	cmd := &raftfsm.Command{Now: now.UnixNano(), Note: job.Note, Body: &raftfsm.Command_Put{Put: put}}
	if unchanged {
		return cmd, nil // the state machine reports that nothing changed
	}
	due, err := s.dueAfterPut(job, def, old, now)
	if err != nil {
		return nil, err
	}
	if due.Ended && put.ExpectVersion == 0 { // the caller expects no existing job
		return nil, nil
	}
	put.NextDue = due.Next
	put.ReturnsFrom = due.ReturnsFrom
	put.LeftOut = due.LeftOut
	put.MovedDue = due.MovedDue
	put.Overdue = due.Missed // missed due times that are recorded, and do not run
	cmd.Id = due.CommandID   // set if several nodes may put this job at once, so that it is created only once
	return cmd, nil
}

// newPut returns a Put with two guards. The state machine does not apply it if:
//
//   - The job has changed since this node read it (old). The Base fields hold the values to compare.
//     Withdrawn counts executions that were deleted before they started, for example by an edit.
//   - The caller has set job.Version, and the stored job has another version. MustNotExist is sent as
//     ExpectVersion 0.
func newPut(job *Job, def *store.Definition, old planner.StoredJob) *raftfsm.Put {
	put := &raftfsm.Put{Job: job.ID, Definition: def, BaseVersion: old.Job.GetVersion(), BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn}
	if job.Version != 0 {
		put.HasExpect = true
		if job.Version != MustNotExist {
			put.ExpectVersion = job.Version
		}
	}
	return put
}

// dueAfterPut decides when a job is next due after it is created or edited. A new schedule that is never due
// again is an error, unless a missed due time still runs, or the job removes itself (RemoveAfter).
func (s *Scheduler) dueAfterPut(job *Job, def *store.Definition, old planner.StoredJob, now time.Time) (planner.DueAfterPut, error) {
	// A job may have removed itself after MaxRuns runs. Putting it again starts it over. But programs call
	// Declare at every start, so a declared job (one with an owner) starts over only if it has a Version.
	startOver := ownerOf(def) == "" || job.Version != 0
	after := s.dueTimes.AfterPut
	if s.isOfCode(def) {
		after = s.dueTimes.AfterReturn
	}
	due, err := after(job.ID, def, old, startOver, now)
	if errors.Is(err, planner.ErrPassed) && old.Job == nil {
		// The version that has the due time may be newer than old. The command is then stale, and is made again.
		if current, readErr := s.readJob(job.ID); readErr == nil && current.Job != nil {
			_, err = after(job.ID, def, current, startOver, now)
		}
	}
	if errors.Is(err, planner.ErrPassed) {
		err = invalid("Job.Schedule", "%s has no due time after now (%s); if the program puts it at every start, set RemoveAfter", def.Schedule, now.UTC().Format(time.RFC3339))
	}
	if bad := (*schedule.Error)(nil); errors.As(err, &bad) {
		err = scheduleError(err)
	}
	return due, err
}

// letImminentRunStart delays a job's move to another zone by up to a second, if an execution is about to start.
func (s *Scheduler) letImminentRunStart(ctx context.Context, id string, def *store.Definition, old planner.StoredJob) error {
	prepared := old.PreparedFor(s.now())
	if prepared <= 0 || !s.dueTimes.IsMove(id, def, old) {
		return nil
	}
	return sleep.For(ctx, prepared+time.Millisecond) // a timer and the clock can differ slightly
}

// jobAfterPut returns the job as this Put left it. The Put is committed, so later changes to the
// job, or the end of the caller's context, must not turn it into an error.
func (s *Scheduler) jobAfterPut(o commit.Outcome) Job {
	put := o.Cmd.GetPut()
	if current, err := s.readJob(put.Job); err == nil && current.Job.GetVersion() == o.Res.Version {
		return s.jobWithState(put.Job, current.Job, current.State)
	}
	job := s.jobFrom(put.Job, put.Definition)
	job.Version = o.Res.Version
	job.Note = o.Cmd.Note
	return job
}

// exhaustedJob returns the result of a Put that had nothing to do, because the job's last due time
// has passed.
func (s *Scheduler) exhaustedJob(job Job) Job {
	out := s.jobFrom(job.ID, job.definition(nil))
	out.Note = job.Note
	out.State.Exhausted = true
	return out
}

// Delete removes the job. Its unfinished executions end as canceled: the contexts of running handlers end, and
// their results are refused. Its history and versions stay readable as long as Retention says. A job that is later
// put under the same ID is a new job, which the old executions do not affect.
//
// While delayed items (TriggerRequest.At) have not started, even if that time has come, Delete changes
// nothing and returns ErrTriggersWaiting with their number. It returns the same error while groups have schedules
// ([Scheduler.Schedule]). [Scheduler.DeleteWith] can drop both. Waiting items without a time do not prevent the
// deletion, and are canceled.
func (s *Scheduler) Delete(ctx context.Context, id string) error {
	return s.delete(ctx, id, DeleteOptions{})
}

// DeleteOptions has the options of DeleteWith.
type DeleteOptions struct {
	// Version is the Job.Version that the caller last saw. If the job has another one by now,
	// it is not deleted (ErrConflict). Default: any.
	Version uint64
	// DropTriggers cancels delayed items that have not started, and removes the schedules of groups.
	DropTriggers bool
	// Erase also removes the job's executions, versions and changes: from all reads at once, and from the files
	// within 24 hours (see Scheduler.Erase). It implies DropTriggers, and also works for a job that was deleted
	// before. If no history of the job is left, the call returns ErrNotFound, but still purges the files. The ID
	// itself can stay in the files and in backups, so keep personal data out of IDs.
	Erase bool
}

// DeleteWith is [Scheduler.Delete] with options.
func (s *Scheduler) DeleteWith(ctx context.Context, id string, o DeleteOptions) error {
	if o.Version == MustNotExist {
		return invalid("DeleteOptions.Version", "must be the Job.Version that a read gave")
	}
	if o.Erase {
		return s.eraseJob(ctx, id, o.Version)
	}
	return s.delete(ctx, id, o)
}

// delete removes a job and ends its executions. One command ends only a limited number, and its Count says
// how many are left.
func (s *Scheduler) delete(ctx context.Context, id string, o DeleteOptions) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if !o.DropTriggers {
		if err := s.refuseUnstartedTriggers(ctx, id, o.Version); err != nil {
			return err
		}
	}
	return c.DeleteInSteps(ctx, id, func(old planner.StoredJob) (*raftfsm.Command, error) {
		return s.deleteCommand(id, o, old), nil
	})
}

// deleteCommand makes the command that deletes a job. It records due times that passed while no node
// was running, because nothing would record them after the deletion. The three Base fields identify the
// state of the job that was read, so that the state machine can refuse an outdated command.
func (s *Scheduler) deleteCommand(id string, o DeleteOptions, old planner.StoredJob) *raftfsm.Command {
	now := s.now()
	body := &raftfsm.Delete{
		Job: id, BaseVersion: old.Job.GetVersion(), BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn,
		HasExpect: o.Version != 0, ExpectVersion: o.Version,
		Overdue:      s.dueTimes.UnrecordedUpTo(id, old, now, store.Reason_REASON_DELETED),
		DropTriggers: o.DropTriggers,
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Delete{Delete: body}}
}

// refuseUnstartedTriggers returns ErrTriggersWaiting if a job has triggers with a time that have not
// started, wherever they wait. The state machine counts only those whose time has not come, and cannot
// look for the others within one log entry.
func (s *Scheduler) refuseUnstartedTriggers(ctx context.Context, id string, version uint64) error {
	if err := s.commits.CatchUp(ctx); err != nil {
		return err
	}
	var count uint64
	err := s.view(func(r *store.Reader) error {
		job, err := r.Job(id)
		if err != nil || job == nil || job.Deleted || (version != 0 && version != job.Version) {
			return err // the state machine answers
		}
		count, err = countUnstartedTimedTriggers(r, id)
		return err
	})
	if err != nil || count == 0 {
		return err
	}
	return fmt.Errorf("%w: job %q has %d triggers that wait for their time or their turn; drop them with it (DeleteOptions.DropTriggers), or cancel them", ErrTriggersWaiting, id, count)
}

// countUnstartedTimedTriggers counts the triggers of a job that name a time and have not started. It
// reads the ledger from the newest record back to the oldest execution that is due and unfinished.
func countUnstartedTimedTriggers(r *store.Reader, id string) (count uint64, err error) {
	st, err := r.Schedule(id)
	count = st.GetWaitingTriggers()
	due := store.Unfinished(st) - count
	if err != nil || due == 0 {
		return count, err
	}
	err = r.ExecutionsReverse(id, "", func(_ string, x *store.Execution) (more bool, _ error) {
		if x.Status == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_TRIGGER {
			due--
			if x.TriggerTime != 0 && !store.HasStarted(x) {
				count++
			}
		}
		return due > 0, nil
	})
	return count, err
}
