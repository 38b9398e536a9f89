package findings

import (
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// A group that was already failing when another began the last successful work proves no stop. One customer's endpoint is
// dead, and at night only that customer has work left.

// failingGroups remembers which groups of a job were failing when the job last worked.
type failingGroups struct {
	lastSuccess int64
	workedAt    int64 // see lastWorkedAt; it may be too early until known is set
	known       map[string]bool
	areAll      bool // the job has several schedules, and all fail; then no group is an exception
	cost        int  // of its reads
}

// findFailingGroups begins with the groups that need no read, because a casualty of theirs spans that time.
func (l *look) findFailingGroups(j *job) {
	groups := &j.failingGroups
	groups.workedAt = max(groups.workedAt, l.lastWorkedAt(j))
	groups.known = map[string]bool{}
	for _, c := range j.casualties {
		if c.group != "" && c.isFailure() && c.began < groups.workedAt && groups.workedAt <= c.ended {
			groups.known[c.group] = true
		}
	}
}

// wasFailing reports whether a group was already failing when another began the last successful work of its job.
func (l *look) wasFailing(j *job, group string) bool {
	groups := &j.failingGroups
	if group == "" || groups.lastSuccess == 0 || groups.areAll {
		return false
	}
	if groups.known == nil {
		l.findFailingGroups(j)
	}
	if _, isKnown := groups.known[group]; !isKnown {
		groups.known[group] = l.hadFailedLast(j, group)
	}
	return groups.known[group] && !l.hasSucceededLast(j, group)
}

// hadFailedLast reports whether the newest execution of a group that began before the job last worked has failed. It says
// no if it cannot tell, so that no outage goes unnoticed.
func (l *look) hadFailedLast(j *job, group string) (hadFailed bool) {
	groups := &j.failingGroups
	canRead := func() bool { return groups.cost < recordsWeighed*recordCost && l.costOfGroups < listBudget }
	spend := func(cost int) {
		groups.cost += cost
		l.costOfGroups += cost
	}
	if !canRead() {
		return false
	}
	spend(recordCost)
	named := []*store.Cursor{l.r.NamedCursor(store.ByGroup, group, store.Always)}
	l.noteRead(ledger.EachBelow(named, store.PositionAfter(groups.workedAt), func(e store.IndexEntry) bool {
		spend(1)
		var x *execution
		if e.Position.Job() == j.id { // the index has the groups of that name in all jobs
			spend(recordCost)
			x = l.execution(j, e.Position.Exec())
		}
		switch {
		case x == nil || len(x.History) == 0:
		case x.Status == store.Status_STATUS_SUCCEEDED || x.Generation != j.state.Generation:
			return false
		case x.History[0].Started < groups.workedAt && (x.hasFailed() || x.isFailing()):
			hadFailed = x.EndedAt == 0 || x.EndedAt > j.state.Pruned.GetAny() // or retention may have removed a later success
			return false
		}
		return canRead()
	}))
	return hadFailed
}
