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

// aloneAtLastFrom is from how many attempts on an item never fails for good in company. In a quiet job, no sign may ever come.
const aloneAtLastFrom = 10

// blame decides what becomes of the items that have failed because their call has.
func (c *Call) blame(items []Item, res dispatch.Result) {
	earlier := items[0].earlier // the first decides which items share the call
	whole := earlier.GetWhole()
	isHalf := earlier.GetHalf() != 0
	others := c.lookAtOthers(items)
	isLast := slices.ContainsFunc(items, func(it Item) bool {
		return (whole != 0 || it.state().failures+1 >= aloneAtLastFrom) && c.agent.IsLast(it.Attempt)
	})
	hasNewPanic := res.Stack != "" && slices.ContainsFunc(items, func(it Item) bool { return !it.earlier.GetWasAlone() })
	isProbed := whole == 0 && others.giveNoSign
	halves := len(items) > 1 && (hasNewPanic || others.succeed || earlier.GetIsFirstHalf() || isProbed || isLast)
	switch {
	case len(items) == 1 && isHalf && others.succeed: // it is the cause, and stays alone
		whole = items[0].Attempt.Token
	case halves:
		whole = cmp.Or(whole, items[0].Attempt.Token)
	}
	for _, it := range items {
		it.state().callEnd.spared = len(items) > 1 && (halves || isHalf) && !it.Attempt.AtMostOnce
		it.state().callEnd.failure = &store.CallFailure{
			Started: nanos(c.agent.results.wallTime(res.Started)), Whole: whole, WasAlone: it.earlier.GetWasAlone() || (isHalf && len(items) == 1),
		}
	}
	if halves {
		// The items of a group stay together, so that those of other groups need not wait for their order.
		slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(a.Attempt.Group, b.Attempt.Group) })
		makeHalf(items[:len(items)/2], true)
		makeHalf(items[len(items)/2:], false)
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

// otherCalls says how the other calls of a job fare, beside one that has failed again.
type otherCalls struct {
	succeed bool // one has since the previous failure began
	// giveNoSign says that it is worth halving once without waiting for them: they wait behind the failed items, they have
	// succeeded and are over, or a person has run the items again.
	giveNoSign bool
}

// lookAtOthers returns the zero value unless some of the items have failed with their previous call, too.
func (c *Call) lookAtOthers(items []Item) (others otherCalls) {
	var failedAt int64
	for _, it := range items {
		failedAt = max(failedAt, it.earlier.GetStarted())
	}
	if failedAt == 0 {
		return others
	}
	first := items[0].state()
	hasGroups := slices.ContainsFunc(items, func(it Item) bool { return it.Attempt.Group != "" })
	_ = c.agent.node.Store().View(func(r *store.Reader) error { // a node that cannot read commits nothing either
		st, err := r.Schedule(c.attempt.Job)
		areBehind := hasGroups && !c.isOfOneGroup && st.GetQueued() > 0
		areOver := st.GetLastSuccess() >= first.createdAt && st.GetActiveGrouped() <= uint64(len(items))
		others = otherCalls{succeed: st.GetLastSuccess() >= failedAt, giveNoSign: areBehind || areOver || first.redrive.Attempts > 0}
		return err
	})
	return others
}
