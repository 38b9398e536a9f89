package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// Query selects executions.
type Query struct {
	Job        string // "": all jobs
	ID         string // of one execution; "": any
	AwaitedBy  string // the ID of a parent; "": any
	Kind       string // the name of a kind of work; "": any
	Group, Key string // "": any
	Node       string // that had the newest attempt; "": any
	ErrorGroup string // from PatternToSelect; "": any
	Error      string // a part of the error, in lower case; "": any
	Payload    string // a part of the payload, in any case; "": any
	Due        store.Period
	Ended      store.Period  // any period but store.Always leaves out unfinished executions
	Statuses   *Statuses     // nil: any
	Origin     *store.Origin // nil: any
	// Among, unless it is empty, has the IDs of the only executions that the query may select.
	Among []string
	// NeverRan selects only what store.NeverRan does. A range then matches Due if it reaches into that period.
	NeverRan bool
	// Labels reports whether executions belong to the list whose job has these labels. Nil: they all do.
	Labels func([]*store.Label) bool
	// MayRead says in which payloads the query may look for Payload. Nil: in all.
	MayRead bridge.PayloadFilter
	// After is the ID of the execution after which the list begins, AfterDue its due time. The list
	// begins with the newest one if After is empty.
	After    string
	AfterDue int64
	// Limit is how many executions the caller reads at most; 0 is any number. It saves reading more.
	Limit int
	// WithoutRecords says that the caller needs no Row.Record, which saves reading it where the index suffices.
	WithoutRecords bool
	// WithoutReasons leaves Row.Missing, GroupPaused and AwaitsRate empty. Looking them up costs more than reading the
	// record.
	WithoutReasons bool
	// Narrowing has further conditions. The index answers only Dismissed, so the others override WithoutRecords.
	Narrowing Narrowing
	// Passed, unless it is nil, counts and limits the entries of other jobs that the list of one job passes.
	Passed *PassedEntries
	// Caller is the fencing token of the attempt whose handler asks, 0 if there is none. That attempt is running, even if
	// the state still has it on standby.
	Caller uint64

	ofKind      kindJobs // the jobs of Kind; Executions looks them up
	reaches     int64    // with NeverRan, what Due.From was; Executions opens that bound
	forPayloads bool     // the list feeds a search in payloads, which needs no record of an execution without one
	obligations Obligations
}

// Statuses is a set of statuses.
type Statuses struct {
	Waiting, Retrying, Running bool // all three are stored as pending
	Final                      []store.Status
}

// AnyStatus returns the set of all statuses.
func AnyStatus() *Statuses {
	return &Statuses{Waiting: true, Retrying: true, Running: true, Final: []store.Status{
		store.Status_STATUS_SUCCEEDED, store.Status_STATUS_FAILED, store.Status_STATUS_CANCELED, store.Status_STATUS_TERMINATED,
		store.Status_STATUS_TIMED_OUT, store.Status_STATUS_LOST, store.Status_STATUS_SKIPPED, store.Status_STATUS_MISSED, store.Status_STATUS_DROPPED,
	}}
}

// IsRunning reports whether an execution runs at a time. That is not stored: an execution is assigned in
// advance, and counts as running from the time at which it may start, unless it is on standby.
func IsRunning(x *store.Execution, now time.Time) bool {
	return x.Wait == store.Wait_WAIT_ASSIGNED && x.Standby == 0 && x.ReadyAt <= now.UnixNano()
}

// IsRetrying reports whether an execution is unfinished after an attempt that failed or was lost.
func IsRetrying(x *store.Execution) bool {
	return x.Status == store.Status_STATUS_PENDING && x.Failures+x.Losses > 0
}

// PhaseOf returns the phase of an execution at a time, or "" if it has ended.
func PhaseOf(x *store.Execution, now time.Time) Phase {
	switch {
	case x.Status != store.Status_STATUS_PENDING:
		return ""
	case IsRunning(x, now):
		return PhaseRunning
	case x.ReadyAt <= now.UnixNano():
		return PhaseDue
	case x.Sleeping:
		return PhaseSleeping
	case IsRetrying(x) || store.AwaitsRetry(x):
		return PhaseRetrying
	}
	return PhaseBooked
}

// has reports whether the status that an execution has at a time is in the set.
func (s *Statuses) has(x *store.Execution, now time.Time) bool {
	switch {
	case s == nil:
		return true
	case IsRunning(x, now):
		return s.Running
	case IsRetrying(x):
		return s.Retrying
	case x.Status == store.Status_STATUS_PENDING:
		return s.Waiting
	}
	return slices.Contains(s.Final, x.Status)
}

// HasAll reports whether the set has each of some final statuses. The nil set has all.
func (s *Statuses) HasAll(final []store.Status) bool {
	return s == nil || !slices.ContainsFunc(final, func(one store.Status) bool { return !slices.Contains(s.Final, one) })
}

// hasUnfinished reports whether the set has a status that is not final.
func (s *Statuses) hasUnfinished() bool { return s.Waiting || s.Retrying || s.Running }

// onlyUnfinished reports whether the set has no final status.
func (s *Statuses) onlyUnfinished() bool { return s != nil && len(s.Final) == 0 }

// SelectsAll reports whether the query selects by nothing. After and Limit only say which part of the list is read.
func (q *Query) SelectsAll() bool {
	return q.Job == "" && q.Due == store.Always && q.Statuses == nil && !q.selectsByDetails()
}

// SelectsWholeJob reports whether the query selects all executions of one job that have its statuses.
func (q *Query) SelectsWholeJob() bool {
	return q.Job != "" && q.Due == store.Always && q.After == "" && q.Limit == 0 && !q.selectsByDetails()
}

// selectsByDetails reports whether the query selects by more than job, due time and status.
func (q *Query) selectsByDetails() bool {
	byName := q.ID != "" || len(q.Among) > 0 || q.AwaitedBy != "" || q.Group != "" || q.Key != "" || q.Node != ""
	return byName || q.Payload != "" || q.selectsByError() || q.Ended != store.Always || q.Origin != nil || q.NeverRan || q.selectsJobs()
}

// indexDecides reports whether the query index has all that the query selects by, unless a node has the execution.
func (q *Query) indexDecides() bool {
	return q.Narrowing == Narrowing{Dismissed: q.Narrowing.Dismissed} && !q.NeverRan && q.Origin == nil && q.Node == "" && !q.selectsByError()
}

// possibleStatuses returns q.Statuses without those that the other conditions rule out, so that the index passes them. None of
// these conditions selects a success, which has no error.
func (q *Query) possibleStatuses() *Statuses {
	n := q.Narrowing
	onlyExpired := n.Expired != nil && *n.Expired
	if !q.NeverRan && !q.selectsByError() && !n.Owed && !onlyExpired && !n.KeptSteps && !n.AwaitsRetry {
		return q.Statuses
	}
	possible := *cmp.Or(q.Statuses, AnyStatus())
	if q.NeverRan || onlyExpired || n.KeptSteps {
		possible = Statuses{Final: possible.Final}
	}
	possible.Final = slices.DeleteFunc(slices.Clone(possible.Final), func(status store.Status) bool {
		x := &store.Execution{Status: status}
		return status == store.Status_STATUS_SUCCEEDED || n.AwaitsRetry || (q.NeverRan && !store.NeverRan(x)) || (n.KeptSteps && !HasFailed(x))
	})
	return &possible
}

func (q *Query) selectsByError() bool { return q.ErrorGroup != "" || q.Error != "" }

func (q *Query) selectsNode(x *store.Execution) bool { return q.Node == "" || x.Node == q.Node }

func (q *Query) selectsError(x *store.Execution) bool {
	if q.Error != "" && !strings.Contains(strings.ToLower(x.Error), q.Error) {
		return false
	}
	return q.ErrorGroup == "" || hasPattern(x, q.ErrorGroup)
}

// selectsRecord reports whether the query selects an execution, apart from its job. It first applies q.Caller to x.
func (q *Query) selectsRecord(r *store.Reader, job, exec string, x *store.Execution, now time.Time) (bool, error) {
	if x.Standby > 0 && x.Token == q.Caller {
		x.Standby = 0
	}
	endMatches := q.Ended == store.Always || (x.Status != store.Status_STATUS_PENDING && q.Ended.Has(x.EndedAt))
	groupMatches := q.Group == "" || x.Group == q.Group
	originMatches := q.Origin == nil || x.Origin == *q.Origin
	restMatches := q.Due.Has(x.Due) && endMatches && groupMatches && originMatches && q.selectsNode(x) &&
		q.Statuses.has(x, now) && q.selectsNarrowed(x, now) && q.selectsError(x)
	if !restMatches {
		return false, nil
	}
	if selected, err := q.selectsLeftOut(r, job, exec, x); !selected {
		return false, err
	}
	if selected, err := q.selectsByRisk(r, job, exec, x, now); !selected || err != nil {
		return false, err
	}
	if keyMatches := q.Key == "" || x.Key == q.Key; keyMatches || x.Group == "" { // only grouped triggers are replaced
		return keyMatches, nil
	}
	former, err := r.FormerKey(job, exec, q.Key)
	return former != nil, err
}

// selectsLeftOut applies NeverRan, and the conditions of q.Narrowing that the record alone does not decide.
func (q *Query) selectsLeftOut(r *store.Reader, job, exec string, x *store.Execution) (bool, error) {
	n := q.Narrowing
	if q.NeverRan && (!store.NeverRan(x) || max(x.Due, x.RangeTo) < q.reaches) {
		return false, nil
	}
	switch {
	case n.Owed: // even if no redrive can run it, because only a dismissal ends its finding
		return q.obligations.NeedsRepair(r, job, exec, x)
	case n.Wanted && store.NeverRan(x):
		obligation, err := q.obligations.Of(r, job, exec, x)
		return obligation != store.Obligation_OBLIGATION_EXCUSED && store.WhyNoMakeUp(x) == "", err
	case n.Wanted:
		ended, err := q.obligations.HasEnded(r, job, exec, x)
		return !ended, err
	}
	return true, nil
}

// selectsByRisk applies the conditions of q.Narrowing that say what a redrive would do.
func (q *Query) selectsByRisk(r *store.Reader, job, exec string, x *store.Execution, now time.Time) (bool, error) {
	if wanted := q.Narrowing.Expired; wanted != nil {
		if expired, err := q.obligations.HasExpired(r, job, x, now.UnixNano()); err != nil || expired != *wanted {
			return false, err
		}
	}
	if q.Narrowing.KeptSteps {
		return HasKeptSteps(r, job, exec, x)
	}
	return true, nil
}

// selectsNarrowed reports whether an execution meets the conditions of q.Narrowing.
func (q *Query) selectsNarrowed(x *store.Execution, now time.Time) bool {
	n := q.Narrowing
	if n.Dismissed != nil && *n.Dismissed != x.Dismissed {
		return false
	}
	if n.Replaced != nil && *n.Replaced != IsReplaced(x) {
		return false
	}
	if n.Phase != "" && n.Phase != PhaseOf(x, now) {
		return false
	}
	if n.Phase == PhaseDue && x.ReadyAt > q.Due.To {
		return false
	}
	return !n.AwaitsRetry || store.AwaitsRetry(x)
}

// IsReplaced reports whether a later trigger with Replace has ended or superseded an execution.
func IsReplaced(x *store.Execution) bool {
	return x.Superseded || x.Reason == store.Reason_REASON_REPLACED
}

// PassedEntries counts the entries of other jobs that the list of one job passes in the query index. They are the part of
// its cost that Query.Limit does not bound. A PassedEntries serves one list at a time.
type PassedEntries struct {
	Max    int // the list ends early once it has passed more entries; 0 is no limit
	Passed int
}

// TooLong reports whether the list has ended early.
func (p *PassedEntries) TooLong() bool { return p.Max > 0 && p.Passed > p.Max }
