package chronos

import (
	"cmp"
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Batch says how many items the function of a [BatchQueue] gets in one call.
type Batch struct {
	// Size is the most items in one call. Default 100, at most 1,000. Options.PayloadMemory can make a call smaller.
	Size int
	// Wait is how long an item waits for others if fewer than Size are ready. Default: a second. It ends in time for
	// Job.Expires and Job.StartDeadline. A retry does not wait again.
	Wait time.Duration
	// ByGroup gives each call the items of one group, as for a digest. Size and Wait then apply to each group. Items
	// without a group share calls with each other.
	ByGroup bool
}

// Item is one of the items in a call of a [BatchQueue].
type Item[T any] struct {
	Payload   T
	Execution Execution

	inCall *agent.Item // nil if a test has made the item
}

// Fail fails this item alone, whatever the call returns. [Permanent] and [RetryAfter] work as in a handler's result. The first
// error counts, and nil is none. Fail is safe for concurrent use, and does nothing once the call has returned.
func (it *Item[T]) Fail(err error) {
	if it.inCall != nil {
		it.inCall.Fail(err)
	}
}

// BatchQueue runs a function for many items at once, such as a hundred notifications in one request to a provider. Call it
// at every start, before Run. The rules of [Define] apply.
//
//	push := chronos.BatchQueue(s, chronos.Job{ID: "push"}, func(ctx context.Context, items []*chronos.Item[Note]) error {
//		items[0].Fail(err) // only this one
//		return nil         // the others have succeeded; an error fails them all
//	})
//	err = push.Enqueue(ctx, note)
//
// A call starts when Batch.Size items are ready, or the oldest has waited for Batch.Wait. Job.Parallel and all limits and rates
// of Job.Concurrency count calls, and Job.Timeout limits a call. Fields that are zero get the defaults of [Queue].
//
// Each item is an execution of its own, and may run again after a failure or a crash. Items that fail together are retried
// together. If one item seems to fail the whole call, the call is halved until that item is alone, which costs the others no
// attempt.
//
// Items of different groups share a call. Those of one group come in their order, and are in one call at a time.
//
// The context belongs to no single execution. So [Step], [Sleep], [Await], AwaitAll, [Checkpoint], [PreviousSuccess] and
// TriggerRequest.Timeout are refused, and [SetOutput] and [Progress] only log a warning. See
// https://github.com/chronos-go/chronos/blob/main/docs/batches.md.
func BatchQueue[T any](s *Scheduler, job Job, fn func(ctx context.Context, items []*Item[T]) error) *TypedJob[T] {
	job.Parallel = cmp.Or(job.Parallel, queueParallel)
	job.Retry.MaxAttempts = cmp.Or(job.Retry.MaxAttempts, usualAttempts)
	job.Timeout = cmp.Or(job.Timeout, queueTimeout)
	job.Batch = job.Batch.withDefaults()
	d := newTypedJob[T](placeOfCall(), job)
	d.takesCalls = true
	if fn == nil {
		d.mistake = invalid("fn", "is nil")
	}
	s.define(d, batchHandler(s, fn))
	return &TypedJob[T]{s, d}
}

const (
	usualBatchSize = 100
	maxBatchSize   = 1_000 // one log entry assigns a whole call
)

func (b Batch) withDefaults() Batch {
	b.Size = cmp.Or(b.Size, usualBatchSize)
	b.Wait = cmp.Or(b.Wait, time.Second)
	return b
}

// record converts a Batch to its stored form, nil if the job has none.
func (b Batch) record() *store.Batch {
	if b == (Batch{}) {
		return nil
	}
	b = b.withDefaults()
	return &store.Batch{Size: int64(b.Size), Wait: int64(b.Wait), ByGroup: b.ByGroup}
}

func batchFrom(b *store.Batch) Batch {
	return Batch{Size: int(b.GetSize()), Wait: time.Duration(b.GetWait()), ByGroup: b.GetByGroup()}
}

// checkBatch refuses a Batch that is out of range, or that the job cannot have.
func (j *Job) checkBatch() error {
	switch b := j.Batch; {
	case b == Batch{}:
		return nil
	case b.Size < 0 || b.Size > maxBatchSize:
		return invalid("Job.Batch.Size", "%d is not between 0 and %d", b.Size, maxBatchSize)
	case j.Webhook != nil:
		return invalid("Job.Batch", "excludes Webhook; send the request in the function of a BatchQueue")
	case j.Placement.EveryNode:
		return invalid("Job.Batch", "excludes Placement.EveryNode")
	case j.Parallel == 0:
		return invalid("Job.Parallel", "is required with Batch; it is the number of calls at once on each node")
	}
	return checkDuration("Job.Batch.Wait", j.Batch.Wait)
}

// need returns the feature level that storing a job needs.
func (j *Job) need() commit.Need {
	if j.Batch == (Batch{}) {
		return commit.Need{}
	}
	return commit.Need{Level: raftfsm.Level10, Field: "Job.Batch"}
}
