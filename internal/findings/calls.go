package findings

import (
	"cmp"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// The items of a job with a Batch share calls. The rules judge a call once, and count no wait before it is due.

// isFirstOfCall reports whether seen lacks the newest call of an execution, and adds it. An attempt without a call is its own.
func isFirstOfCall(seen *map[uint64]bool, x *execution) bool {
	if x.Call == 0 {
		return true
	}
	if (*seen)[x.Call] {
		return false
	}
	if *seen == nil {
		*seen = map[uint64]bool{}
	}
	(*seen)[x.Call] = true
	return true
}

// callWait returns the item that waits for a slot or a node in the name of the call of x, and since when that call has been
// due. It returns nil while the call fills. ready is when the oldest item of the group of x was ready.
func (l *look) callWait(x *execution, ready int64) (opener *execution, since int64) {
	j := x.job
	opener = x
	if x.Wait == store.Wait_WAIT_CALL {
		l.lookAgainAt(x.CallAt + int64(longWait))
		if j.def.Batch.ByGroup {
			return nil, 0
		}
		if opener = l.execution(j, store.OpenerFor(j.state, x.Execution)); opener == nil || !store.IsOpener(opener.Execution) {
			return nil, 0
		}
	}
	since = l.callDueTime(x, ready)
	return opener, min(since, cmp.Or(x.CallAt, since))
}

// callDueTime returns when the oldest waiting item in the group of x became due: at the end of its Batch.Wait, or when a call
// was full. That item was ready at a time.
func (l *look) callDueTime(x *execution, ready int64) int64 {
	j := x.job
	if j.def.Batch == nil {
		return ready
	}
	due := ready + j.def.Batch.Wait
	if full := cmp.Or(j.kind.FullSince, l.lineFullSince(x)); full != 0 {
		due = min(due, max(ready, full))
	}
	return due
}

// lineFullSince returns since when the line of the group of x has had the items for a call, 0 if it has fewer.
func (l *look) lineFullSince(x *execution) int64 {
	j := x.job
	if j.def.PauseGroupOnFailure && x.Group != "" { // a call takes only one of them
		return 0
	}
	id := store.GroupID{Job: j.id, Name: x.Group, Node: x.Target}
	g, err := l.r.Group(id)
	l.noteRead(err)
	if g == nil {
		return 0
	}
	needed := kinds.LineOfFullCall(g, j.def.Batch.Size)
	line := kinds.LineOfGroup(id, g)
	since, err := line.LongSince(l.r, needed)
	l.noteRead(err)
	if since != 0 {
		l.cost += int(needed)
	}
	return since
}

// perCall returns the durations of an activity with about one for each call, so that a large call does not outweigh the others.
func perCall(a *store.Activity) *store.Activity {
	items := attempts(a)
	if a.Calls == 0 || items == 0 {
		return a
	}
	scaled := &store.Activity{}
	store.AddActivity(scaled, a)
	for i, n := range scaled.Run.Counts {
		scaled.Run.Counts[i] = (n*a.Calls + items - 1) / items
	}
	return scaled
}
