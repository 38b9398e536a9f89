package chronos

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/tracing"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// TemporaryKeyPrefix begins a TriggerRequest.Key that lasts at least 15 minutes after its trigger has ended or was
// replaced, whatever Retention says. The record stays as long, so a caller can repeat its call and read the result.
// Afterwards, Retention treats it like a record without a key. Below feature level 6, such a key is like any other.
const TemporaryKeyPrefix = "chronos.temp:"

// TriggerRequest has the options of a Trigger. The zero value triggers the job as it is
// defined.
type TriggerRequest struct {
	// At is when the execution starts. If the job is busy then, it waits for its turn, oldest
	// first, and is not skipped, unless this request's own Overlap says so. Until then it blocks no due time of the
	// job. For at most one delayed item in a Group, use Replace. Default: now.
	//
	// If the job is paused, the trigger waits for Resume, and then starts late, within
	// Job.StartDeadline. MoveTrigger and CancelTrigger change a trigger that waits. For a job
	// that runs on every node, the nodes are chosen at this time. Each gets an execution of its
	// own then, in place of the one that Trigger returned.
	At time.Time
	// Key makes the call idempotent: calls with the same key for the same job return the same
	// execution, also with another At, and set Execution.Duplicate. A key lasts until Retention.Age after
	// the end of the execution. If the age has no limit, neither has the key. At most 256 bytes.
	//
	// For a key that only serves to repeat one call, see [TemporaryKeyPrefix].
	Key string
	// Group says what the trigger is about: an order, a document, a tenant. At most 256 bytes.
	//
	// By default, the items of a group run one by one, in the order in which their time comes, and none is skipped.
	// Job.TriggerOverlap applies within the group, or else Job.Overlap unless that is OverlapSkip. Different groups
	// run side by side, and take turns for slots, rates and the capacity of nodes. See docs/queue.md.
	Group string
	// Replace replaces the earlier triggers of the Group. The first that has not started keeps its ID,
	// and gets this payload, time and note. Others that wait, also for a retry, end as canceled, with
	// ReasonReplaced. A running one finishes its attempt, and is not retried. Only one with a checkpoint
	// or steps is completed. Those that have failed need no repair any more, and RedriveAll leaves them. They get ReasonReplaced,
	// unless they have a reason.
	//
	// The failure of a replaced attempt pauses neither the job nor the group. The new item is not skipped, and runs after
	// it, unless Concurrency.PerGroup allows more. Query.Key finds an item by each key that it has had.
	Replace bool
	// MaxDelay limits how far Replace postpones a trigger: to this long after the first call of those
	// that have replaced each other, or to the time that it has, if that is later. Default: no limit.
	MaxDelay time.Duration
	// Payload replaces the job's payload if it is not nil. At most 256 KiB.
	Payload []byte
	// Overlap replaces the job's policy for triggers (Job.TriggerOverlap) for this execution. Without a Group,
	// it also applies if the job has Parallel.
	Overlap Overlap
	// Note is stored with the execution, and the handler sees it. At most 1 KiB.
	Note string
}

// Trigger runs the job outside its schedule: now, or at TriggerRequest.At. Without At or Group
// it works while the job is paused, unless the job has Parallel or the pause holds all (PauseOptions.HoldAll). The overlap
// policy applies: the Status of the returned execution says whether it was skipped. See
// Job.Parallel and Job.TriggerOverlap for triggers that must not be skipped.
func (s *Scheduler) Trigger(ctx context.Context, id string, req TriggerRequest) (Execution, error) {
	c, err := s.beginCall(ctx, checkID("id", id), req.check())
	if err != nil {
		return Execution{}, err
	}
	if s.node.Level() < raftfsm.Level6 { // from then on the state machine refuses, which saves a read
		if err := s.refuseRetired(id); err != nil {
			return Execution{}, err
		}
	}
	o, err := c.Commit(ctx, commit.Change{Needs: req.needs(), Command: func(planner.StoredJob) (*raftfsm.Command, error) {
		return s.triggerCommand(c, id, req, s.now().UnixNano(), s.traceOf(ctx))
	}})
	if errors.Is(err, ErrConflict) {
		err = cmp.Or(s.refuseRetired(id), err) // it names the owner, and what to do
	}
	if err != nil {
		return Execution{}, err
	}
	x := s.executionAfter(id, o.Res)
	x.Duplicate = isDuplicate(o)
	return x, nil
}

// isDuplicate reports whether the key of a trigger has led to the execution of an earlier call. A
// command that was sent twice finds its own.
func isDuplicate(o commit.Outcome) bool {
	return !o.Res.Changed && store.KeyOccurrence(o.Res.Execution) != o.Cmd.GetTrigger().GetExecution()
}

// traceOf returns the trace context that a trigger stores, nil if its call has none. Older members do not know
// the field, and a trace is no reason to raise the feature level.
func (s *Scheduler) traceOf(ctx context.Context) *store.Trace {
	c := tracing.OfCall(ctx)
	if c.Parent == "" || s.node.Level() < raftfsm.Level6 {
		return nil
	}
	return &store.Trace{Parent: c.Parent, State: c.State}
}

// repeatMargin allows for the time that a repeat was under way, and for clocks of nodes that differ.
const repeatMargin = time.Minute

// triggerCommand makes the command that triggers a job.
func (s *Scheduler) triggerCommand(c *commit.Call, job string, req TriggerRequest, now int64, trace *store.Trace) (*raftfsm.Command, error) {
	unique, err := commit.CommandID()
	if err != nil {
		return nil, err
	}
	overlap, _ := storedValue(overlapNames, req.Overlap)
	body := &raftfsm.Trigger{
		Job: job, Key: req.Key, Execution: store.ExecutionKey(now, store.Origin_ORIGIN_TRIGGER, hexID(unique)),
		HasPayload: req.Payload != nil, Payload: req.Payload, HasOverlap: req.Overlap != "", Overlap: overlap,
		At: triggerTime(req.At), Group: req.Group, Replace: req.Replace, MaxDelay: int64(req.MaxDelay), Trace: trace,
		// A key that lasts longer does no harm, so this is no reason to raise the feature level.
		TemporaryKey: strings.HasPrefix(req.Key, TemporaryKeyPrefix) && s.node.Level() >= raftfsm.Level6,
	}
	if age := c.Scope.RepeatAge; age > 0 && body.TemporaryKey {
		body.RepeatsSince = max(1, now-int64(age)-int64(repeatMargin))
	}
	return &raftfsm.Command{Id: unique[:], Now: now, Note: req.Note, Body: &raftfsm.Command_Trigger{Trigger: body}}, nil
}

// check refuses options that are too long or not valid.
func (req TriggerRequest) check() error {
	if len(req.Payload) > maxPayload {
		return invalid("TriggerRequest.Payload", "has %d bytes; at most %d are allowed", len(req.Payload), maxPayload)
	}
	if _, ok := storedValue(overlapNames, req.Overlap); !ok {
		return invalid("TriggerRequest.Overlap", "%q is not an overlap policy", req.Overlap)
	}
	if err := checkText("TriggerRequest.Key", req.Key, maxKey); err != nil {
		return err
	}
	if err := req.checkGroup(); err != nil {
		return err
	}
	if !req.At.IsZero() {
		if err := checkTriggerTime("TriggerRequest.At", req.At); err != nil {
			return err
		}
	}
	return checkText("TriggerRequest.Note", req.Note, maxNote)
}

// checkGroup refuses a group that is not valid, and options that would have no effect.
func (req TriggerRequest) checkGroup() error {
	switch {
	case req.Replace && req.Group == "":
		return invalid("TriggerRequest.Group", "is required with Replace")
	case req.MaxDelay != 0 && !req.Replace:
		return invalid("TriggerRequest.Replace", "is required with MaxDelay")
	}
	return cmp.Or(checkAmount("TriggerRequest.MaxDelay", req.MaxDelay), checkText("TriggerRequest.Group", req.Group, maxKey))
}

// checkTriggerTime refuses a time that cannot be stored.
func checkTriggerTime(field string, at time.Time) error {
	if year := at.UTC().Year(); year < 1970 || year > 2261 {
		return invalid(field, "%s is not between the years 1970 and 2261", at.UTC().Format(time.RFC3339))
	}
	return nil
}

// triggerTime returns the stored form of a trigger's time, 0 if it has none.
func triggerTime(at time.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return max(at.UnixNano(), 1) // the start of 1970 must not read as none
}

// MoveTrigger changes the time of a trigger that has not started (TriggerRequest.At), and returns its
// execution. Once it has started, it returns ErrConflict. If the new time has passed, the trigger
// starts now.
func (s *Scheduler) MoveTrigger(ctx context.Context, executionID string, at time.Time) (Execution, error) {
	job, exec, idErr := splitExecution(executionID)
	c, err := s.beginCall(ctx, idErr, checkTriggerTime("at", at))
	if err != nil {
		return Execution{}, err
	}
	body := &raftfsm.MoveTrigger{Job: job, Execution: exec, At: triggerTime(at)}
	o, err := c.Commit(ctx, commit.Fixed(commit.Need{Level: raftfsm.Level4, Field: "MoveTrigger"}, &raftfsm.Command{Body: &raftfsm.Command_MoveTrigger{MoveTrigger: body}}))
	if err != nil {
		return Execution{}, err
	}
	return s.executionAfter(job, o.Res), nil
}

// CancelTrigger cancels a trigger that has not started. Unlike Cancel, it returns ErrConflict once it
// has started.
func (s *Scheduler) CancelTrigger(ctx context.Context, executionID string) error {
	return s.cancel(ctx, executionID, commit.Need{Level: raftfsm.Level4, Field: "CancelTrigger"}, &raftfsm.Cancel{UnlessStarted: true})
}

// hexID formats a UUID for use in an execution's ID.
func hexID(id uuid.UUID) string { return hex.EncodeToString(id[:]) }

// WaitingTrigger is a trigger that waits for its time.
type WaitingTrigger struct {
	ID string // of its execution
	At time.Time
}

// WaitingTriggers lists the triggers of a job that JobState.Triggers counts, earliest TriggerRequest.At first.
// While the job is paused, these times may have passed.
// Until such items have joined, a later one that must not overtake them waits among them, even without At. With
// Placement.EveryNode, it then gets new IDs, as one with At does. A redrive joins at once, and may start before them.
func (s *Scheduler) WaitingTriggers(ctx context.Context, job string) iter.Seq2[WaitingTrigger, error] {
	return func(yield func(WaitingTrigger, error) bool) {
		if err := checkID("job", job); err != nil {
			yield(WaitingTrigger{}, err)
			return
		}
		from := store.TriggerEntry{At: math.MinInt64}
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []WaitingTrigger, more bool, err error) {
			err = r.WaitingTriggers(job, from, func(t store.TriggerEntry) (bool, error) {
				if from, more = t, len(items) == ledger.PageSize; !more {
					items = append(items, WaitingTrigger{ID: store.JoinID(job, t.Exec), At: timeFrom(t.At)})
				}
				return !more, nil
			})
			return items, more, err
		})(yield)
	}
}
