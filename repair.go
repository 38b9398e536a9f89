package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/neverran"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// CancelAll cancels each unfinished execution that the query selects when the call begins. It returns how many it
// has canceled or asked to end, even if it fails partway. If the query selects pending executions and no running ones,
// it leaves those whose first attempt starts meanwhile.
//
// It works in batches, newest first, while other calls and jobs go on. It refuses a Query without any filter; to cancel
// everything, name StatusPending and StatusRunning. For one group, use CancelGroup: an empty Query.Group selects all.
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
	return s.cancelFound(ctx, c, q, found)
}

// cancelFound cancels the executions that a query has selected, and returns how many.
func (s *Scheduler) cancelFound(ctx context.Context, c *commit.Call, q Query, found []selectedExecution) (int, error) {
	statuses := q.statuses()
	onlyPending := statuses != nil && !statuses.Running
	n, err := s.changeExecutions(ctx, c, found, func(x selectedExecution) *raftfsm.Command {
		body := &raftfsm.Cancel{Job: x.job, Execution: x.exec, UnlessStarted: onlyPending && x.isUnstarted}
		// Without this, an item on standby on a dead node would stay pending, and run later.
		body.EvenIfUncertain = body.UnlessStarted
		return &raftfsm.Command{Body: &raftfsm.Command_Cancel{Cancel: body}}
	})
	if err == nil {
		s.awaitCanceledOnStandby(ctx, slices.DeleteFunc(found, func(x selectedExecution) bool { return x.hasEnded })...)
	}
	return n, err
}

// RedriveAll runs unsuccessful executions again, as [Scheduler.Redrive] does, and returns how many it has redriven, even
// if it fails partway.
//
//	n, err := s.RedriveAll(ctx, chronos.Query{Job: "mail"})
//
// It takes what the query selects when the call begins, so an execution that fails again meanwhile is not repeated. If a
// job is busy, its executions wait for their turn, oldest first. RedriveAll skips replaced items
// (TriggerRequest.Replace), dismissed executions unless Query.Dismissed is true, and those that Redrive refuses,
// for example because their job is deleted. It runs no due time that lies beyond [Schedule.Until].
//
// With Query.NeverRan, it runs due times that were skipped, missed or dropped, and counts each, also toward Query.Limit. It
// leaves those that a backfill has covered, and those that were left out on purpose: by SkipRun or PauseGroup.
// It never runs anything of a schedule that Unschedule has removed. It takes only what is recorded,
// which lags while no node is in Run, or while NodeStatus.Behind is not zero.
//
// It leaves canceled and terminated executions unless Query.Status names their status, and those that are past Job.Expires
// unless Query.Expired is true. Query.ID asks for its execution in either case.
//
// RedriveAll works in batches, while other calls and jobs go on. It refuses a Query without any filter.
func (s *Scheduler) RedriveAll(ctx context.Context, q Query) (int, error) {
	return moduleCalls{s}.RedriveAll(ctx, q, false)
}

// RedriveAll is Scheduler.RedriveAll with RedriveOptions.FailedSteps for each redrive.
func (m moduleCalls) RedriveAll(ctx context.Context, q Query, failedSteps bool) (int, error) {
	s := m.s
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	q.Dismissed = cmp.Or(q.Dismissed, new(bool)) // somebody may have done their work by hand
	q.Wanted = true
	found, err := s.selectForRedrive(ctx, c, q)
	if err != nil {
		return 0, err
	}
	slices.Reverse(found)
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_REDRIVEN)
	if failedSteps {
		c.PartOf.Selection = shortSelection(c.PartOf.Selection + ", repeating failed steps")
	}
	if q.NeverRan {
		return s.makeUpAll(ctx, c, q, found)
	}
	unlessDismissed := !*q.Dismissed // EndGroup may overtake this call
	n, err := s.changeExecutions(ctx, c, found, func(x selectedExecution) *raftfsm.Command {
		body := &raftfsm.Redrive{Job: x.job, Execution: x.exec, Queue: true, UnlessDismissed: unlessDismissed, FailedSteps: failedSteps}
		return &raftfsm.Command{Body: &raftfsm.Command_Redrive{Redrive: body}}
	})
	var watched ledger.Memo // saves reading a job again for each of its executions
	for _, x := range found {
		_, _ = watched.Of(x.job, func(job string) (bool, error) {
			s.watchIfRetired(job)
			return true, nil
		})
	}
	return n, err
}

// selectForRedrive lists the unsuccessful executions of a query, without the canceled and expired ones that it does not ask for.
func (s *Scheduler) selectForRedrive(ctx context.Context, c *commit.Call, q Query) ([]selectedExecution, error) {
	if q.ID == "" {
		q.Expired = cmp.Or(q.Expired, new(bool))
	}
	wantsCanceled := q.ID != "" || len(q.Status) > 0 // a list of statuses selects them only if it has them
	wantsExpired := q.Expired != nil && *q.Expired
	isCanceled := func(status store.Status) bool {
		return status == store.Status_STATUS_CANCELED || status == store.Status_STATUS_TERMINATED
	}
	unsuccessful := func(status *ledger.Statuses) {
		*status = ledger.Statuses{Final: slices.DeleteFunc(status.Final, func(one store.Status) bool {
			return one == store.Status_STATUS_SUCCEEDED || (isCanceled(one) && !wantsCanceled && !wantsExpired)
		})}
	}
	return s.selectExecutions(ctx, c, q, unsuccessful, func(x *store.Execution) bool {
		if isCanceled(x.Status) && !wantsCanceled && x.Reason != store.Reason_REASON_EXPIRED { // Job.Expires also cancels
			return false
		}
		return q.NeverRan || (raftfsm.IsRedrivable(x) && !ledger.IsReplaced(x))
	})
}

// makeUpAll runs the due times of some records that never ran, and returns how many.
func (s *Scheduler) makeUpAll(ctx context.Context, c *commit.Call, q Query, found []selectedExecution) (int, error) {
	repair := neverran.Repair{Log: s.commits, Call: c, Schedules: &s.schedules, InBulk: true, Due: period(q.From, q.To), Limit: q.Limit}
	for _, x := range found {
		if err := repair.Add(ctx, x.job, x.exec, x.isMany); err != nil {
			return repair.Count, err
		}
	}
	err := repair.Finish(ctx)
	return repair.Count, err
}

// countLateRuns is bridge.Bridge.CountLateRuns.
func (s *Scheduler) countLateRuns(id string, from, to time.Time) (n int, err error) {
	err = s.view(func(r *store.Reader) (err error) {
		n, err = neverran.CountRuns(r, &s.schedules, id, period(from, to))
		return err
	})
	return n, err
}

// redriveRisks is bridge.Bridge.RedriveRisks.
func (s *Scheduler) redriveRisks(id string) (risks bridge.RedriveRisks, err error) {
	job, exec, _ := store.SplitID(id)
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if x == nil {
			return err
		}
		if risks.Expired, err = new(ledger.Obligations).HasExpired(r, job, x, s.now().UnixNano()); err != nil {
			return err
		}
		risks.KeptSteps, err = ledger.HasKeptSteps(r, job, exec, x)
		return err
	})
	return risks, err
}

// RetryNow starts the next attempts of executions without their delay. It applies to the executions that the query
// selects when the call begins, if they wait after a failure, a lost attempt or RetryAfter. It does not end a Sleep. It
// returns how many executions it has changed, even if it fails partway.
//
// An execution keeps its place in its group and the attempts that it has left. Limits and pauses still apply. RetryNow
// works in batches, oldest first, while other calls and jobs go on. It refuses a Query without any filter.
func (s *Scheduler) RetryNow(ctx context.Context, q Query) (int, error) {
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	found, err := s.selectExecutions(ctx, c, q, func(status *ledger.Statuses) {
		status.Final = nil
		status.Running = false
	}, store.AwaitsRetry)
	if err != nil {
		return 0, err
	}
	slices.Reverse(found)
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_RETRIED)
	return s.changeExecutions(ctx, c, found, func(x selectedExecution) *raftfsm.Command {
		return &raftfsm.Command{Body: &raftfsm.Command_RetryNow{RetryNow: &raftfsm.RetryNow{Job: x.job, Execution: x.exec, Attempts: x.attempts}}}
	})
}

// DismissAll notes that the failures which the query selects need no repair, such as a mail to an address that does not
// exist. It also applies to work that never ran: StatusSkipped, StatusMissed and StatusDropped. It returns how many
// executions it has dismissed, even if it fails partway. Name the operator with WithActor, for NotableChanges.
//
// A dismissed execution keeps its status, and RedriveAll skips it; Redrive runs it. It does not count as an unrepaired
// failure and causes no finding, unless it fails again. Dismissing a job's last failure sets JobState.Failures to 0. If
// retention has removed that execution, select by Query.Job alone. With Query.NeverRan, it dismisses a range only if all
// its due times are between From and To.
//
// DismissAll does not change what runs: a pause after a failure stays, and Job.PauseAfterFailures goes on counting. It
// works in batches, while other calls and jobs go on. It refuses a Query without any filter.
func (s *Scheduler) DismissAll(ctx context.Context, q Query) (int, error) {
	c, err := s.beginCall(ctx, q.checkSelective())
	if err != nil {
		return 0, err
	}
	inRow, err := s.selectFailuresInRow(ctx, c.Scope, q)
	if err != nil {
		return 0, err
	}
	q.Dismissed = cmp.Or(q.Dismissed, new(bool))
	due := period(q.From, q.To)
	found, err := s.selectExecutions(ctx, c, q, keepDismissible, func(x *store.Execution) bool {
		return !q.NeverRan || (due.Has(x.Due) && due.Has(max(x.Due, x.RangeTo)))
	})
	if err != nil {
		return 0, err
	}
	c.PartOf = q.notable(c, store.NotableKind_NOTABLE_DISMISSED)
	return s.dismissFound(ctx, c, append(found, inRow...))
}

// keepDismissible narrows statuses to those of failures, and of work that never ran.
func keepDismissible(status *ledger.Statuses) {
	*status = ledger.Statuses{Final: slices.DeleteFunc(status.Final, ledger.NeedsNoDismissal)}
}

// dismissFound dismisses selected executions, and returns how many.
func (s *Scheduler) dismissFound(ctx context.Context, c *commit.Call, found []selectedExecution) (int, error) {
	defer s.unrepaired.forget()
	return s.changeExecutions(ctx, c, found, func(x selectedExecution) *raftfsm.Command {
		return &raftfsm.Command{Body: &raftfsm.Command_Dismiss{Dismiss: &raftfsm.Dismiss{Job: x.job, Execution: x.exec, EndedAt: x.endedAt}}}
	})
}

// selectFailuresInRow returns an entry without an execution if the query selects all failures of a job that has
// JobState.Failures. That count outlasts the records of the failures.
func (s *Scheduler) selectFailuresInRow(ctx context.Context, scope bridge.Scope, q Query) ([]selectedExecution, error) {
	selected, err := q.ledger()
	if err != nil || !selected.SelectsWholeJob() || !selected.Statuses.HasAll(failedStatuses) || !selected.Narrowing.KeepsUnrepaired() {
		return nil, err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return nil, err
	}
	job, err := s.readJob(q.Job)
	if err != nil || job.State.GetFailures() == 0 {
		return nil, err
	}
	if scope.Jobs != nil {
		if allowed, err := scope.Jobs(q.Job); err != nil || !allowed {
			return nil, err
		}
	}
	return []selectedExecution{{job: q.Job, endedAt: job.State.LastEnd}}, nil
}

// checkSelective refuses a query that is invalid, or that selects all executions. An empty query most likely
// comes from a variable that was not set.
func (q Query) checkSelective() error {
	selected, err := q.ledger()
	if err == nil && selected.SelectsAll() {
		return invalid("Query", "selects all executions; name a job, ID, kind, group, key, labels, status, stage, phase, error, payload, origin or time")
	}
	return err
}

// selectedExecution is an execution that a bulk call is going to change.
type selectedExecution struct {
	job, exec   string
	attempts    int32 // how many it had when it was selected
	endedAt     int64 // when it had ended then
	isUnstarted bool
	isMany      bool // see neverran.StandsForMany
	hasEnded    bool // by a cancellation; changeExecutions sets it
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
	selected.Limit = 0 // q.Limit counts only the wanted executions
	selected.WithoutReasons = true
	newer, err := c.NewerItems()
	if err != nil {
		return nil, err
	}
	for row, err := range s.rowsInScope(ctx, c.Scope, selected) {
		if err != nil {
			return nil, err
		}
		isNewer, err := newer.Has(row.Exec, row.Record)
		if err != nil {
			return nil, err
		}
		if isNewer || (wanted != nil && !wanted(row.Record)) {
			continue
		}
		if b := c.Scope.Bounds; b != nil && b.Selected > 0 && len(found) == b.Selected {
			return nil, invalid("Query", "selects more than %d executions, and nothing was changed; take them in parts, by a shorter period or a limit", b.Selected)
		}
		x := row.Record
		isUnstarted := x.Attempts == 0 || (x.Attempts == 1 && x.Standby > 0)
		found = append(found, selectedExecution{job: row.Job, exec: row.Exec, attempts: x.Attempts, endedAt: x.EndedAt, isUnstarted: isUnstarted, isMany: neverran.StandsForMany(x)})
		if len(found) == q.Limit {
			break
		}
	}
	return found, nil
}

// rowsInScope lists the executions of a query that a scope allows. The caller stops at the limit, and at an error.
func (s *Scheduler) rowsInScope(ctx context.Context, scope bridge.Scope, q ledger.Query) iter.Seq2[ledger.Row, error] {
	q.MayRead = scope.Payloads
	q.Caller = s.callingToken(ctx)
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
func (s *Scheduler) changeExecutions(ctx context.Context, c *commit.Call, all []selectedExecution, command func(selectedExecution) *raftfsm.Command) (n int, err error) {
	for some := range slices.Chunk(all, commit.BatchSize) { // CommitEach keeps the order only within a batch
		err := c.CommitEach(ctx, commit.Changes{
			Count:   len(some),
			Job:     func(int) string { return "" },
			Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) { return command(some[i]), nil },
			Done: func(i int, o commit.Outcome) error {
				switch {
				case errors.Is(o.Err, ErrNotFound), errors.Is(o.Err, ErrConflict):
				case o.Err != nil:
					return fmt.Errorf("execution %s: %w", store.JoinID(some[i].job, some[i].exec), o.Err)
				case o.Res.Changed:
					some[i].hasEnded = o.Res.Status != store.Status_STATUS_PENDING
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

// ErrorGroup stands for executions whose errors differ only in numbers, IDs, addresses and one name.
type ErrorGroup struct {
	// Pattern is the first line of their errors, with * for each word that has a digit or an @, except for codes as in
	// "status 503" and ports as in "dial tcp *:25". Where the errors differ in a name, such as a tenant's, it has
	// @name. Two different names are enough if they are the groups of their items, or follow a word such as "tenant";
	// otherwise it takes ten. For a failure without an error, it is the status. Query.ErrorGroup selects by it.
	Pattern string
	Count   int
	Jobs    map[string]int // how many of them each job has
	// FirstEnd and LastEnd are the earliest and the latest Execution.EndedAt; zero if none has ended.
	FirstEnd, LastEnd time.Time
	Example           Execution // the one with the newest due time
}

// ErrorGroups groups the executions that a query selects by their errors, largest group first. Without Query.Status,
// Stage and Phase, it takes StageFailed. It reads each of these executions, or the newest Query.Limit of them. Its
// memory grows with their jobs and patterns, so set that limit if you have very many jobs.
func (s *Scheduler) ErrorGroups(ctx context.Context, q Query) ([]ErrorGroup, error) {
	if len(q.Status) == 0 && q.Stage == "" && q.Phase == "" {
		q.Stage = StageFailed
	}
	selected, err := q.ledger()
	if err != nil {
		return nil, err
	}
	selected.WithoutReasons = true
	scope := bridge.ScopeOf(ctx)
	var tallies errorTallies
	read := 0
	for row, err := range s.rowsInScope(ctx, scope, selected) {
		if err != nil {
			return nil, err
		}
		if scope.Bounds != nil && scope.Bounds.NoOutputs {
			row.Record.Output = nil
		}
		if pattern := ledger.PatternOf(row.Record); pattern != "" {
			tallies.of(pattern, row).add(row.Job, 1, timeFrom(row.EndedAt))
		}
		read++
		if read == q.Limit {
			break
		}
	}
	return tallies.withoutNames().groups(), nil
}

// errorTallies counts executions by the patterns of their errors, in the order in which the patterns first
// appear.
type errorTallies struct {
	all       []*errorTally
	byPattern map[string]*errorTally
}

// errorTally collects the numbers of one ErrorGroup. It keeps the example as a row, which is much smaller than
// an Execution.
type errorTally struct {
	pattern           string
	count             int
	jobs              map[string]int
	firstEnd, lastEnd time.Time
	example           ledger.Row
}

// of returns the tally of a pattern. If there is none yet, it creates one with the given example.
func (t *errorTallies) of(pattern string, example ledger.Row) *errorTally {
	if t.byPattern == nil {
		t.byPattern = map[string]*errorTally{}
	}
	if t.byPattern[pattern] == nil {
		t.byPattern[pattern] = &errorTally{pattern: pattern, jobs: map[string]int{}, example: example}
		t.all = append(t.all, t.byPattern[pattern])
	}
	return t.byPattern[pattern]
}

// add counts n executions of a job. An end is zero if its execution is unfinished.
func (t *errorTally) add(job string, n int, ends ...time.Time) {
	t.count += n
	t.jobs[job] += n
	for _, ended := range ends {
		if t.firstEnd.IsZero() || (!ended.IsZero() && ended.Before(t.firstEnd)) {
			t.firstEnd = ended
		}
		if ended.After(t.lastEnd) {
			t.lastEnd = ended
		}
	}
}

// withoutNames joins the tallies whose patterns differ only in a name.
func (t *errorTallies) withoutNames() *errorTallies {
	samples := make([]ledger.Sample, len(t.all))
	for i, one := range t.all {
		samples[i] = ledger.Sample{Pattern: one.pattern, Group: one.example.Record.Group}
	}
	templates := ledger.Templates(samples)
	joined := &errorTallies{}
	for _, one := range t.all {
		into := joined.of(cmp.Or(templates[one.pattern], one.pattern), one.example)
		for job, n := range one.jobs {
			into.add(job, n, one.firstEnd, one.lastEnd)
		}
	}
	return joined
}

// groups returns the groups, largest first.
func (t *errorTallies) groups() (out []ErrorGroup) {
	slices.SortStableFunc(t.all, func(a, b *errorTally) int { return cmp.Compare(b.count, a.count) })
	out = slices.Grow(out, len(t.all))
	for _, one := range t.all {
		row := one.example
		out = append(out, ErrorGroup{
			Pattern: one.pattern, Count: one.count, Jobs: one.jobs, FirstEnd: one.firstEnd, LastEnd: one.lastEnd,
			Example: executionFrom(row.Job, row.Exec, row.Record, row.ReadAt),
		})
	}
	return out
}

const (
	// unrepairedFor is how long a failure counts against its job.
	unrepairedFor = 24 * time.Hour
	// A count of more than manyFailures is reused for reuseFailuresFor. So dashboards and scrapes do not add to the
	// load of a large outage.
	manyFailures     = 10_000
	reuseFailuresFor = 10 * time.Second
)

// JobFailures describes the unrepaired failures of a job.
type JobFailures struct {
	Count   int
	Last    string    // the ID of the execution that has ended last
	LastEnd time.Time // its end
}

// UnrepairedFailures returns the unrepaired failures by the IDs of their jobs: of one job, or of all if job is "".
// Jobs that have none are left out, and so are deleted jobs.
//
// An unrepaired failure is an execution in StageFailed that has ended within the last 24 hours. A later success of
// its job does not repair it. Redrive does, unless it fails again, and so do DismissAll and a later item with Replace.
//
// The cost depends on the number of these failures. Above 10,000 of them in all jobs together, the result may be
// 10 seconds old.
func (s *Scheduler) UnrepairedFailures(ctx context.Context, job string) (map[string]JobFailures, error) {
	if job != "" {
		if err := checkID("job", job); err != nil {
			return nil, err
		}
	}
	shared, err := s.sharedUnrepaired(ctx, job, bridge.ScopeOf(ctx).Bounds)
	return maps.Clone(shared), err
}

// unrepairedCounts keeps the results of readUnrepaired that were costly.
type unrepairedCounts struct {
	mu   sync.Mutex
	kept map[string]unrepairedCount // by the job that was asked for; "" is all, and newestOnly the newest of all
}

// newestOnly is the key of a result that bridge.Bounds has cut. No job can have it as its ID.
const newestOnly = "*"

type unrepairedCount struct {
	byJob map[string]JobFailures
	at    time.Time
}

// fresh returns a recent result for a job, or for all if job is "". It returns nil if there is none.
func (c *unrepairedCounts) fresh(job string) map[string]JobFailures {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.kept, func(_ string, one unrepairedCount) bool { return time.Since(one.at) >= reuseFailuresFor })
	all, hasAll := c.kept[""]
	if job == "" || job == newestOnly || !hasAll {
		return c.kept[job].byJob
	}
	if failures, ok := all.byJob[job]; ok {
		return map[string]JobFailures{job: failures}
	}
	return map[string]JobFailures{}
}

func (c *unrepairedCounts) keep(job string, byJob map[string]JobFailures) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == nil {
		c.kept = map[string]unrepairedCount{}
	}
	c.kept[job] = unrepairedCount{byJob, time.Now()}
}

func (c *unrepairedCounts) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = nil
}

// sharedUnrepaired returns the unrepaired failures of a job, or of all. The caller must not change the map.
func (s *Scheduler) sharedUnrepaired(ctx context.Context, job string, bounds *bridge.Bounds) (map[string]JobFailures, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if bounds == nil || job != "" { // the failures of one job are always complete
		bounds = &bridge.Bounds{}
	}
	if byJob := s.unrepaired.fresh(job); byJob != nil && (bounds.Failures == 0 || len(byJob) <= bounds.Failures) {
		return byJob, nil
	}
	if byJob := s.unrepaired.fresh(newestOnly); byJob != nil && bounds.Failures > 0 {
		bounds.FailuresCut = true
		return byJob, nil
	}
	var ofOthers ledger.PassedEntries
	byJob, read, err := s.readUnrepaired(ctx, job, bounds.Failures, &ofOthers)
	if bounds.Failures > 0 && read > bounds.Failures {
		job = newestOnly
		bounds.FailuresCut = true
	}
	if err == nil && read+ofOthers.Passed > manyFailures {
		s.unrepaired.keep(job, byJob)
	}
	return byJob, err
}

// failureEnd is a recent failure.
type failureEnd struct {
	exec string
	at   int64
}

// readUnrepaired reads the unrepaired failures of a job, or of all jobs. If most is not 0, it takes only that
// many of the newest. read is how many failures it has seen, and exceeds most if it has left some out.
func (s *Scheduler) readUnrepaired(ctx context.Context, job string, most int, passed *ledger.PassedEntries) (byJob map[string]JobFailures, read int, err error) {
	selected, err := Query{Job: job, Stage: StageFailed, EndedFrom: s.now().Add(-unrepairedFor)}.ledger()
	if err != nil {
		return nil, 0, err
	}
	selected.Passed = passed
	selected.Narrowing.Dismissed = new(bool)
	selected.WithoutRecords = true
	ends := map[string][]failureEnd{}
	for row, err := range ledger.Executions(ctx, s.source(), selected) {
		if err != nil {
			return nil, 0, err
		}
		read++
		if most > 0 && read > most {
			break
		}
		ends[row.Job] = append(ends[row.Job], failureEnd{row.Exec, row.EndedAt})
	}
	byJob = make(map[string]JobFailures, len(ends))
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(ends)), ledger.PageSize) {
		if err := s.begin(ctx); err != nil {
			return nil, 0, err
		}
		if err := s.view(func(r *store.Reader) error { return addUnrepaired(r, ids, ends, byJob) }); err != nil {
			return nil, 0, err
		}
	}
	return byJob, read, nil
}

// addUnrepaired adds the failures of some jobs to byJob. It leaves out those of a deleted job, even if a new one
// has its ID, because nobody can redrive them.
func addUnrepaired(r *store.Reader, ids []string, ends map[string][]failureEnd, byJob map[string]JobFailures) error {
	for _, id := range ids {
		rec, err := r.Job(id)
		if err != nil {
			return err
		}
		if rec == nil || rec.Deleted {
			continue
		}
		own, err := withoutSuperseded(r, id, slices.DeleteFunc(ends[id], func(e failureEnd) bool { return e.at < rec.CreatedAt }))
		if err != nil {
			return err
		}
		if len(own) > 0 {
			last := slices.MaxFunc(own, func(a, b failureEnd) int { return cmp.Compare(a.at, b.at) })
			byJob[id] = JobFailures{Count: len(own), Last: store.JoinID(id, last.exec), LastEnd: timeFrom(last.at)}
		}
	}
	return nil
}

// withoutSuperseded leaves out the failures that a trigger with Replace has followed. That takes a read of each
// record, so it reads only the failures that ended before the job's last such trigger.
func withoutSuperseded(r *store.Reader, job string, ends []failureEnd) (kept []failureEnd, _ error) {
	st, err := r.Schedule(job)
	if err != nil || st.GetLastSuperseded() == 0 {
		return ends, err
	}
	for _, e := range ends {
		if e.at <= st.LastSuperseded {
			if x, err := r.Execution(job, e.exec); err != nil {
				return nil, err
			} else if x.GetSuperseded() {
				continue
			}
		}
		kept = append(kept, e)
	}
	return kept, nil
}
