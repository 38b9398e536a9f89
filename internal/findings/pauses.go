package findings

import (
	"cmp"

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
	f := &Finding{Severity: Critical, Subject: j.subject(""), Since: timeOf(st.PausedAt), ofWholeJob: true}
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
		l.checkRequestedPause(Paused, j.subject(""), st.PausedAt, l.heldSince(j))
		return
	}
	l.add(f)
}

// heldSince estimates since when the pause of a job holds due work. It returns 0 if the pause holds none.
func (l *look) heldSince(j *job) (since int64) {
	if j.state.WaitingTriggers > 0 {
		l.noteRead(l.r.WaitingTriggers(j.id, store.TriggerEntry{}, func(first store.TriggerEntry) (bool, error) {
			since = first.At
			return false, nil
		}))
	}
	if j.unfinished() == 0 {
		return since
	}
	if due := j.kind.backlogSince(); due != 0 {
		return min(due, cmp.Or(since, due))
	}
	return since
}

// checkRequestedPause reports a pause without an end that is old, or has held due work for long.
func (l *look) checkRequestedPause(code Code, s Subject, pausedAt, heldSince int64) {
	text := "%s has been paused for %s, without an end"
	if heldSince != 0 && l.hasLasted(max(pausedAt, heldSince), longWait) {
		text += ", and due work waits"
	} else if !l.hasLasted(pausedAt, oldPause) {
		return
	}
	l.add(&Finding{
		Code: code, Severity: Warning, Subject: s, Since: timeOf(pausedAt),
		Text: sentence(text, nameOf(s.Job, s.Group), span(l.age(pausedAt))), Repair: "chronos resume " + selection(s.Job, s.Group),
	})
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
	if pause.Failures == 0 {
		l.checkRequestedPause(GroupsPaused, j.subject(id.Name), pause.At, l.lineSince(id, g))
		return
	}
	f := &Finding{
		Code: Blocked, Severity: Critical, Subject: j.subject(id.Name), Since: timeOf(pause.At),
		Text:   sentence("a failure paused %s %s", nameOf(j.id, id.Name), ago(l.age(pause.At))),
		Repair: "chronos resume " + selection(j.id, id.Name),
	}
	if n := g.GetInLine(); n > 0 {
		f.Text = withRemark(f.Text, plural(int(n), "item")+" waiting")
	}
	if x := l.execution(j, pause.Failed); x != nil {
		f.setFailure(x)
		f.Repair = "fix the cause, then: chronos redrive " + x.id() + "; or go on without it: " + f.Repair
	}
	l.add(f)
}
