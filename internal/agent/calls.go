package agent

import (
	"maps"
	"slices"
	"sync"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// The state machine gives each item of a call an attempt of its own. The dispatcher runs one attempt for the whole call, so
// its timeout, its middleware and a drain need to know no items. This file stands between the two: it applies to a call
// what the log says about one item. call_start.go decides which items the handler gets, and call_results.go what becomes of them.

// A Call is one call of a handler that takes many items.
type Call struct {
	agent        *Agent
	attempt      *dispatch.Attempt // what the dispatcher runs; it has the ID and the token of the first item
	items        []*Item           // in the order of their tokens
	number       uint64            // as in the records of its items; 0 for a single execution that shares no calls, as while its job has no Batch
	isOfOneGroup bool              // its job has Batch.ByGroup
	created      int64             // when its job was created

	mu       sync.Mutex // take it after the locks of the dispatcher
	hasBegun bool
	isOver   bool // the handler has returned, or was given up

	resultsOnce sync.Once
	results     []ItemResult
}

// An Item is the attempt of one execution in a call.
type Item struct {
	Attempt *dispatch.Attempt // the dispatcher never gets it

	call    *Call
	earlier *store.CallFailure // of its previous attempt

	// Call.mu guards the rest.
	hasLeft    bool  // this node has reported or lost it
	isCanceled bool  // while the handler runs
	isLeftOut  bool  // the handler has not got it
	err        error // its own
}

// calls has what a node knows about the calls that it runs.
type calls struct {
	mu       sync.Mutex
	handlers map[string]bool // whether each takes many items
	byToken  map[uint64]*Item
	newest   assignedToken // of all items so far
}

type assignedToken struct{ session, token uint64 }

// Handle registers a handler. If it takes calls, each of its attempts has a Call.
func (a *Agent) Handle(name string, takesCalls bool, h dispatch.Handler) error {
	a.calls.mu.Lock()
	_, isTaken := a.calls.handlers[name]
	if !isTaken { // first, because an attempt may come as soon as the dispatcher has the handler
		a.calls.handlers[name] = takesCalls
	}
	a.calls.mu.Unlock()
	return a.dispatcher.Handle(name, h)
}

func (cs *calls) takes(handler string) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.handlers[handler]
}

func (cs *calls) handlerNames() []string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(cs.handlers)), func(name string) bool { return !cs.handlers[name] })
}

// item returns the item with a token, nil if no call has one.
func (cs *calls) item(token uint64) *Item {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byToken[token]
}

func (cs *calls) add(c *Call) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, it := range c.items {
		cs.byToken[it.Attempt.Token] = it
		if cs.newest.session != it.Attempt.Session || cs.newest.token < it.Attempt.Token {
			cs.newest = assignedToken{it.Attempt.Session, it.Attempt.Token}
		}
	}
}

// hasHad reports whether a call has had an assignment, whose result may not be committed yet. The dispatcher could tell that
// only of a call's first item.
func (cs *calls) hasHad(as raftfsm.Assignment) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	x := as.Execution
	return cs.handlers[as.Record.Definition.GetHandler()] && x.Incarnation == cs.newest.session && x.Token <= cs.newest.token
}

func (cs *calls) forget(c *Call) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, it := range c.items {
		delete(cs.byToken, it.Attempt.Token)
	}
}

// forgetAll is for a node that revokes all its attempts.
func (cs *calls) forgetAll() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	clear(cs.byToken)
}

// addItemsTo adds the items of all calls to the tokens of running attempts, by execution ID.
func (cs *calls) addItemsTo(running map[string]uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for token, it := range cs.byToken {
		running[it.Attempt.ID] = max(running[it.Attempt.ID], token)
	}
}

// CallOf returns the call for which the dispatcher runs an attempt, nil if the attempt is that of one execution.
func CallOf(at *dispatch.Attempt) *Call { return callOf(at.Tag) }

func callOf(tag any) *Call {
	if state, ok := tag.(*attemptState); ok {
		return state.call
	}
	return nil
}

// newCall begins a call with its first assignment.
func (a *Agent) newCall(as raftfsm.Assignment) *Call {
	c := &Call{agent: a, attempt: a.attemptFrom(as, nil), number: as.Execution.Call, created: as.Record.CreatedAt}
	state := c.attempt.Tag.(*attemptState)
	state.call = c
	c.isOfOneGroup = as.Record.Definition.GetBatch().GetByGroup()
	state.startBy, state.expiry, state.isBeyondEnd = 0, 0, false // each item has its own
	if as.Execution.Call != 0 {
		state.ownTimeout = 0
		c.attempt.Timeout = store.TimeoutOf(as.Record.Definition, &store.Execution{})
	}
	c.arrangePayloads(as)
	return c
}

// add adds an item to a call that the dispatcher has not got yet.
func (c *Call) add(as raftfsm.Assignment) {
	it := &Item{Attempt: c.agent.attemptFrom(as, nil), call: c, earlier: as.Execution.CallFailure}
	if c.number != 0 {
		state := it.state()
		state.delay = c.retryDelay(state.retry, state.failures, c.agent.cfg.Now()) // for IsLast; its end sets the real one
	}
	if it.Attempt.StartAt.After(c.attempt.StartAt) {
		c.attempt.StartAt = it.Attempt.StartAt
	}
	c.items = append(c.items, it)
}

func (it *Item) state() *attemptState { return it.Attempt.Tag.(*attemptState) }

// Items returns the items that this node still has.
func (c *Call) Items() []*Item {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.itemsLocked()
}

func (c *Call) itemsLocked() []*Item {
	return slices.DeleteFunc(slices.Clone(c.items), func(it *Item) bool { return it.hasLeft })
}

// takeItems returns the items that this node still has, and leaves it to the caller to report them.
func (c *Call) takeItems() []*Item {
	c.agent.calls.forget(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	items := c.itemsLocked()
	for _, it := range items {
		it.hasLeft = true
	}
	return items
}

// HasRemovedItem reports whether the record of an item is gone that the call has had.
func (c *Call) HasRemovedItem() bool {
	return slices.ContainsFunc(c.items, func(it *Item) bool { return c.agent.IsRemoved(it.Attempt) })
}

// Fail gives an item an error of its own, unless the handler has returned. The first error counts.
func (it *Item) Fail(err error) {
	it.call.mu.Lock()
	defer it.call.mu.Unlock()
	if it.err == nil && !it.call.isOver {
		it.err = err
	}
}

// LeaveOut notes that the handler does not get an item. With an error, the item fails. Without one, it is requeued.
func (it *Item) LeaveOut(err error) {
	it.call.mu.Lock()
	defer it.call.mu.Unlock()
	it.isLeftOut = true
	it.err = err
}

// cancel ends an item that has not begun. One that has stays until its call ends.
func (it *Item) cancel() {
	c := it.call
	c.mu.Lock()
	isUnstarted := !c.hasBegun && !it.hasLeft
	it.hasLeft = it.hasLeft || isUnstarted
	it.isCanceled = true
	c.mu.Unlock()
	if isUnstarted {
		c.agent.results.report(it.unstartedResult(dispatch.Canceled, ErrCanceled))
	}
	c.endIfUnwanted()
}

// revoke takes an item from this node. The handler must not go on with the data of an erased one.
func (it *Item) revoke(isErased bool) {
	c := it.call
	it.leave()
	if isErased {
		c.agent.dispatcher.Cancel(c.attempt.ID, c.attempt.Token, ErrRevoked)
	}
	c.endIfUnwanted()
}

// endIfUnwanted ends a call whose items are all canceled or gone.
func (c *Call) endIfUnwanted() {
	c.mu.Lock()
	isWanted := slices.ContainsFunc(c.items, func(it *Item) bool { return !it.hasLeft && !it.isCanceled && !it.isLeftOut })
	isEmpty := !slices.ContainsFunc(c.items, func(it *Item) bool { return !it.hasLeft })
	c.mu.Unlock()
	switch {
	case isEmpty:
		c.agent.calls.forget(c)
		c.agent.dispatcher.Revoke(c.attempt.ID, c.attempt.Token, ErrRevoked)
	case !isWanted:
		c.agent.dispatcher.Cancel(c.attempt.ID, c.attempt.Token, ErrCanceled)
	}
}

// recall gives back the whole call of an item, unless it has started. running reports whether it has, and goes on.
func (it *Item) recall() (running bool) {
	a, at := it.call.agent, it.call.attempt
	if a.dispatcher.Recall(at.ID, at.Token) {
		a.requeue(at)
		return false
	}
	return a.dispatcher.Started(at.ID, at.Token)
}
