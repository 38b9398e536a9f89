package agent

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// One poisonous item can fail every call that it is in. So a call that has failed as a whole is halved if the fault seems to
// be an item's, and the halves run at once, each as a call of its own. A half that fails costs its items no attempt.
//
// An outage must not shatter the calls, so each further halving needs a new sign that others succeed. Only a first half
// needs none, because the second may have to wait for it. Halves that get no sign dissolve, and their items share calls again.

// halvedAtLastAfter is from how many attempts on the last one is halved without a sign. In a quiet job, none may ever come.
const halvedAtLastAfter = 10

// An ItemResult is what the end of a call means for one of its items.
type ItemResult struct {
	Attempt *dispatch.Attempt
	Result  dispatch.Result
}

// callEnd is what the Finish of an item says about its call.
type callEnd struct {
	size    int
	spared  bool
	failure *store.CallFailure
}

// ResultsOf returns the results of the executions for which the dispatcher has run an attempt.
func ResultsOf(at *dispatch.Attempt, res dispatch.Result) []ItemResult {
	if c := CallOf(at); c != nil {
		return c.resultsOf(res)
	}
	return []ItemResult{{at, res}}
}

// reportCall queues the results of a call's items together, so that they share a log entry.
func (r *results) reportCall(c *Call, res dispatch.Result) {
	r.a.calls.forget(c)
	r.logIfStuck(res)
	r.warnIfLateSuccess(res)
	var cmds []*raftfsm.Command
	for _, one := range c.resultsOf(res) {
		if cmd := r.commandFor(one.Result); cmd != nil {
			cmds = append(cmds, cmd)
		}
	}
	r.add(cmds...)
}

// resultsOf returns the results of a call's items. It decides only once, so that Options.OnFailure sees what is reported.
func (c *Call) resultsOf(res dispatch.Result) []ItemResult {
	if res.Outcome == dispatch.HandedBack { // a stuck handler has a second such result
		return c.divide(res)
	}
	c.resultsOnce.Do(func() { c.results = c.divide(res) })
	return c.results
}

// divide gives each item its part of a call's result. The items that the handler has not got come first.
func (c *Call) divide(res dispatch.Result) []ItemResult {
	c.mu.Lock()
	c.isOver = true
	var items []Item
	for _, it := range c.itemsLocked() {
		items = append(items, *it)
	}
	c.mu.Unlock()

	var leftOut, got []ItemResult
	var blamed []Item
	for _, it := range items {
		own := it.resultOf(res)
		switch {
		case it.isLeftOut:
			leftOut = append(leftOut, ItemResult{it.Attempt, own})
			continue
		case it.err == nil && (own.Outcome == dispatch.Failed || own.Outcome == dispatch.TimedOut):
			blamed = append(blamed, it)
		}
		got = append(got, ItemResult{it.Attempt, own})
	}
	for _, one := range got {
		one.Attempt.Tag.(*attemptState).callEnd = callEnd{size: len(got)}
	}
	if isUnexplained := res.Outcome != dispatch.Canceled && !res.Permanent && !res.HasRetryAfter; isUnexplained && len(blamed) > 0 {
		c.blame(blamed, res)
	} else {
		for _, it := range blamed {
			it.state().callEnd.failure = it.earlier
		}
	}
	all := slices.Concat(leftOut, got)
	for i := range all {
		if state := all[i].Attempt.Tag.(*attemptState); state.callEnd.spared && i > len(leftOut) {
			all[i].Result.Stack = "" // the first has it, and so will the item that is the cause
		}
	}
	for _, it := range items {
		switch state := it.state(); {
		case it.isAlone:
			state.callEnd = callEnd{}
		case state.callEnd.spared && state.callEnd.failure.Half != 0:
			state.delay = 0
		case res.Outcome != dispatch.Succeeded || it.err != nil:
			state.delay = c.retryDelay(state, c.agent.results.wallTime(res.Ended))
		}
	}
	return all
}

// resultOf returns the result of an item whose call has ended with res.
func (it *Item) resultOf(res dispatch.Result) dispatch.Result {
	if (it.isLeftOut && it.err == nil) || (res.NotStarted && res.Outcome == dispatch.Canceled && !it.isCanceled) {
		return it.unstartedResult(dispatch.HandedBack, errLeftOut)
	}
	if staysOnNode := res.Stuck && res.Outcome == dispatch.HandedBack; it.err != nil && !staysOnNode {
		res = it.call.agent.dispatcher.ResultOfPart(it.call.attempt, res, it.err)
	}
	res.ID, res.Token, res.Tag = it.Attempt.ID, it.Attempt.Token, it.Attempt.Tag
	switch {
	case res.Outcome == dispatch.Succeeded, res.Outcome == dispatch.HandedBack:
	case it.isCanceled:
		res.Outcome = dispatch.Canceled
	case res.Outcome == dispatch.Canceled && (res.Permanent || it.Attempt.AtMostOnce):
		res.Outcome = dispatch.Failed
	case res.Outcome == dispatch.Canceled: // because of another item, so it runs again as if it had asked for that
		res.Outcome = dispatch.Failed
		res.Snooze, res.HasRetryAfter, res.Stuck = true, true, false
	}
	return res
}

// blame decides what becomes of the items that have failed because their call has.
func (c *Call) blame(items []Item, res dispatch.Result) {
	started := nanos(c.agent.results.wallTime(res.Started))
	half := items[0].earlier // they have the same
	isInHalf := half.GetHalf() != 0
	for _, it := range items {
		it.state().callEnd.failure = &store.CallFailure{Started: started, LastWasHalved: it.earlier.GetLastWasHalved()}
	}
	if len(items) == 1 { // the cause of a halving stays alone, so that it fails no others again
		if isInHalf {
			items[0].state().callEnd.failure.Half = items[0].Attempt.Token
		}
		return
	}
	isLast := slices.ContainsFunc(items, func(it Item) bool {
		return it.state().failures+1 >= halvedAtLastAfter && !it.earlier.GetLastWasHalved() && c.agent.IsLast(it.Attempt)
	})
	hasPanicked := res.Stack != ""
	halves := hasPanicked || half.GetIsFirstHalf() || isLast || c.othersSucceed(items)
	// The items of a group stay together, so that those of other groups need not wait for their order.
	slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(a.Attempt.Group, b.Attempt.Group) })
	middle := len(items) / 2
	for i, it := range items {
		end := &it.state().callEnd
		end.spared = (halves || isInHalf) && !it.Attempt.AtMostOnce
		end.failure.LastWasHalved = end.failure.LastWasHalved || isLast
		switch {
		case !halves:
		case i < middle:
			end.failure.Half = items[0].Attempt.Token
			end.failure.IsFirstHalf = true
		default:
			end.failure.Half = items[middle].Attempt.Token
		}
	}
}

// othersSucceed reports whether some of the items have failed with their previous call, too, and their job has had a
// success since that began.
func (c *Call) othersSucceed(items []Item) (succeed bool) {
	var since int64
	for _, it := range items {
		since = max(since, it.earlier.GetStarted())
	}
	if since == 0 {
		return false
	}
	_ = c.agent.node.Store().View(func(r *store.Reader) error { // a node that cannot read commits nothing either
		st, err := r.Schedule(c.attempt.Job)
		succeed = st.GetLastSuccess() >= since
		return err
	})
	return succeed
}

// retryDelay returns the delay of an item that fails at a time. In place of random jitter, the retries of a job wait for the
// next beat of half their full delay. So the items of a call come back together, and those that an outage has failed one by one
// meet in full calls. The beats begin with the job's creation, so that jobs do not keep step.
func (c *Call) retryDelay(state *attemptState, at time.Time) time.Duration {
	const noJitter = 0
	full := retryDelay(state.retry, state.failures+1, noJitter)
	beat := full / 2
	if state.retry.GetNoJitter() || beat <= 0 {
		return full
	}
	return beat - max(at.Sub(timeOf(c.created)), 0)%beat
}
