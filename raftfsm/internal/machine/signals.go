package machine

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// signal gives an execution a value, and wakes it if it waits for that. The texts of its answers have neither key nor name,
// because answers outlast an erasure.
func (e *entry) signal(c *command.Signal) (*command.Result, error) {
	job, exec, x, err := e.findReceiver(c)
	if err != nil {
		return nil, err
	}
	if x == nil || e.mayBeWithdrawn(x) {
		return &command.Result{Code: command.Code_CODE_NOT_FOUND, Text: fmt.Sprintf("job %q has no such item", c.Job)}, nil
	}
	id := store.JoinID(job.id, exec)
	getsCopies := job.definitionOrNil().GetEveryNode() && x.Wait == waitsForTriggerTime && !boundToNode(x) && !isInWorkflow(x)
	if getsCopies || (c.Key != "" && boundToNode(x)) {
		return invalid("job %q runs on every node; when the item has started, signal each of its executions by its ID", c.Job), nil
	}
	a, err := e.loadAwaits(job.id, exec, x)
	if err != nil {
		return nil, err
	}
	s := signalOrNew(a, c.Name)
	switch {
	case s.Accepted:
		return &command.Result{Execution: exec, Status: x.Status}, nil
	case !isUnfinished(x):
		return conflict("execution %s has ended (%s)", id, x.Status), nil
	case cancelRequested(x), job.deletedSince(x):
		return conflict("execution %s is being %s", id, store.Status_STATUS_CANCELED), nil
	case x.Wait != onNode && isExpiredAt(job, x, e.now):
		return conflict("execution %s has expired (%s)", id, x.Status), nil
	case s.TimedOut, s.Until != never && s.Until <= cmp.Or(c.At, e.now):
		s.TimedOut = true // or a repeat through a node whose clock is behind could be accepted
		return conflict("execution %s has given up waiting for that signal (%s)", id, x.Status), e.saveAwaits(job.id, exec, x, a)
	}
	s.Accepted = true
	s.Size = uint32(len(c.Value))
	if refusal := refuseBeyondLimits(id, a); refusal != nil {
		return refusal, nil
	}
	x.HasSignal = true
	if len(c.Value) > 0 {
		err = e.tx.PutSignalValue(job.id, exec, c.Name, c.Value)
	}
	if err := cmp.Or(err, e.saveAwaits(job.id, exec, x, a)); err != nil {
		return nil, err
	}
	if !waitsFor(x, store.Awaited_AWAITED_SIGNAL, c.Name) {
		return &command.Result{Execution: exec, Status: x.Status, Changed: true}, e.tx.PutExecution(job.id, exec, x)
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return nil, err
	}
	_, err = e.endDelay(job, exec, x, store.Reason_REASON_NONE)
	return &command.Result{Execution: exec, Status: x.Status, Changed: true}, err
}

// findReceiver reads the execution that a signal names. x is nil if there is none.
func (e *entry) findReceiver(c *command.Signal) (job *jobState, exec string, x *store.Execution, err error) {
	exec = c.Execution
	if c.Key != "" {
		ref, err := e.tx.TriggerKey(c.Job, c.Key)
		if ref == nil {
			return nil, "", nil, err
		}
		exec = ref.Execution
	}
	job, x, err = e.loadExecution(c.Job, exec)
	if err == nil && c.Key != "" && x.GetGeneration() != job.record.GetGeneration() { // a trigger would not find it either
		x = nil
	}
	return job, exec, x, err
}

// mayBeWithdrawn reports whether x is a run that was committed ahead of its due time, and that an edit can still delete.
func (e *entry) mayBeWithdrawn(x *store.Execution) bool {
	return isUnfinished(x) && !x.HasAwaits && (isFreshRunDueAfter(x, e.now) || awaitsDeletionByRecall(x))
}

// signalOrNew returns the signal with a name, and adds it if there is none.
func signalOrNew(a *store.Awaits, name string) *store.AwaitedSignal {
	s := store.SignalNamed(a, name)
	if s == nil {
		s = &store.AwaitedSignal{Name: name}
		a.Signals = append(a.Signals, s)
	}
	return s
}

// refuseBeyondLimits returns why an execution cannot have its accepted signals, or nil if it can.
func refuseBeyondLimits(id string, a *store.Awaits) *command.Result {
	var count, size int
	for _, s := range a.Signals {
		if s.Accepted {
			count++
			size += int(s.Size)
		}
	}
	if count <= store.MaxSteps && size <= store.MaxStepBytes {
		return nil
	}
	return invalid("execution %s would have %d signals with %d bytes; at most %d with %d bytes are allowed", id, count, size, store.MaxSteps, store.MaxStepBytes)
}

// timeOut carries out an attempt's notice that the timeout of its wait has passed before it could sleep.
func (e *entry) timeOut(c *command.TimeOut) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isCurrentAttempt(x, c.Token) {
		return fenced(c.Token), nil
	}
	if err := e.giveUpSignal(c.Job, c.Execution, x, c.Name); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.tx.PutExecution(c.Job, c.Execution, x)
}

// giveUpSignal lets the timeout win, unless the signal has come. The caller writes x.
func (e *entry) giveUpSignal(job, exec string, x *store.Execution, name string) error {
	a, err := e.loadAwaits(job, exec, x)
	if err != nil {
		return err
	}
	s := signalOrNew(a, name)
	s.TimedOut = !s.Accepted
	return e.saveAwaits(job, exec, x, a)
}

// removeSignalValues removes the values of signals, and reports whether there were any. The caller writes or removes a.
func (e *entry) removeSignalValues(job, exec string, a *store.Awaits) (removed bool, _ error) {
	for _, s := range a.Signals {
		if s.Size == 0 {
			continue
		}
		e.removedBytes += int(s.Size)
		s.Size = 0
		if err := e.tx.DeleteSignalValue(job, exec, s.Name); err != nil {
			return false, err
		}
		removed = true
	}
	return removed, nil
}

// acceptedSignals returns the hashes of the names of the signals that an execution has accepted.
func (e *entry) acceptedSignals(job string, one ledgerRecord) (hashes [][]byte, _ error) {
	a, err := e.loadAwaits(job, one.exec, one.x)
	for _, s := range a.Signals {
		if s.Accepted {
			hashes = append(hashes, store.BareHash(s.Name))
		}
	}
	return hashes, err
}
