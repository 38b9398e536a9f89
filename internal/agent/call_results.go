package agent

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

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
	var mostFailures int
	for _, it := range items {
		own := it.resultOf(res)
		switch {
		case it.isLeftOut:
			leftOut = append(leftOut, ItemResult{it.Attempt, own})
			continue
		case it.err == nil && (own.Outcome == dispatch.Failed || own.Outcome == dispatch.TimedOut):
			blamed = append(blamed, it)
			mostFailures = max(mostFailures, it.state().failures)
		}
		got = append(got, ItemResult{it.Attempt, own})
	}
	for _, one := range got {
		one.Attempt.Tag.(*attemptState).callEnd = callEnd{size: len(got)}
	}
	if isUnexplained(res) && len(blamed) > 0 {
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
		case c.number == 0:
			state.callEnd = callEnd{}
		case state.callEnd.spared && state.callEnd.failure.Half != 0:
			state.delay = 0
		case res.Outcome != dispatch.Succeeded || it.err != nil:
			failures := state.failures
			if state.callEnd.failure.GetWhole() != 0 { // the halves have failed at their own pace, and must meet again
				failures = mostFailures
			}
			state.delay = c.retryDelay(state.retry, failures, c.agent.results.wallTime(res.Ended))
		}
	}
	return all
}

// isUnexplained reports whether a failed call may have a poisonous item: it was not canceled, and its handler has not said what to do.
func isUnexplained(res dispatch.Result) bool {
	return res.Outcome != dispatch.Canceled && !res.Permanent && !res.HasRetryAfter
}

// resultOf returns the result of an item whose call has ended with res.
func (it *Item) resultOf(res dispatch.Result) dispatch.Result {
	if (it.isLeftOut && it.err == nil) || (res.NotStarted && res.Outcome == dispatch.Canceled && !it.isCanceled) {
		return it.unstartedResult(dispatch.HandedBack, errLeftOut)
	}
	if it.err != nil && (!res.Stuck || res.Outcome != dispatch.HandedBack) { // else the item stays on its node
		res = it.call.agent.dispatcher.ResultOfPart(it.call.attempt, res, it.err)
	}
	res.ID, res.Token, res.Tag = it.Attempt.ID, it.Attempt.Token, it.Attempt.Tag
	switch {
	case res.Outcome == dispatch.Succeeded, res.Outcome == dispatch.HandedBack:
	case it.isCanceled:
		res.Outcome = dispatch.Canceled
	case res.Outcome == dispatch.Canceled && ((res.Permanent && it.err != nil) || it.Attempt.AtMostOnce):
		res.Outcome = dispatch.Failed
	case res.Outcome == dispatch.Canceled: // because of another item, so it runs again as if it had asked for that
		res.Outcome = dispatch.Failed
		res.Snooze, res.HasRetryAfter = true, true
		res.Permanent, res.Stuck = false, false
	}
	return res
}

// retryDelay returns the delay of an item that fails at a time, after so many earlier failures. In place of random jitter, the retries of a job wait for the
// next beat of half their full delay. So the items of a call come back together, and those that an outage has failed one by one
// meet in full calls. The beats begin with the job's creation, so that jobs do not keep step.
func (c *Call) retryDelay(r *store.Retry, failures int, at time.Time) time.Duration {
	const noJitter = 0
	full := retryDelay(r, failures+1, noJitter)
	beat := full / 2
	if r.GetNoJitter() || beat <= 0 {
		return full
	}
	return beat - max(at.Sub(timeOf(c.created)), 0)%beat
}
