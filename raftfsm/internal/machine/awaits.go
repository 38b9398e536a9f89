package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A wait is a sleep that a signal (signals.go) or the end of children (children.go) can cut short. Its handler has only the
// name and the timeout in its steps. What the wait has come to is in the execution's Awaits, which only the state machine
// writes. So the log decides between a signal and its timeout.

// loadAwaits reads the waits of an execution, and returns an empty record if it has none.
func (e *entry) loadAwaits(job, exec string, x *store.Execution) (*store.Awaits, error) {
	if !x.HasAwaits {
		return &store.Awaits{}, nil
	}
	a, err := e.tx.Awaits(job, exec)
	if a == nil {
		a = &store.Awaits{}
	}
	e.removedBytes += a.SizeVT() // reading costs the entry as much as removing
	return a, err
}

// saveAwaits writes the waits of an execution. The caller writes x.
func (e *entry) saveAwaits(job, exec string, x *store.Execution, a *store.Awaits) error {
	x.HasAwaits = true
	return e.tx.PutAwaits(job, exec, a)
}

// nextAttemptAt returns the earliest time at which a failed or postponed attempt can have its successor.
func (e *entry) nextAttemptAt(c *command.Finish) int64 {
	if c.Awaited != store.Awaited_AWAITED_NONE {
		return e.now
	}
	return c.RetryAt
}

// beginWait returns until when an execution sleeps after an attempt. What it waits for may have come during the attempt.
func (e *entry) beginWait(job *jobState, c *command.Finish, x *store.Execution) (until int64, _ error) {
	if c.Awaited == store.Awaited_AWAITED_NONE {
		return c.RetryAt, nil
	}
	a, err := e.loadAwaits(job.id, c.Execution, x)
	if err != nil {
		return 0, err
	}
	var isOver bool
	if c.Awaited == store.Awaited_AWAITED_CHILDREN {
		var l *store.ChildList
		l, err = e.tx.ChildList(store.ListNamed(a, c.AwaitedName))
		isOver = l.GetCount() == nil
	} else if s := signalOrNew(a, c.AwaitedName); s.Accepted || s.TimedOut {
		isOver = true
	} else {
		s.Until = c.RetryAt
		err = e.saveAwaits(job.id, c.Execution, x, a)
	}
	if isOver {
		e.noteEndOfWait(x)
		return e.now, err
	}
	x.Awaited = c.Awaited
	x.AwaitedName = c.AwaitedName
	return c.RetryAt, err
}

// leaveWait is called when an execution leaves a sleep that is a wait, for whatever reason.
func (e *entry) leaveWait(x *store.Execution) {
	x.Awaited = store.Awaited_AWAITED_NONE
	x.AwaitedName = ""
	x.ReadyAt = min(x.ReadyAt, e.now)
	e.noteEndOfWait(x)
}

// noteEndOfWait replaces the timeout in the history. A later sleep until the same time would otherwise count as over.
func (e *entry) noteEndOfWait(x *store.Execution) {
	if last := store.NewestAttempt(x); last != nil {
		last.SleepUntil = min(last.SleepUntil, e.now)
	}
}

// waitsFor reports whether an execution sleeps in a certain wait. x may be nil.
func waitsFor(x *store.Execution, awaited store.Awaited, name string) bool {
	return x.GetAwaited() == awaited && x.AwaitedName == name
}

// hasReceived reports whether an execution has accepted a signal or stored children. Like a finished step, that binds it to go on.
func hasReceived(x *store.Execution) bool { return x.HasSignal || x.HasChildren }

// isInWorkflow reports whether other records refer to an execution, so that no other may take its place.
func isInWorkflow(x *store.Execution) bool { return x.HasAwaits || x.ChildOf != 0 || x.Holders > 0 }

// endAwaits passes the end of an execution on to its children, and to the parents that wait for it. The caller writes x.
func (e *entry) endAwaits(job *jobState, exec string, x *store.Execution) error {
	watcher := x.Watcher
	x.Watcher = 0
	if err := e.endWatch(watcher); err != nil || !x.HasAwaits {
		return err
	}
	a, err := e.loadAwaits(job.id, exec, x)
	if err != nil {
		return err
	}
	isCanceled := (x.Status == store.Status_STATUS_CANCELED || x.Status == store.Status_STATUS_TERMINATED) && x.Reason != store.Reason_REASON_EXPIRED
	isFinal := !mayBeRedriven(job, x)
	err = e.changeListsOf(a, func(l *store.ChildList) {
		l.Count = nil
		l.Stopped = l.Stopped || x.Reason == store.Reason_REASON_RESTORE // the children may have run since the backup
		if isCanceled {
			beginCancel(l, x.CanceledBy)
		}
		if isFinal {
			beginRelease(l)
		}
	})
	if err != nil || !isFinal {
		return err
	}
	if removed, err := e.removeSignalValues(job.id, exec, a); !removed {
		return err
	}
	return e.saveAwaits(job.id, exec, x, a)
}

// restartAwaits lets an execution that starts over wait anew. It keeps the signals, because their senders will not repeat them.
// Its children go on, and only a cancel or an erasure still concerns them. The caller writes x.
func (e *entry) restartAwaits(job *jobState, exec string, x *store.Execution) error {
	if !x.HasAwaits {
		return nil
	}
	a, err := e.loadAwaits(job.id, exec, x)
	if err != nil {
		return err
	}
	a.Signals = slices.DeleteFunc(a.Signals, func(s *store.AwaitedSignal) bool { return !s.Accepted })
	for _, l := range a.Lists {
		l.Name = ""
	}
	err = e.changeListsOf(a, func(l *store.ChildList) {
		l.Stopped = true
		beginRelease(l)
	})
	if err != nil {
		return err
	}
	return e.saveAwaits(job.id, exec, x, a)
}

// removeAwaits removes the waits of an execution whose record is about to be removed.
func (e *entry) removeAwaits(job *jobState, exec string, x *store.Execution) error {
	if !x.HasAwaits {
		return nil
	}
	a, err := e.loadAwaits(job.id, exec, x)
	if err != nil {
		return err
	}
	if _, err := e.removeSignalValues(job.id, exec, a); err != nil {
		return err
	}
	if err := e.changeListsOf(a, orphan); err != nil {
		return err
	}
	return e.tx.DeleteAwaits(job.id, exec)
}
