package agent

import (
	"errors"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
)

// errLeftOut is the reason for requeuing an item whose call goes on without it.
var errLeftOut = errors.New("the call has begun without the item")

// arrangePayloads gives a call one claim for all its items. The claim begins with the room for one, and grows as it loads them.
func (c *Call) arrangePayloads(as raftfsm.Assignment) {
	claim := c.agent.newClaim(c.attempt, as, ItemPayloadMax)
	claim.Load = func() ([]byte, error) { return nil, c.loadPayloads(claim) }
	payloadmem.Attach(c.attempt, claim)
}

// loadPayloads loads the payloads of a call's items, and gives back those for which the node has no memory. These are the
// last ones, so each group keeps its order.
func (c *Call) loadPayloads(claim *payloadmem.Claim) error {
	var size int
	var isFull bool // or no item may overtake one that is outdated
	for _, it := range c.Items() {
		if isFull {
			it.giveBack()
			continue
		}
		payload, err := it.load()
		if errors.Is(err, errOutdated) {
			isFull = true
			it.giveBack()
			continue
		} else if err != nil {
			return err
		}
		if len(payload) > payloadmem.Small {
			if isFull = !claim.TryGrow(size+len(payload)) && size > 0; isFull {
				it.giveBack()
				continue
			}
			size += len(payload)
		}
		it.Attempt.Payload = payload
	}
	claim.SetSize(size)
	return nil
}

func (it *Item) load() ([]byte, error) {
	if own := payloadmem.ClaimOf(it.Attempt); own != nil {
		return own.Load()
	}
	return it.Attempt.Payload, nil
}

// leave reports whether this node had an item, which it has not from now on.
func (it *Item) leave() bool {
	it.call.mu.Lock()
	defer it.call.mu.Unlock()
	had := !it.hasLeft
	it.hasLeft = true
	return had
}

// giveBack requeues an item before its call begins.
func (it *Item) giveBack() {
	if it.leave() {
		it.call.agent.requeue(it.Attempt)
	}
}

// begin takes the items out of a call that may not start any more, and reports whether any is left.
func (c *Call) begin() bool {
	for _, it := range c.Items() {
		switch state := it.state(); {
		case c.agent.isTooLate(state):
			it.giveBack()
		case state.isBeyondEnd && it.leave():
			c.agent.cancelBeyondEnd(it.Attempt)
		}
	}
	c.mu.Lock()
	c.hasBegun = true
	isEmpty := len(c.itemsLocked()) == 0
	c.mu.Unlock()
	if isEmpty {
		c.agent.calls.forget(c)
	}
	return !isEmpty
}

// unstartedResult returns the result of an item whose handler has not got it.
func (it *Item) unstartedResult(o dispatch.Outcome, reason error) dispatch.Result {
	at := it.Attempt
	return dispatch.Result{ID: at.ID, Job: at.Job, Token: at.Token, Tag: at.Tag, Outcome: o, NotStarted: true, Err: reason, Error: reason.Error()}
}
