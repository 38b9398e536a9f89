package findings

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// A group that was failing while another had the last success proves no stop. One customer's endpoint is dead, and at
// night only that customer has work left.

// failingGroups remembers which groups of a job were failing at its last success.
type failingGroups struct {
	lastSuccess int64
	known       map[string]bool
	read        int // records, for all groups together
}

// findFailingGroups begins with the groups that need no read, because a casualty of theirs spans the last success.
func (l *look) findFailingGroups(j *job, lastSuccess int64) {
	j.failingGroups = failingGroups{lastSuccess: lastSuccess}
	for _, c := range j.casualties {
		if c.group != "" && c.isFailure() && c.began < lastSuccess && lastSuccess <= c.ended {
			j.failingGroups.note(c.group, true)
		}
	}
}

func (all *failingGroups) note(group string, wasFailing bool) {
	if all.known == nil {
		all.known = map[string]bool{}
	}
	all.known[group] = wasFailing
}

// wasFailing reports whether a group was failing while another had the last success of its job.
func (l *look) wasFailing(j *job, group string) bool {
	all := &j.failingGroups
	if group == "" || all.lastSuccess == 0 {
		return false
	}
	if _, isKnown := all.known[group]; !isKnown {
		all.note(group, l.hadFailedLast(j, group))
	}
	return all.known[group] && !l.hasSucceededLast(j, group)
}

// backdateLines lets the failures that have waited long in the line of a failing group count from their arrival. They are then
// weighed against the day's work, of which they are a part, and not against the night in which the line is worked off.
func (l *look) backdateLines(j *job) {
	var waited []string
	for key, c := range j.casualties {
		if c.group != "" && c.isFailure() && time.Duration(c.began-c.arrived) >= longWait {
			waited = append(waited, key)
		}
	}
	slices.Sort(waited) // so that looks agree, if not all groups can be read
	for _, key := range waited {
		if c := j.casualties[key]; l.wasFailing(j, c.group) {
			c.began = c.arrived
			c.isBackdated = true
			j.casualties[key] = c
		}
	}
}

// hadFailedLast reports whether the newest execution of a group that began before the job's last success has failed. It says
// no if it cannot tell, so that no outage goes unnoticed.
func (l *look) hadFailedLast(j *job, group string) (hadFailed bool) {
	all := &j.failingGroups
	if all.read >= recordsWeighed {
		return false
	}
	named := []*store.Cursor{l.r.NamedCursor(store.ByGroup, group, store.Always)}
	l.noteRead(ledger.EachBelow(named, store.PositionAfter(all.lastSuccess), func(e store.IndexEntry) bool {
		all.read++
		var x *execution
		if e.Position.Job() == j.id {
			x = l.execution(j, e.Position.Exec())
		}
		switch {
		case x == nil || len(x.History) == 0:
		case x.Status == store.Status_STATUS_SUCCEEDED || x.Generation != j.state.Generation:
			return false
		case x.History[0].Started < all.lastSuccess && (x.hasFailed() || x.isFailing()):
			hadFailed = x.EndedAt == 0 || x.EndedAt > j.state.Pruned.GetAny() // or retention may have removed a later success
			return false
		}
		return all.read < recordsWeighed
	}))
	return hadFailed
}
