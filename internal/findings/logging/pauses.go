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

// A PauseCall is a call for a pause without an end that has succeeded.
type PauseCall struct {
	By       Pauser
	Note     string
	HoldsAll bool
	Changed  bool // false if the job had such a pause already
	At       time.Time
}

// pauseCalls has the newest calls of the last two actors, the newer one first. The state names only one actor of a pause,
// and a call that joins the pause writes nothing. Two suffice, because one of them differs from any later caller.
type pauseCalls [2]PauseCall

func (c pauseCalls) with(call PauseCall) pauseCalls {
	switch {
	case call.Changed && !call.HoldsAll: // it begins the pause, whereas a hold may only add to one
		return pauseCalls{call}
	case call.By.Actor == c[0].By.Actor:
		return pauseCalls{call, c[1]}
	}
	return pauseCalls{call, c[0]}
}

// ofOtherActor returns a call of another actor since the job's pause has begun.
func (c pauseCalls) ofOtherActor(actor string, pausedAt int64) (PauseCall, bool) {
	for _, call := range c {
		if call.By.Actor != actor && !call.At.Before(time.Unix(0, pausedAt)) {
			return call, true
		}
	}
	return PauseCall{}, false
}

// NotePauseWithoutEnd notes a call for such a pause.
func (l *Log) NotePauseWithoutEnd(job string, call PauseCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	remember(l.pauseCalls, job, l.pauseCalls[job].with(call))
	switch by := call.By; {
	case call.Changed && by.Actor == "" && !by.InHandler: // the attempts of a job know nothing of each other
		remember(l.namelessPauses, job, namelessPause{by, call.At.UnixNano()})
	case call.Changed || l.namelessPauses[job].by != by: // somebody else relies on the pause now
		delete(l.namelessPauses, job)
	}
}

// NotePauseWithEnd notes that a call has given a job such a pause, and warns if that has replaced somebody else's pause
// without an end. before is the job's state before the call.
func (l *Log) NotePauseWithEnd(job string, by Pauser, before *store.Schedule, until time.Time) {
	l.mu.Lock()
	nameless, isKnown := l.namelessPauses[job]
	calls := l.pauseCalls[job]
	delete(l.namelessPauses, job)
	delete(l.pauseCalls, job)
	l.mu.Unlock()
	if !before.GetPaused() || before.PauseUntil != 0 {
		return
	}
	owner, note := before.PauseActor, before.PauseNote
	if other, found := calls.ofOtherActor(by.Actor, before.PausedAt); found && owner == by.Actor {
		owner = other.By.Actor
		note = other.Note
	}
	isOwn := owner == by.Actor
	if by.Actor == "" { // two callers without a name need not be the same
		isOwn = isOwn && isKnown && nameless.by == by && before.PausedAt <= nameless.at
	}
	if isOwn {
		return
	}
	l.WarnOnce(job, "chronos: a pause with an end has replaced a pause without one; the job will resume by itself",
		"paused_by", cmp.Or(owner, noActor), "pause_note", note, "actor", cmp.Or(by.Actor, noActor), "until", until.UTC(),
		"advice", "if the job must stay paused, pause it again without an end; in your code, set PauseOptions.Until only if "+
			"the job's State.Paused is false, or let the handler return RetryAfter instead")
}

// noActor stands for a caller that has not used chronos.WithActor.
const noActor = "(no actor)"
