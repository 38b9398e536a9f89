package logging

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/store"
)

// The newest pause of a job counts. So a handler that pauses its job for a minute lifts an operator's stop.

// A Pauser is who asks for the pause of a job.
type Pauser struct {
	Actor     string
	InHandler bool
	ByRequest bool // through the HTTP API
}

// A namelessPause is a pause without an end and an actor. The state does not say whether the program or an operator has
// asked for it, so only the process that has taken the call knows.
type namelessPause struct {
	by Pauser
	at int64 // when the call had succeeded
}

// NotePauseWithoutEnd notes that a call for such a pause has succeeded. isNew is false if the job had one already.
func (l *Log) NotePauseWithoutEnd(job string, by Pauser, isNew bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case isNew && by.Actor == "" && !by.InHandler: // the attempts of a job know nothing of each other
		remember(l.namelessPauses, job, namelessPause{by, now.UnixNano()})
	case isNew || l.namelessPauses[job].by != by: // somebody else relies on the pause now
		delete(l.namelessPauses, job)
	}
}

// NotePauseWithEnd notes that a call has given a job such a pause, and warns if that has replaced somebody else's pause
// without an end. before is the job's state before the call.
func (l *Log) NotePauseWithEnd(job string, by Pauser, before *store.Schedule, until time.Time) {
	l.mu.Lock()
	nameless, isKnown := l.namelessPauses[job]
	delete(l.namelessPauses, job)
	l.mu.Unlock()
	if !before.GetPaused() || before.PauseUntil != 0 {
		return
	}
	isOwn := before.PauseActor == by.Actor
	if by.Actor == "" { // two callers without a name need not be the same
		isOwn = isOwn && isKnown && nameless.by == by && before.PausedAt <= nameless.at
	}
	if isOwn {
		return
	}
	l.WarnOnce(job, "chronos: a pause with an end has replaced a pause without one; the job will resume by itself",
		"paused_by", cmp.Or(before.PauseActor, noActor), "pause_note", before.PauseNote, "actor", cmp.Or(by.Actor, noActor), "until", until.UTC(),
		"advice", "if the job must stay paused, pause it again without an end; in your code, set PauseOptions.Until only if "+
			"the job's State.Paused is false, or let the handler return RetryAfter instead")
}

// noActor stands for a caller that has not used chronos.WithActor.
const noActor = "(no actor)"
