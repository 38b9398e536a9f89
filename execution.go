package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/neverran"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Execution is one run of a job, with all its attempts. It stems from the job's schedule, from a backfill, or from a
// call of Enqueue or Trigger; an execution of such a call is named an item. The history has a record of each execution.
// A due time at which nothing ran has an Execution too; its Status and Reason say why.
type Execution struct {
	// ID identifies the execution, and is the same on every node and in every attempt. The IDs of one job sort by due
	// time. An ID contains the job's ID, which may have slashes, so escape it in a URL. An item that is enqueued again
	// after a restore gets another ID.
	ID         string
	Job        string
	Generation uint64 // of the job
	Version    uint64 // of the definition that the newest attempt had
	// Due is the due time, in UTC: midnight in Berlin is on the day before. For the day, use
	// x.Due.In(berlin). For an item, it is the time of the call; see At.
	Due    time.Time
	Origin Origin
	Status Status
	Stage  Stage
	Reason Reason
	// Waiting says what a pending execution waits for.
	Waiting Waiting
	// Sleeping reports whether the execution waits until ReadyAt because of Sleep, or at most until then because of Await or
	// AwaitAll. Waiting is WaitingInstant, WaitingSignal or WaitingChildren then.
	Sleeping bool
	// Missing names the handler or label that the execution needs and that no running node has,
	// for example `handler "report"`. If the execution was skipped or waits because of an
	// earlier one of its job, Missing is what that earlier one needs. Only reads set it, not
	// events. It is empty while no node is running.
	Missing string

	Attempt      int    // number of the current or newest attempt, from 1
	FencingToken uint64 // of the newest attempt; grows with every attempt of the job, and needs a 64-bit column
	Node         string // the node that runs it, or ran it last
	Target       string // the node that it is for, if the job runs on every node

	// LastAttempt reports whether the execution fails for good if this attempt fails. It is for a handler and Around,
	// and reads leave it false. Use it instead of comparing Attempt with Retry.MaxAttempts, which counts only the failures
	// since the last Redrive or Sleep. An edit of Job.Retry applies from the next attempt on.
	//
	// With Retry.MaxElapsed or Job.Expires, it is a prediction: it is set if the next delay would already end too late.
	// RetryAfter with a shorter delay can still get a retry, and a slow attempt can be the last although
	// LastAttempt is false.
	LastAttempt bool

	Payload         []byte // only a handler and AfterFailure get it; elsewhere, call Scheduler.Payload
	Output          []byte // of the last attempt, when the execution has ended or a stop interrupted the attempt
	OutputTruncated bool   // it was longer than Options.MaxOutput, or the disk has needed its room
	Error           string // of the newest attempt

	// Progress is the newest report that an attempt has made with the function [Progress].
	Progress ProgressReport

	CreatedAt time.Time // when it was committed
	ReadyAt   time.Time // when its current or next attempt may start; zero in a wait without a timeout
	EndedAt   time.Time // when its end was committed; OnFailure may run before that, and gets the end of the last attempt

	// Attempts has the first attempt and the newest nine; attempts that ended in Sleep are left out first. Like Error and
	// Elided, it is empty in the Execution that a handler receives. A handler has Attempt and LastAttempt, and can read its
	// earlier attempts with Scheduler.Execution.
	Attempts []Attempt
	Elided   int // how many attempts between those are left out

	// RangeTo and Count describe a record that stands for several due times at which nothing ran: Count due times, from
	// Due to RangeTo. For any other record, Count is 1. CountIsFloor reports that there may be more, because counting
	// stopped at a limit. If an edit has removed some of many missed due times, their range may overlap that of the others;
	// each due time counts in only one.
	RangeTo      time.Time
	Count        int
	CountIsFloor bool

	// Parents is how many executions this one follows (Job.Follow). Scheduler.Parents lists
	// them.
	Parents int

	HasCheckpoint bool // its next attempt continues from a checkpoint (LastCheckpoint), or after saved steps (Step)
	HasPayload    bool // it is an item with a payload of its own, which Scheduler.Payload returns

	// Duplicate reports that TriggerRequest.Key was in use, or that TriggerRequest.Unique has found an unfinished
	// item. The call has changed nothing, and returned the earlier execution. Only Trigger and TriggerAll set it.
	Duplicate bool

	At          time.Time         // TriggerRequest.At of an item
	Key         string            // idempotency key of an item
	Group       string            // TriggerRequest.Group of an item, or the group whose schedule was due
	MaxAttempts int               // TriggerRequest.MaxAttempts; 0 if the job's value applies
	Timeout     time.Duration     // TriggerRequest.Timeout; 0 if the job's value applies
	Actor, Note string            // the caller (WithActor) and the note of an item or backfill
	Labels      map[string]string // of the job; only a handler, Around, OnFailure and AfterFailure get them

	// CanceledBy is who has canceled or terminated it (WithActor), and RedrivenBy who has asked for its last redrive.
	// A redrive empties CanceledBy. A handler sees neither.
	CanceledBy, RedrivenBy string
	// Dismissed reports whether DismissAll has noted that the execution needs no repair, and DismissedBy is who asked
	// for that. A redrive clears both.
	Dismissed   bool
	DismissedBy string
}

// Final reports whether the execution has ended.
func (x Execution) Final() bool { return x.Status != StatusPending && x.Status != StatusRunning }

// Ran reports whether a handler or webhook was called for the execution. If it has ended on a node that could not
// report first, as after Terminate or a crash, that counts as a call.
func (x Execution) Ran() bool { return x.Attempt > 0 }

// Attempt is one call of the handler or the webhook.
type Attempt struct {
	Number       int
	Node         string
	FencingToken uint64
	Version      uint64
	Started      time.Time // when the call began; for a lost or terminated one, when it was ready to begin
	Ended        time.Time
	Status       Status
	Reason       Reason
	Error        string
	HTTPStatus   int
	Stuck        bool   // the handler ignored its ended context, and the attempt was abandoned
	Stack        string // of a panic, while the attempt is the newest

	// Err is the error that the handler has returned, and nil if the attempt has succeeded or is postponed. For a
	// panic, a webhook or a stuck handler, errors.Is and errors.As find the cause in it. Only Around and OnFailure get it.
	Err error
	// Final reports whether the execution has failed for good with this attempt (StageFailed). Err is not nil
	// then. Only Around and OnFailure get it.
	Final bool
}

// These are the causes (context.Cause) that a handler sees when its context ends early.
var (
	// ErrCanceled means that a caller or the overlap policy canceled the execution.
	ErrCanceled = agent.ErrCanceled
	// ErrRevoked means that the attempt is already recorded as ended, or that this node has
	// lost it. Its result will be refused.
	ErrRevoked = agent.ErrRevoked
	// ErrStopping means that the node is stopping. If the handler now returns an error, the
	// execution is requeued and the attempt does not count, unless the error is Permanent. A
	// handler that learns of the stop in another way can return ErrStopping itself.
	ErrStopping = dispatch.ErrDraining
)

// Status is the state of an execution.
type Status string

// The statuses. Succeeded and those after it are final.
const (
	StatusPending    Status = "pending"    // committed; waits for its due time, for capacity, or for a retry
	StatusRunning    Status = "running"    // has a slot on a node, and is due
	StatusSucceeded  Status = "succeeded"  // the handler returned nil, even after Cancel or Job.Timeout, or the webhook was accepted
	StatusFailed     Status = "failed"     // after all retries, or when Retry.MaxElapsed or Job.Expires allows no more
	StatusCanceled   Status = "canceled"   // by a caller, the overlap policy, TriggerRequest.Replace, Delete or Job.Expires
	StatusTerminated Status = "terminated" // recorded as ended while it ran; its result is refused
	StatusTimedOut   Status = "timed_out"  // the last attempt exceeded Job.Timeout
	StatusLost       Status = "lost"       // interrupted by a crash, a shutdown, a lost leader or a restore, and not repeated
	StatusSkipped    Status = "skipped"    // never ran: usually because of an overlap or a pause
	StatusMissed     Status = "missed"     // never ran: no node could fire it, or its deadline passed
	StatusDropped    Status = "dropped"    // never ran: the overlap buffer was full
)

// Reason says why an execution ended as it did.
type Reason string

// The reasons.
const (
	ReasonNone       Reason = ""
	ReasonOverlap    Reason = "overlap"
	ReasonDeadline   Reason = "deadline"     // Job.StartDeadline, or Retry.MaxElapsed has passed during a wait
	ReasonExpired    Reason = "expired"      // Job.Expires allowed no further attempt
	ReasonPaused     Reason = "paused"       // due while the job was paused
	ReasonWindow     Reason = "window"       // older than Job.CatchUpWindow
	ReasonCatchUp    Reason = "catch_up"     // the misfire policy chose other due times
	ReasonCatchUpMax Reason = "catch_up_max" // more than Job.CatchUpMax
	ReasonBuffer     Reason = "buffer"       // the overlap buffer was full
	ReasonEdit       Reason = "edit"         // overdue when the job was edited, or the start of the new schedule
	ReasonZone       Reason = "zone"         // new time-zone data made it due when that time had passed
	ReasonRestore    Reason = "restore"      // from before the restore of a backup
	ReasonDeleted    Reason = "deleted"      // the job was deleted
	ReasonShutdown   Reason = "shutdown"     // the node stopped
	ReasonRequest    Reason = "request"      // a caller asked for it
	ReasonStuck      Reason = "stuck"        // the handler ignored its context
	ReasonNode       Reason = "node"         // for a job that runs on every node: there was no node, or its node was removed
	ReasonMaxLost    Reason = "max_lost"     // as many attempts were lost as Job.Retry.MaxLost allows
	ReasonReplaced   Reason = "replaced"     // by a newer item of its group (TriggerRequest.Replace)
	ReasonDepth      Reason = "depth"        // more than 16 jobs followed each other (Job.Follow)
	ReasonMaxRuns    Reason = "max_runs"     // Job.MaxRuns has left a new schedule without any run; Due is the time of the edit
	ReasonPostponed  Reason = "postponed"    // of an attempt with StatusPending: it has returned RetryAfter(d, nil), or the error of Sleep
)

// Origin says where an execution came from.
type Origin string

// The origins.
const (
	OriginSchedule Origin = "schedule"
	OriginTrigger  Origin = "trigger"
	OriginBackfill Origin = "backfill"
	OriginFollow   Origin = "follow" // other executions ended (Job.Follow)
)

// Waiting says what a pending execution waits for. An item of a [BatchQueue] that waits for its call has "batch".
type Waiting string

// What a pending execution can wait for.
const (
	WaitingNone     Waiting = ""
	WaitingCapacity Waiting = "room"    // a node that is running, has the handler and has capacity
	WaitingInstant  Waiting = "instant" // the time of its next attempt, or its TriggerRequest.At
	WaitingOverlap  Waiting = "overlap" // another execution of the job or of its group, or its turn under Job.Parallel
	WaitingKey      Waiting = "key"     // a slot of the job's concurrency key, or its rate
	WaitingPaused   Waiting = "paused"  // the end of the pause of its job or group

	WaitingGroupRate Waiting = "group_rate" // the time at which Concurrency.RatePerGroup lets its group go on
	WaitingSignal    Waiting = "signal"     // a signal, or the timeout of its Await
	WaitingChildren  Waiting = "children"   // the end of the children of its AwaitAll

	waitingBatch Waiting = "batch"
)

var (
	statusNames = map[store.Status]Status{
		store.Status_STATUS_PENDING: StatusPending, store.Status_STATUS_SUCCEEDED: StatusSucceeded,
		store.Status_STATUS_FAILED: StatusFailed, store.Status_STATUS_CANCELED: StatusCanceled,
		store.Status_STATUS_TERMINATED: StatusTerminated, store.Status_STATUS_TIMED_OUT: StatusTimedOut,
		store.Status_STATUS_LOST: StatusLost, store.Status_STATUS_SKIPPED: StatusSkipped,
		store.Status_STATUS_MISSED: StatusMissed, store.Status_STATUS_DROPPED: StatusDropped,
	}
	reasonNames = map[store.Reason]Reason{
		store.Reason_REASON_REPLACED: ReasonReplaced, store.Reason_REASON_POSTPONED: ReasonPostponed, store.Reason_REASON_EXPIRED: ReasonExpired,
		store.Reason_REASON_OVERLAP: ReasonOverlap, store.Reason_REASON_DEADLINE: ReasonDeadline,
		store.Reason_REASON_PAUSED: ReasonPaused, store.Reason_REASON_WINDOW: ReasonWindow,
		store.Reason_REASON_CATCH_UP: ReasonCatchUp, store.Reason_REASON_CATCH_UP_MAX: ReasonCatchUpMax,
		store.Reason_REASON_BUFFER: ReasonBuffer, store.Reason_REASON_EDIT: ReasonEdit,
		store.Reason_REASON_DELETED: ReasonDeleted, store.Reason_REASON_SHUTDOWN: ReasonShutdown,
		store.Reason_REASON_REQUEST: ReasonRequest, store.Reason_REASON_STUCK: ReasonStuck,
		store.Reason_REASON_ZONE: ReasonZone, store.Reason_REASON_NODE: ReasonNode, store.Reason_REASON_RESTORE: ReasonRestore,
		store.Reason_REASON_MAX_LOST: ReasonMaxLost, store.Reason_REASON_DEPTH: ReasonDepth, store.Reason_REASON_MAX_RUNS: ReasonMaxRuns,
	}
	originNames = map[store.Origin]Origin{
		store.Origin_ORIGIN_SCHEDULE: OriginSchedule, store.Origin_ORIGIN_TRIGGER: OriginTrigger,
		store.Origin_ORIGIN_BACKFILL: OriginBackfill, store.Origin_ORIGIN_FOLLOW: OriginFollow,
	}
	waitNames = map[store.Wait]Waiting{
		store.Wait_WAIT_GROUP: WaitingOverlap,
		store.Wait_WAIT_ROOM:  WaitingCapacity, store.Wait_WAIT_INSTANT: WaitingInstant,
		store.Wait_WAIT_OVERLAP: WaitingOverlap, store.Wait_WAIT_KEY: WaitingKey, store.Wait_WAIT_ASSIGNED: WaitingInstant,
		store.Wait_WAIT_TURN: WaitingOverlap, store.Wait_WAIT_TRIGGER: WaitingInstant,
		store.Wait_WAIT_PAUSE: WaitingPaused, store.Wait_WAIT_CALL: waitingBatch,
	}
)

// executionFrom converts a stored record to an Execution, as it stands at the time now. An
// assigned execution counts as running from the time at which it may start.
func executionFrom(job, exec string, x *store.Execution, now time.Time) Execution {
	out := Execution{
		ID: store.JoinID(job, exec), Job: job, Generation: x.Generation, Version: x.Version,
		Due: timeFrom(x.Due), Origin: originNames[x.Origin],
		Status: statusAt(x, now), Stage: stageAt(x, now), Reason: reasonNames[x.Reason], Waiting: cmp.Or(awaitedNames[x.Awaited], waitNames[x.Wait]), Sleeping: x.Sleeping,
		Attempt: int(store.AttemptNumber(x)), FencingToken: x.Token, Node: x.Node, Target: x.Target,
		Output: x.Output, OutputTruncated: x.Truncated, Error: x.Error,
		CreatedAt: timeFrom(x.CreatedAt), ReadyAt: timeFrom(x.ReadyAt), EndedAt: timeFrom(x.EndedAt),
		Elided: int(x.Elided), RangeTo: timeFrom(x.RangeTo), Count: max(1, int(x.RangeCount)), CountIsFloor: x.RangeMore,
		At: timeFrom(x.TriggerTime), Key: x.Key, Group: x.Group, Actor: x.Actor, Note: x.Note, Parents: int(x.ParentCount), HasCheckpoint: x.HasCheckpoint, HasPayload: x.HasPayload,
		CanceledBy: x.CanceledBy, RedrivenBy: x.RedrivenBy, Dismissed: x.Dismissed, DismissedBy: x.DismissedBy,
		MaxAttempts: int(x.MaxAttempts), Timeout: time.Duration(x.Timeout), Progress: progressFrom(x.Progress),
	}
	if out.Status == StatusRunning {
		out.Waiting = WaitingNone
	} else if x.Standby > 0 {
		out.Waiting = WaitingCapacity
		out.Attempt-- // the record counts it in advance
	}
	for i, a := range x.History {
		out.Attempts = append(out.Attempts, Attempt{
			Number: int(a.Number), Node: a.Node, FencingToken: a.Token, Version: a.Version,
			Started: timeFrom(startOf(a, x.History[:i])), Ended: timeFrom(a.Ended), Status: statusNames[a.Status],
			Reason: reasonNames[a.Reason], Error: a.Error, HTTPStatus: int(a.HttpStatus), Stuck: a.Stuck, Stack: a.Stack,
		})
	}
	return out
}

// progressFrom converts a stored report, which may be nil.
func progressFrom(p *store.Progress) ProgressReport {
	return ProgressReport{Done: p.GetDone(), Total: p.GetTotal(), At: timeFrom(p.GetAt())}
}

// startOf returns when an attempt began. No node has reported that for a lost or terminated attempt, so its record has the
// execution's ready time instead. startOf keeps this time between the end of the previous attempt and the attempt's own
// end: the ready time is earlier if the attempt was repeated at once, and later if it was lost before it was due.
func startOf(a *store.Attempt, earlier []*store.Attempt) int64 {
	if a.Status != store.Status_STATUS_LOST && a.Status != store.Status_STATUS_TERMINATED {
		return a.Started
	}
	start := a.Started
	if len(earlier) > 0 {
		start = max(start, earlier[len(earlier)-1].Ended)
	}
	return min(start, a.Ended)
}

// statusAt returns the status of an execution at a time.
func statusAt(x *store.Execution, now time.Time) Status {
	if ledger.IsRunning(x, now) {
		return StatusRunning
	}
	return statusNames[x.Status]
}

// timeFrom converts stored nanoseconds to a time. Zero and store.Forever become the zero time.
func timeFrom(ns int64) time.Time {
	if ns == 0 || ns == store.Forever {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// Cancel asks an execution to end. A waiting execution ends at once. For a running execution, the handler's context
// ends, and the execution is canceled when the handler returns an error. An execution that has ended stays as it is.
// The children of [TypedJob.AwaitAll] are canceled when their parent is, or at once if it has ended before.
//
// If a node has [prefetched] the item, Cancel waits up to a second for that node. If the
// node is dead, the item ends when the node's lease expires.
//
// [prefetched]: https://github.com/chronos-go/chronos/blob/main/docs/queue.md#short-handlers
func (s *Scheduler) Cancel(ctx context.Context, id string) error {
	return s.cancel(ctx, id, &raftfsm.Cancel{})
}

// Terminate records an execution as ended at once, whether or not its handler respects its
// context. A later result of the handler is refused.
func (s *Scheduler) Terminate(ctx context.Context, id string) error {
	return s.cancel(ctx, id, &raftfsm.Cancel{Terminate: true})
}

// cancel commits a Cancel command for an execution. body has its options.
func (s *Scheduler) cancel(ctx context.Context, id string, body *raftfsm.Cancel) error {
	var idErr error
	body.Job, body.Execution, idErr = splitExecution(id)
	c, err := s.beginCall(ctx, idErr)
	if err != nil {
		return err
	}
	o, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_Cancel{Cancel: body}}))
	if err != nil {
		return s.explainIfRunning(body.Job, body.Execution, o.Res, err)
	}
	s.awaitCanceledOnStandby(ctx, selectedExecution{job: body.Job, exec: body.Execution})
	return nil
}

// explainIfRunning rewords the refusal to change a running execution, and returns any other error as it is. The state
// machine calls a running execution "pending". Its text cannot change, because nodes of all releases must store the
// same answer.
func (s *Scheduler) explainIfRunning(job, exec string, res *raftfsm.Result, err error) error {
	if res.GetCode() != raftfsm.Code_CODE_CONFLICT {
		return err
	}
	x, readErr := s.readExecution(job, exec)
	if readErr != nil || x.Status != StatusRunning {
		return err
	}
	return fmt.Errorf("%w: execution %s is already running", ErrConflict, x.ID)
}

// awaitCanceledOnStandby waits until the nodes have ended those of some canceled executions that are on standby,
// because a waiting execution has to end at once. The cancellations hold without that, so it gives up on a silent node.
func (s *Scheduler) awaitCanceledOnStandby(ctx context.Context, all ...selectedExecution) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for delay := time.Millisecond; ; delay += time.Millisecond {
		all = slices.DeleteFunc(all, func(one selectedExecution) bool {
			var x *store.Execution
			err := s.commits.View(func(r *store.Reader) (err error) {
				x, err = r.Execution(one.job, one.exec)
				return err
			})
			return err != nil || x.GetStandby() == 0 || !x.Cancel
		})
		if len(all) == 0 {
			return
		}
		if sleep.For(ctx, delay) != nil {
			return
		}
	}
}

// Redrive runs a failed execution again. It gives any execution that ended without success a new round of attempts,
// under the same ID. It continues from the execution's checkpoint, if there is one (Checkpoint), or after its finished
// steps (Step). Job.Expires does not apply to it any more.
//
// If the execution was enqueued with a payload, Redrive uses that payload again. While the job is busy, Redrive
// returns ErrConflict for an execution that has run, unless the overlap policy allows or queues it.
//
// Redrive also runs what was missed, skipped or dropped: an item, a due time, or a run after another job (Job.Follow).
// If its job is busy, it waits for its turn, whatever Job.StartDeadline says. A due time runs with its Due and the present
// payload of its schedule, and counts toward Job.MaxRuns. The record of a range becomes one execution for each of its due
// times, and Redrive returns the first.
//
// A job that Job.RemoveAfter or Declare has removed comes back, without a due time, until the execution has ended. Redrive
// returns ErrNotFound after Delete, or once Put or Declare has created a removed job again. After Unschedule, it takes
// only the runs of that schedule that had started.
//
// An item with a Group goes to the end of its group. If the group is paused or the job has PauseGroupOnFailure,
// the item returns to its old place in the group, if it had one.
//
// An item that was canceled before its time waits for that time again. In one case the ID changes:
// if that time has passed and the job runs on every node, the item is replaced by one execution
// per node. Redrive returns the first of them.
func (s *Scheduler) Redrive(ctx context.Context, id string) (Execution, error) {
	return s.RedriveWith(ctx, id, RedriveOptions{})
}

// Wait blocks until the execution has ended, and returns its final state.
// The error is nil even if the execution has failed: check Status. Output has what the handler has passed to SetOutput.
//
// If ctx ends first, Wait returns the context's error, and the execution as it last read it, which is zero if
// ctx had ended before the call. The execution goes on, and Scheduler.Execution reads it later. A busy job
// may prune a result within a minute, unless its item has a TriggerRequest.Key. If the disk has needed the room of such
// a success (see [Retention]), Wait still returns its Status, with OutputTruncated in place of an output.
//
// Wait learns of an end at once, on any node. In steady traffic, Executions and Events may show a success
// that nothing waits for up to 100 ms later.
//
// In a handler, pass the handler's context. Options.PayloadMemory then cannot keep the execution from starting.
func (s *Scheduler) Wait(ctx context.Context, id string) (Execution, error) {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok {
		job, _, _ := store.SplitID(id)
		defer c.node.agent.Memory().Await(payloadmem.ClaimOf(c.attempt), job)()
	}
	for {
		ended := s.hub.waiting.add(id) // before the read, so that no end is missed
		x, err := s.Execution(ctx, id)
		if errors.Is(err, ErrNotFound) {
			x, err = s.shedExecution(id, "")
		}
		if err != nil || x.Final() {
			s.hub.waiting.remove(id, ended)
			return x, err
		}
		stopAwaiting := s.node.Await(x.Job)
		select {
		case <-ended:
			stopAwaiting()
			continue
		case <-ctx.Done():
			err = ctx.Err()
		case <-s.node.Stopped():
			err = errs.Translate(s.node.Err())
		}
		stopAwaiting()
		s.hub.waiting.remove(id, ended)
		return x, err
	}
}

// shedExecution returns what is left of a success whose key has outlived its record, and ErrNotFound for any other ID.
// The key saves a search, and may be "".
func (s *Scheduler) shedExecution(id, key string) (Execution, error) {
	job, exec, _ := store.SplitID(id)
	var x *store.Execution
	err := s.view(func(r *store.Reader) (err error) {
		x, err = ledger.ShedSuccess(r, job, exec, key)
		return err
	})
	if x == nil {
		return Execution{}, cmp.Or(err, noExecution(id))
	}
	return executionFrom(job, exec, x, s.now()), nil
}

// splitExecution splits the public ID of an execution into its job and its key within that job.
func splitExecution(id string) (job, exec string, err error) {
	job, exec, ok := store.SplitID(id)
	if !ok || checkID("id", job) != nil {
		return "", "", invalid("id", "%q is not an execution ID", id)
	}
	if len(exec) > 4<<10 { // no ID is as long, and the state machine would quote it whole
		return "", "", noExecution(id)
	}
	return job, exec, nil
}

// RedriveOptions are the options of RedriveWith. The zero value is that of Redrive.
type RedriveOptions struct {
	// StartOver removes the execution's checkpoint or steps, so that its next attempt starts from the
	// beginning. Default: it continues from them.
	StartOver bool
	// FailedSteps repeats all steps that have failed, and keeps the results of the others. That includes a step whose
	// fallback has succeeded, such as a card for which a wallet has paid, and one that has run but whose result could not
	// be stored. It excludes StartOver. Default: see [Step].
	FailedSteps bool
}

func (o RedriveOptions) check() error {
	if o.StartOver && o.FailedSteps {
		return invalid("RedriveOptions.FailedSteps", "keeps the steps that have succeeded, and StartOver repeats them; set only one")
	}
	return nil
}

// RedriveWith is [Scheduler.Redrive] with options.
func (s *Scheduler) RedriveWith(ctx context.Context, id string, o RedriveOptions) (Execution, error) {
	job, exec, idErr := splitExecution(id)
	c, err := s.beginCall(ctx, idErr, o.check())
	if err != nil {
		return Execution{}, err
	}
	res, err := s.redrive(ctx, c, job, exec, o)
	if err != nil {
		return Execution{}, err
	}
	s.watchIfRetired(job)
	return s.executionAfter(job, res), nil
}

// redrive commits the commands that run one record again, or for the first time.
func (s *Scheduler) redrive(ctx context.Context, c *commit.Call, job, exec string, o RedriveOptions) (*raftfsm.Result, error) {
	if err := c.MakeCurrent(ctx); err != nil {
		return nil, err
	}
	var x *store.Execution
	err := s.view(func(r *store.Reader) (err error) {
		x, err = r.Execution(job, exec)
		return err
	})
	if err != nil {
		return nil, err
	}
	if store.NeverRan(x) && !raftfsm.IsRedrivable(x) {
		repair := neverran.Repair{Log: s.commits, Call: c, Schedules: &s.schedules, Due: store.Always}
		if err := repair.Add(ctx, job, exec, neverran.StandsForMany(x)); err != nil {
			return nil, err
		}
		err := repair.Finish(ctx)
		return repair.First, err
	}
	body := &raftfsm.Redrive{Job: job, Execution: exec, StartOver: o.StartOver, FailedSteps: o.FailedSteps}
	redriven, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_Redrive{Redrive: body}}))
	if err != nil {
		return nil, s.explainIfRunning(job, exec, redriven.Res, err)
	}
	return redriven.Res, nil
}

// executionAfter returns the execution that a committed command has created or changed. The call must not
// fail any more. So if the scheduler has closed meanwhile, or the record is gone, it returns what the result says.
func (s *Scheduler) executionAfter(job string, res *raftfsm.Result) Execution {
	if x, err := s.readExecution(job, res.Execution); err == nil {
		return x
	}
	due, _ := store.KeyDue(res.Execution)
	return Execution{ID: store.JoinID(job, res.Execution), Job: job, Due: timeFrom(due), Status: statusNames[res.Status], Count: 1}
}

// Parent is the result of an execution, as a job that follows it (Job.Follow) receives it. To read the payload of one
// that has failed or was canceled, pass its ID to [Scheduler.Payload].
type Parent struct {
	ID              string // of the execution
	Job             string
	Status          Status
	Reason          Reason
	Error           string // of its last attempt
	Output          []byte
	OutputTruncated bool
	EndedAt         time.Time
}

// Parents lists the executions whose ends caused execution id, oldest first: if job B follows job A,
// the parents of an execution of B are executions of A. The list lasts until retention removes
// execution id.
func (s *Scheduler) Parents(ctx context.Context, id string) iter.Seq2[Parent, error] {
	job, exec, err := splitExecution(id)
	if err != nil {
		return func(yield func(Parent, error) bool) { yield(Parent{}, err) }
	}
	return func(yield func(Parent, error) bool) {
		from := uint64(0)
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Parent, more bool, err error) {
			if from == 0 { // the first page
				if x, err := r.Execution(job, exec); err != nil {
					return nil, false, err
				} else if x == nil {
					return nil, false, noExecution(id)
				}
			}
			size := 0
			err = r.Parents(job, exec, from, func(number uint64, p *store.Parent) (bool, error) {
				more = len(items) == ledger.PageSize || size > maxPayload // parents carry outputs, so limit the bytes of a page, too
				if more {
					return false, nil
				}
				from = number + 1
				size += proto.Size(p)
				items = append(items, parentFrom(p))
				return true, nil
			})
			return items, more, err
		})(yield)
	}
}

func parentFrom(p *store.Parent) Parent {
	return Parent{
		ID: store.JoinID(p.Job, p.Execution), Job: p.Job, Status: statusNames[p.Status], Reason: reasonNames[p.Reason],
		Error: p.Error, Output: p.Output, OutputTruncated: p.Truncated, EndedAt: timeFrom(p.EndedAt),
	}
}

// Stage is a category of executions for searches (Query.Stage), such as retrying or failed. Each execution is in
// exactly one stage.
type Stage string

// The stages.
const (
	StageWaiting   Stage = "waiting"   // pending, and no attempt has failed since its creation, Redrive or Sleep
	StageRunning   Stage = "running"   // StatusRunning
	StageRetrying  Stage = "retrying"  // pending after an attempt that failed or was lost
	StageFailed    Stage = "failed"    // StatusFailed, StatusTimedOut and StatusLost
	StageSucceeded Stage = "succeeded" // StatusSucceeded
	StageOther     Stage = "other"     // canceled, terminated, skipped, missed and dropped
)

var failedStatuses = []store.Status{store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT, store.Status_STATUS_LOST}

var stageStatuses = map[Stage]ledger.Statuses{
	StageWaiting: {Waiting: true}, StageRunning: {Running: true}, StageRetrying: {Retrying: true},
	StageFailed:    {Final: failedStatuses},
	StageSucceeded: {Final: []store.Status{store.Status_STATUS_SUCCEEDED}},
	StageOther: {Final: []store.Status{
		store.Status_STATUS_CANCELED, store.Status_STATUS_TERMINATED, store.Status_STATUS_SKIPPED, store.Status_STATUS_MISSED, store.Status_STATUS_DROPPED,
	}},
}

// stageAt returns the stage of an execution at a time.
func stageAt(x *store.Execution, now time.Time) Stage {
	switch {
	case ledger.IsRunning(x, now):
		return StageRunning
	case ledger.IsRetrying(x):
		return StageRetrying
	case x.Status == store.Status_STATUS_PENDING:
		return StageWaiting
	case x.Status == store.Status_STATUS_SUCCEEDED:
		return StageSucceeded
	case slices.Contains(failedStatuses, x.Status):
		return StageFailed
	}
	return StageOther
}

// statuses returns the statuses that the query asks for by Status, Stage and Phase, nil if it asks for any.
func (q Query) statuses() *ledger.Statuses {
	if len(q.Status) == 0 && q.Stage == "" && q.Phase == "" && !q.NeverRan {
		return nil
	}
	out := ledger.AnyStatus()
	if q.Stage != "" {
		*out = stageStatuses[q.Stage]
	}
	lacks := func(s Status) bool {
		isLeftOut := s == StatusSkipped || s == StatusMissed || s == StatusDropped
		return (len(q.Status) > 0 && !slices.Contains(q.Status, s)) || (q.NeverRan && !isLeftOut) || (q.Phase != "" && s != q.Phase.status())
	}
	if lacks(StatusPending) {
		out.Waiting = false
		out.Retrying = false
	}
	if lacks(StatusRunning) {
		out.Running = false
	}
	out.Final = slices.DeleteFunc(slices.Clone(out.Final), func(s store.Status) bool { return lacks(statusNames[s]) })
	return out
}

// AttemptLog is what an attempt has logged.
type AttemptLog struct {
	Attempt int // its number
	Text    string
}

// Logs returns what the newest four attempts of an execution have logged through NewLogHandler, oldest
// first. An attempt's log is there when the attempt has ended; until then, see InterimLogs.
func (s *Scheduler) Logs(ctx context.Context, id string) (out []AttemptLog, err error) {
	stored, err := s.readLogs(ctx, id)
	for _, a := range stored {
		if !a.Interim {
			out = append(out, AttemptLog{Attempt: int(a.Number), Text: string(a.Text)})
		}
	}
	return out, err
}

// InterimLog is the log and the output of an attempt that has not reported its end.
type InterimLog struct {
	AttemptLog
	Output          []byte // the first 16 KiB of what it has passed to SetOutput
	OutputTruncated bool
}

// InterimLogs returns the logs of an execution's running attempt, and of its attempts whose process has
// died. It is a few seconds behind.
func (s *Scheduler) InterimLogs(ctx context.Context, id string) (out []InterimLog, err error) {
	stored, err := s.readLogs(ctx, id)
	for _, a := range stored {
		if a.Interim {
			out = append(out, InterimLog{AttemptLog{Attempt: int(a.Number), Text: string(a.Text)}, a.Output, a.Truncated})
		}
	}
	return out, err
}

// readLogs reads the logs of an execution's attempts, final and interim.
func (s *Scheduler) readLogs(ctx context.Context, id string) ([]*store.AttemptLog, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(id)
	if err != nil {
		return nil, err
	}
	var logs *store.Logs
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(id)
		}
		logs, err = r.Logs(job, exec)
		return err
	})
	return logs.GetAttempts(), err
}

// Payload returns the payload of an item (TriggerRequest.Payload). It is kept while the execution is unfinished, and
// afterwards if Redrive can use it. Otherwise, as after a success, Payload returns nil. It also returns nil for an
// execution that uses its job's payload. For the run of a group's schedule, it returns the payload that a
// further attempt would get.
func (s *Scheduler) Payload(ctx context.Context, executionID string) (payload []byte, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(executionID)
		}
		stored, err := r.PayloadOf(job, exec, x)
		if stored != nil {
			payload = append([]byte{}, stored.Data...) // an empty payload is not nil
		}
		return err
	})
	return payload, err
}

// followersAtOnce is how many IDs of following jobs a list keeps in memory.
const followersAtOnce = 2048

// Followers lists the executions that the end of an execution has started (Job.Follow), sorted by job ID. It looks
// only in the jobs that still follow that job. After a Redrive, only the newest end counts.
func (s *Scheduler) Followers(ctx context.Context, id string) iter.Seq2[Execution, error] {
	job, exec, err := splitExecution(id)
	if err != nil {
		return func(yield func(Execution, error) bool) { yield(Execution{}, err) }
	}
	return func(yield func(Execution, error) bool) {
		ended := ledger.Row{Job: job, Exec: exec}
		var jobs []string // the following jobs that are still to be searched
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Execution, more bool, err error) {
			if ended.EndedAt == 0 { // the first page
				x, err := r.Execution(job, exec)
				if err == nil && x == nil {
					err = noExecution(id)
				}
				if err != nil || x.Status == store.Status_STATUS_PENDING {
					return nil, false, err
				}
				ended.EndedAt = x.EndedAt
				jobs, err = ledger.FollowingJobs(r, job, "", followersAtOnce)
				return nil, len(jobs) > 0, err
			}
			ended.ReadAt = s.now()
			row, ok, err := ledger.FollowerOf(&ledger.MissingFinder{Reader: r}, jobs[0], ended)
			last := jobs[0]
			jobs = jobs[1:]
			if len(jobs) == 0 && err == nil {
				jobs, err = ledger.FollowingJobs(r, job, last, followersAtOnce)
			}
			if ok {
				x := executionFrom(row.Job, row.Exec, row.Record, row.ReadAt)
				x.Missing = row.Missing
				items = append(items, x)
			}
			return items, len(jobs) > 0, err
		})(yield)
	}
}
