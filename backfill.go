package chronos

import (
	"cmp"
	"context"
	"crypto/sha1"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// BackfillRequest has the range and the options of a Backfill.
type BackfillRequest struct {
	From, To time.Time // the range of due times, which must be in the past; both inclusive
	// Overlap is the overlap policy for these executions. Default OverlapBufferAll, which runs
	// them one after the other.
	Overlap Overlap
	// Key makes the call idempotent: with the same key for the same job, each due time is
	// backfilled once. At most 256 bytes.
	Key  string
	Note string
	// DryRun makes the call create nothing. Backfill then returns the number of due times that it would run, and
	// StartBackfill also returns these due times.
	DryRun bool
}

// id returns the part of the execution IDs that distinguishes this backfill from others.
func (req BackfillRequest) id(unique string) string {
	if req.Key == "" {
		return unique
	}
	return backfillID(req.Key)
}

// backfillID returns the ID of a backfill with a key: the key's UUID of version 5 in the nil namespace (RFC 9562,
// section 5.5). Stored executions have it in their IDs, so with other bytes a repeated backfill would run again.
func backfillID(key string) string {
	namespace := uuid.Nil()
	sum := sha1.Sum(append(namespace[:], key...))
	id := uuid.UUID(sum[:])
	id[6] = id[6]&0x0f | 0x50 // version
	id[8] = id[8]&0x3f | 0x80 // variant
	return hexID(id)
}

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
// The executions keep their due times and have OriginBackfill. They run even if the job has already run for the same
// due times.
func (s *Scheduler) Backfill(ctx context.Context, id string, req BackfillRequest) (int, error) {
	out, err := s.StartBackfill(ctx, id, req)
	return out.Created, err
}

// StartedBackfill is the result of StartBackfill.
type StartedBackfill struct {
	ID      string      // for BackfillStatus and CancelBackfill; the request's Key works, too
	Created int         // how many executions it created; with BackfillRequest.DryRun, for how many due times it would
	Due     []time.Time // with BackfillRequest.DryRun: their due times, in order
}

// StartBackfill is like [Scheduler.Backfill], and also returns the ID of the backfill. Pass the ID to
// [Scheduler.BackfillStatus] to see the progress, or to [Scheduler.CancelBackfill].
func (s *Scheduler) StartBackfill(ctx context.Context, id string, req BackfillRequest) (out StartedBackfill, err error) {
	c, err := s.beginCall(ctx, checkID("id", id), req.check(s.now()))
	if err != nil {
		return out, err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return out, err
	}
	if err := s.refuseRetired(id); err != nil {
		return out, err
	}
	old, err := s.readJob(id) // all commands use the schedule that the job has now
	if err != nil {
		return out, err
	}
	dues, err := s.backfillDues(id, req, old.Job)
	if err != nil {
		return out, err
	}
	unique := commit.CommandID() // identifies a backfill that has no Key
	if req.DryRun {
		return s.planBackfill(id, req.id(s.uniqueID(unique)), dues)
	}
	out.ID = req.id(s.uniqueID(unique))
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_BACKFILLED, Selection: periodInWords("due", req.From, req.To), Note: req.Note}
	overlap, _ := storedValue(overlapNames, cmp.Or(req.Overlap, OverlapBufferAll))
	duesPerCommand := backfillChunk
	if old.Job.Definition.EveryNode { // a due time has an execution for each member, also those without a vote
		duesPerCommand = max(1, backfillChunk/max(1, len(s.node.HasVoteByMember())))
	}
	for some := range slices.Chunk(dues, duesPerCommand) {
		body := &raftfsm.Backfill{Job: id, Id: out.ID, Due: some, HasOverlap: true, Overlap: overlap, Counted: true}
		o, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Note: req.Note, Body: &raftfsm.Command_Backfill{Backfill: body}}))
		if err != nil {
			return out, err
		}
		out.Created += int(o.Res.Count)
	}
	return out, nil
}

// check refuses options that are not valid, and a range that is not in the past.
func (req BackfillRequest) check(now time.Time) error {
	if _, ok := storedValue(overlapNames, req.Overlap); !ok {
		return invalid("BackfillRequest.Overlap", "%q is not an overlap policy", req.Overlap)
	}
	if err := cmp.Or(checkText("BackfillRequest.Note", req.Note, maxNote), checkText("BackfillRequest.Key", req.Key, maxKey)); err != nil {
		return err
	}
	switch {
	case req.From.IsZero():
		return invalid("BackfillRequest.From", "is required")
	case req.To.Before(req.From):
		return invalid("BackfillRequest.To", "is before From")
	case req.To.After(now):
		return invalid("BackfillRequest.To", "is in the future")
	}
	return nil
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

// backfillDues returns the due times that a job has in the range of a request.
func (s *Scheduler) backfillDues(id string, req BackfillRequest, job *store.Job) ([]int64, error) {
	if job == nil {
		return nil, noJob(id)
	}
	def := job.Definition
	if def.Schedule == "" || def.FixedDelay > 0 {
		return nil, invalid("id", "job %q has no schedule to backfill", id)
	}
	sched, err := s.schedules.Get(def.Schedule, id)
	if err != nil {
		return nil, scheduleError(err)
	}
	limit := backfillMax
	hint := fmt.Sprintf(", or OverlapQueue, which allows %d", backfillQueueMax)
	if req.Overlap == OverlapQueue {
		limit = backfillQueueMax
		hint = ""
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

// Backfills lists the newest 20 backfills of a job, newest first.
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
	return BackfillProgress{}, fmt.Errorf("%w: job %q has no backfill %q among its newest %d", ErrNotFound, job, bridge.Shorten(keyOrID), len(all))
}

// CancelBackfillOptions has the options of CancelBackfill.
type CancelBackfillOptions struct {
	Started bool // also cancel executions that have started
}

// CancelBackfill cancels the executions of a backfill that have not started, by its Key or ID, and returns their
// number. The backfill cannot be continued: with the same Key, Backfill returns ErrConflict. After an error, call it
// again.
func (s *Scheduler) CancelBackfill(ctx context.Context, job, keyOrID string, o CancelBackfillOptions) (n int, err error) {
	c, err := s.beginCall(ctx, checkID("job", job))
	if err != nil {
		return 0, err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return 0, err
	}
	b, err := s.BackfillStatus(ctx, job, keyOrID)
	if err != nil {
		return 0, err
	}
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_BACKFILL_CANCELED, Selection: periodInWords("due", b.First, b.Last), Note: c.Note}
	// Cancel the waiting executions first, because the end of a running one would start the next.
	rounds := []bool{false}
	if o.Started {
		rounds = append(rounds, true)
	}
	for _, alsoStarted := range rounds {
		// Each command cancels some, and returns where to continue, or "" at the end.
		for from, more := "", true; more; more = from != "" {
			body := &raftfsm.CancelBackfill{Job: job, Id: b.ID, From: from, Started: alsoStarted}
			step, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_CancelBackfill{CancelBackfill: body}}))
			if err != nil {
				return n, err
			}
			n += int(step.Res.Count)
			from = step.Res.Cursor
		}
	}
	return n, nil
}
