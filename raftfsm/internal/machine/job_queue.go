package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// With OVERLAP_QUEUE, executions of a job wait for their turn in a queue of the job, oldest first
// and without a limit. They are in the index of waiting executions, but not in that of active
// ones. So reading the active executions of a job does not pass 100,000 that wait. A job that runs
// on every node has a queue for each node.

// turnQueuePrefix begins the name of a job's queue.
const turnQueuePrefix = "turn:"

func turnQueue(job, target string) string { return turnQueuePrefix + store.TargetKey(job, target) }

// turnEntry is an execution's entry in the queue of its job. The queue is in the order of the times
// at which the executions could have started.
func turnEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	return store.WaitingEntry{Class: turnQueue(job, x.Target), Rank: x.ReadyAt, Job: job, Exec: exec}
}

// queues reports whether an execution waits in the queue of its job while others are active.
func queues(def *store.Definition, x *store.Execution) bool {
	return overlapOf(def, x) == store.Overlap_OVERLAP_QUEUE
}

// awaitTurn adds an execution to the queue of its job.
func (e *entry) awaitTurn(s *jobState, exec string, x *store.Execution) error {
	x.Wait, x.Node, x.Incarnation = store.Wait_WAIT_TURN, "", 0
	if err := e.watchDeadline(s, exec, x); err != nil {
		return err
	}
	w := turnEntry(s.id, exec, x)
	s.st.Queued++
	e.m.waitingForTurn[w.Class]++
	e.m.fronts.join(w)
	if err := e.tx.NoWaiting(w); err != nil { // an execution is in one queue only
		return err
	}
	if err := e.tx.PutWaiting(w); err != nil {
		return err
	}
	return e.tx.PutExecution(s.id, exec, x)
}

// leaveTurn takes an execution out of the queue of its job.
func (e *entry) leaveTurn(s *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(s, exec, x); err != nil {
		return err
	}
	w := turnEntry(s.id, exec, x)
	s.st.Queued--
	if e.m.waitingForTurn[w.Class]--; e.m.waitingForTurn[w.Class] == 0 {
		delete(e.m.waitingForTurn, w.Class)
		delete(e.m.fronts, w.Class)
	}
	return e.tx.DeleteWaiting(w)
}

// turnTargets lists the nodes for which a job has a queue, "" for executions that any node may run.
func (e *entry) turnTargets(job string) (out []string) {
	for _, target := range append([]string{""}, slices.Sorted(maps.Keys(e.m.sessions))...) {
		if e.m.waitingForTurn[turnQueue(job, target)] > 0 {
			out = append(out, target)
		}
	}
	return out
}

// startTurns starts the first executions in the queues of the jobs that the entry has changed, if
// nothing runs that they have to wait for. If the entry reaches its limit, the next one goes on.
//
// In the queues of all other jobs, the first execution has to wait, whatever the time is. So a
// restarted node may look at all queues, and comes to the same result as the other nodes.
func (e *entry) startTurns() error {
	for _, job := range slices.Sorted(maps.Keys(e.m.nextTurns)) {
		for _, target := range e.turnTargets(job) {
			for started := true; started; {
				if e.atLimit() {
					e.eff.More = true
					return nil
				}
				var err error
				if started, err = e.startTurn(job, target); err != nil {
					return err
				}
			}
		}
		delete(e.m.nextTurns, job)
	}
	return nil
}

// startTurn takes the first execution off a queue, if it need not wait any more.
func (e *entry) startTurn(job, target string) (bool, error) {
	line, err := e.queueHead(turnQueue(job, target), 1)
	if err != nil || len(line) == 0 {
		return false, err
	}
	exec := line[0].Exec
	s, err := e.loadJob(job)
	if err != nil {
		return false, err
	}
	x, err := e.queuedExecution(job, exec)
	if err != nil {
		return false, err
	}
	busy, err := e.mustAwaitTurn(s, x)
	if err != nil || busy {
		return false, err
	}
	switch {
	case s.job == nil || s.job.Generation != x.Generation:
		err = e.endExecution(s, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case x.DeadlineAt > 0 && e.now > x.DeadlineAt:
		err = e.endExecution(s, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	default:
		err = e.takeTurn(s, exec, x)
	}
	if err != nil {
		return false, err
	}
	e.touch(x)
	return true, e.saveJob(s)
}

// letQueuedGoFirst is called before a buffered execution starts. It first starts those from the
// job's queue that have waited for longer. Otherwise a schedule that always has its next run in
// the buffer would keep the queue waiting indefinitely. If the policy of the buffered execution
// ends the others or ignores them, it goes first.
//
// waits reports whether the buffered execution still has to wait. full is that of mustWait.
func (e *entry) letQueuedGoFirst(s *jobState, buffered string, full map[string]bool) (waits bool, err error) {
	if s.st.Queued == 0 {
		return false, nil
	}
	b, err := e.tx.Execution(s.id, buffered)
	if err != nil || b == nil {
		return false, err
	}
	switch overlapOf(s.job.Definition, b) {
	case store.Overlap_OVERLAP_ALLOW_ALL, store.Overlap_OVERLAP_CANCEL_OTHER, store.Overlap_OVERLAP_TERMINATE_OTHER:
		return false, nil
	}
	for _, target := range e.turnTargets(s.id) {
		for more := shares(target, b.GetTarget()); more; {
			if more, err = e.startOlder(s, target, b.GetReadyAt()); err != nil {
				return false, err
			}
		}
	}
	clear(full)
	return e.mustWait(s, b.GetTarget(), full)
}

// startOlder starts the first execution in a queue if it was ready before readyAt and need not
// wait. If its start deadline has passed, it ends instead; then more reports that the next one may
// start.
func (e *entry) startOlder(s *jobState, target string, readyAt int64) (more bool, err error) {
	line, err := e.queueHead(turnQueue(s.id, target), 1)
	if err != nil || len(line) == 0 || line[0].Rank >= readyAt || e.atLimit() {
		return false, err
	}
	exec := line[0].Exec
	x, err := e.queuedExecution(s.id, exec)
	if err != nil {
		return false, err
	}
	if busy, err := e.mustAwaitTurn(s, x); busy || err != nil {
		return false, err
	}
	e.touch(x)
	if x.DeadlineAt > 0 && e.now > x.DeadlineAt {
		return true, e.endQuietly(s, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	return false, e.takeTurn(s, exec, x)
}

// queuedExecution reads an execution that an entry of a job's queue names.
func (e *entry) queuedExecution(job, exec string) (*store.Execution, error) {
	x, err := e.tx.Execution(job, exec)
	if err == nil && x.GetWait() != store.Wait_WAIT_TURN {
		err = fmt.Errorf("execution %s:%s in the queue of its job does not wait there or %w", job, exec, errNoRecord)
	}
	return x, err
}

// mustAwaitTurn reports whether an execution in the queue has to wait for active ones.
func (e *entry) mustAwaitTurn(s *jobState, x *store.Execution) (bool, error) {
	if s.job == nil || overlapOf(s.job.Definition, x) == store.Overlap_OVERLAP_ALLOW_ALL {
		return false, nil
	}
	rivals, err := e.countRivals(s, x.Target)
	return rivals > 0, err
}

// takeTurn starts an execution from the queue.
func (e *entry) takeTurn(s *jobState, exec string, x *store.Execution) error {
	if err := e.leaveTurn(s, exec, x); err != nil {
		return err
	}
	x.Wait = store.Wait_WAIT_NONE
	if x.ReadyAt > e.now+aheadMax {
		return e.start(s, exec, x)
	}
	s.st.Active++
	return e.assignOrPostpone(s, exec, x)
}

// listQueued lists the first executions in the queues of a job, up to the one for which more
// returns false.
func (e *entry) listQueued(s *jobState, more func(*store.Execution) bool) (out []ledgerRecord, err error) {
	for _, target := range e.turnTargets(s.id) {
		line, err := e.queueHead(turnQueue(s.id, target), touchedMax)
		if err != nil {
			return nil, err
		}
		for _, w := range line {
			x, err := e.queuedExecution(s.id, w.Exec)
			if err != nil || !more(x) {
				return out, err
			}
			out = append(out, ledgerRecord{w.Exec, x})
		}
	}
	return out, nil
}

// endTurnsFor ends the executions in the queues for a node that was removed, as many as one entry
// may. It continues the sweep that has ended the active ones.
func (e *entry) endTurnsFor(node string, res *command.Result) error {
	var found []sweptExecution
	for _, queue := range slices.Sorted(maps.Keys(e.m.waitingForTurn)) {
		most := command.SweepMax - int(res.Count) - len(found)
		if store.KeyTarget(queue) != node || most <= 0 {
			continue
		}
		line, err := e.queueHead(queue, int64(most))
		if err != nil {
			return err
		}
		for _, w := range line {
			found = append(found, sweptExecution{w.Job, w.Exec})
		}
		if last := found[len(found)-1]; len(line) == most {
			res.Cursor = store.JoinID(last.job, last.exec)
		}
	}
	return e.doSwept(found, res, e.endForNode)
}
