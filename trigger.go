package chronos

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"
	"uuid"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/tracing"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// TemporaryKeyPrefix marks a TriggerRequest.Key that only serves to repeat one call safely. Chronos keeps such a key
// and its execution for at least 15 minutes after the item has ended or was replaced, whatever Retention says.
// Afterwards, Retention treats the execution as if it had no key.
const TemporaryKeyPrefix = "chronos.temp:"

// maxItemPayload limits TriggerRequest.Payload. It fits into one record of the store, and with the rest of its command
// into one log entry.
const maxItemPayload = agent.ItemPayloadMax

// TriggerRequest has the options of one item. The zero value sets none.
type TriggerRequest struct {
	// At delays the item until this time. If the job is busy then, it waits for its turn, oldest
	// first, and is not skipped, unless this request's own Overlap says so. Until then it blocks no due time of the
	// job. For at most one delayed item in a Group, use Unique or Replace. Default: now.
	//
	// If the job is paused, the item waits for Resume, and then starts late, within
	// Job.StartDeadline and Job.Expires. MoveTrigger and CancelTrigger change an item that waits. For a job
	// that runs on every node, the nodes are chosen at this time. Each gets an execution of its
	// own then, in place of the one that Trigger returned.
	At time.Time
	// Key makes the call idempotent: calls with the same key for the same job return the same
	// execution, also with another At, and set Execution.Duplicate. A key lasts until Retention.Age after
	// the end of the execution. If the age has no limit, neither has the key. At most 256 bytes.
	//
	// An expired key counts until retention removes it, which can take a minute or more. So for work that runs once a
	// day, put the date into the key.
	//
	// For a key that only serves to repeat one call, see [TemporaryKeyPrefix].
	Key string
	// Group says what the item is about: an order, a document, a tenant. At most 256 bytes.
	// Put the type into the name, as in "order/" + id, because Erase removes a name from every job.
	//
	// By default, the items of a group run one by one, in the order in which their time comes, and none is skipped.
	// Job.TriggerOverlap applies within the group. So with a TriggerOverlap of OverlapSkip, an item without At is skipped
	// while another item of its group is unfinished.
	// Different groups run side by side, and take turns for slots, rates and the capacity of nodes. See
	// https://github.com/chronos-go/chronos/blob/main/docs/queue.md#groups.
	Group string
	// Replace makes this item replace the earlier items of its Group:
	//   - The first item that has not started keeps its ID, and gets the new payload, time, limits and note.
	//   - Other items that wait, also for a retry or in a Sleep, end as canceled, with ReasonReplaced.
	//   - A running item finishes its attempt, and is not retried. Its failure pauses neither the job nor the
	//     group. The new item is not skipped, and runs after it, unless Concurrency.PerGroup allows more.
	//   - An item with a checkpoint, a finished Step, a signal or children is not replaced, and runs to its end.
	//   - Failed items need no repair any more, so RedriveAll leaves them. They get ReasonReplaced, unless they
	//     have a reason.
	//
	// It leaves the runs of the group's schedule alone. Query.Key finds an item by each key that it has had.
	Replace bool
	// MaxDelay limits how far a series of calls with Replace can postpone an item, counted from the first call. It
	// never moves the item to a time before the one that it already has. Default: no limit.
	MaxDelay time.Duration
	// Unique adds the item only if its Group has no unfinished execution in this job. While one runs or waits, also for
	// its At, a retry or the end of a Sleep, the call returns that one with Execution.Duplicate, and stores nothing, not
	// even its Key. So a handler that enqueues for its own group gets its own execution. An execution that is being canceled
	// or has expired does not count. Unique needs a Group, and excludes Replace.
	Unique bool
	// Payload replaces the job's payload if it is not nil. At most 1,000,000 bytes. If it is nil and the Group has a
	// schedule, the item gets a copy of that schedule's payload.
	//
	// A full disk may refuse an item of more than 256 KiB despite Job.RunOnFullDisk.
	Payload []byte
	// Overlap replaces Job.TriggerOverlap for this item. Without a Group,
	// it also applies if the job has Parallel.
	Overlap Overlap
	// MaxAttempts replaces the job's Retry.MaxAttempts for this item, also after a Redrive. It counts the first attempt,
	// so 1 means no retry. The rest of Job.Retry, and Job.Expires, still apply. Default: the job's. At most 10,000.
	MaxAttempts int
	// Timeout replaces Job.Timeout for each attempt of this item, and may be longer. Default: the job's.
	Timeout time.Duration
	// Note is stored with the execution, and the handler sees it. At most 1 KiB.
	Note string
}

// Trigger enqueues one item of a job, which runs now or at TriggerRequest.At. The item is on disk when the call
// returns.
//
// An item is work, unless it is a run by hand, which only asks to run the job: it has no Payload, Group or At, and its job
// has no Parallel. The payload {} counts as none if the job's function takes a type without fields.
//
// Work waits while the job is busy or paused. It is skipped only by a policy that you have chosen for items: see
// Job.TriggerOverlap. A run by hand starts even during a [Scheduler.Pause], and by default a busy job of Func or Put returns
// it with StatusSkipped.
func (s *Scheduler) Trigger(ctx context.Context, id string, req TriggerRequest) (Execution, error) {
	c, err := s.beginCall(ctx, checkID("id", id), req.check())
	if err != nil {
		return Execution{}, err
	}
	completed, err := s.withSchedulePayloads(ctx, c, id, req)
	if err != nil {
		return Execution{}, err
	}
	o, err := c.Commit(ctx, commit.Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) {
		cmd := s.triggerCommand(c, id, completed[0], s.now().UnixNano(), s.traceOf(ctx))
		s.markImpliedPayload(cmd.GetTrigger(), req.Payload)
		return cmd, nil
	}})
	if errors.Is(err, ErrConflict) {
		err = cmp.Or(s.refuseRetired(id), err) // it names the owner, and what to do
	}
	if err != nil {
		return Execution{}, err
	}
	x := s.triggered(id, o)
	x.Duplicate = isDuplicate(o)
	return x, nil
}

// triggered is executionAfter for a trigger, whose key may have outlived its execution.
func (s *Scheduler) triggered(job string, o commit.Outcome) Execution {
	x := s.executionAfter(job, o.Res)
	if x.Status == StatusSucceeded && x.EndedAt.IsZero() {
		if shed, err := s.shedExecution(x.ID, o.Cmd.GetTrigger().GetKey()); err == nil {
			return shed
		}
	}
	return x
}

// isDuplicate reports whether Key or Unique has led to the execution of an earlier call. A
// command that was sent twice finds its own.
func isDuplicate(o commit.Outcome) bool {
	return !o.Res.Changed && store.KeyOccurrence(o.Res.Execution) != o.Cmd.GetTrigger().GetExecution()
}

// traceOf returns the trace context that a trigger stores, nil if its call has none.
func (s *Scheduler) traceOf(ctx context.Context) *store.Trace {
	return storedTrace(tracing.OfCall(ctx))
}

func storedTrace(c tracing.Context) *store.Trace {
	if c.Parent == "" {
		return nil
	}
	return &store.Trace{Parent: c.Parent, State: c.State}
}

// repeatMargin is added to the age of a repeated request, for its time in the network and for clocks that
// differ.
const repeatMargin = time.Minute

// triggerCommand makes the command that triggers a job.
func (s *Scheduler) triggerCommand(c *commit.Call, job string, req TriggerRequest, now int64, trace *store.Trace) *raftfsm.Command {
	unique := commit.CommandID()
	overlap, _ := storedValue(overlapNames, req.Overlap)
	body := &raftfsm.Trigger{
		Job: job, Key: req.Key, Execution: store.ExecutionKey(now, store.Origin_ORIGIN_TRIGGER, s.uniqueID(unique)),
		HasPayload: req.Payload != nil, Payload: req.Payload, HasOverlap: req.Overlap != "", Overlap: overlap,
		At: triggerTime(req.At), Group: req.Group, Replace: req.Replace, MaxDelay: int64(req.MaxDelay), Unique: req.Unique, Trace: trace,
		MaxAttempts: int32(req.MaxAttempts), Timeout: int64(req.Timeout),
		TemporaryKey: strings.HasPrefix(req.Key, TemporaryKeyPrefix),
	}
	if age := c.Scope.RepeatAge; age > 0 && body.TemporaryKey {
		body.RepeatsSince = max(1, now-int64(age)-int64(repeatMargin))
	}
	return &raftfsm.Command{Id: unique[:], Now: now, Note: req.Note, Body: &raftfsm.Command_Trigger{Trigger: body}}
}

// markImpliedPayload notes in a trigger if its payload says nothing: the caller has passed none, or {} for a type without
// fields. A node that lacks the job's type takes {} for work, which is never lost.
func (s *Scheduler) markImpliedPayload(t *raftfsm.Trigger, passed []byte) {
	saysNothing := passed == nil || (string(bytes.TrimSpace(passed)) == "{}" && s.defined.hasNoFields(t.Job))
	t.PayloadIsImplied = t.HasPayload && saysNothing && s.node.Level() >= raftfsm.Level10
}

// check refuses options that are too long or not valid.
func (req TriggerRequest) check() error {
	if len(req.Payload) > maxItemPayload {
		return invalid("TriggerRequest.Payload", "has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(req.Payload), maxItemPayload)
	}
	if _, ok := storedValue(overlapNames, req.Overlap); !ok {
		return invalid("TriggerRequest.Overlap", "%q is not an overlap policy", req.Overlap)
	}
	if err := checkText("TriggerRequest.Key", req.Key, maxKey); err != nil {
		return err
	}
	if req.MaxAttempts < 0 || req.MaxAttempts > maxAttempts {
		return invalid("TriggerRequest.MaxAttempts", "%d is not between 0 and %d", req.MaxAttempts, maxAttempts)
	}
	if err := checkDuration("TriggerRequest.Timeout", req.Timeout); err != nil {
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
	case req.Unique && req.Group == "":
		return invalid("TriggerRequest.Group", "is required with Unique")
	case req.Unique && req.Replace:
		return invalid("TriggerRequest.Unique", "excludes Replace; set Unique to keep the earlier item, or Replace to keep the new one")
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

// MoveTrigger changes the time of a delayed item that has not started (TriggerRequest.At), and returns its
// execution. Once it has started, it returns ErrConflict. If the new time has passed, the item starts now.
func (s *Scheduler) MoveTrigger(ctx context.Context, executionID string, at time.Time) (Execution, error) {
	job, exec, idErr := splitExecution(executionID)
	c, err := s.beginCall(ctx, idErr, checkTriggerTime("at", at))
	if err != nil {
		return Execution{}, err
	}
	body := &raftfsm.MoveTrigger{Job: job, Execution: exec, At: triggerTime(at)}
	o, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_MoveTrigger{MoveTrigger: body}}))
	if err != nil {
		return Execution{}, s.explainIfRunning(job, exec, o.Res, err)
	}
	return s.executionAfter(job, o.Res), nil
}

// CancelTrigger cancels an item that has not started. Unlike Cancel, it returns ErrConflict once it
// has started, or may have on a node that has crashed.
func (s *Scheduler) CancelTrigger(ctx context.Context, executionID string) error {
	return s.cancel(ctx, executionID, &raftfsm.Cancel{UnlessStarted: true})
}

// uniqueID returns the unique part of the ID of an item or a backfill. Under chronostest, it is a serial number.
func (s *Scheduler) uniqueID(random uuid.UUID) string {
	if order := s.options.hooks.Order; order != nil {
		return order.NextID()
	}
	return hexID(random)
}

// hexID formats a UUID for use in an execution's ID.
func hexID(id uuid.UUID) string { return hex.EncodeToString(id[:]) }

// WaitingTrigger is a delayed item that waits for its time.
type WaitingTrigger struct {
	ID string // of its execution
	At time.Time
}

// WaitingTriggers lists the delayed items of a job, earliest TriggerRequest.At first. While the job is paused, these
// times may have passed.
//
// While such late items are in the list, a new item that must not overtake them is listed, too, even without
// At. With Placement.EveryNode, it then gets new IDs, as an item with At does. A redriven item does not wait
// for them.
func (s *Scheduler) WaitingTriggers(ctx context.Context, job string) iter.Seq2[WaitingTrigger, error] {
	return func(yield func(WaitingTrigger, error) bool) {
		if err := checkID("job", job); err != nil {
			yield(WaitingTrigger{}, err)
			return
		}
		from := store.TriggerEntry{At: math.MinInt64}
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []WaitingTrigger, more bool, err error) {
			err = r.WaitingTriggers(job, from, func(t store.TriggerEntry) (bool, error) {
				from = t
				more = len(items) == ledger.PageSize
				if !more {
					items = append(items, WaitingTrigger{ID: store.JoinID(job, t.Exec), At: timeFrom(t.At)})
				}
				return !more, nil
			})
			return items, more, err
		})(yield)
	}
}

const (
	// A part of a list of triggers is so small that it fits into one log entry. So it is stored as a whole
	// or not at all, except for the groups in which a replacement waits for a prefetched item.
	partMaxTriggers = 400
	partMaxBytes    = 256 << 10
	// triggerBytes is the most that the command of a trigger has besides the texts of its caller.
	triggerBytes = 180

	// answerPatience is how long TriggerAll still waits for the answer to a part after its context has
	// ended. Without the answer, it could not say what is stored.
	answerPatience = time.Second
)

// TriggerAll enqueues many items of a job, much faster than a [Scheduler.Trigger] for each: up to 400 share one write to
// the disk. It checks all requests before it stores any. They take effect in order, and the execution at an index is that of the
// request at the same index.
//
// After an error, the result has exactly the executions that were stored, so requests[len(result):] are
// left. An execution without an ID stands for a request that was refused although a later one was stored.
// If the error matches ErrUncertain, up to 400 of those left may be stored, too: give each a Key, and
// repeating them is safe.
func (s *Scheduler) TriggerAll(ctx context.Context, job string, requests []TriggerRequest) ([]Execution, error) {
	return s.triggerAll(ctx, job, requests, nil)
}

// triggerAll is TriggerAll. rows is nil unless a relay passes the requests.
func (s *Scheduler) triggerAll(ctx context.Context, job string, requests []TriggerRequest, rows *relayedRows) ([]Execution, error) {
	c, err := s.beginCall(ctx, checkID("job", job), checkTriggers(requests))
	if err != nil {
		return nil, err
	}
	if err := s.refuseRetired(job); err != nil {
		return nil, err
	}
	patient, stop := outlast(ctx, answerPatience)
	defer stop()
	var newest int64
	now := func() int64 { // the ledger and the queue of a job sort by this time, so it must not go back
		newest = max(newest, s.now().UnixNano())
		return newest
	}
	trace := s.traceOf(ctx)
	sharedBytes := len(job) + len(c.Actor) + proto.Size(&raftfsm.Trigger{Trace: trace})
	if h := s.callingHandler(ctx); h != nil {
		sharedBytes += proto.Size(&raftfsm.Command{Sender: h.attempt.ID})
	}
	if rows != nil {
		sharedBytes += rows.mostBytes()
	}
	out := make([]Execution, 0, len(requests))
	for len(out) < len(requests) {
		rest := requests[len(out):]
		part := rest[:partLength(rest, sharedBytes)]
		if err := s.begin(ctx); err != nil {
			return out, err
		}
		if part, err = s.withSchedulePayloads(ctx, c, job, part...); err != nil {
			return out, err
		}
		part = part[:partLength(part, sharedBytes)]
		partCall := c.Part()
		stored, err := triggerPart(patient, partCall, len(part), func(i int) *raftfsm.Command {
			cmd := s.triggerCommand(partCall, job, part[i], now(), trace)
			s.markImpliedPayload(cmd.GetTrigger(), rest[i].Payload)
			if rows != nil {
				rows.complete(cmd, len(out)+i)
			}
			return cmd
		})
		out = s.appendTriggered(out, job, stored, cmp.Or(c.Scope.Bounds, &bridge.Bounds{}))
		if err != nil {
			return out, fmt.Errorf("after %d of %d triggers: %w", len(out), len(requests), err)
		}
	}
	return out, nil
}

func checkTriggers(requests []TriggerRequest) error {
	for i := range requests {
		if err := requests[i].check(); err != nil {
			return fmt.Errorf("trigger %d: %w", i, err)
		}
	}
	return nil
}

// partLength returns how many triggers from the beginning of a list fit into a part, at least one. Each
// of their commands has sharedBytes of the same text.
func partLength(requests []TriggerRequest, sharedBytes int) (n int) {
	for size := 0; n < min(len(requests), partMaxTriggers); n++ {
		req := &requests[n]
		size += triggerBytes + sharedBytes + len(req.Key) + len(req.Group) + len(req.Payload) + len(req.Note)
		if size > partMaxBytes {
			break
		}
	}
	return max(n, 1)
}

// triggerPart commits triggers in one log entry. It returns their outcomes, up to the last that was stored.
func triggerPart(ctx context.Context, c *commit.Call, count int, command func(i int) *raftfsm.Command) ([]commit.Outcome, error) {
	outcomes := make([]commit.Outcome, count)
	answered := make([]bool, count)
	stored := 0
	err := c.CommitEach(ctx, commit.Changes{
		Count:   count,
		Job:     func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) { return command(i), nil },
		Done: func(i int, o commit.Outcome) error {
			answered[i] = true
			if o.Err == nil {
				outcomes[i] = o
				stored = max(stored, i+1)
			}
			return o.Err
		},
	})
	if waiting := slices.Index(answered[:stored], false); waiting >= 0 { // for a node, so the caller has to repeat it
		return outcomes[:waiting], errs.Uncertain(err)
	}
	return outcomes[:stored], err
}

// appendTriggered appends the executions of committed triggers. Like executionAfter, it cannot fail.
func (s *Scheduler) appendTriggered(out []Execution, job string, outcomes []commit.Outcome, bounds *bridge.Bounds) []Execution {
	first := len(out)
	out = append(out, make([]Execution, len(outcomes))...)
	set := func(i int, x Execution) {
		x.Duplicate = isDuplicate(outcomes[i])
		if bounds.NoOutputs {
			x.Output = nil
		}
		out[first+i] = x
		if bounds.Triggered != nil {
			bounds.Triggered(&out[first+i])
		}
	}
	now := s.now()
	_ = s.view(func(r *store.Reader) error { // without a record, the result says enough
		for i, o := range outcomes {
			if o.Res == nil {
				continue
			}
			record, err := r.Execution(job, o.Res.Execution)
			if err != nil {
				return err
			}
			if record != nil {
				set(i, executionFrom(job, o.Res.Execution, record, now))
			}
		}
		return nil
	})
	for i, o := range outcomes {
		if o.Res != nil && out[first+i].ID == "" {
			set(i, s.triggered(job, o))
		}
	}
	return out
}

// outlast returns a context that ends some time after ctx, for the same cause.
func outlast(ctx context.Context, by time.Duration) (_ context.Context, stop func()) {
	later, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stopWatching := context.AfterFunc(ctx, func() {
		if sleep.For(later, by) == nil {
			cancel(context.Cause(ctx))
		}
	})
	return later, func() {
		stopWatching()
		cancel(nil)
	}
}

// startRuns triggers the jobs with RunAtStart, each once in one call of Run.
type startRuns struct {
	s    *Scheduler
	done map[string]bool
}

// runAll triggers all stored jobs with RunAtStart. Its failure keeps no other job from running.
func (r *startRuns) runAll(ctx context.Context) {
	var err error
	var ids []string
	for from := ""; ; from = ids[len(ids)-1] + "\x00" {
		err = r.s.view(func(state *store.Reader) (err error) {
			ids, err = indexedJobs(state, store.JobRunsAtStart, from)
			return err
		})
		if err == nil {
			err = r.run(ctx, ids)
		}
		if err != nil || len(ids) < ledger.PageSize {
			break
		}
	}
	if err != nil && ctx.Err() == nil {
		r.s.log.Warn("chronos: not all jobs with RunAtStart were triggered", "error", err,
			"advice", "trigger the jobs that cannot wait for their next due time")
	}
}

// run triggers the given jobs if they have RunAtStart, are neither paused nor retired, and were not triggered
// in this Run. It skips a job whose handler this node lacks, because that job belongs to another program.
func (r *startRuns) run(ctx context.Context, ids []string) error {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return r.done[id] })
	sent := make([]*raftfsm.Command, len(ids)) // the same command is applied only once, however often it is sent
	handlers := r.s.dispatcher.Handlers()
	c := r.s.commits.Call("chronos")
	return commit.RetryWhileLeaderless(ctx, func() error {
		return c.CommitEach(ctx, commit.Changes{
			Count: len(ids), Job: func(i int) string { return ids[i] },
			Command: func(i int, old planner.StoredJob) (_ *raftfsm.Command, err error) {
				def := old.Job.GetDefinition()
				_, hasHandler := slices.BinarySearch(handlers, def.GetHandler())
				if !def.GetRunAtStart() || raftfsm.Retired(def) || (def.Webhook == nil && !hasHandler) {
					return nil, nil
				}
				// After an outage, the planner has yet to end a pause whose time is over.
				pauseIsOver := old.State.PauseUntil != 0 && old.State.PauseUntil <= r.s.now().UnixNano()
				if old.State.Paused && !pauseIsOver {
					r.done[ids[i]] = true
					return nil, nil
				}
				if sent[i] == nil {
					req := TriggerRequest{Overlap: overlapNames[def.Overlap], Note: "Run has started on " + r.s.options.Node}
					sent[i] = r.s.triggerCommand(c, ids[i], req, r.s.now().UnixNano(), nil)
				}
				return sent[i], nil
			},
			Done: func(i int, o commit.Outcome) error {
				if o.Cmd != nil {
					r.done[ids[i]] = true
				}
				if errors.Is(o.Err, ErrNotFound) || errors.Is(o.Err, ErrConflict) { // deleted meanwhile, or for other nodes only
					return nil
				}
				return o.Err
			},
		})
	})
}
