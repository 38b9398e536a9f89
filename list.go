package chronos

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// Get returns a job. Secrets are shown as SecretKept.
func (s *Scheduler) Get(ctx context.Context, id string) (Job, error) {
	if err := s.begin(ctx); err != nil {
		return Job{}, err
	}
	if err := checkID("id", id); err != nil {
		return Job{}, err
	}
	old, err := s.readJob(id)
	if err != nil {
		return Job{}, err
	}
	if old.Job == nil {
		return Job{}, noJob(id)
	}
	return s.jobWithState(id, old.Job, old.State), nil
}

// source gives the ledger package what it needs to list records page by page.
func (s *Scheduler) source() ledger.Source {
	return ledger.Source{CheckOpen: s.begin, View: s.view, Now: s.now}
}

// Jobs lists the jobs that the selector picks, sorted by ID.
func (s *Scheduler) Jobs(ctx context.Context, sel Selector) iter.Seq2[Job, error] {
	return s.JobsAfter(ctx, sel, "")
}

// JobsAfter is [Scheduler.Jobs] for paging: it begins after the given ID, which need not exist.
func (s *Scheduler) JobsAfter(ctx context.Context, sel Selector, id string) iter.Seq2[Job, error] {
	return s.jobs(ctx, sel.matches, id)
}

// JobsMatching lists the jobs that match a label selector (see [ParseLabels]), sorted by ID. It begins after the ID
// after, or with the first job if that is empty.
func (s *Scheduler) JobsMatching(ctx context.Context, q LabelQuery, after string) iter.Seq2[Job, error] {
	return s.jobs(ctx, q.Matches, after)
}

// jobs lists the jobs whose labels match, after an ID.
func (s *Scheduler) jobs(ctx context.Context, matches func(labels map[string]string) bool, id string) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		from, err := firstIDAfter(id)
		if err != nil {
			yield(Job{}, err)
			return
		}
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Job, more bool, err error) {
			read := 0
			size := 0
			r.InOrder()
			err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
				if read == ledger.PageSize || size >= ledger.PageBytes {
					more = true
					return false, nil
				}
				read++
				from = id + "\x00"
				job, ok, err := s.readIfMatches(r, id, decode, matches)
				if ok {
					items = append(items, job)
					size += len(job.Payload)
				}
				return true, err
			})
			return items, more, err
		})(yield)
	}
}

// firstIDAfter returns where a list of jobs begins that continues after an ID, which may be empty.
func firstIDAfter(id string) (string, error) {
	if id == "" {
		return "", nil
	}
	return id + "\x00", checkPosition("id", id)
}

// readIfMatches reads a job and reports whether it exists and its labels match.
func (s *Scheduler) readIfMatches(r *store.Reader, id string, decode func() (*store.Job, error), matches func(labels map[string]string) bool) (Job, bool, error) {
	rec, err := decode()
	if err != nil || rec.Deleted || !matches(labelsFrom(rec.Definition.Labels)) {
		return Job{}, false, err
	}
	st, err := r.Schedule(id)
	if err != nil {
		return Job{}, false, err
	}
	return s.jobWithState(id, rec, st), true, nil
}

// Versions lists all versions of a job, oldest first, including deletions. It also works for a
// deleted job. Secrets are shown as SecretKept.
func (s *Scheduler) Versions(ctx context.Context, id string) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		if err := checkID("id", id); err != nil {
			yield(Version{}, err)
			return
		}
		from := uint64(0)
		found := false
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Version, more bool, err error) {
			size := 0
			err = r.Versions(id, from, func(n uint64, v *store.Version) (bool, error) {
				if len(items) == ledger.PageSize || size >= ledger.PageBytes {
					more = true
					return false, nil
				}
				from = n + 1
				found = true
				size += v.SizeVT()
				items = append(items, s.versionFrom(id, n, v))
				return true, nil
			})
			if err == nil && !found {
				err = fmt.Errorf("%w: job %q never existed, or is forgotten", ErrNotFound, id)
			}
			return items, more, err
		})(yield)
	}
}

func (s *Scheduler) versionFrom(id string, n uint64, v *store.Version) Version {
	job := s.jobFrom(id, v.Definition)
	job.Version = n
	return Version{
		Number: n, At: timeFrom(v.At), Actor: v.Actor, Note: v.Note,
		Deleted: v.Deleted, RolledBackTo: v.RolledBackTo, Job: job,
	}
}

// Execution returns the execution with this ID, or [ErrNotFound].
func (s *Scheduler) Execution(ctx context.Context, id string) (Execution, error) {
	if err := s.begin(ctx); err != nil {
		return Execution{}, err
	}
	job, exec, err := splitExecution(id)
	if err != nil {
		return Execution{}, err
	}
	return s.readExecution(job, exec)
}

// readExecution reads one record of the ledger by its key.
//
// It converts the row only after the read, because an Execution is large. With some in the frames below the read, the stack of each
// caller of Trigger would double in each call, and the garbage collector would halve it again while the caller waits.
func (s *Scheduler) readExecution(job, exec string) (Execution, error) {
	var row ledger.Row
	err := s.view(func(r *store.Reader) (err error) {
		row, err = s.rowIn(r, job, exec)
		return err
	})
	if err == nil && row.Record == nil {
		err = noExecution(store.JoinID(job, exec))
	}
	if err != nil {
		return Execution{}, err
	}
	return executionOfRow(row), nil
}

// executionIn reads an execution. It returns the zero Execution if there is none.
func (s *Scheduler) executionIn(r *store.Reader, job, exec string) (Execution, error) {
	row, err := s.rowIn(r, job, exec)
	if err != nil || row.Record == nil {
		return Execution{}, err
	}
	return executionOfRow(row), nil
}

// rowIn reads an execution, with the reason why it waits. The row has no Record if there is none.
func (s *Scheduler) rowIn(r *store.Reader, job, exec string) (ledger.Row, error) {
	x, err := r.Execution(job, exec)
	if x == nil {
		return ledger.Row{}, err
	}
	if x.Standby > 0 && s.dispatcher.Started(store.JoinID(job, exec), x.Token) { // the state learns that one commit later
		x.Standby = 0
	}
	return ledger.NewRow(&ledger.MissingFinder{Reader: r, Sessions: s.agent.Offers()}, job, exec, x, s.now())
}

func executionOfRow(row ledger.Row) Execution {
	x := executionFrom(row.Job, row.Exec, row.Record, row.ReadAt)
	x.Missing = row.Missing
	if row.Call != nil {
		x.Waiting = waitingBatch
	}
	if row.AwaitsRate {
		x.Waiting = WaitingGroupRate
	}
	if row.GroupPaused || (row.Call != nil && row.Call.Paused) {
		x.Waiting = WaitingPaused
	}
	return x
}

// Query selects the records of the history (executions, and due times at which nothing ran) that match all of its
// fields. The zero Query selects all.
//
// An index finds the records, so a list costs little more than what it returns. After an upgrade or a
// restore, a query without Job may read every job until that index is built.
type Query struct {
	// Job selects the records of one job. Default: those of all jobs.
	Job string
	// ID selects the one record with this Execution.ID, such as one item of a TriggerAll. An empty ID selects all, so set
	// no other field with it: a call that changes executions then refuses the query. With Placement.EveryNode, a delayed item
	// gets new IDs when its time comes.
	ID string
	// AwaitedBy selects the children of the execution with this ID ([TypedJob.AwaitAll]), for as long as the history has that
	// parent. It leaves out the children from before a RedriveOptions.StartOver.
	AwaitedBy string
	// Kind selects the records of the jobs with this Kind.Name. As with Labels, the kind that a job has now decides.
	Kind string
	// Labels selects the records of jobs with these labels (ParseLabels). The labels that a job has
	// now decide, also for older records. Those of a deleted job are the last that it had. Default:
	// all.
	Labels LabelQuery
	// Status selects records with one of these statuses. Default: all.
	Status []Status
	// Stage selects the records in this stage. Default: all.
	Stage Stage
	// ErrorGroup selects the records with this ErrorGroup.Pattern, or with the pattern of this error. It has no
	// index, so name a Stage, too.
	ErrorGroup string
	// Error selects the records whose Execution.Error contains this text, ignoring case. It has no index either.
	Error string
	// Payload selects the executions whose payload, as Scheduler.Payload returns it, contains this text, ignoring case. In
	// JSON, an escape matches its character, so "AT&T" is found. An item that has succeeded has no payload: find it by Group
	// or Key. There is no index, so name a Job or a Stage if the history is long. Chronos never logs or stores the
	// text.
	Payload string
	// Origin selects records with this origin. Default: all.
	Origin Origin
	// NeverRan selects the due times, and the runs after other jobs (Job.Follow), that were skipped, missed or dropped.
	// It selects no items. RedriveAll runs such due times only with it.
	NeverRan bool
	// From and To limit the due time; both are inclusive. A record for a range of due times counts with its first one.
	// With NeverRan, it counts if it reaches into the period, and RedriveAll runs only its due times there.
	From, To time.Time
	// EndedFrom and EndedTo limit Execution.EndedAt; both are inclusive. With either, unfinished executions
	// are left out. Use them to ask what has failed recently: an item is due when it is enqueued, which may be
	// days before it runs.
	EndedFrom, EndedTo time.Time
	// Group and Key select the items with this TriggerRequest.Group or TriggerRequest.Key. Key also finds an item
	// whose key TriggerRequest.Replace has changed.
	Group, Key string
	// Phase selects the unfinished executions in this phase. With PhaseDue, To also leaves out those whose time has come
	// later, so that a reminder does not join a backlog between a count and a CancelAll. Default: all records.
	Phase Phase

	// The conditions from here to KeptSteps refine the others, and only Dismissed has an index. A call that changes
	// executions refuses a query that has nothing else. For a *bool, new(true) selects the records that meet the
	// condition, new(false) the others, and nil both.

	// Dismissed selects by whether somebody has dismissed an execution (DismissAll). RedriveAll and DismissAll take nil as
	// false.
	Dismissed *bool
	// Replaced selects by whether a later item with TriggerRequest.Replace has taken an execution's place.
	Replaced *bool
	// Expired selects by whether a redrive would run an execution too late: it has ended without success, and is past its
	// job's Expires. A backfill, and a due time of a job that must run each one, never count as expired. RedriveAll takes
	// nil as false.
	Expired *bool
	// AwaitsRetry selects the executions that wait for the time of a further attempt, which are those that RetryNow changes.
	AwaitsRetry bool
	// Owed selects what the findings count: work that has failed or never ran, and that no later run has made up for.
	// That includes a failure that keeps its group paused, but nothing that a restore has ended.
	Owed bool
	// Wanted leaves out the work that nobody wants any more: due times that were left out on purpose or that a backfill has
	// covered, and the runs of a schedule that was removed or has ended before them. It also leaves out what no
	// redrive can run, such as the end of a cycle of followers. RedriveAll always adds it. With Owed, it has no effect.
	Wanted bool
	// KeptSteps selects the executions that have failed again after a redrive that has kept the errors of their failed
	// steps. Only a redrive with RedriveOptions.FailedSteps repeats those steps.
	KeptSteps bool

	// After is the ID of the last record that the caller has seen, for paging.
	After string
	// Limit is how many records the list has at most. Default: no limit.
	Limit int
}

// Phase says what an unfinished execution is doing. Each is in exactly one phase.
type Phase string

// The phases.
const (
	PhaseDue      Phase = "due"      // its time has come, and it waits for something else: Kind.Backlog counts it
	PhaseBooked   Phase = "booked"   // it waits for the time of its first attempt
	PhaseSleeping Phase = "sleeping" // it waits for the end of a Sleep, for a signal, or for its children
	PhaseRetrying Phase = "retrying" // it waits for the time of a further attempt
	PhaseRunning  Phase = "running"  // a node runs it
)

func (p Phase) status() Status {
	if p == PhaseRunning {
		return StatusRunning
	}
	return StatusPending
}

// Executions lists the executions that a query selects, newest due time first.
func (s *Scheduler) Executions(ctx context.Context, q Query) iter.Seq2[Execution, error] {
	return func(yield func(Execution, error) bool) {
		selected, err := q.ledger()
		if err != nil {
			yield(Execution{}, err)
			return
		}
		scope := bridge.ScopeOf(ctx)
		selected.MayRead, selected.Node = scope.Payloads, scope.Node
		selected.Among = scope.Among
		selected.Caller = s.callingToken(ctx)
		n := 0
		for row, err := range ledger.Executions(ctx, s.source(), selected) {
			if err != nil {
				yield(Execution{}, err)
				return
			}
			if !yield(executionOfRow(row), nil) {
				return
			}
			n++
			if q.Limit > 0 && n == q.Limit {
				return
			}
		}
	}
}

// callingToken returns the fencing token of the attempt that makes a call, 0 outside a handler.
func (s *Scheduler) callingToken(ctx context.Context) uint64 {
	if c := s.callingHandler(ctx); c != nil {
		return c.attempt.Token
	}
	return 0
}

// ledger checks a query, and converts it for the ledger.
func (q Query) ledger() (out ledger.Query, err error) {
	out = ledger.Query{Job: q.Job, ID: q.ID, AwaitedBy: q.AwaitedBy, Kind: q.Kind, Group: q.Group, Key: q.Key, Payload: q.Payload, NeverRan: q.NeverRan, After: q.After, Limit: q.Limit}
	if q.Job != "" {
		if err := checkID("Query.Job", q.Job); err != nil {
			return out, err
		}
	}
	if _, _, err := splitExecution(q.ID); err != nil && q.ID != "" {
		return out, invalid("Query.ID", "%q is not an execution ID", q.ID)
	}
	if _, _, err := splitExecution(q.AwaitedBy); err != nil && q.AwaitedBy != "" {
		return out, invalid("Query.AwaitedBy", "%q is not an execution ID", q.AwaitedBy)
	}
	if err := cmp.Or(checkText("Query.Kind", q.Kind, maxKey), checkText("Query.Group", q.Group, maxKey), checkText("Query.Key", q.Key, maxKey)); err != nil {
		return out, err
	}
	if q.Origin != "" {
		origin, ok := storedValue(originNames, q.Origin)
		if !ok {
			return out, invalid("Query.Origin", "%q is not an origin", q.Origin)
		}
		out.Origin = &origin
	}
	if _, known := stageStatuses[q.Stage]; !known && q.Stage != "" {
		return out, invalid("Query.Stage", "%q is not a stage", q.Stage)
	}
	if !slices.Contains([]Phase{"", PhaseDue, PhaseBooked, PhaseSleeping, PhaseRetrying, PhaseRunning}, q.Phase) {
		return out, invalid("Query.Phase", "is %q; use due, booked, sleeping, retrying or running", q.Phase)
	}
	out.Narrowing = ledger.Narrowing{
		Phase: ledger.Phase(q.Phase), Dismissed: q.Dismissed, Replaced: q.Replaced, Expired: q.Expired,
		AwaitsRetry: q.AwaitsRetry, Owed: q.Owed, Wanted: q.Wanted, KeptSteps: q.KeptSteps,
	}
	out.ErrorGroup = ledger.PatternToSelect(q.ErrorGroup)
	if out.ErrorGroup == "" && q.ErrorGroup != "" {
		return out, invalid("Query.ErrorGroup", "has only spaces")
	}
	out.Error = strings.ToLower(q.Error)
	if q.Error != "" && strings.TrimSpace(q.Error) == "" {
		return out, invalid("Query.Error", "has only spaces")
	}
	if q.Payload != "" && strings.TrimSpace(q.Payload) == "" {
		return out, invalid("Query.Payload", "has only spaces")
	}
	if q.Limit < 0 {
		return out, invalid("Query.Limit", "is negative")
	}
	if q.After != "" {
		job, exec, err := splitExecution(q.After)
		if err != nil || (q.Job != "" && job != q.Job) {
			return out, invalid("Query.After", "%q is not an execution ID of this list", q.After)
		}
		due, ok := store.KeyDue(exec)
		if !ok && q.Job == "" { // only a list of all jobs needs the due time to continue
			return out, invalid("Query.After", "%q is not an execution ID", q.After)
		}
		out.AfterDue = due
	}
	out.Due = period(q.From, q.To)
	out.Ended = period(q.EndedFrom, q.EndedTo)
	out.Statuses = q.statuses()
	if !q.Labels.isZero() {
		out.Labels = func(l []*store.Label) bool { return q.Labels.Matches(labelsFrom(l)) }
	}
	return out, nil
}

// period converts a range of times, in which a zero time leaves that side open. Records can only store the years
// 1970 to 2261. So an earlier time becomes a value below all that are stored, and a later time one above them.
func period(from, to time.Time) store.Period {
	const earlier, later = math.MinInt64 + 1, math.MaxInt64 - 1
	out := store.Always
	if !from.IsZero() {
		out.From = clampedUnixNano(from, earlier, later)
	}
	if !to.IsZero() {
		out.To = clampedUnixNano(to, earlier, later)
	}
	return out
}

// Version is one definition that a job had, or its deletion.
type Version struct {
	Number       uint64
	At           time.Time
	Actor, Note  string
	Deleted      bool   // this version is the job's deletion
	RolledBackTo uint64 // the version whose definition a Rollback restored
	Job          Job
}

// clampedUnixNano returns t in Unix nanoseconds if it is in the years 1970 to 2261, which records can store.
// Otherwise it returns ifEarlier, as for the zero time, or ifLater.
func clampedUnixNano(t time.Time, ifEarlier, ifLater int64) int64 {
	switch {
	case t.Year() < 1970:
		return ifEarlier
	case t.Year() > 2261:
		return ifLater
	}
	return t.UnixNano()
}

// readJob reads the current definition and schedule state of a job.
func (s *Scheduler) readJob(job string) (out planner.StoredJob, err error) {
	err = s.view(func(r *store.Reader) (err error) {
		out, err = planner.ReadStoredJob(r, job)
		return err
	})
	return out, err
}

// view calls fn with the current state, and translates errors to those of this package.
func (s *Scheduler) view(fn func(*store.Reader) error) error { return s.commits.View(fn) }

// viewStore calls fn with the current state, and returns the store's errors as they are.
func (s *Scheduler) viewStore(fn func(*store.Reader) error) error { return s.node.Store().View(fn) }

// CountExecutions returns how many records Executions lists for a query. It stops at Query.Limit, so a result that
// equals the limit means "at least so many". It counts entries of an index, which costs
// far less than the list.
func (s *Scheduler) CountExecutions(ctx context.Context, q Query) (int, error) {
	n, _, err := moduleCalls{s}.CountExecutions(ctx, q, 0)
	return n, err
}

// CountExecutions is Scheduler.CountExecutions with a bound on its time. Unless mayPass is 0, the count for one job is
// cut once it has passed more index entries of other jobs.
func (m moduleCalls) CountExecutions(ctx context.Context, q Query, mayPass int) (n int, isCut bool, err error) {
	selected, err := q.ledger()
	if err != nil {
		return 0, false, err
	}
	selected.Passed = &ledger.PassedEntries{Max: mayPass}
	selected.WithoutRecords = true
	selected.Among = bridge.ScopeOf(ctx).Among
	if err := m.s.countRows(ctx, selected, func(ledger.Row) { n++ }); err != nil {
		return 0, false, err
	}
	return n, selected.Passed.TooLong(), nil
}

// CountPhases counts the unfinished executions of a query by their phases. It reads the record of each.
func (m moduleCalls) CountPhases(ctx context.Context, q Query) (ledger.PhaseCounts, error) {
	selected, err := q.ledger()
	if err != nil {
		return nil, err
	}
	selected.Statuses = cmp.Or(selected.Statuses, ledger.AnyStatus())
	selected.Statuses.Final = nil
	phases := ledger.PhaseCounts{}
	err = m.s.countRows(ctx, selected, func(row ledger.Row) { phases[ledger.PhaseOf(row.Record, row.ReadAt)]++ })
	return phases, err
}

// countRows calls count for each execution of a query, up to its limit.
func (s *Scheduler) countRows(ctx context.Context, q ledger.Query, count func(ledger.Row)) error {
	q.WithoutReasons = true
	n := 0
	for row, err := range s.rowsInScope(ctx, bridge.ScopeOf(ctx), q) {
		if err != nil {
			return err
		}
		count(row)
		if n++; n == q.Limit {
			break
		}
	}
	return nil
}

// PrunedUpTo returns the time after which the list of a query is complete. Retention may have removed
// executions that ended up to that time. All that ended later are there, unless somebody has erased them. The
// time is zero if retention has removed none.
//
// Without Query.Job, the result is the latest such time of any job. A query by key, by group or for failures
// often reaches further back, because retention keeps these executions longer.
func (s *Scheduler) PrunedUpTo(ctx context.Context, q Query) (time.Time, error) {
	if err := s.begin(ctx); err != nil {
		return time.Time{}, err
	}
	selected, err := q.ledger()
	if err != nil {
		return time.Time{}, err
	}
	var pruned *store.Pruned
	err = s.view(func(r *store.Reader) (err error) {
		pruned, err = prunedOf(r, q.Job)
		return err
	})
	if err != nil || pruned == nil {
		return time.Time{}, err
	}
	return timeFrom(prunedUpTo(pruned, selected)), nil
}

// prunedOf reads what retention has removed of a job. If job is empty or unknown, it answers for all jobs,
// because retention may have removed a whole job.
func prunedOf(r *store.Reader, job string) (*store.Pruned, error) {
	if job != "" {
		if st, err := r.Schedule(job); err != nil || st != nil {
			return st.GetPruned(), err
		}
	}
	return r.Pruned()
}

// prunedUpTo returns the latest end of a removed execution that the query could select, 0 if there is none. p
// has such a time for each category of executions, and each category that covers the whole query gives a bound.
func prunedUpTo(p *store.Pruned, q ledger.Query) int64 {
	upTo := p.Any
	limit := func(applies bool, to int64) {
		if applies {
			upTo = min(upTo, to)
		}
	}
	limit(q.Origin != nil && *q.Origin == store.Origin_ORIGIN_TRIGGER, p.Triggers)
	limit(q.Key != "", p.WithKey)
	limit(q.Group != "", p.WithGroup)
	if q.Statuses != nil {
		final := q.Statuses.Final
		limit(len(final) == 0, 0)
		limit(!slices.Contains(final, store.Status_STATUS_SUCCEEDED), p.Unsuccessful)
		limit(!slices.ContainsFunc(final, func(s store.Status) bool { return !slices.Contains(failedStatuses, s) }), p.Failed)
	}
	limit(max(q.Due.From, q.Ended.From) > upTo, 0)
	return upTo
}

// JobCondition is a state by which [Scheduler.JobsWith] finds jobs. A job can have several.
type JobCondition string

// The conditions.
const (
	JobFailing JobCondition = "failing" // it has UnrepairedFailures, or JobState.Failures is not 0
	JobOverdue JobCondition = "overdue" // JobState.Overdue
	JobActive  JobCondition = "active"  // JobState.Unfinished or JobState.Buffered is not 0
	JobPaused  JobCondition = "paused"  // JobState.Paused

	JobDeclared JobCondition = "declared" // Declare has given it an owner (OwnerLabel)
)

// indexedConditions are those that the query index has. Whether a job is overdue depends on the clock.
var indexedConditions = map[JobCondition]store.JobCondition{JobFailing: store.JobFailing, JobActive: store.JobActive, JobPaused: store.JobPaused, JobDeclared: store.JobDeclared}

// holds reports whether a job in some state has the condition.
func (c JobCondition) holds(st *JobState, unrepaired JobFailures) bool {
	switch c {
	case JobFailing:
		return st.Failures+unrepaired.Count > 0
	case JobOverdue:
		return st.Overdue
	case JobActive:
		return st.Unfinished+st.Buffered > 0
	case JobPaused:
		return st.Paused
	case bridge.JobHasPausedGroups:
		return st.PausedGroups > 0
	}
	return false
}

// JobsWith lists the jobs that have a condition, sorted by ID. It begins after the ID after, or with the first
// job if that is empty. It reads no other jobs.
func (s *Scheduler) JobsWith(ctx context.Context, c JobCondition, after string) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		from, err := firstIDAfter(after)
		if _, indexed := indexedConditions[c]; !indexed && c != JobOverdue && c != bridge.JobHasPausedGroups {
			err = invalid("condition", "%q is not a JobCondition", c)
		}
		var unrepaired map[string]JobFailures
		if err == nil && c == JobFailing {
			unrepaired, err = s.sharedUnrepaired(ctx, "", bridge.ScopeOf(ctx).Bounds)
		}
		if err != nil {
			yield(Job{}, err)
			return
		}
		candidates := s.candidatesFor(c).with(slices.Sorted(maps.Keys(unrepaired)))
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (jobs []Job, more bool, err error) {
			ids, err := candidates(r, from)
			if err != nil || len(ids) == 0 {
				return nil, false, err
			}
			jobs, from, err = s.readJobsWith(r, c, ids, unrepaired)
			return jobs, from != "", err
		})(yield)
	}
}

// jobIDs reads a page of sorted IDs of jobs, from an ID on.
type jobIDs func(r *store.Reader, from string) ([]string, error)

// pageOfIDs returns a page of sorted IDs, from an ID on.
func pageOfIDs(sorted []string, from string) []string {
	first, _ := slices.BinarySearch(sorted, from)
	return sorted[first:min(first+ledger.PageSize, len(sorted))]
}

// with adds further sorted IDs.
func (read jobIDs) with(sorted []string) jobIDs {
	return func(r *store.Reader, from string) ([]string, error) {
		ids, err := read(r, from)
		ids = slices.Concat(ids, pageOfIDs(sorted, from))
		slices.Sort(ids)
		return pageOfIDs(slices.Compact(ids), from), err
	}
}

// candidatesFor returns the jobs whose state may give them a condition. Until this node knows better, these are all
// jobs.
func (s *Scheduler) candidatesFor(c JobCondition) jobIDs {
	if c == JobOverdue {
		if overdue, unsure, known := s.overdueJobs.Suspects(); known {
			all := slices.Concat(overdue, unsure)
			slices.Sort(all)
			return func(_ *store.Reader, from string) ([]string, error) { return pageOfIDs(all, from), nil }
		}
	}
	if c == bridge.JobHasPausedGroups {
		return jobsWithGroupPauses
	}
	if stored, indexed := indexedConditions[c]; indexed {
		return func(r *store.Reader, from string) ([]string, error) { return indexedJobs(r, stored, from) }
	}
	return allJobs
}

// jobsWithGroupPauses reads a page of the IDs of jobs that have a paused group.
func jobsWithGroupPauses(r *store.Reader, from string) (ids []string, _ error) {
	for len(ids) < ledger.PageSize {
		id, err := r.NextJobWithGroupPause(from)
		if err != nil || id == "" {
			return ids, err
		}
		ids = append(ids, id)
		from = id + "\x00"
	}
	return ids, nil
}

// indexedJobs reads a page of the IDs of jobs that may have a condition: all, until the query index is complete.
func indexedJobs(r *store.Reader, c store.JobCondition, from string) (ids []string, err error) {
	index, err := r.QueryIndex()
	if err != nil {
		return nil, err
	}
	if !index.GetComplete() {
		return allJobs(r, from)
	}
	err = r.JobsWith(c, from, func(id string) (bool, error) {
		ids = append(ids, id)
		return len(ids) < ledger.PageSize, nil
	})
	return ids, err
}

// allJobs reads a page of the IDs of all jobs.
func allJobs(r *store.Reader, from string) (ids []string, err error) {
	err = r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) {
		ids = append(ids, id)
		return len(ids) < ledger.PageSize, nil
	})
	return ids, err
}

// readJobsWith reads jobs by their IDs, and returns the jobs that have a condition.
func (s *Scheduler) readJobsWith(r *store.Reader, c JobCondition, ids []string, unrepaired map[string]JobFailures) (jobs []Job, next string, err error) {
	return s.readJobs(r, ids, func(id string, rec *store.Job, st *store.Schedule) bool {
		state := stateFrom(rec, st, s.now())
		return c.holds(&state, unrepaired[id]) || (c == JobDeclared && ownerOf(rec.Definition) != "")
	})
}

// readJobs reads the jobs of a page of IDs, or fewer if they are large. It leaves out deleted jobs, and jobs that
// wanted refuses. next is where the next page begins, "" after the last.
func (s *Scheduler) readJobs(r *store.Reader, ids []string, wanted func(id string, rec *store.Job, st *store.Schedule) bool) (jobs []Job, next string, err error) {
	r.InOrder()
	size := 0
	for _, id := range ids {
		if size >= ledger.PageBytes {
			return jobs, id, nil
		}
		rec, err := r.Job(id)
		if err != nil {
			return nil, "", err
		}
		if rec == nil || rec.Deleted {
			continue
		}
		st, err := r.Schedule(id)
		if err != nil {
			return nil, "", err
		}
		if wanted(id, rec, st) {
			jobs = append(jobs, s.jobWithState(id, rec, st))
			size += len(rec.Definition.Payload)
		}
	}
	if len(ids) == ledger.PageSize {
		next = ids[len(ids)-1] + "\x00"
	}
	return jobs, next, nil
}

// JobCounts has the number of all jobs, and of those with each JobCondition. Active may count a deleted job until
// its executions have ended.
type JobCounts struct {
	Total                            int
	Failing, Overdue, Active, Paused int
}

// CountJobs counts the jobs. Its cost depends only on the number of failures.
func (s *Scheduler) CountJobs(ctx context.Context) (out JobCounts, err error) {
	unrepaired, err := s.sharedUnrepaired(ctx, "", bridge.ScopeOf(ctx).Bounds)
	if err != nil {
		return out, err
	}
	overdue, unsure, counted := s.overdueJobs.Suspects()
	err = s.view(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		counted = counted && index.GetComplete()
		if !counted {
			return err
		}
		out = JobCounts{
			Total: int(index.Jobs), Failing: len(unrepaired), Overdue: len(overdue), Active: int(index.Active), Paused: int(index.Paused),
		}
		for id := range slices.Chunk(unsure, 1) { // a longer page can end early
			alsoOverdue, _, err := s.readJobsWith(r, JobOverdue, id, nil)
			if err != nil {
				return err
			}
			out.Overdue += len(alsoOverdue)
		}
		return r.JobsWith(store.JobFailing, "", func(id string) (bool, error) {
			if unrepaired[id].Count == 0 {
				out.Failing++
			}
			return true, nil
		})
	})
	if err != nil || counted {
		return out, err
	}
	return s.countEachJob(ctx, unrepaired)
}

// countEachJob counts the jobs by reading all of them, while the query index is incomplete.
func (s *Scheduler) countEachJob(ctx context.Context, unrepaired map[string]JobFailures) (out JobCounts, err error) {
	counts := map[JobCondition]*int{JobFailing: &out.Failing, JobOverdue: &out.Overdue, JobActive: &out.Active, JobPaused: &out.Paused}
	for job, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return JobCounts{}, err
		}
		out.Total++
		for c, n := range counts {
			if c.holds(&job.State, unrepaired[job.ID]) {
				*n++
			}
		}
	}
	return out, nil
}
