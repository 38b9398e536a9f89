package chronos

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/tracing"
	"github.com/chronos-go/chronos/store"
)

// This file tells the project's other modules about the calls of a BatchQueue, which the public types do not show.

// callsOfItem is bridge.Bridge.CallsOfItem.
func (s *Scheduler) callsOfItem(id string) (calls bridge.Calls, err error) {
	job, exec, _ := store.SplitID(id)
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if x == nil {
			return err
		}
		if x.Wait == store.Wait_WAIT_ASSIGNED && x.Call != 0 {
			calls.Size = int(x.CallSize)
		}
		for _, a := range x.History {
			if a.CallSize == 0 {
				continue
			}
			if calls.Ended == nil {
				calls.Ended = map[uint64]bridge.EndedCall{}
			}
			calls.Ended[a.Token] = bridge.EndedCall{Size: int(a.CallSize), Spared: a.Spared}
		}
		wait, err := ledger.CallWaitOf(r, job, x, s.now())
		if wait != nil {
			calls.FillsUntil = timeFrom(wait.FillsUntil)
			calls.Waiting = string(waitNames[wait.Opener.GetWait()])
		}
		return err
	})
	return calls, err
}

// withBatchCall describes the call of a BatchQueue in the context for Options.Around. It leaves that of other attempts as it is.
func (s *Scheduler) withBatchCall(ctx context.Context, a *dispatch.Attempt) context.Context {
	c := agent.CallOf(a)
	if c == nil {
		return ctx
	}
	call := tracing.BatchCall{Items: len(c.Items())}
	_ = s.viewStore(func(r *store.Reader) error { // without the job, the wait counts as lateness
		job, err := r.Job(a.Job)
		call.Wait = time.Duration(job.GetDefinition().GetBatch().GetWait())
		return err
	})
	return tracing.WithBatchCall(ctx, call)
}
