package chronos

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// CancelAll is Cancel for each unfinished execution that the query selects when the call begins. It returns how
// many it has canceled or asked to end, also with an error. If the query selects pending executions and no
// running ones, it leaves those whose first attempt starts meanwhile.
//
// It works in steps, newest first, while other calls and jobs go on. It refuses a Query that selects by nothing;
// to cancel everything, name both statuses. For one group, use CancelGroup: an empty Query.Group selects all.
func (s *Scheduler) CancelAll(ctx context.Context, q Query) (int, error) {
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_CANCELED)
	return s.cancelSelected(ctx, c, q)
}

// cancelSelected cancels the unfinished executions of a query, and returns how many.
func (s *Scheduler) cancelSelected(ctx context.Context, c *commit.Call, q Query) (int, error) {
	found, err := s.selectExecutions(ctx, c, q, func(status *ledger.Statuses) { status.Final = nil }, nil)
	if err != nil {
		return 0, err
	}
	// Older releases cannot refuse an execution that has started.
	statuses := q.statuses()
	onlyPending := statuses != nil && !statuses.Running && s.node.Level() >= raftfsm.Level4
	return s.changeExecutions(ctx, c, found, commit.Need{}, func(x selectedExecution) *raftfsm.Command {
		body := &raftfsm.Cancel{Job: x.job, Execution: x.exec, UnlessStarted: onlyPending && x.attempts == 0}
		return &raftfsm.Command{Body: &raftfsm.Command_Cancel{Cancel: body}}
	})
}

// RedriveAll is Redrive for each execution that the query selects when the call begins, so one that fails again
// meanwhile is not repeated. It returns how many it has redriven, also with an error. It leaves those that
// Redrive refuses, such as executions of a deleted job, and those that a trigger with Replace has followed. But where a job is busy, they
// wait for their turn, oldest first.
//
// Set Query.Stage or Query.Status: without them, executions that somebody has canceled run, too. RedriveAll works in steps, while
// other calls and jobs go on. It refuses a Query that selects by nothing.
func (s *Scheduler) RedriveAll(ctx context.Context, q Query) (int, error) {
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	unsuccessful := func(status *ledger.Statuses) {
		*status = ledger.Statuses{Final: slices.DeleteFunc(status.Final, func(one store.Status) bool { return one == store.Status_STATUS_SUCCEEDED })}
	}
	found, err := s.selectExecutions(ctx, c, q, unsuccessful, func(x *store.Execution) bool {
		return raftfsm.IsRedrivable(x) && !ledger.IsReplaced(x)
	})
	if err != nil {
		return 0, err
	}
	slices.Reverse(found)
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_REDRIVEN)
	n, err := s.changeExecutions(ctx, c, found, commit.Need{Level: raftfsm.Level5, Field: "RedriveAll"}, func(x selectedExecution) *raftfsm.Command {
		return &raftfsm.Command{Body: &raftfsm.Command_Redrive{Redrive: &raftfsm.Redrive{Job: x.job, Execution: x.exec, Queue: true}}}
	})
	var watched ledger.Memo
	for _, x := range found {
		_, _ = watched.Of(x.job, func(job string) (bool, error) { s.watchIfRetired(job); return true, nil })
	}
	return n, err
}

// RetryNow ends the delay of each execution that the query selects when the call begins, and that waits for the time
// of a further attempt: after a failure, a lost attempt or RetryAfter, but not Sleep. It returns how many, also with an error.
//
// Each keeps its place in its group and the attempts that it has left. Limits and pauses still apply. RetryNow works in steps,
// oldest first, while other calls and jobs go on. It refuses a Query that selects by nothing.
func (s *Scheduler) RetryNow(ctx context.Context, q Query) (int, error) {
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	found, err := s.selectExecutions(ctx, c, q, func(status *ledger.Statuses) { status.Final, status.Running = nil, false }, store.AwaitsRetry)
	if err != nil {
		return 0, err
	}
	if id := c.Scope.Execution; id != "" {
		found = slices.DeleteFunc(found, func(x selectedExecution) bool { return store.JoinID(x.job, x.exec) != id })
	}
	slices.Reverse(found)
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_RETRIED)
	return s.changeExecutions(ctx, c, found, commit.Need{Level: raftfsm.Level6, Field: "RetryNow"}, func(x selectedExecution) *raftfsm.Command {
		return &raftfsm.Command{Body: &raftfsm.Command_RetryNow{RetryNow: &raftfsm.RetryNow{Job: x.job, Execution: x.exec, Attempts: x.attempts}}}
	})
}

// checkSelective refuses a query that is invalid, or that selects all executions. Such a one is more likely a
// variable that was left empty than an intention.
func (q Query) checkSelective() error {
	selected, err := q.ledger()
	if err == nil && selected.SelectsAll() {
		return invalid("Query", "selects all executions; name a job, kind, group, key, labels, status, stage, error, origin or time")
	}
	return err
}

// selectedExecution is an execution that a call for many is going to change.
type selectedExecution struct {
	job, exec string
	attempts  int32 // that nodes have had
}

// selectExecutions lists the executions of a query, newest first. narrow removes the statuses for which the call
// has nothing to do, and wanted, unless it is nil, decides about each record.
func (s *Scheduler) selectExecutions(ctx context.Context, c *commit.Call, q Query, narrow func(*ledger.Statuses), wanted func(*store.Execution) bool) (found []selectedExecution, err error) {
	selected, err := q.ledger()
	if err != nil {
		return nil, err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return nil, err
	}
	if selected.Statuses == nil {
		selected.Statuses = ledger.AnyStatus()
	}
	narrow(selected.Statuses)
	selected.Limit = 0 // it counts only wanted ones
	for row, err := range s.rowsInScope(ctx, c.Scope, selected) {
		if err != nil {
			return nil, err
		}
		if wanted != nil && !wanted(row.Record) {
			continue
		}
		if b := c.Scope.Bounds; b != nil && b.Selected > 0 && len(found) == b.Selected {
			return nil, invalid("Query", "selects more than %d executions, and nothing was changed; take them in parts, by a shorter period or a limit", b.Selected)
		}
		if found = append(found, selectedExecution{row.Job, row.Exec, row.Record.Attempts}); len(found) == q.Limit {
			break
		}
	}
	return found, nil
}

// rowsInScope lists the executions of a query that Scope.Jobs and Scope.Narrowing select. The caller stops at
// the limit, and at an error.
func (s *Scheduler) rowsInScope(ctx context.Context, scope bridge.Scope, q ledger.Query) iter.Seq2[ledger.Row, error] {
	q.Narrowing = scope.Narrowing
	if scope.Jobs == nil {
		return ledger.Executions(ctx, s.source(), q)
	}
	q.Limit = 0
	return func(yield func(ledger.Row, error) bool) {
		var known ledger.Memo
		for row, err := range ledger.Executions(ctx, s.source(), q) {
			allowed := false
			if err == nil {
				allowed, err = known.Of(row.Job, scope.Jobs)
			}
			if (allowed || err != nil) && !yield(row, err) {
				return
			}
		}
	}
}

// changeExecutions commits a command for each execution, in their order, and returns how many have changed one.
// An execution that is gone, or in a state that does not allow the command, is left out.
func (s *Scheduler) changeExecutions(ctx context.Context, c *commit.Call, all []selectedExecution, needs commit.Need, command func(selectedExecution) *raftfsm.Command) (n int, err error) {
	for some := range slices.Chunk(all, commit.BatchSize) { // CommitEach keeps the order only within a batch
		err := c.CommitEach(ctx, commit.Changes{
			Count:   len(some),
			Needs:   func(int) commit.Need { return needs },
			Job:     func(int) string { return "" },
			Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) { return command(some[i]), nil },
			Done: func(i int, o commit.Outcome) error {
				switch {
				case errors.Is(o.Err, ErrNotFound), errors.Is(o.Err, ErrConflict):
				case o.Err != nil:
					return fmt.Errorf("execution %s: %w", store.JoinID(some[i].job, some[i].exec), o.Err)
				case o.Res.Changed:
					n++
				}
				return nil
			},
		})
		if err != nil {
			return n, err
		}
	}
	return n, nil
}
