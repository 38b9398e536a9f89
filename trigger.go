package chronos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// TriggerRequest has the options of a Trigger. The zero value triggers the job as it is
// defined.
type TriggerRequest struct {
	// At is when the execution starts. If the job is busy then, it waits for its turn, oldest
	// first, and is not skipped. Until then it blocks no due time of the job. Default: now.
	//
	// If the job is paused, the trigger waits for Resume, and then starts late, within
	// Job.StartDeadline. MoveTrigger and CancelTrigger change a trigger that waits. For a job
	// that runs on every node, the nodes are chosen at this time. Each gets an execution of its
	// own then, in place of the one that Trigger returned.
	At time.Time
	// Key makes the call idempotent: calls with the same key for the same job return the same
	// execution, also with another At. A key lasts until Retention.Age after the end of the
	// execution. If the age has no limit, it lasts as long as the record. At most 256 bytes.
	Key string
	// Payload replaces the job's payload if it is not nil. At most 256 KiB.
	Payload []byte
	// Overlap replaces the job's policy for triggers (Job.TriggerOverlap) for this execution.
	Overlap Overlap
	// Note is stored with the execution, and the handler sees it. At most 1 KiB.
	Note string
}

// Trigger runs the job outside its schedule: now, or at TriggerRequest.At. Without At it works while
// the job is paused, and the overlap policy applies: the Status of the returned execution says
// whether it was skipped. See Job.TriggerOverlap for triggers that must not be skipped.
func (s *Scheduler) Trigger(ctx context.Context, id string, req TriggerRequest) (Execution, error) {
	if err := checkID("id", id); err != nil {
		return Execution{}, err
	}
	if err := req.check(); err != nil {
		return Execution{}, err
	}
	if err := s.refuseRetired(id); err != nil {
		return Execution{}, err
	}
	if err := s.requireOverlapLevel(ctx, req.Overlap, "TriggerRequest.Overlap"); err != nil {
		return Execution{}, err
	}
	if !req.At.IsZero() {
		if err := s.requireLevel(ctx, raftfsm.Level4, "TriggerRequest.At"); err != nil {
			return Execution{}, err
		}
	}
	unique, err := commandID()
	if err != nil {
		return Execution{}, err
	}
	now := s.now().UnixNano()
	overlap, _ := storedValue(overlapNames, req.Overlap)
	body := &raftfsm.Trigger{
		Job: id, Key: req.Key, Execution: store.ExecutionKey(now, store.Origin_ORIGIN_TRIGGER, hexID(unique)),
		HasPayload: req.Payload != nil, Payload: req.Payload, HasOverlap: req.Overlap != "", Overlap: overlap,
		At: triggerTime(req.At),
	}
	res, err := s.commitCall(ctx, &raftfsm.Command{Now: now, Note: req.Note, Body: &raftfsm.Command_Trigger{Trigger: body}})
	if err != nil {
		return Execution{}, err
	}
	return s.Execution(ctx, store.JoinID(id, res.Execution))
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
	if !req.At.IsZero() {
		if err := checkTriggerTime("TriggerRequest.At", req.At); err != nil {
			return err
		}
	}
	return checkText("TriggerRequest.Note", req.Note, maxNote)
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
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return Execution{}, err
	}
	if err := checkTriggerTime("at", at); err != nil {
		return Execution{}, err
	}
	if err := s.requireLevel(ctx, raftfsm.Level4, "MoveTrigger"); err != nil {
		return Execution{}, err
	}
	body := &raftfsm.MoveTrigger{Job: job, Execution: exec, At: triggerTime(at)}
	if _, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_MoveTrigger{MoveTrigger: body}}); err != nil {
		return Execution{}, err
	}
	return s.Execution(ctx, executionID)
}

// CancelTrigger cancels a trigger that has not started. Unlike Cancel, it returns ErrConflict once it
// has started.
func (s *Scheduler) CancelTrigger(ctx context.Context, executionID string) error {
	job, exec, err := splitExecution(executionID)
	if err != nil {
		return err
	}
	if err := s.requireLevel(ctx, raftfsm.Level4, "CancelTrigger"); err != nil {
		return err
	}
	body := &raftfsm.Cancel{Job: job, Execution: exec, UnlessStarted: true}
	_, err = s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_Cancel{Cancel: body}})
	return err
}

// requireOverlapLevel enables the feature level that the overlap policy of a request needs. Only
// OverlapQueue needs one, because older programs do not know it.
func (s *Scheduler) requireOverlapLevel(ctx context.Context, overlap Overlap, field string) error {
	if overlap != OverlapQueue {
		return nil
	}
	return s.requireLevel(ctx, raftfsm.Level4, field)
}

// BackfillRequest has the range and the options of a Backfill.
type BackfillRequest struct {
	From, To time.Time // both inclusive
	// Overlap is the overlap policy for these executions. Default OverlapBufferAll, which runs
	// them one after the other.
	Overlap Overlap
	// Key makes the call idempotent: with the same key for the same job, each due time is
	// backfilled once. At most 256 bytes.
	Key  string
	Note string
	// DryRun creates nothing. Backfill returns for how many due times it would create executions,
	// and StartBackfill also returns these due times.
	DryRun bool
}

// id returns the part of the execution IDs that distinguishes this backfill from others.
func (req BackfillRequest) id(unique uuid.UUID) string {
	if req.Key == "" {
		return hexID(unique)
	}
	return backfillID(req.Key)
}

// backfillID returns the ID of a backfill with a key.
func backfillID(key string) string { return hexID(uuid.NewSHA1(uuid.Nil, []byte(key))) }

// These bound how many due times one Backfill may have. backfillMax equals the size of the overlap
// buffer. With OverlapQueue, none wait there.
const (
	backfillMax      = bufferMax
	backfillQueueMax = 100_000
	backfillChunk    = 250 // executions that one entry of the log creates
)

// Backfill runs the job for due times in the past. It takes those that the job's current
// schedule has in the range, at most 1,000, or 100,000 with OverlapQueue. It returns how many
// executions it created.
//
// The executions keep their due times and have OriginBackfill. They are independent of what the
// ledger already has for the same due times.
func (s *Scheduler) Backfill(ctx context.Context, id string, req BackfillRequest) (int, error) {
	const needsProgress = false // only StartBackfill promises a record of the progress
	out, err := s.backfill(ctx, id, req, needsProgress)
	return out.Created, err
}

// StartedBackfill is the result of StartBackfill.
type StartedBackfill struct {
	ID      string      // for BackfillStatus and CancelBackfill; the request's Key works, too
	Created int         // how many executions it created; with BackfillRequest.DryRun, for how many due times it would
	Due     []time.Time // with BackfillRequest.DryRun: their due times, in order
}

// StartBackfill is Backfill with more in its result. BackfillStatus then returns how far the
// executions have come, and CancelBackfill cancels them.
func (s *Scheduler) StartBackfill(ctx context.Context, id string, req BackfillRequest) (StartedBackfill, error) {
	needsProgress := !req.DryRun
	return s.backfill(ctx, id, req, needsProgress)
}

// backfill runs a job for past due times, in several commands if there are many. It serves Backfill and
// StartBackfill. Except in a dry run, the latter needs a record of how the executions end (needsProgress).
// Older releases do not know that record, so the cluster must first move to feature level 4. If a member
// is too old for that, the call fails.
func (s *Scheduler) backfill(ctx context.Context, id string, req BackfillRequest, needsProgress bool) (out StartedBackfill, err error) {
	if err := s.begin(ctx); err != nil {
		return out, err
	}
	if err := checkID("id", id); err != nil {
		return out, err
	}
	if err := s.syncInCluster(ctx); err != nil {
		return out, err
	}
	if err := s.refuseRetired(id); err != nil {
		return out, err
	}
	dues, err := s.backfillDues(id, req)
	if err != nil {
		return out, err
	}
	unique, err := commandID() // identifies a backfill that has no Key
	if err != nil {
		return out, err
	}
	if req.DryRun {
		return s.planBackfill(id, req.id(unique), dues)
	}
	if err := s.requireOverlapLevel(ctx, req.Overlap, "BackfillRequest.Overlap"); err != nil {
		return out, err
	}
	if needsProgress {
		if err := s.requireLevel(ctx, raftfsm.Level4, "StartBackfill"); err != nil {
			return out, err
		}
	}
	out.ID = req.id(unique)
	overlap, _ := storedValue(overlapNames, cmp.Or(req.Overlap, OverlapBufferAll))
	duesPerCommand := max(1, backfillChunk/s.executionsPerDueTime(id))
	for some := range slices.Chunk(dues, duesPerCommand) {
		recordProgress := s.node.Level() >= raftfsm.Level4
		body := &raftfsm.Backfill{Job: id, Id: out.ID, Due: some, HasOverlap: true, Overlap: overlap, Counted: recordProgress}
		res, err := s.commitCall(ctx, &raftfsm.Command{Note: req.Note, Body: &raftfsm.Command_Backfill{Backfill: body}})
		if err != nil {
			return out, err
		}
		out.Created += int(res.Count)
	}
	return out, nil
}

// executionsPerDueTime returns how many executions a job can have for one due time. That is one, or
// one for each member if the job runs on every node.
func (s *Scheduler) executionsPerDueTime(id string) int {
	old, err := s.readJob(id)
	if err != nil || !old.Job.GetDefinition().GetEveryNode() {
		return 1
	}
	return max(1, len(s.node.HasVoteByMember())) // it also lists members without a vote
}

// planBackfill returns what a backfill would create, for a dry run: the due times for which the
// backfill with this ID has no execution yet.
func (s *Scheduler) planBackfill(id, backfill string, dues []int64) (out StartedBackfill, err error) {
	err = s.view(func(r *store.Reader) error {
		canceled, err := ledger.IsCanceled(r, id, backfill)
		if canceled {
			return fmt.Errorf("%w: this backfill of job %q was canceled; use another key", ErrConflict, id)
		}
		if err == nil {
			dues, err = ledger.NotBackfilled(r, id, backfill, dues)
		}
		return err
	})
	for _, due := range dues {
		out.Due = append(out.Due, timeFrom(due))
	}
	out.Created = len(dues)
	return out, err
}

// backfillDues checks the request and returns the due times in its range.
func (s *Scheduler) backfillDues(id string, req BackfillRequest) ([]int64, error) {
	if _, ok := storedValue(overlapNames, req.Overlap); !ok {
		return nil, invalid("BackfillRequest.Overlap", "%q is not an overlap policy", req.Overlap)
	}
	if err := checkText("BackfillRequest.Note", req.Note, maxNote); err != nil {
		return nil, err
	}
	switch {
	case checkText("BackfillRequest.Key", req.Key, maxKey) != nil:
		return nil, checkText("BackfillRequest.Key", req.Key, maxKey)
	case req.From.IsZero():
		return nil, invalid("BackfillRequest.From", "is required")
	case req.To.Before(req.From):
		return nil, invalid("BackfillRequest.To", "is before From")
	case req.To.After(s.now()):
		return nil, invalid("BackfillRequest.To", "is in the future")
	}
	old, err := s.readJob(id)
	if err != nil {
		return nil, err
	}
	if old.Job == nil {
		return nil, noJob(id)
	}
	def := old.Job.Definition
	if def.Schedule == "" || def.FixedDelay > 0 {
		return nil, invalid("id", "job %q has no schedule to backfill", id)
	}
	sched, err := s.schedules.Get(def.Schedule, id)
	if err != nil {
		return nil, scheduleError(err)
	}
	limit, hint := backfillMax, fmt.Sprintf(", or OverlapQueue, which allows %d", backfillQueueMax)
	if req.Overlap == OverlapQueue {
		limit, hint = backfillQueueMax, ""
	}
	var dues []int64
	for t, ok := sched.Next(req.From.Add(-1)); ok && !t.After(req.To); t, ok = sched.Next(t) {
		if len(dues) == limit {
			return nil, invalid("BackfillRequest.To", "the range has more than %d due times; take smaller ranges%s", limit, hint)
		}
		dues = append(dues, t.UnixNano())
	}
	return dues, nil
}

// BackfillProgress is how far a backfill has come. Each of its executions counts in one of the last six
// fields.
type BackfillProgress struct {
	ID          string
	At          time.Time // when it was started
	Actor       string
	First, Last time.Time // due times

	Waiting, Running, Succeeded int
	Failed                      int // or timed out, or lost
	Canceled                    int // or terminated
	Skipped                     int // or missed, or dropped
}

// Backfills lists the newest 20 backfills of a job, newest first. Backfills are tracked only once the
// cluster uses feature level 4, so earlier ones are not listed. StartBackfill enables that level.
func (s *Scheduler) Backfills(ctx context.Context, job string) (out []BackfillProgress, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := checkID("job", job); err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		all, err := ledger.Backfills(r, job)
		for _, b := range all {
			n := b.Count
			out = append(out, BackfillProgress{
				ID: n.Id, At: timeFrom(n.At), Actor: n.Actor, First: timeFrom(n.First), Last: timeFrom(n.Last), Waiting: b.Waiting, Running: b.Running,
				Succeeded: int(n.Succeeded), Failed: int(n.Failed), Canceled: int(n.Canceled), Skipped: int(n.Skipped),
			})
		}
		return err
	})
	return out, err
}

// BackfillStatus returns how far a backfill has come, by its Key or ID. It also counts executions whose
// records retention has removed. If the backfill is not in Backfills, it returns ErrNotFound.
func (s *Scheduler) BackfillStatus(ctx context.Context, job, keyOrID string) (BackfillProgress, error) {
	all, err := s.Backfills(ctx, job)
	if err != nil {
		return BackfillProgress{}, err
	}
	for _, b := range all {
		if b.ID == keyOrID || b.ID == backfillID(keyOrID) {
			return b, nil
		}
	}
	return BackfillProgress{}, fmt.Errorf("%w: job %q has no backfill %q among its newest %d", ErrNotFound, job, keyOrID, len(all))
}

// CancelBackfillOptions has the options of CancelBackfill.
type CancelBackfillOptions struct {
	Started bool // also cancel executions that have started
}

// CancelBackfill cancels the executions of a backfill that have not started, by its Key or ID, and
// returns how many these were. The backfill cannot be continued: with the same Key, Backfill
// returns ErrConflict. After an error, call it again.
func (s *Scheduler) CancelBackfill(ctx context.Context, job, keyOrID string, o CancelBackfillOptions) (n int, err error) {
	if err := s.syncInCluster(ctx); err != nil {
		return 0, err
	}
	b, err := s.BackfillStatus(ctx, job, keyOrID)
	if err != nil {
		return 0, err
	}
	// Cancel the waiting executions first, because the end of a running one would start the next.
	rounds := []bool{false}
	if o.Started {
		rounds = append(rounds, true)
	}
	for _, alsoStarted := range rounds {
		// Each command cancels some, and returns where to continue, or "" at the end.
		for from, more := "", true; more; more = from != "" {
			body := &raftfsm.CancelBackfill{Job: job, Id: b.ID, From: from, Started: alsoStarted}
			res, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_CancelBackfill{CancelBackfill: body}})
			if err != nil {
				return n, err
			}
			n, from = n+int(res.Count), res.Cursor
		}
	}
	return n, nil
}

// hexID formats a UUID for use in an execution's ID.
func hexID(id uuid.UUID) string { return fmt.Sprintf("%x", id[:]) }
