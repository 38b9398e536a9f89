package findings

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger/backlog"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// checkPause reports the pause of a job, unless it ends by itself, or is young and holds nothing.
func (l *look) checkPause(j *job) {
	st := j.state
	j.kind.isExplained = j.kind.isExplained || store.Unfinished(st) > 0
	if st.PauseUntil != 0 {
		return
	}
	f := &Finding{Subject: j.subject(""), Since: timeOf(st.PausedAt), ofWholeJob: true}
	switch {
	case st.PauseNote == raftfsm.HeldNote:
		f.Code = RestoreHeld
		f.shared = "restore"
		f.Text = sentence("RestoreOptions.Hold has paused job %s", j.id)
		f.Repair = "unless this is a copy, remove the option, and run: chronos resume --all --note RestoreOptions.Hold"
	case st.SelfPause != 0:
		f.Code = PausedByFailure
		f.Text = sentence("a failure paused job %s %s", j.id, ago(l.age(st.PausedAt)))
		f.Repair = "fix the cause, then: chronos resume " + j.id
		f.setFailure(l.newestFailure(j))
	default:
		how := l.howForgotten(st.PauseActor, st.PausedAt, l.heldSince(j), 0)
		if how == "" {
			return
		}
		f.Code = Paused
		f.ofWholeJob = false
		f.Text = sentence("job %s has been paused %s", j.id, how)
		f.Repair = "chronos resume " + j.id
	}
	l.add(f)
}

// heldSince returns a time by which the pause of a job holds due work. It returns 0 if the pause has none to hold.
func (l *look) heldSince(j *job) (since int64) {
	if j.state.WaitingTriggers > 0 {
		l.noteRead(l.r.WaitingTriggers(j.id, store.TriggerEntry{}, func(first store.TriggerEntry) (bool, error) {
			since = first.At
			return false, nil
		}))
	}
	if due := j.state.PausedDue; due != 0 && store.PauseKeepsOwn(j.state, j.record.GetDefinition()) {
		since = min(due, cmp.Or(since, due))
	}
	if j.unfinished() == 0 {
		return since
	}
	counter := backlog.Counter{Reader: l.r, Now: l.now, Budget: neighborsRead}
	held, err := counter.OfJob(j.id, j.state)
	l.noteRead(err)
	l.cost += recordCost * (neighborsRead - counter.Budget)
	if held > 0 || (counter.IsFloor && j.kind.Backlog() > 0) {
		return l.now
	}
	return since
}

// howForgotten describes a pause without an end that is old, or has held due work for the time patience. It returns ""
// for any other.
func (l *look) howForgotten(actor string, pausedAt, heldSince int64, patience time.Duration) string {
	how := "for " + span(l.age(pausedAt))
	if actor != "" {
		how += " by " + actor
	}
	how += ", without an end"
	switch {
	case heldSince != 0 && l.hasLasted(max(pausedAt, heldSince), patience):
		return how + ", and due work waits"
	case l.hasLasted(pausedAt, oldPause):
		return how
	}
	return ""
}

// groupPauses has the pauses that people have given the groups of one job.
type groupPauses struct {
	began map[string]int64 // by group
	// These describe the newest that seems forgotten.
	group, how string
	inAllJobs  bool
}

// passOwnPause reports whether the pause of a group needs no read: the program has asked for it, and it explains no backlog.
func (l *look) passOwnPause(job string, p *store.GroupPause) bool {
	j := l.job(job)
	return j == nil || (!store.IsEnding(p) && store.IsByProgram(p) && (j.kind.isExplained || j.unfinished() == 0))
}

func (l *look) noteGroupPause(j *job, group string, pause *store.GroupPause, heldSince int64) {
	pausedAt := pause.At
	all := &j.groupPauses
	if all.began == nil {
		all.began = map[string]int64{}
	}
	all.began[group] = pausedAt
	if how := l.howForgotten(pause.Actor, pausedAt, heldSince, longWait); how != "" && pausedAt >= all.began[all.group] {
		all.group = group
		all.how = how
		all.inAllJobs = pause.Inherited
		l.noteLead(j.id, "")
	}
}

// checkGroupPauses makes one finding of the newest forgotten pause of a job's groups, and of all older ones. So a time
// selects them.
func (l *look) checkGroupPauses(j *job) {
	all := j.groupPauses
	if all.how == "" {
		return
	}
	newest := all.began[all.group]
	counted := slices.DeleteFunc(slices.Collect(maps.Values(all.began)), func(at int64) bool { return at > newest })
	f := &Finding{
		Code: GroupsPaused, Subject: j.subject(all.group), Since: timeOf(slices.Min(counted)),
		Text: sentence("%s has been paused %s", nameOf(j.id, all.group), all.how), Repair: "chronos resume " + selection(j.id, all.group),
	}
	if len(counted) > 1 {
		f.Subject.Group = ""
		f.Text = sentence("%s of job %s have been paused, the last %s", atLeast(l.isCut, plural(len(counted), "group")), j.id, all.how)
		f.Repair = "chronos resume " + j.id + " --groups-before " + timeOf(newest).Format(time.RFC3339Nano)
	}
	if all.inAllJobs { // no other command ends that pause; the next finding is about the older ones
		f.Repair = "chronos resume --all-jobs --group " + ShellWord(all.group)
	}
	if j.state.GroupSchedules > 0 { // a resume would bill the rest of a holiday
		f.Repair = "unless a customer is on holiday: " + f.Repair
	}
	l.add(f)
}

func (l *look) checkGroupPause(id store.GroupID) {
	j := l.job(id.Job)
	if j == nil {
		return
	}
	pause := l.groupPause(j, id.Name)
	if pause == nil {
		return
	}
	g, err := l.r.Group(id)
	l.noteRead(err)
	j.kind.isExplained = j.kind.isExplained || g != nil
	if store.IsEnding(pause) {
		l.checkEnding(j, id.Name, pause)
		return
	}
	if store.IsByProgram(pause) || j.record.Deleted {
		return
	}
	if pause.Failures == 0 {
		l.noteGroupPause(j, id.Name, pause, l.lineSince(id, g))
		return
	}
	f := &Finding{
		Code: Blocked, Subject: j.subject(id.Name), Since: timeOf(pause.At),
		Text:   sentence("a failure paused %s %s", nameOf(j.id, id.Name), ago(l.age(pause.At))),
		Repair: "chronos resume " + selection(j.id, id.Name),
	}
	if n := g.GetInLine(); n > 0 {
		f.Text = withRemark(f.Text, plural(int(n), "item")+" waiting")
		f.holdsSince = pause.At
	}
	if x := l.execution(j, pause.Failed); x != nil {
		f.setFailure(x)
		ended, err := l.obligations.HasEnded(l.r, j.id, x.key, x.Execution)
		l.noteRead(err)
		if ended {
			f.Repair = "its schedule has ended, so go on without it: " + f.Repair
		} else {
			l.noteStuckSchedule(f, x, pause.At)
			r := f.repairOne(x.id(), l.risksOf(x))
			commands := r.redrive() + "; or go on without it: " + f.Repair
			if r.hasExpired {
				commands = pastExpires + ", so go on without it: " + f.Repair + "; then: chronos dismiss " + x.id()
			}
			f.Repair = r.withFirstStep(fixCause, commands)
		}
	}
	l.add(f)
}
