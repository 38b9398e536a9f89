package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Pause stops a job until [Scheduler.Resume]: its due times are skipped, and its items and retries wait. Running attempts
// finish. The note, at most 1 KiB, says why.
//
// To let you try a repair, three things still start, for one attempt: a run by hand (see [Scheduler.Trigger]), a backfill,
// and a [Scheduler.Redrive] by ID. The redrive waits, too, if its execution has a Group or At, follows another job, or is an
// item of a job with Parallel. Time in the pause does not count toward Retry.MaxElapsed.
//
// The due times that no later run makes up for are not skipped: those of MisfireAll and of At, also in the schedules of
// groups. They wait, like the results that the job follows, and run when the pause ends. See [Scheduler.Resume].
//
// If the job is paused already, it then stays paused until Resume, also if that pause has an end (PauseOptions.Until).
// If the job has paused itself (Job.PauseOnFailure), Pause stores the note, and the job stops counting as overdue
// (Job.SucceedWithin).
func (s *Scheduler) Pause(ctx context.Context, id, note string) error {
	return s.pause(ctx, id, PauseOptions{Note: note}, checkText("note", note, maxNote))
}

// PauseOptions has the options of PauseWith and PauseAllWith. The zero value pauses as Pause does.
type PauseOptions struct {
	// Until is when the job resumes by itself. Default: never. A due time exactly then runs, and a SkipRun stays
	// in force. If no process runs then, Job.Misfire decides about the due times since the end.
	//
	// A job can have several pauses, and resumes when the last one ends. So a call can always lengthen the pause, but
	// shortens only one that the same actor (WithActor) has asked for. Without an actor, it shortens none. If the job
	// pauses itself (Job.PauseOnFailure), it stays paused until Resume. JobState describes the pause that ends last.
	Until time.Time
	// HoldAll lets no attempt of the job start: runs by hand, backfills and single redrives wait, too. The hold lasts until
	// the pause ends, even if the job is paused again without it.
	HoldAll bool
	// Note says why. At most 1 KiB.
	Note string
}

// PauseWith is Pause with options.
func (s *Scheduler) PauseWith(ctx context.Context, id string, o PauseOptions) error {
	return s.pause(ctx, id, o, o.check(s.now()))
}

// pause pauses one job. invalidOptions is the result of their check, which names them as the caller does.
func (s *Scheduler) pause(ctx context.Context, id string, o PauseOptions, invalidOptions error) error {
	c, err := s.beginCall(ctx, checkID("id", id), invalidOptions)
	if err != nil {
		return err
	}
	_, err = c.Commit(ctx, commit.Fixed(o.command(id)))
	return err
}

// check refuses options that are too long or not valid.
func (o PauseOptions) check(now time.Time) error {
	if err := checkText("PauseOptions.Note", o.Note, maxNote); err != nil || o.Until.IsZero() {
		return err
	}
	return checkPauseEnd("PauseOptions.Until", o.Until, now)
}

// checkPauseEnd refuses a time that has passed or cannot be stored.
func checkPauseEnd(field string, until, now time.Time) error {
	switch {
	case until.Year() >= 2262: // Unix nanoseconds overflow in that year
		return invalid(field, "%s is too far ahead; use Pause", until.UTC().Format(time.RFC3339))
	case !until.After(now):
		return invalid(field, "%s is not after now", until.UTC().Format(time.RFC3339))
	}
	return nil
}

// command makes the command that pauses a job.
func (o PauseOptions) command(id string) *raftfsm.Command {
	body := &raftfsm.Pause{Job: id, HoldAll: o.HoldAll}
	if !o.Until.IsZero() {
		body.Until = o.Until.UnixNano()
	}
	return &raftfsm.Command{Note: o.Note, Body: &raftfsm.Command_Pause{Pause: body}}
}

// SkipRun skips the job's next run. Pass the run's due time, as read from JobState.NextDue. The history records the run
// as skipped, with ReasonRequest. Resume takes the request back.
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
	_, err = c.Commit(ctx, commit.Fixed(cmd))
	return err
}

// Resume ends all pauses of the job, whoever has asked for them, and lets the executions that they have held start,
// oldest first.
//
// The due times of MisfireAll and of At that have passed meanwhile run one after the other, within Job.CatchUpMax. Any
// other schedule continues from now. Its due times are recorded as skipped, and RedriveAll with Query.NeverRan runs them
// late. Resume also takes back a SkipRun that is still to come, and counts failures from now (Job.PauseAfterFailures).
func (s *Scheduler) Resume(ctx context.Context, id string) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return err
	}
	_, err = c.Commit(ctx, commit.Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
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
	return s.pauseAll(ctx, sel, PauseOptions{Note: note}, checkText("note", note, maxNote))
}

// PauseAllWith is PauseAll with options. The options also apply to jobs that are already paused, but the result does
// not count those jobs.
func (s *Scheduler) PauseAllWith(ctx context.Context, sel Selector, o PauseOptions) (int, error) {
	return s.pauseAll(ctx, sel, o, o.check(s.now()))
}

// pauseAll is pause for every job that a selector picks.
func (s *Scheduler) pauseAll(ctx context.Context, sel Selector, o PauseOptions, invalidOptions error) (int, error) {
	c, err := s.beginCall(ctx, invalidOptions)
	if err != nil {
		return 0, err
	}
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_JOBS_PAUSED, Selection: sel.inWords(), Note: o.Note}
	pause := o.command("").GetPause()
	return s.setPaused(ctx, c, sel, pauseChange{
		pauses: true,
		// A job that has only paused itself must learn of the request, or its return to the code would resume it.
		changes: func(st *store.Schedule) bool {
			return !pause.InForce(st) || st.SelfPausedFrom != 0 || !store.HasRequestedPause(st, c.Actor, pause.Until)
		},
		command: func(id string, _ planner.StoredJob) (*raftfsm.Command, error) { return o.command(id), nil },
	})
}

// ResumeAll resumes every paused job that the selector picks, and returns how many it resumed.
func (s *Scheduler) ResumeAll(ctx context.Context, sel Selector) (int, error) {
	c, err := s.beginCall(ctx)
	if err != nil {
		return 0, err
	}
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_JOBS_RESUMED, Selection: sel.inWords(), Note: c.Note}
	return s.setPaused(ctx, c, sel, pauseChange{
		changes: func(st *store.Schedule) bool { return st.GetPaused() || st.GetSkipDue() != 0 },
		command: s.resumeCommand,
	})
}

// A pauseChange pauses or resumes jobs.
type pauseChange struct {
	pauses  bool
	changes func(*store.Schedule) bool // reports whether the command would change a job in this state
	command func(id string, old planner.StoredJob) (*raftfsm.Command, error)
}

// selectedMax is how many jobs setPaused has in memory: enough to keep the batches in flight.
const selectedMax = 4 * commit.MaxInFlight * commit.BatchSize

// setPaused pauses or resumes each job that a selector picks, and returns how many of them were in the
// other state before. It reads each job once, and commits nothing for those that it would not change.
func (s *Scheduler) setPaused(ctx context.Context, c *commit.Call, sel Selector, p pauseChange) (n int, err error) {
	if err := c.MakeCurrent(ctx); err != nil {
		return 0, err
	}
	var ids []string
	var read []planner.StoredJob
	size := 0
	for from, more := "", true; more; {
		if err := s.begin(ctx); err != nil {
			return n, c.Fail(err)
		}
		err := s.view(func(r *store.Reader) (err error) {
			from, more, err = eachSelected(r, sel, from, func(id string, rec *store.Job) error {
				st, err := r.Schedule(id)
				if err != nil || !p.changes(st) {
					return err
				}
				old, err := planner.StoredJobOf(r, id, rec, st)
				ids = append(ids, id)
				read = append(read, old)
				size += len(rec.Definition.Payload)
				return err
			})
			return err
		})
		if err != nil {
			return n, c.Fail(err)
		}
		if (len(ids) < selectedMax && size < commit.BatchBytes && more) || len(ids) == 0 {
			continue
		}
		changed, err := s.commitPaused(ctx, c, p, ids, read)
		n += changed
		if err != nil {
			return n, err
		}
		ids = ids[:0]
		clear(read)
		read = read[:0]
		size = 0
	}
	return n, nil
}

// eachSelected calls fn with the jobs that a selector picks among one page of all jobs, which begins at the
// ID from. If there are more, the next page begins at next.
func eachSelected(r *store.Reader, sel Selector, from string, fn func(id string, rec *store.Job) error) (next string, more bool, err error) {
	seen := 0
	size := 0
	err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
		seen++
		if seen > ledger.PageSize || size >= ledger.PageBytes {
			next = id
			more = true
			return false, nil
		}
		rec, err := decode()
		if err != nil || rec.Deleted || !sel.matches(labelsFrom(rec.Definition.Labels)) {
			return true, err
		}
		size += len(rec.Definition.Payload)
		return true, fn(id, rec)
	})
	return next, more, err
}

// commitPaused pauses or resumes jobs that were read, and returns how many were in the other state before.
func (s *Scheduler) commitPaused(ctx context.Context, c *commit.Call, p pauseChange, ids []string, read []planner.StoredJob) (n int, err error) {
	err = c.CommitEach(ctx, commit.Changes{
		Count:   len(ids),
		Read:    read,
		Job:     func(i int) string { return ids[i] },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) { return p.command(ids[i], old) },
		Done: func(i int, o commit.Outcome) error {
			switch {
			case errors.Is(o.Err, ErrNotFound): // deleted meanwhile
			case o.Err != nil:
				return fmt.Errorf("job %s: %w", ids[i], o.Err)
			case read[i].State.Paused != p.pauses:
				n++
			}
			return nil
		},
	})
	return n, err
}
