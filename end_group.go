package chronos

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// EndGroup ends all that a job does for a group, such as a customer who leaves. It removes the group's schedule, cancels
// its unfinished executions and their children, dismisses its failures and left-out runs, and ends its pause. History and keys stay;
// [Scheduler.Erase] removes those. The calls of [TypedJob.AfterFailure] for earlier failures go on. A later Schedule or
// Trigger begins anew. The rows of an outbox become void, as by [Scheduler.CancelGroup].
//
// Nothing of the group starts meanwhile, because the call pauses it first. After an error or a crash, the group may
// still be paused: call EndGroup again, which does the rest. The schedule goes last, so Schedules lists the group until
// then, and a finding reports it. EndGroup refuses an empty name,
// and writes nothing for a group that has nothing to end.
//
// It does not wait for a running attempt. That attempt's context ends, and unless it succeeds, its execution ends as
// canceled, without a retry. A handler may end its own group.
//
// It returns [ErrNotFound] if the job does not exist. But if the job has removed itself, and the group has failures there,
// it dismisses those and returns nil, because their redrive would bring the job back.
func (s *Scheduler) EndGroup(ctx context.Context, job, group string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return err
	}
	isEnded := func(at *dispatch.Attempt) bool { return at.Job == job && at.Group == group }
	if h := s.callingHandler(ctx); h != nil && (slices.ContainsFunc(h.attempts(), isEnded) || h.descendsFrom("", group)) {
		ctx = context.WithoutCancel(ctx) // the call cancels that handler
	}
	e := groupEnding{Call: c, s: s, q: Query{Job: job, Group: group}}
	return c.Fail(e.run(ctx))
}

// EndGroup is [Scheduler.EndGroup] for this job: the one call for a customer who leaves.
func (j *TypedJob[T]) EndGroup(ctx context.Context, group string) error {
	if err := checkGroup(group); err != nil {
		return err
	}
	return j.s.triggerDefined(ctx, j.defined, func() (bool, error) {
		err := j.s.EndGroup(ctx, j.defined.job.ID, group)
		return err == nil, err
	})
}

// A groupEnding is one call of EndGroup. It has no command of its own.
type groupEnding struct {
	*commit.Call
	s *Scheduler
	q Query // selects the group's executions
}

func (e groupEnding) run(ctx context.Context) error {
	if err := e.MakeCurrent(ctx); err != nil {
		return err
	}
	// A handler may write a row and return, and a row may become an item. So work counts before and after the rows are void.
	hadWork := false
	if e.s.relays.HasTables() {
		var err error
		if hadWork, err = e.hasWork(ctx); err != nil {
			return err
		}
	}
	if err := e.voidRows(ctx); err != nil {
		return err
	}
	isScheduled, wasPaused, err := e.readGroup()
	if errors.Is(err, ErrNotFound) {
		return e.endInRemovedJob(ctx, err)
	}
	if err != nil {
		return err
	}
	if !isScheduled && !wasPaused && !hadWork {
		if has, err := e.hasWork(ctx); !has || err != nil {
			return err
		}
	}
	if err := e.pause(ctx); err != nil {
		return err
	}
	if err := e.endWork(ctx); err != nil {
		return err
	}
	if err := e.unscheduleAndResume(ctx, wasPaused); err != nil || !isScheduled {
		return err
	}
	e.q.NeverRan = true // the removal of a schedule records its overdue times
	return e.dismiss(ctx)
}

func (e groupEnding) voidRows(ctx context.Context) error {
	_, err := e.s.voidRows(ctx, e.Call, e.q.Job, e.q.Group)
	return err
}

// endInRemovedJob dismisses the failures in a job that has removed itself, because their redrive would bring the job back.
// If there are none, it returns notFound.
func (e groupEnding) endInRemovedJob(ctx context.Context, notFound error) error {
	hasWork := false
	err := e.s.view(func(r *store.Reader) (err error) {
		hasWork, err = ledger.MayComeBack(r, e.q.Job)
		return err
	})
	if hasWork {
		hasWork, err = e.hasWork(ctx)
	}
	if !hasWork {
		return cmp.Or(err, notFound)
	}
	return e.dismiss(ctx)
}

// readGroup returns ErrNotFound if the job does not exist.
func (e groupEnding) readGroup() (isScheduled, isPaused bool, err error) {
	err = e.s.view(func(r *store.Reader) error {
		series, err := planner.ReadGroupSeries(r, e.q.Job, e.q.Group, e.s.now().UnixNano())
		if err != nil || !series.JobExists() {
			return cmp.Or(err, noJob(e.q.Job))
		}
		pause, err := r.GroupPause(e.q.Job, e.q.Group)
		isScheduled = series.Record != nil
		isPaused = pause != nil
		return err
	})
	return isScheduled, isPaused, err
}

// hasWork reports whether the group has an execution to cancel or to dismiss.
func (e groupEnding) hasWork(ctx context.Context) (bool, error) {
	first := e.q
	first.Limit = 1
	found, err := e.s.selectExecutions(ctx, e.Call, first, func(status *ledger.Statuses) {
		status.Final = slices.DeleteFunc(status.Final, ledger.NeedsNoDismissal)
	}, func(x *store.Execution) bool { return isUndismissed(x) || x.HasChildren })
	return len(found) > 0, err
}

func isUndismissed(x *store.Execution) bool { return !x.Dismissed }

func (e groupEnding) pause(ctx context.Context) error {
	e.hidePause()
	body := &raftfsm.Command_PauseGroup{PauseGroup: &raftfsm.PauseGroup{Job: e.q.Job, Group: e.q.Group}}
	_, err := e.Commit(ctx, commit.Fixed(&raftfsm.Command{Note: store.EndingNote, Body: body}))
	return err
}

// hidePause keeps the call's own pause out of the notable changes: as a part of a bulk action, it counts for nothing.
func (e groupEnding) hidePause() {
	e.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_CANCELED}
}

// endWork cancels before it dismisses, because a canceled attempt cannot fail any more. Then it cancels what the
// group's handlers have enqueued, or a repair has redriven, in the meantime.
func (e groupEnding) endWork(ctx context.Context) error {
	canceled := e.q.notableUnlessRoutine(e.Call, store.NotableKind_NOTABLE_CANCELED)
	ranElsewhere, err := e.cancel(ctx, canceled)
	if err != nil {
		return err
	}
	if err := e.dismiss(ctx); err != nil {
		return err
	}
	if err := e.s.awaitLastCalls(ctx, ranElsewhere); err != nil {
		return err
	}
	if err := e.voidRows(ctx); err != nil {
		return err
	}
	if _, err = e.cancel(ctx, canceled); err != nil {
		return err
	}
	return e.s.cancelChildrenOfFailures(ctx, e.Call, e.q)
}

// cancel cancels the unfinished executions, and reports whether another node had one of them. Those on nodes go
// first, so that they do not run on while a long line is canceled.
func (e groupEnding) cancel(ctx context.Context, partOf *store.Notable) (ranElsewhere bool, err error) {
	found, err := e.s.selectExecutions(ctx, e.Call, e.q, func(status *ledger.Statuses) { status.Final = nil }, func(x *store.Execution) bool {
		ranElsewhere = ranElsewhere || (x.Wait == store.Wait_WAIT_ASSIGNED && x.Node != e.s.options.Node)
		return !x.Cancel
	})
	if err != nil {
		return false, err
	}
	slices.SortStableFunc(found, func(a, b selectedExecution) int { return cmp.Compare(b.attempts, a.attempts) })
	e.PartOf = partOf
	_, err = e.s.cancelFound(ctx, e.Call, e.q, found)
	return ranElsewhere, err
}

func (e groupEnding) dismiss(ctx context.Context) error {
	found, err := e.s.selectExecutions(ctx, e.Call, e.q, keepDismissible, isUndismissed)
	if err != nil || len(found) == 0 {
		return err
	}
	e.PartOf = e.q.notableUnlessRoutine(e.Call, store.NotableKind_NOTABLE_DISMISSED)
	_, err = e.s.dismissFound(ctx, e.Call, found)
	return err
}

// unscheduleAndResume proposes both commands together. A program that finds its leavers among the schedules would
// not repeat the call for a pause alone.
func (e groupEnding) unscheduleAndResume(ctx context.Context, wasPaused bool) error {
	return e.CommitEach(ctx, commit.Changes{
		Count: 2,
		Job:   func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
			e.PartOf = nil
			if i == 0 {
				return e.s.schedulesOf(e.q.Job).RemoveCommand(e.q.Group)
			}
			if !wasPaused {
				e.hidePause()
			}
			return &raftfsm.Command{Body: &raftfsm.Command_ResumeGroup{ResumeGroup: &raftfsm.ResumeGroup{Job: e.q.Job, Group: e.q.Group}}}, nil
		},
		Done: func(_ int, o commit.Outcome) error {
			if errors.Is(o.Err, ErrNotFound) { // the job has gone since, and the group with it
				return nil
			}
			return o.Err
		},
	})
}
