package chronos

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// JobChange is a change of a job by a call, or by a policy of the job.
type JobChange struct {
	ID   string // for paging (ChangeQuery.After)
	At   time.Time
	Job  string    // empty for EventRestored and EventErased
	Kind EventKind // EventJobPut, EventJobDeleted, EventJobPaused, EventJobResumed, EventRestored or EventErased
	// Erased is how many executions an erasure has removed.
	Erased int
	// Version is the job's version after the change. Versions has its definition.
	Version uint64
	// Actor is who made the change (WithActor), and Note says why. Actor is empty if the caller named nobody, and
	// "chronos" for a policy of the job.
	Actor, Note string
}

// ChangeQuery selects changes of jobs. The zero ChangeQuery selects all.
type ChangeQuery struct {
	Job   string // only of this job; it may be deleted
	After string // the ID of the last change that the caller has seen, for paging
	Limit int    // how many changes the list has at most. Default: no limit
}

var changeKinds = map[store.Changed]EventKind{
	store.Changed_CHANGED_PUT: EventJobPut, store.Changed_CHANGED_DELETED: EventJobDeleted,
	store.Changed_CHANGED_PAUSED: EventJobPaused, store.Changed_CHANGED_RESUMED: EventJobResumed,
}

// Changes lists who created, edited, deleted, paused and resumed jobs, newest first. Changes are kept for
// Job.Retention.Age, also after the job was deleted.
//
// Without ChangeQuery.Job, the list also has the newest 20 restores (EventRestored), and the erasures (EventErased).
func (s *Scheduler) Changes(ctx context.Context, q ChangeQuery) iter.Seq2[JobChange, error] {
	return func(yield func(JobChange, error) bool) {
		before, err := q.start()
		if err != nil {
			yield(JobChange{}, err)
			return
		}
		left := q.Limit // without a limit it goes below 0, and never ends the list
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []JobChange, more bool, err error) {
			err = eachChange(r, q.Job, before, func(id store.ChangeID, c JobChange) bool {
				more = len(items) == ledger.PageSize
				if more {
					return false
				}
				before = &id
				c.ID = store.JoinID(cmp.Or(c.Job, string(c.Kind)), id.String())
				items = append(items, c)
				left--
				return left != 0
			})
			return items, more, err
		})(yield)
	}
}

// start checks a query. It returns the change that its list begins after, nil if it begins with the
// newest.
func (q ChangeQuery) start() (*store.ChangeID, error) {
	if q.Job != "" {
		if err := checkID("ChangeQuery.Job", q.Job); err != nil {
			return nil, err
		}
	}
	if q.Limit < 0 {
		return nil, invalid("ChangeQuery.Limit", "is negative")
	}
	if q.After == "" {
		return nil, nil
	}
	job, text, _ := store.SplitID(q.After)
	after, ok := store.ParseChangeID(text)
	if !ok || (q.Job != "" && job != q.Job) {
		return nil, invalid("ChangeQuery.After", "%q is not the ID of a change in this list", q.After)
	}
	return &after, nil
}

// eachChange calls fn with the changes before an ID, newest first, for at most one page. If job is "", it
// merges restores and erasures into the changes of all jobs.
func eachChange(r *store.Reader, job string, before *store.ChangeID, fn func(store.ChangeID, JobChange) bool) (err error) {
	var others []numberedChange
	if job == "" {
		if others, err = changesWithoutJob(r, before); err != nil {
			return err
		}
	}
	more := true
	passOthersAbove := func(id store.ChangeID) bool {
		for ; more && len(others) > 0 && others[0].id >= id; others = others[1:] {
			more = fn(others[0].id, others[0].JobChange)
		}
		return more
	}
	err = r.ChangesReverse(job, before, func(job string, id store.ChangeID, c *store.JobChange) (bool, error) {
		more = passOthersAbove(id) && fn(id, JobChange{At: timeFrom(c.At), Job: job, Kind: changeKinds[c.Changed], Version: c.Version, Actor: c.Actor, Note: c.Note})
		return more, nil
	})
	if err == nil {
		passOthersAbove(0)
	}
	return err
}

type numberedChange struct {
	id store.ChangeID
	JobChange
}

// changesWithoutJob lists the restores and erasures before a change, newest first. It reads just enough
// erasures to fill a page. They are numbered in the same sequence as the changes of jobs.
func changesWithoutJob(r *store.Reader, before *store.ChangeID) (list []numberedChange, _ error) {
	end := ^store.ChangeID(0)
	if before != nil {
		end = *before
	}
	err := r.ErasuresReverse(end, func(id store.ChangeID, e *store.Erasure) bool {
		if id < end {
			list = append(list, numberedChange{id, changeFromErasure(e)})
		}
		return len(list) <= ledger.PageSize
	})
	if err != nil {
		return nil, err
	}
	restores, err := r.Restores()
	for _, one := range restores {
		if id := store.ChangeID(one.Sequence); id < end {
			list = append(list, numberedChange{id, changeFromRestore(one)})
		}
	}
	slices.SortFunc(list, func(a, b numberedChange) int { return cmp.Compare(b.id, a.id) })
	return list, err
}

// ChangeKind says what a NotableChange is about.
type ChangeKind string

// The kinds of notable changes. Later releases may add some.
const (
	ChangeDeployed         ChangeKind = "deployed"             // nodes have started another Options.Release
	ChangeDeclared         ChangeKind = "declared"             // Declare, Func or Define have added, edited or removed jobs
	ChangeJobsEdited       ChangeKind = "jobs.edited"          // also by Rollback
	ChangeJobsDeleted      ChangeKind = "jobs.deleted"         // by a named actor, except for unedited jobs that this actor has created
	ChangeJobsPaused       ChangeKind = "jobs.paused"          // also by their own policies
	ChangeJobsResumed      ChangeKind = "jobs.resumed"         // also by "chronos", at the end of a timed pause
	ChangeJobsTriggered    ChangeKind = "jobs.triggered"       // in the dashboard or the command
	ChangeJobsSkipped      ChangeKind = "jobs.skipped"         // by SkipRun
	ChangeJobsUnskipped    ChangeKind = "jobs.unskipped"       // a SkipRun was taken back
	ChangeGroupPaused      ChangeKind = "group.paused"         // by PauseGroup
	ChangeGroupResumed     ChangeKind = "group.resumed"        // by ResumeGroup
	ChangeGroupScheduled   ChangeKind = "group.scheduled"      // by Schedule or ScheduleAll with an actor, or by an edit in the dashboard or the command
	ChangeGroupUnscheduled ChangeKind = "group.unscheduled"    // by Unschedule with an actor
	ChangeCanceled         ChangeKind = "executions.canceled"  // by CancelAll; by CancelGroup with an actor or a note; by Cancel or Terminate with an actor
	ChangeRedriven         ChangeKind = "executions.redriven"  // by RedriveAll, or by Redrive with a named actor
	ChangeRetried          ChangeKind = "executions.retried"   // by RetryNow
	ChangeDismissed        ChangeKind = "executions.dismissed" // by DismissAll
	ChangeMoved            ChangeKind = "executions.moved"     // to another time, in the dashboard
	ChangeSignaled         ChangeKind = "executions.signaled"  // in the dashboard or the command
	ChangeBackfilled       ChangeKind = "backfill.started"
	ChangeBackfillCanceled ChangeKind = "backfill.canceled"
	ChangeErased           ChangeKind = "erased"    // names neither the group nor the job
	ChangeRestored         ChangeKind = "restored"  // the note says which backup, and what may be lost
	ChangeRecovered        ChangeKind = "recovered" // from a lost majority; Nodes has the survivors
)

var notableKinds = map[store.NotableKind]ChangeKind{
	store.NotableKind_NOTABLE_DEPLOYED: ChangeDeployed, store.NotableKind_NOTABLE_DECLARED: ChangeDeclared,
	store.NotableKind_NOTABLE_JOBS_EDITED: ChangeJobsEdited, store.NotableKind_NOTABLE_JOBS_DELETED: ChangeJobsDeleted,
	store.NotableKind_NOTABLE_JOBS_PAUSED: ChangeJobsPaused, store.NotableKind_NOTABLE_JOBS_RESUMED: ChangeJobsResumed,
	store.NotableKind_NOTABLE_GROUP_PAUSED: ChangeGroupPaused, store.NotableKind_NOTABLE_GROUP_RESUMED: ChangeGroupResumed,
	store.NotableKind_NOTABLE_CANCELED: ChangeCanceled, store.NotableKind_NOTABLE_REDRIVEN: ChangeRedriven,
	store.NotableKind_NOTABLE_RETRIED: ChangeRetried, store.NotableKind_NOTABLE_BACKFILLED: ChangeBackfilled,
	store.NotableKind_NOTABLE_BACKFILL_CANCELED: ChangeBackfillCanceled, store.NotableKind_NOTABLE_DISMISSED: ChangeDismissed,
	store.NotableKind_NOTABLE_ERASED: ChangeErased, store.NotableKind_NOTABLE_RESTORED: ChangeRestored,
	store.NotableKind_NOTABLE_GROUP_SCHEDULED: ChangeGroupScheduled, store.NotableKind_NOTABLE_GROUP_UNSCHEDULED: ChangeGroupUnscheduled,
	store.NotableKind_NOTABLE_RECOVERED: ChangeRecovered, store.NotableKind_NOTABLE_TRIGGERED: ChangeJobsTriggered,
	store.NotableKind_NOTABLE_SKIPPED: ChangeJobsSkipped, store.NotableKind_NOTABLE_UNSKIPPED: ChangeJobsUnskipped,
	store.NotableKind_NOTABLE_MOVED: ChangeMoved, store.NotableKind_NOTABLE_SIGNALED: ChangeSignaled,
}

// NotableChange is a deployment, a bulk action such as CancelAll, or a series of single calls such as Pause.
// Calls form a series if they have the same actor, note and group, and at most a minute between them. A series
// lasts at most an hour, and ends at a change that may undo it, such as a resume after pauses.
type NotableChange struct {
	ID   string // for paging (NotableChangeQuery.After)
	Kind ChangeKind
	// At is when the change began, and LastAt when it last had an effect.
	At, LastAt time.Time
	// Actor is who made the change (WithActor), and Note says why. Actor is empty if the caller named nobody, and
	// "chronos" for a policy of the job.
	Actor, Note string
	// Count is how many jobs or executions were changed so far, even if the call was interrupted. A job that a series
	// changes twice counts twice. For a deployment or a recovery, it is the length of Nodes.
	Count int
	// Jobs has the first five affected jobs, and MoreJobs reports whether there are others.
	Jobs     []string
	MoreJobs bool
	// Group is the group that the call has named. Selection describes the call's other filters, such as "job mail,
	// stage failed", and is empty for a series. It never has the value of Query.Key, and shows an error only as
	// its pattern. For an edit of one group's schedule, it has the old schedule and the new one.
	Group, Selection string
	// Owner is Options.Owner for a deployment, and the owner of the jobs for a declaration.
	Owner string
	// Release is the Options.Release of a deployment, and Nodes has the first 32 nodes that have started it.
	Release string
	Nodes   []string
	// Erased reports whether an erasure has removed a name or a text from this entry.
	Erased bool
}

// NotableChangeQuery selects notable changes. The zero NotableChangeQuery selects all.
type NotableChangeQuery struct {
	Kinds    []ChangeKind // Default: all
	From, To time.Time    // limit NotableChange.At; both are inclusive
	After    string       // the ID of the last change that the caller has seen, for paging
	Limit    int          // how many changes the list has at most. Default: no limit
}

// NotableChanges lists the audit log, newest first: deployments, bulk actions, edits and pauses, each with its actor.
// It leaves out the creation and routine removal of jobs, which [Scheduler.Changes] lists. It also leaves out a bulk
// action that changed nothing, unless that is an erasure.
//
// The newest 5,000 changes of each kind are kept, whatever their age, and the newest 20 restores.
func (s *Scheduler) NotableChanges(ctx context.Context, q NotableChangeQuery) iter.Seq2[NotableChange, error] {
	return func(yield func(NotableChange, error) bool) {
		list, err := q.start()
		if err != nil {
			yield(NotableChange{}, err)
			return
		}
		listed := 0
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []NotableChange, more bool, err error) {
			if list.Unstored, err = notableRestores(r); err != nil {
				return nil, false, err
			}
			size := ledger.PageSize
			if q.Limit > 0 {
				size = min(size, q.Limit-listed)
			}
			page, err := list.Next(r, size)
			for _, n := range page {
				items = append(items, notableChangeFrom(n))
			}
			listed += len(page)
			return items, len(page) == size && listed != q.Limit, err
		})(yield)
	}
}

// start checks a query, and returns the beginning of its list.
func (q NotableChangeQuery) start() (*ledger.NotableList, error) {
	if q.Limit < 0 {
		return nil, invalid("NotableChangeQuery.Limit", "is negative")
	}
	during := period(q.From, q.To)
	list := &ledger.NotableList{From: during.From, Before: store.NotableIDAbove(during.To)}
	if q.After != "" {
		raw, err := hex.DecodeString(q.After)
		if err != nil || !store.NotableID(raw).IsValid() {
			return nil, invalid("NotableChangeQuery.After", "%q is not the ID of a notable change", q.After)
		}
		list.Before = min(list.Before, store.NotableID(raw))
	}
	for _, name := range q.Kinds {
		kind, ok := storedValue(notableKinds, name)
		if !ok || name == "" {
			return nil, invalid("NotableChangeQuery.Kinds", "%q is not a kind of change", name)
		}
		if !slices.Contains(list.Kinds, kind) {
			list.Kinds = append(list.Kinds, kind)
		}
	}
	if list.Kinds == nil {
		list.Kinds = slices.Collect(maps.Keys(notableKinds))
	}
	return list, nil
}

// notableRestores returns the restores as notable changes.
func notableRestores(r *store.Reader) (list []*store.Notable, _ error) {
	restores, err := r.Restores()
	for _, one := range restores {
		list = append(list, &store.Notable{
			Kind: store.NotableKind_NOTABLE_RESTORED, At: one.At, LastAt: one.At, Number: one.Sequence, Note: changeFromRestore(one).Note,
		})
	}
	return list, err
}

func notableChangeFrom(n *store.Notable) NotableChange {
	return NotableChange{
		ID: hex.EncodeToString([]byte(store.NotableIDOf(n))), Kind: notableKinds[n.Kind], At: timeFrom(n.At), LastAt: timeFrom(n.LastAt),
		Actor: n.Actor, Note: n.Note, Count: int(n.Count), Jobs: n.Jobs, MoreJobs: n.MoreJobs, Group: n.Group, Selection: n.Selection,
		Owner: n.Owner, Release: n.Release, Nodes: n.Nodes, Erased: n.Erased,
	}
}

// A bulk action describes itself in commit.Call.PartOf. Each of its commands carries that description, and the
// state machine adds what the command changes to the count of that notable change.

type noteKey struct{}

// WithNote returns a context that says why a bulk action is taken. It is for the calls that have no note among
// their arguments: CancelAll, CancelGroup, DismissAll, RedriveAll, RetryNow, ResumeAll and CancelBackfill.
// NotableChanges lists the note. At most 1 KiB.
func WithNote(ctx context.Context, note string) context.Context {
	return context.WithValue(ctx, noteKey{}, note)
}

// notable describes a bulk action on the executions that q selects. It leaves out the value of Query.Key, and
// reduces an error to its pattern: both may hold personal data that a later erasure could not recognize.
func (q Query) notable(c *commit.Call, kind store.NotableKind) *store.Notable {
	var statuses []string
	for _, status := range q.Status {
		statuses = append(statuses, string(status))
	}
	var parts []string
	add := func(applies bool, words string) {
		if applies {
			parts = append(parts, words)
		}
	}
	add(q.ID != "", "one execution")
	add(q.AwaitedBy != "", "the children of one execution")
	add(q.Job != "", "job "+q.Job)
	add(q.Kind != "", "kind "+q.Kind)
	add(!q.Labels.isZero(), "labels "+q.Labels.String())
	add(q.Key != "", "one key")
	add(q.Payload != "", "a text in the payload") // it may be personal data
	add(q.NeverRan, "never ran")
	add(q.Owed, "owed")
	add(q.Expired != nil && *q.Expired, "expired")
	add(q.Expired != nil && !*q.Expired && kind != store.NotableKind_NOTABLE_REDRIVEN, "not expired") // the default of a redrive
	add(q.Wanted && kind != store.NotableKind_NOTABLE_REDRIVEN, "wanted")                             // each redrive adds it
	add(q.AwaitsRetry && kind != store.NotableKind_NOTABLE_RETRIED, "awaiting a retry")
	add(q.KeptSteps, "with kept steps")
	add(q.Stage != "", "stage "+string(q.Stage))
	add(q.Phase != "", "phase "+string(q.Phase))
	add(len(statuses) > 0, "status "+strings.Join(statuses, " or "))
	add(q.Origin != "", "origin "+string(q.Origin))
	add(q.Replaced != nil && *q.Replaced, "replaced")
	add(q.Dismissed != nil && *q.Dismissed, "dismissed")
	add(!q.From.IsZero() || !q.To.IsZero(), periodInWords("due", q.From, q.To))
	add(!q.EndedFrom.IsZero() || !q.EndedTo.IsZero(), periodInWords("ended", q.EndedFrom, q.EndedTo))
	add(q.After != "", "the rest of a list")
	add(q.Limit > 0, fmt.Sprintf("at most %d", q.Limit))
	add(q.Error != "", "error with "+ledger.Pattern(q.Error))
	add(q.ErrorGroup != "", "error like "+ledger.Pattern(q.ErrorGroup))
	return &store.Notable{Kind: kind, Group: q.Group, Selection: shortSelection(cmp.Or(strings.Join(parts, ", "), "all jobs")), Note: c.Note}
}

// inWords returns NotableChange.Selection for a selector.
func (sel Selector) inWords() string {
	if len(sel) == 0 {
		return "all jobs"
	}
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(sel)) {
		parts = append(parts, key+"="+sel[key])
	}
	return shortSelection("labels " + strings.Join(parts, ","))
}

// notable describes a declaration.
func (l declaredList) notable() *store.Notable {
	n := &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED, Owner: l.owner}
	if l.options.Revision > 0 {
		n.Selection = fmt.Sprintf("revision %d", l.options.Revision)
	}
	return n
}

// periodInWords describes a range of times, in which a zero time leaves that side open.
func periodInWords(what string, from, to time.Time) string {
	if !from.IsZero() {
		what += " from " + from.UTC().Format(time.RFC3339)
	}
	if !to.IsZero() {
		what += " to " + to.UTC().Format(time.RFC3339)
	}
	return what
}

// maxSelection limits NotableChange.Selection, which each command of a call carries.
const maxSelection = 512

// shortSelection makes a text fit for a record. It cuts between words.
func shortSelection(text string) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= maxSelection {
		return text
	}
	return text[:strings.LastIndexAny(text[:maxSelection], " ,")+1] + "…"
}
