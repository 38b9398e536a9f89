package agent

import (
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// While the processors are busy or memory is short, due attempts wait in the dispatcher. The state machine takes them for
// started, so this node applies to them what has happened meanwhile.

// requeueChanged gives back the due attempts of the jobs that a batch has edited or paused, unless they have
// started. The state machine then assigns them under the new definition, or lets the pause hold them.
func (a *Agent) requeueChanged(eff *raftfsm.Effects) {
	var jobs []string
	for i := range eff.Changes {
		if c := &eff.Changes[i]; c.Kind == raftfsm.JobPaused || (c.Kind == raftfsm.JobPut && c.Replaces != 0) {
			jobs = append(jobs, c.Job)
		}
	}
	if len(jobs) > 0 {
		a.dispatcher.RequeueDue(jobs)
	}
}

// deadlineOf returns the last time at which an assigned attempt may start, 0 if there is none.
func deadlineOf(def *store.Definition, x *store.Execution) int64 {
	if within := def.Retry.GetMaxElapsed(); within > 0 && x.FirstStart != 0 {
		return x.FirstStart + within
	}
	asksForLateRun := x.KeptForRedrive || x.Origin == store.Origin_ORIGIN_BACKFILL
	if isFirst := x.Attempts == 1; !isFirst || def.StartDeadline == 0 || asksForLateRun {
		return 0
	}
	return x.ReadyAt + def.StartDeadline
}

// mayStart reports whether an attempt may start. If not, it is given back or canceled, unless the node has lost it.
func (a *Agent) mayStart(at *dispatch.Attempt) bool {
	if a.inCluster() && !a.lease.mayStart(at) {
		if c := CallOf(at); c != nil {
			a.calls.forget(c)
		}
		return false
	}
	if a.results.lacksRoomFor(at.Job) || !a.standbys.tryStart(at) || a.isTooLate(at.Tag.(*attemptState)) {
		a.requeue(at)
		return false
	}
	if at.Tag.(*attemptState).isBeyondEnd {
		a.cancelBeyondEnd(at)
		return false
	}
	c := CallOf(at)
	return c == nil || c.begin()
}

// isTooLate reports whether an attempt is past its deadline, and the state machine ends its execution if it comes back.
func (a *Agent) isTooLate(state *attemptState) bool {
	return a.expiresWithin(state, 0) || (state.startBy != 0 && a.cfg.Now().UnixNano() > state.startBy && a.opened.Load())
}

// expiresWithin reports whether Job.Expires lets no attempt of an execution start after a delay.
func (a *Agent) expiresWithin(state *attemptState, delay time.Duration) bool {
	return state.expiry != 0 && delay > timeOf(state.expiry).Sub(a.cfg.Now())
}

// delaysStarts reports whether due attempts have to wait: while this node's state lags the leader's, and while
// handlers produce outputs and logs faster than they are committed. On a full disk, a job may have to run first.
func (a *Agent) delaysStarts() bool {
	return (a.inCluster() && a.lease.mustWait()) || (a.results.bytes.Load() > resultBytesMax && !a.node.DiskFull())
}
