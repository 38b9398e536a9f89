package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A relay reads a row of an outbox, and sends its commands some time later. Meanwhile, a call may have deleted the row,
// or another relay may have passed it. So such a command has a guard, which names the fences and the receipt that tell.

// stopGuarded returns the answer to a command that its guard stops, and nil for any other.
func (e *entry) stopGuarded(g *command.Guard) (*command.Result, error) {
	for _, number := range g.GetFences() {
		fence, err := e.tx.Fence(number)
		if err != nil {
			return nil, err
		}
		if fence.GetSequence() > g.ReadAt {
			return &command.Result{Code: command.Code_CODE_FENCED, Text: "the row may be void"}, nil
		}
	}
	if g.GetReceipt() == "" {
		return nil, nil
	}
	if receipt, err := e.tx.BareKey(g.Job, store.BareHash(g.Receipt)); receipt == nil {
		return nil, err
	}
	return &command.Result{}, nil // the row has had its effect
}

func (e *entry) raiseFence(c *command.Fence) (*command.Result, error) {
	return &command.Result{}, e.tx.PutFence(c.Number, &store.Fence{Sequence: e.nextSequence()})
}

// keepReceipt stores a receipt as a bare key without an execution. It names no group, so an erasure need not remove it.
// A deleted job takes it, too, because the row's own cancels may have let the job remove itself.
func (e *entry) keepReceipt(c *command.Receipt) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil || job.record == nil {
		return notFound("job", c.Job), err
	}
	if c.Key == "" {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the receipt has no key"}, nil
	}
	if err := e.putBareKey(job, &store.BareKey{Hash: store.BareHash(c.Key), EndedAt: e.now}); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}
