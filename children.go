package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Children says how the children of [TypedJob.AwaitAll] have ended. The counts add up to the number of its payloads.
type Children struct {
	Succeeded int
	Failed    int // all others, also those that were canceled, skipped or missed
}

// AwaitAll enqueues an item for each payload, as [TypedJob.TriggerAll] does, and returns when all these children have ended. Call
// it in a handler. Meanwhile that execution, the parent, waits as in a [Sleep], whose rules apply: the handler returns the error,
// which matches ErrSleeping, and is called again.
//
//	ended, err := rows.AwaitAll(ctx, "rows", payloads, nil)
//	if err != nil {
//		return err
//	}
//
// Each child is enqueued exactly once. None starts before the whole list is stored, and later calls with this name ignore
// payloads, even if the list was empty. A child's failure is no error: check Children.Failed. Later attempts get the same
// counts. After a Redrive, the parent waits for the same children and counts them again, so redrive the failed ones first.
// RedriveOptions.StartOver enqueues new ones.
//
// Query.AwaitedBy lists the children. They stay in the history, with their outputs, while the parent is unfinished or can be
// redriven. Canceling, terminating, deleting or erasing the parent does the same to its children and to theirs, except that a
// running child is only asked to end. A parent that fails or expires leaves them running.
//
// If a child's Key or Unique finds an earlier item, the parent waits for that item and counts it, but never cancels or erases it.
//
// These mistakes return a Permanent error that matches ErrInvalid, and enqueue nothing:
//   - a request that TriggerAll would refuse;
//   - a child that would wait behind its parent or an ancestor, as in the same group of the same job;
//   - a job with Placement.EveryNode;
//   - more than 100 generations of children.
func (j *TypedJob[T]) AwaitAll(ctx context.Context, name string, payloads []T, request func(T) TriggerRequest) (Children, error) {
	h := j.s.callingHandler(ctx)
	if h == nil {
		return Children{}, invalid("ctx", "is not the context of a handler of this job's scheduler")
	}
	if err := h.refuseInBatch("AwaitAll"); err != nil {
		return Children{}, err
	}
	w := &childWait{s: j.s, parent: h, defined: j.defined, name: name, count: len(payloads)}
	w.request = func(i int) (req TriggerRequest, _ error) {
		if request != nil {
			req = request(payloads[i])
		}
		if req.Timeout != 0 && j.defined.takesCalls {
			return req, invalid("TriggerRequest.Timeout", "is not possible in job %q, whose items share calls; set Job.Timeout", j.defined.job.ID)
		}
		return req, encodePayload(&req, payloads[i])
	}
	if err := h.steps.AwaitChildren(ctx, name, func(isNew, _ bool) (bool, error) { return w.look(ctx, isNew) }); err != nil {
		return Children{}, err
	}
	return Children{Succeeded: int(w.list.GetSucceeded()), Failed: int(w.list.GetFailed())}, nil
}

// A childWait is one call of AwaitAll.
type childWait struct {
	s       *Scheduler
	parent  *handlerCall
	defined *definedJob
	name    string
	count   int
	request func(i int) (TriggerRequest, error)

	list *store.ChildList // nil unless a whole one is stored
}

// look stores the children or asks for their count, as far as that has not happened, and reports whether they are counted.
func (w *childWait) look(ctx context.Context, isNew bool) (isCounted bool, err error) {
	isCounted, err = w.read(func(a *store.Awaits) bool { return store.ListNamed(a, w.name) != 0 })
	isEmpty := w.list == nil && (!isNew || w.count == 0) // an empty list is only a step
	if err != nil || isCounted || isEmpty {
		return err == nil, err
	}
	if err := w.parent.enableWaits("AwaitAll"); err != nil {
		return false, err
	}
	if w.list == nil {
		err = w.store(ctx)
	} else {
		_, err = w.commit(ctx, &raftfsm.AddChildren{}, w.s.now().UnixNano())
	}
	if err != nil {
		return false, err
	}
	return w.read(func(*store.Awaits) bool { return false }) // the list may have a new number
}

// read reads the list. isEnough is as for viewAwaits.
func (w *childWait) read(isEnough func(*store.Awaits) bool) (isCounted bool, _ error) {
	err := w.parent.viewAwaits(isEnough, func(r *store.Reader, a *store.Awaits) error {
		l, err := r.ChildList(store.ListNamed(a, w.name))
		if l.GetSealed() {
			w.list = l
		}
		return err
	})
	return store.IsCounted(w.list, w.parent.steps.Attempt.Redrive.Attempts), err
}

// store commits the children part by part, so that only one part is encoded at a time.
func (w *childWait) store(ctx context.Context) error {
	actor, err := actorOf(ctx)
	if err != nil {
		return err
	}
	call := w.s.commits.Call(actor)
	trace := w.s.traceOf(ctx)
	var part []*raftfsm.Command
	var number uint32
	var size int
	var now int64
	for i := range w.count {
		req, err := w.request(i)
		if err := cmp.Or(err, req.check()); err != nil {
			return fmt.Errorf("child %d: %w", i, err)
		}
		now = max(now, w.s.now().UnixNano()) // the children start in the order of this time
		cmd := w.s.triggerCommand(call, w.defined.job.ID, req, now, trace)
		cmd.Id = nil
		cmd.Actor = actor
		cmd.GetTrigger().Due = now
		bytes := proto.Size(cmd)
		if len(part) == partMaxTriggers || (len(part) > 0 && size+bytes > partMaxBytes) {
			if err := w.storePart(ctx, &raftfsm.AddChildren{Part: number}, part, i); err != nil {
				return err
			}
			part, size = part[:0], 0
			number++
		}
		part = append(part, cmd)
		size += bytes
	}
	return w.storePart(ctx, &raftfsm.AddChildren{Part: number, Last: true}, part, w.count)
}

// storePart commits the triggers of the children that come before the one with the index end.
func (w *childWait) storePart(ctx context.Context, body *raftfsm.AddChildren, part []*raftfsm.Command, end int) (err error) {
	if body.Triggers, err = raftfsm.EncodeTriggers(part); err != nil {
		return err
	}
	var res *raftfsm.Result
	err = w.s.triggerDefined(ctx, w.defined, func() (_ bool, err error) {
		res, err = w.commit(ctx, body, max(w.s.now().UnixNano(), part[len(part)-1].Now))
		return err == nil, err
	})
	if errors.Is(err, ErrDiskFull) {
		return fmt.Errorf("the disk has room for only %d of %d children, and none is enqueued: %w", end-len(part), w.count, err)
	}
	if res.GetCode() != raftfsm.Code_CODE_INVALID || res.Count == 0 {
		return err
	}
	child := part[res.Count-1].GetTrigger()
	field := fmt.Sprintf("child %d", end-len(part)+int(res.Count)-1)
	parent := store.JoinID(child.Job, res.Execution)
	if child.Group != "" {
		return invalid(field, "would wait behind its own parent %s in group %q; give it another Group and Key, or another job", parent, child.Group)
	}
	return invalid(field, "would wait behind its own parent %s; give it a Group and another Key, or another job", parent)
}

// roomPatience is how long an incomplete list waits to store its next part.
const roomPatience = 5 * time.Minute

// commit completes a command about the list, and commits it.
func (w *childWait) commit(ctx context.Context, body *raftfsm.AddChildren, now int64) (res *raftfsm.Result, _ error) {
	h := w.parent
	body.Job, body.Execution, _ = store.SplitID(h.attempt.ID)
	body.Token = h.attempt.Token
	body.Name = w.name
	body.ChildJob = w.defined.job.ID
	if body.Part > 0 { // the earlier parts may be what fills the disk, and only the end of the attempt frees their room
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, roomPatience)
		defer cancel()
	}
	const waitsForRoom = true // an error would use up an attempt
	err := h.persist(ctx, waitsForRoom, func() error {
		c := w.s.commits.Call("")
		c.Source = h.source()
		o, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Now: now, Body: &raftfsm.Command_AddChildren{AddChildren: body}}))
		res = o.Res
		return err
	})
	return res, err
}

// cancelChildrenOfFailures cancels the children that the failed parents of a group have left running.
func (s *Scheduler) cancelChildrenOfFailures(ctx context.Context, c *commit.Call, group Query) error {
	var st *store.Schedule
	err := s.view(func(r *store.Reader) (err error) {
		st, err = r.Schedule(group.Job)
		return err
	})
	if !st.GetHasHadParents() {
		return err
	}
	group.Stage = StageFailed
	found, err := s.selectExecutions(ctx, c, group, func(*ledger.Statuses) {}, (*store.Execution).GetHasChildren)
	if err == nil {
		_, err = s.cancelFound(ctx, c, Query{}, found)
	}
	return err
}
