package findings

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// checkNamedJobs checks the jobs that other parts of the scheduler have found to be in trouble.
func (l *look) checkNamedJobs() {
	n := &l.node
	if len(n.Trouble) > rememberedMax || n.Overdue > len(n.OverdueJobs) {
		l.isCut = true
		l.hasOverflowed = true
	}
	for _, id := range slices.Sorted(maps.Keys(n.Trouble))[:min(len(n.Trouble), rememberedMax)] {
		subject := Subject{Job: id}
		if j := l.job(id); j != nil { // a mistake in Define leaves no job
			subject = j.subject("")
		}
		l.add(&Finding{
			Code: Trouble, Severity: Critical, Subject: subject, ofWholeJob: true,
			Text: sentence("job %s cannot go on: %s", id, n.Trouble[id]), Repair: "chronos why " + id,
		})
	}
	for _, id := range n.OverdueJobs {
		l.checkJob(id)
	}
}

// checkJob applies the rules about one job, once in a look.
func (l *look) checkJob(id string) {
	j := l.job(id)
	if j == nil || j.isChecked {
		return
	}
	j.isChecked = true
	l.checkLastRun(j)
	l.checkOverdue(j)
	if j.state.Paused {
		l.checkPause(j)
	} else if j.unfinished() > 0 {
		l.hasBacklog = l.hasBacklog || j.kind.name == "" || j.kind.Backlog() > 0
		l.checkUngrouped(j)
	}
}

// unfinished counts the job's executions whose time has come.
func (j *job) unfinished() int { return int(store.Unfinished(j.state) - j.state.WaitingTriggers) }

func (l *look) checkOverdue(j *job) {
	deadline := raftfsm.SucceedBy(j.def, j.state)
	if deadline == 0 || l.node.isStale() || !l.hasLasted(deadline, 1) {
		return
	}
	l.add(&Finding{
		Code: Overdue, Severity: Critical, Subject: j.subject(""), Since: timeOf(deadline),
		Text:   sentence("job %s is overdue: it has not succeeded for %s", j.id, span(l.age(deadline-j.def.SucceedWithin))),
		Repair: "chronos why " + j.id,
	})
}
