package agent

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// One poisonous item can fail every call that it is in. So a call that has failed as a whole is halved if the fault seems to
// be an item's, and the halves run at once, each as a call of its own. A half that fails costs its items no attempt.
//
// An outage must not shatter the calls, so each further halving needs a new sign that others succeed. Only a first half
// needs none, because the second may have to wait for it. A half that gets no sign dissolves, and its items meet the rest of
// the whole call again. They take no other items along, so an outage ends with as many calls as it began with.

// halvedAtLastAfter is from how many attempts on the last one is halved without a sign. In a quiet job, none may ever come.
const halvedAtLastAfter = 10

// blame decides what becomes of the items that have failed because their call has.
func (c *Call) blame(items []Item, res dispatch.Result) {
	earlier := items[0].earlier // the first decides which items share the call
	isHalf := earlier.GetHalf() != 0
	othersSucceed, blocksJob := c.lookAtOthers(items)
	isBlocker := blocksJob && !isHalf && !earlier.GetBlockerWasHalved()
	isLast := slices.ContainsFunc(items, func(it Item) bool {
		return it.state().failures+1 >= halvedAtLastAfter && !it.earlier.GetLastWasHalved() && c.agent.IsLast(it.Attempt)
	})
	hasPanicked := res.Stack != ""
	halves := len(items) > 1 && (hasPanicked || othersSucceed || earlier.GetIsFirstHalf() || isBlocker || isLast)
	whole := earlier.GetWhole()
	if halves {
		whole = cmp.Or(whole, items[0].Attempt.Token)
	}
	for _, it := range items {
		it.state().callEnd.spared = len(items) > 1 && (halves || isHalf) && !it.Attempt.AtMostOnce
		it.state().callEnd.failure = &store.CallFailure{
			Started: nanos(c.agent.results.wallTime(res.Started)), Whole: whole,
			LastWasHalved: it.earlier.GetLastWasHalved() || (halves && isLast), BlockerWasHalved: earlier.GetBlockerWasHalved() || (halves && isBlocker),
		}
	}
	switch {
	case halves:
		// The items of a group stay together, so that those of other groups need not wait for their order.
		slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(a.Attempt.Group, b.Attempt.Group) })
		makeHalf(items[:len(items)/2], true)
		makeHalf(items[len(items)/2:], false)
	case isHalf && othersSucceed: // it is the cause, and stays alone
		items[0].state().callEnd.failure.Whole = items[0].Attempt.Token
	}
}

func makeHalf(items []Item, isFirst bool) {
	for _, it := range items {
		failure := it.state().callEnd.failure
		failure.Half = items[0].Attempt.Token
		failure.HalfSize = uint32(len(items))
		failure.IsFirstHalf = isFirst
	}
}

// lookAtOthers says how the other items of a job fare, if some of these items have failed with their previous call, too.
// succeed reports whether any has had a success since that began, and areBlocked whether they all wait behind these items.
func (c *Call) lookAtOthers(items []Item) (succeed, areBlocked bool) {
	var since int64
	for _, it := range items {
		since = max(since, it.earlier.GetStarted())
	}
	if since == 0 {
		return false, false
	}
	_ = c.agent.node.Store().View(func(r *store.Reader) error { // a node that cannot read commits nothing either
		st, err := r.Schedule(c.attempt.Job)
		succeed = st.GetLastSuccess() >= since
		areBlocked = st.GetQueued() > 0 && st.GetActiveGrouped() <= uint64(len(items))
		return err
	})
	return succeed, areBlocked
}
