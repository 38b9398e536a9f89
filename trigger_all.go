package chronos

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// A part of a list of triggers is so small that it fits into one log entry. So it is stored as a whole
	// or not at all.
	partMaxTriggers = 400
	partMaxBytes    = 256 << 10
	// triggerBytes is the most that the command of a trigger has besides the texts of its caller.
	triggerBytes = 160

	// answerPatience is how long TriggerAll still waits for the answer to a part after its context has
	// ended. Without the answer, it could not say what is stored.
	answerPatience = time.Second
)

// TriggerAll is Trigger for many requests, and much faster. It checks all of them before it stores any.
// They take effect in order, and the execution at an index is that of the request at the same index.
//
// After an error, the result has exactly the executions that were stored, so requests[len(result):] are
// left. An execution without an ID stands for a request that was refused although a later one was stored.
// If the error matches ErrUncertain, up to 400 of those left may be stored, too: give each a Key, and
// repeating them is safe.
func (s *Scheduler) TriggerAll(ctx context.Context, job string, requests []TriggerRequest) ([]Execution, error) {
	needs, requestErr := checkTriggers(requests)
	c, err := s.beginCall(ctx, checkID("job", job), requestErr)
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
	out := make([]Execution, 0, len(requests))
	for len(out) < len(requests) {
		rest := requests[len(out):]
		part := rest[:partLength(rest, sharedBytes)]
		if err := s.begin(ctx); err != nil {
			return out, err
		}
		stored, err := s.triggerPart(patient, c.Part(), job, needs, part, now, trace)
		if out = s.appendTriggered(out, job, stored); err != nil {
			return out, fmt.Errorf("after %d of %d triggers: %w", len(out), len(requests), err)
		}
	}
	return out, nil
}

// checkTriggers checks a list of triggers, and returns the highest feature level that one of them needs.
func checkTriggers(requests []TriggerRequest) (highest commit.Need, err error) {
	for i := range requests {
		if err := requests[i].check(); err != nil {
			return commit.Need{}, fmt.Errorf("trigger %d: %w", i, err)
		}
		if n := requests[i].needs(); n.Level > highest.Level {
			highest = n
		}
	}
	return highest, nil
}

// partLength returns how many triggers from the beginning of a list fit into a part, at least one. Each
// of their commands has sharedBytes of the same text.
func partLength(requests []TriggerRequest, sharedBytes int) (n int) {
	for size := 0; n < min(len(requests), partMaxTriggers); n++ {
		req := &requests[n]
		if size += triggerBytes + sharedBytes + len(req.Key) + len(req.Group) + len(req.Payload) + len(req.Note); size > partMaxBytes {
			break
		}
	}
	return max(n, 1)
}

// triggerPart commits triggers in one log entry. It returns their outcomes, up to the last that was stored.
func (s *Scheduler) triggerPart(ctx context.Context, c *commit.Call, job string, needs commit.Need, part []TriggerRequest, now func() int64, trace *store.Trace) ([]commit.Outcome, error) {
	outcomes, stored := make([]commit.Outcome, len(part)), 0
	err := c.CommitEach(ctx, commit.Changes{
		Count: len(part),
		Needs: func(int) commit.Need { return needs },
		Job:   func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
			return s.triggerCommand(c, job, part[i], now(), trace)
		},
		Done: func(i int, o commit.Outcome) error {
			if o.Err == nil {
				outcomes[i], stored = o, max(stored, i+1)
			}
			return o.Err
		},
	})
	return outcomes[:stored], err
}

// appendTriggered appends the executions of committed triggers. Like executionAfter, it cannot fail.
func (s *Scheduler) appendTriggered(out []Execution, job string, outcomes []commit.Outcome) []Execution {
	records := make([]*store.Execution, len(outcomes))
	_ = s.view(func(r *store.Reader) (err error) { // without a record, the result says enough
		for i := 0; i < len(outcomes) && err == nil; i++ {
			if res := outcomes[i].Res; res != nil {
				records[i], err = r.Execution(job, res.Execution)
			}
		}
		return err
	})
	now := s.now()
	for i, o := range outcomes {
		var x Execution
		switch {
		case o.Res == nil:
			out = append(out, x)
			continue
		case records[i] == nil:
			x = s.executionAfter(job, o.Res)
		default:
			x = executionFrom(job, o.Res.Execution, records[i], now)
		}
		x.Duplicate = isDuplicate(o)
		out = append(out, x)
	}
	return out
}

// outlast returns a context that ends some time after ctx, for the same cause.
func outlast(ctx context.Context, by time.Duration) (_ context.Context, stop func()) {
	later, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stopWatching := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(by):
			cancel(context.Cause(ctx))
		case <-later.Done():
		}
	})
	return later, func() {
		stopWatching()
		cancel(nil)
	}
}
