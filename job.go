package chronos

import (
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Job is a named, versioned definition: when to run, what to run, and what to do when something
// goes wrong. The zero value of every policy is its default.
type Job struct {
	// ID names the job: 1 to 128 letters, digits, '.', '_', '-' or '/', beginning with a letter
	// or digit. Required. If the job has a signed webhook, the ID must not contain a '.'
	// (Standard Webhooks).
	ID string
	// Schedule says when the job is due. With the zero Schedule, it has no due times of its own, as a queue has none.
	Schedule Schedule
	// RunAtStart also runs the job whenever Run starts, unless it is paused. The run is an item, to which Overlap
	// applies. In a cluster, the start of each node that has the handler counts, and Placement says where the job runs.
	RunAtStart bool
	// Handler names the function to call. Register it with Scheduler.Handle on at least one
	// node. Set exactly one of Handler and Webhook.
	Handler string
	// Webhook is an HTTP request to make in place of calling a handler.
	Webhook *Webhook
	// Payload is passed to the handler, or sent as the webhook's body. At most 256 KiB.
	Payload []byte
	// Labels describe the job, so that a Selector can pick it (Placement selects nodes). At
	// most 32, with keys up to 64 bytes and values up to 256. OwnerLabel does not count.
	Labels map[string]string
	// Description is free text of up to 1 KiB.
	Description string

	// Overlap says what happens when the job is due while an earlier execution is unfinished. Default [OverlapSkip].
	//
	// A due time is not skipped for an item that is work (see [Scheduler.Trigger]) or for a backfill, but waits behind it.
	// Only an item without payload and At, in a group that has a schedule, stands in for that schedule's run.
	//
	// With MisfireAll, an empty Overlap lets the late executions wait for their turn, and an explicit OverlapSkip does
	// not. So reads and Check leave the field of such a job empty.
	Overlap Overlap
	// TriggerOverlap says what happens to an item that is enqueued while the job is busy. By default, work waits for its
	// turn, and a run by hand follows Overlap. Work follows Overlap only if that cancels, terminates or allows others, or if
	// you set it in a job without schedules. If both fields are empty, [Define] chooses OverlapQueue.
	//
	// Reads show the default Overlap as OverlapSkip. So a Put that leaves that value in a stored job chooses nothing; to
	// make such a job skip work, set TriggerOverlap.
	TriggerOverlap Overlap
	// Parallel is the number of workers: how many attempts of the job run at once on each node, including scheduled
	// ones. With it, items without a Group run side by side, oldest first, whatever the overlap policies are. Chronos
	// skips none of them. Items of one group still run in order. Default: no limit, so different groups all run at once,
	// and items without a Group one by one.
	// See https://github.com/chronos-go/chronos/blob/main/docs/queue.md#run-items-in-parallel.
	//
	// Scheduled executions still follow Overlap. Items that wait for Parallel hold no slot of Concurrency. The first of
	// them shows WaitingCapacity, and the others WaitingOverlap.
	//
	// If you add Parallel, it also applies to the waiting items, which may start out of order once. If you remove it,
	// the waiting items run one by one.
	Parallel int
	// Batch lets the items share calls. It is for [BatchQueue], and [Define] refuses it. Any other handler gets its items one
	// by one. Default: none.
	Batch Batch
	// BufferMax is how many executions may wait with OverlapBufferAll. Default and maximum
	// 1,000.
	BufferMax int
	// Misfire says which due times run late after an outage. Default MisfireLatest.
	Misfire Misfire
	// CatchUpMax is how many missed due times MisfireAll runs late. Default 100, at most
	// 10,000.
	CatchUpMax int
	// CatchUpWindow is the age above which missed due times are not run late. Default: no limit. Like Misfire, it does
	// not apply to a schedule of At or After, or to a delayed item. These run however late they are, unless the job has
	// StartDeadline or Expires.
	CatchUpWindow time.Duration
	// StartDeadline is how long after its due time and jitter the first attempt of an execution may start. An execution
	// that cannot start by then is missed. Backfill ignores the limit. Default: no limit.
	StartDeadline time.Duration
	// Expires is the time to live (TTL) of work that does harm if it is late. No attempt starts later than this after an
	// item's At, or else after the due time or the call of Trigger: no first attempt, no retry, no repeat after a crash,
	// and none after a Sleep. A running attempt goes on. An edit also applies to waiting work. Redrive and Backfill
	// ignore the limit. Default: no limit. At least 1 ms.
	//
	// Expired work ends with [ReasonExpired], and keeps no newer work from running. It is missed if it never began, and
	// canceled if a crash or a stop has only interrupted it. It has failed if an attempt has failed, asked to be called
	// later or saved progress, or if no later run makes up for the interrupted one, as under MisfireAll.
	Expires time.Duration
	// Retry says how failed attempts are repeated. Default: they are not.
	Retry Retry
	// Delivery says what happens to an attempt whose process died. Default AtLeastOnce.
	Delivery Delivery
	// Timeout is how long an attempt may take before its context ends. Default: no limit for
	// handlers, 5 minutes for webhooks.
	Timeout time.Duration
	// Placement says on which nodes the job may run. Default: on any.
	Placement Placement
	// Follow makes the job run after executions of other jobs have ended. Default: it follows
	// none.
	Follow Follow
	// Concurrency sets concurrency limits and rate limits for the whole cluster, which several jobs can share. Default:
	// none.
	Concurrency Concurrency
	// Priority orders executions that wait for capacity, a slot or a rate: higher goes first. From -100 to 100; default
	// 0. It does not order the items that wait for their own job's Parallel. So if two jobs share a rate, give their key
	// a Limit of at most the urgent job's Parallel, or raise that Parallel to the Rate:
	// https://github.com/chronos-go/chronos/blob/main/docs/policies.md#priorities
	//
	// Each minute of waiting adds one point, so that no execution starves. A burst, such as a million jobs that are
	// due at 09:00, does not overtake jobs with a higher priority in this way. After an edit, queued executions keep
	// their priority.
	Priority int
	// MaxRuns ends the schedule after this many scheduled executions. Items do not count, and neither do due times that
	// were skipped, missed or dropped. Default: no limit.
	//
	// An edit does not restart the count. If that leaves a group's new schedule without any run, a finding reports it.
	// For Job.Schedule, it does so only under MisfireAll.
	MaxRuns int
	// RemoveAfter deletes the job when its schedule has no further due time and its last
	// execution has ended. A job stays while it or one of its groups is paused, and while a group has a schedule.
	// The history stays as Retention says. Your
	// program may put such a job at every start: it does not come back. Redrive still runs
	// an execution that has failed, or a due time that never ran.
	RemoveAfter bool
	// PauseOnFailure pauses the job when an execution has failed or timed out after all retries, or is lost. That holds
	// its work as [Scheduler.Pause] does, which says how to try a repair.
	PauseOnFailure bool
	// PauseAfterFailures pauses the job when this many executions in a row have failed after all
	// retries. After a Resume, it counts from the beginning. It excludes PauseOnFailure, which
	// means 1. The failures of one group's schedule count once. Default: never. At most 10,000.
	PauseAfterFailures int
	// PauseGroupOnFailure pauses a group (see PauseGroup) when one of its items has failed or timed out after all
	// retries, or is lost. So later items do not overtake the failed item. Redrive runs that item first, and ends the
	// pause. ResumeGroup continues without it. For work without a group, see PauseOnFailure.
	//
	// If several items of the group have failed, the pause ends when the last of them is repaired. If retention has
	// removed one of them, only ResumeGroup ends the pause.
	PauseGroupOnFailure bool
	// RunOnFullDisk lets the job start while the disk is so full that no other job does. It is for jobs that report the
	// condition or delete files. The disk reserve lasts for a few thousand small executions. With such a job, it
	// takes 32 MiB even if the state is small. See
	// https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk.
	RunOnFullDisk bool
	// SucceedWithin is how long the job may go without a success before it is overdue. An
	// overdue job is reported once by EventJobOverdue, and by JobState.Overdue until it
	// succeeds. Default: never overdue.
	//
	// The time counts from the latest of these: the newest success, the Put that created the
	// job or changed this field or the Schedule, and Resume. A job that somebody has paused is
	// not overdue. Choose more than the longest time between two due times plus the duration of
	// an execution.
	SucceedWithin time.Duration
	// Retention overrides Options.Retention, field by field.
	Retention Retention

	// Note is stored with the version that Put creates, next to the actor from WithActor. It is
	// not part of the definition: a new note alone creates no new version.
	Note string
	// Version is the version that the caller last saw. If it is set, Put returns ErrConflict
	// when the job has another version by now. MustNotExist requires that the job is new. Reads
	// set it.
	Version uint64

	// State is set by reads and ignored by Put.
	State JobState
}

// MustNotExist as Job.Version makes Put fail with ErrConflict if the job exists.
const MustNotExist = ^uint64(0)

// JobState is what the scheduler knows about a job, apart from its definition.
type JobState struct {
	CreatedAt, UpdatedAt time.Time
	Actor                string // who made this version
	Generation           uint64 // grows when the job is deleted and put again
	Paused               bool
	PausedBy, PauseNote  string
	PausedAt             time.Time
	PausedUntil          time.Time // when the job resumes by itself (PauseOptions.Until); zero if it does not
	HoldsAll             bool      // the pause lets no attempt start (PauseOptions.HoldAll)
	SkipDue              time.Time // the next run that is skipped (SkipRun); zero if there is none
	NextDue              time.Time // zero if the job has no next due time
	LastDue              time.Time // newest due time in the history
	Exhausted            bool      // the schedule has no further due time
	Runs                 int       // scheduled executions, counted against MaxRuns
	Unfinished           int       // executions that are not final and not buffered
	Buffered             int
	Triggers             int       // items that wait for their time (TriggerRequest.At)
	NextTrigger          time.Time // when the first of them starts; zero if there is none, or the job is paused
	PausedGroups         int       // how many of its groups are paused (Scheduler.PausedGroups)
	Schedules            int       // how many of its groups have a schedule (Scheduler.Schedules)
	Failures             int       // final failures in a row; 0 once the last of them is dismissed
	LastStatus           Status
	LastEnd, LastSuccess time.Time
	// SucceedBy is the time by which the job must succeed again (Job.SucceedWithin), zero if
	// there is none. Overdue reports whether that time has passed.
	SucceedBy time.Time
	Overdue   bool
	// Retiring reports whether the job's owner no longer declares it (Declare). It starts
	// nothing new, and is removed when its executions have ended.
	Retiring bool
	// Kind is the name of its kind of work (Kind.Name).
	Kind string
}

// Overlap is what happens when a job is due while one of its executions is unfinished on any
// node. An execution that waits for a retry is unfinished. The policies have the same meanings
// as in Temporal.
type Overlap string

// The overlap policies.
const (
	OverlapSkip           Overlap = "skip"            // record it as skipped (default)
	OverlapBufferOne      Overlap = "buffer_one"      // the first that is blocked waits, later ones are skipped
	OverlapBufferAll      Overlap = "buffer_all"      // they wait in order; beyond BufferMax they are dropped
	OverlapCancelOther    Overlap = "cancel_other"    // cancel the context of the running one, and start when it has ended
	OverlapTerminateOther Overlap = "terminate_other" // record the running one as ended, refuse its result, and start at once
	OverlapAllowAll       Overlap = "allow_all"       // run side by side
	OverlapQueue          Overlap = "queue"           // they wait in order, without a limit; none is skipped
)

// Misfire says which due times run late after an outage. A due time is missed if it passes by more than a second, plus
// its jitter, while no node can run it. The history records each missed due time, whether it runs or not.
//
// The jitter of a late execution counts from the end of the outage, unless the job has StartDeadline or Expires. If an outage
// interrupts a burst, the policy applies only to the due times that have no record yet.
type Misfire string

// The misfire policies. With MisfireAll, the late runs go one after the other, unless Job.Overlap is set: then that
// policy applies to them. New due times wait behind the late runs, as long as an execution ends between one due time
// and the next.
const (
	MisfireLatest   Misfire = "latest"   // one execution, for the last missed due time (default)
	MisfireEarliest Misfire = "earliest" // one execution, for the first missed due time
	MisfireAll      Misfire = "all"      // each, oldest first, at most CatchUpMax
	MisfireSkip     Misfire = "skip"     // none
)

// Delivery is what happens to an attempt whose node died or lost contact.
type Delivery string

// The delivery guarantees.
const (
	AtLeastOnce Delivery = "at_least_once" // it is repeated under the same execution ID (default)
	AtMostOnce  Delivery = "at_most_once"  // the execution ends as lost; only Redrive repeats it
)

// Placement says on which nodes a job may run. A node must also have the job's handler, and
// capacity.
//
// Among the nodes that qualify, an execution goes to the one with the fewest attempts, both running and waiting for
// their due time. Among equals, it goes to the one whose name (Options.Node) sorts first. So if all nodes are idle,
// one node runs everything.
//
// A retry prefers a node on which its execution has not failed. If three attempts of a handler fail in a row on one
// node, the leader prefers other nodes for that handler, for up to 30 s.
type Placement struct {
	// Labels selects the nodes whose Options.Labels have all of these values. If there is none,
	// an execution waits (WaitingCapacity). At most 32.
	Labels map[string]string
	// EveryNode runs the job once on every node that is running at the due time and qualifies.
	// Each node has an execution of its own, which waits for that node only. The overlap policy
	// looks only at the executions of that node.
	//
	// If no node qualifies at a due time, the history records it as missed, with ReasonNode. A Trigger or Backfill also
	// runs on every node; Trigger returns [ErrConflict] if no node qualifies. An execution ends if its node is
	// removed. EveryNode excludes Sticky, MaxRuns and a Schedule of After.
	EveryNode bool
	// Sticky prefers the node that ran the job last, for handlers that keep caches or
	// connections. If that node has no capacity, another one runs the job without delay.
	Sticky bool
}

// Concurrency limits how many executions run at once, and how often they start, in the whole cluster. Jobs with the
// same Key share a number of slots and a rate limit.
//
// An execution takes its slot when it is ready to start, and keeps it until it has ended, also while it waits
// for a node or a retry. Only an item with a Group or Job.Parallel frees its slot between attempts. Executions
// without a slot wait (WaitingKey), by priority and age: see Job.Priority.
//
// If jobs set different limits for a key, each execution obeys the limit of its own job. While the first
// execution in the queue waits, so do all behind it. After an edit of the key, running executions keep their
// old slots. An execution holds no slot while no running node has its handler.
type Concurrency struct {
	// Key names what the jobs share, for example "tenant-7". If it is empty, there is no limit.
	// At most 128 bytes.
	Key string
	// Limit is the number of slots that this job respects. Give all jobs with the same key the
	// same limit. Default 1, or no limit if Rate is set.
	Limit int
	// Rate is how many attempts with the key may start within any Per, in the whole cluster. It
	// counts all attempts with the key, also repeated ones and those of jobs without a Rate.
	// Attempts that have to wait do so like those without a slot. Default: no limit.
	//
	// An attempt counts when Chronos assigns it to a node. The count begins when a Put gives the job this Rate or Per.
	// If the clocks of nodes differ by a second, a period may be a second shorter.
	Rate int
	// Per is the period for Rate and RatePerGroup, at least a second. Default: a minute.
	Per time.Duration
	// PerGroup is how many executions of one group of this job (TriggerRequest.Group) run at once. They start in
	// order. With 1, an execution that waits for a retry holds up its group. It needs no Key. Default 1, or no limit
	// with OverlapAllowAll. Only OverlapQueue and OverlapAllowAll allow more than 1.
	PerGroup int
	// RatePerGroup is how many attempts of one group of this job may start within any Per, in the whole cluster. It
	// needs no Key, and counts attempts as Rate does, also retries and those after a Sleep. A group that has used it up
	// waits in order (WaitingGroupRate) and holds no slot, so other groups go on. It does not limit executions without
	// a group. With Placement.EveryNode, it applies on each node. Default: no limit.
	RatePerGroup int
}

// Retry says how failed attempts are repeated. Set MaxAttempts or a delay. By default, the delays double from a second to an
// hour. The delay before attempt n+1 is Initial × Multiplier^(n-1), at most Max. Chronos waits a random part of it (full
// jitter). After a Sleep, MaxAttempts and MaxElapsed count from the start again.
//
// MaxElapsed counts from the start of the first attempt that fails or postpones, so a crash or a stop ends no work that
// has not failed. From then on it also applies after a crash, and whatever an attempt waits for. If it passes meanwhile,
// the execution ends as failed, timed out or lost, with ReasonDeadline. The duration of an attempt that a stop interrupts
// does not count, and neither does a wait while the job is paused.
type Retry struct {
	// MaxAttempts includes the first attempt, so 1 means no retry. Default: 20 if Initial, Multiplier or Max is set, and
	// otherwise 1. Reads fill it in, so set it yourself when you edit a job that you have read. At most 10,000.
	MaxAttempts int
	Initial     time.Duration // default 1 s
	Multiplier  float64       // default 2; at least 1
	Max         time.Duration // default 1 h, or Initial if that is longer
	// MaxElapsed allows no attempt later than this after the first failed or postponed one began. It only cuts retries
	// short, so to retry for a time, also set a high MaxAttempts. Default: no limit.
	MaxElapsed time.Duration
	NoJitter   bool // wait the whole delay
	// MaxLost ends an execution as lost (ReasonMaxLost) when this many of its attempts were
	// lost. An attempt is lost if its process died, froze or lost contact before it could
	// report. Set it for a job that could kill its process. Default: no limit; at most 10,000.
	//
	// It counts attempts, not repetitions, so 1 means that a lost attempt is not repeated. Failed attempts, and those
	// that a stopping node requeues, do not count.
	//
	// A crash also interrupts healthy executions, which then run apart, and can wait for hours under a low limit:
	// https://github.com/chronos-go/chronos/blob/main/docs/policies.md#items-that-crash-the-process
	MaxLost int
}

// Retention limits a job's history. Zero fields take the default (see Options.Retention), negative ones set no limit.
// Records are removed in batches, so a job may temporarily have up to a tenth more.
//
// Count does not apply to items with a Key, nor to unsuccessful ones with their own payload or a
// Group, nor to a group's newest success if its handler calls [PreviousSuccess]. They stay for Age, and forever if that has
// no limit. A key with TemporaryKeyPrefix keeps its item for 15 minutes.
// A run that no later one makes up for, as under MisfireAll, stays for Age if it has failed. If it never ran, it stays
// until it is redriven or dismissed. The manual has a [table of what is kept].
//
// If neither the job nor Options.Retention sets Age or Count, old successes go earlier when [the disk needs their room]:
// first their outputs and logs, then their records. Their keys still last for the whole Age.
//
// [table of what is kept]: https://github.com/chronos-go/chronos/blob/main/docs/limits.md#history
// [the disk needs their room]: https://github.com/chronos-go/chronos/blob/main/docs/limits.md#which-history-is-dropped
type Retention struct {
	Age   time.Duration // counted from an execution's end
	Count int
	// Versions is how many versions of the job's definition are kept (Scheduler.Versions). Those
	// of the last hour, and those that unfinished executions have used, stay in any case.
	// Default: all.
	Versions int
}

// Follow makes a job run after other jobs: when their executions succeed, fail or end. Set
// either Job or Labels. The job may have a Schedule, too.
//
// Only executions that ran count, and items that have expired or missed their StartDeadline. Each of them counts once,
// and once more each time that it is run again (Redrive).
//
// If the job is still busy, is paused, or waits for capacity, it runs once for all executions that end meanwhile.
// Parents lists them. With OverlapAllowAll, it does not wait for its other executions.
//
// In a chain of more than 16 jobs, the next one is skipped with ReasonDepth, so jobs that follow each other in a
// circle stop.
type Follow struct {
	// Job is the ID of the job to follow. It need not exist yet.
	Job string
	// Labels selects the jobs to follow: all that have all of these labels when their execution
	// ends. A job never follows itself.
	Labels map[string]string
	// On says how an execution must end. Default FollowSuccess.
	On Ending
	// Each makes the job run once for each execution that has ended, one after the other,
	// oldest first. Default: once for all that ended while the job was busy. With OverlapAllowAll, the runs
	// do not wait for each other.
	Each bool
}

// Ending is how an execution must end so that another job follows it.
type Ending string

// The endings.
const (
	FollowSuccess Ending = "success" // it succeeded (default)
	FollowFailure Ending = "failure" // it failed after all retries, timed out or was lost, or is an item that expired or missed its deadline
	FollowAny     Ending = "any"     // in any way, also canceled
)

// isZero reports whether the job follows no other one.
func (f Follow) isZero() bool { return f.Job == "" && len(f.Labels) == 0 }

// FieldChange is a field in which two definitions of a job differ.
type FieldChange struct {
	// Field is its name in job files and in the HTTP API, for example retry.max_attempts or
	// labels[team].
	Field string
	// Before and After are texts, numbers, booleans or lists of these, and nil if the field is not
	// set. Durations and schedules are texts. A secret is always SecretKept, as a text.
	Before, After any
}

// String returns the field with both values.
func (c FieldChange) String() string {
	text := func(v any) string {
		if v == nil {
			return "not set"
		}
		return fmt.Sprintf("%v", v)
	}
	return c.Field + ": " + text(c.Before) + " -> " + text(c.After)
}

// nonDefinitionFields are the fields of Job that are not part of its definition.
var nonDefinitionFields = map[string]bool{"ID": true, "Note": true, "Version": true, "State": true}

// Diff returns what changes from this definition to another one, sorted by field. Both jobs have to
// come from reads, for example Versions, or from Check: these fill in defaults. A secret counts as a
// change only if it is added or removed.
func (j Job) Diff(other Job) (out []FieldChange) {
	before := flatten(j)
	after := flatten(other)
	paths := maps.Clone(before)
	maps.Copy(paths, after)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if !reflect.DeepEqual(before[path], after[path]) {
			out = append(out, FieldChange{Field: path, Before: before[path], After: after[path]})
		}
	}
	return out
}

// flatValues has the values of all fields that are set, by path.
type flatValues map[string]any

// flatten returns the non-zero fields of a job's definition by path, such as "retry.max_attempts".
func flatten(j Job) flatValues {
	out := flatValues{}
	v := reflect.ValueOf(j)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; !nonDefinitionFields[name] {
			out.add(snakeCase(name), v.Field(i))
		}
	}
	return out
}

// add stores v under path, unless it is zero. Structs and maps get one entry for each field or key,
// such as "retry.max_attempts" or "labels[env]". A value with a String method is stored as that
// text.
func (f flatValues) add(path string, v reflect.Value) {
	if v.IsZero() {
		return
	}
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if _, ok := v.Interface().(fmt.Stringer); ok {
		if text := plainValue(v); text != "" {
			f[path] = text
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f.add(path+"."+snakeCase(v.Type().Field(i).Name), v.Field(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			f[path+"["+key.String()+"]"] = plainValue(v.MapIndex(key))
		}
	case reflect.Slice:
		f.addList(path, v)
	default:
		f[path] = plainValue(v)
	}
}

// addList adds a list as one value. Bytes are a text, or base64 if they are not UTF-8.
func (f flatValues) addList(path string, v reflect.Value) {
	if v.Len() == 0 {
		return
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		if b := v.Bytes(); utf8.Valid(b) {
			f[path] = string(b)
		} else {
			f[path+"_base64"] = base64.StdEncoding.EncodeToString(b)
		}
		return
	}
	list := make([]any, v.Len())
	for i := range list {
		list[i] = plainValue(v.Index(i))
	}
	f[path] = list
}

// plainValue returns a value without its named type. A type with a method String decides by it what is shown:
// so secrets stay hidden.
func plainValue(v reflect.Value) any {
	if s, ok := v.Interface().(fmt.Stringer); ok {
		return s.String()
	}
	if v.Kind() == reflect.String {
		return v.String()
	}
	return v.Interface()
}

// snakeCase writes "MaxAttempts" as "max_attempts", and "URL" as "url".
func snakeCase(name string) string {
	var b strings.Builder
	lower := false
	for _, r := range name {
		if unicode.IsUpper(r) && lower {
			b.WriteByte('_')
		}
		lower = unicode.IsLower(r)
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
