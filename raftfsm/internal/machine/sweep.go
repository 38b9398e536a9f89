package machine

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// Two changes concern all active executions of a job: an edit that moves them to other queues, and a new
// execution that preempts them (OverlapCancelOther, OverlapTerminateOther). If they are too many for one
// log entry, the job gets a sweep: a record that says what is left to do. Each entry then takes one step
// through the active index.
//
// A resume also uses a sweep, to have the planner watch the retry deadlines again.
//
// The change counts from its own entry on. An execution whose turn comes before the sweep has reached it is moved or
// ended then. Only an execution that a resume releases can start before the sweep preempts it.

// preemption is the part of a sweep that says which executions it cancels or terminates.
type preemption = store.Replacement

// requeueInSteps begins the sweep that moves the executions of an edited job out of the queues of its old
// definition.
func (e *entry) requeueInSteps(job *jobState, old *store.Definition) error {
	if err := e.scheduleKeyRecheck(old.ConcurrencyKey); err != nil { // its first in line may wait for the sweep now
		return err
	}
	sweep := e.restartedSweep(job)
	sweep.EditedAt = e.now
	return e.saveSweep(job.id, sweep)
}

// preemptInSteps cancels or terminates the active executions that x preempts, if they are too many for one entry. It
// stops the executions on nodes at once, and begins a sweep that ends the waiting executions.
func (e *entry) preemptInSteps(job *jobState, exec string, x *store.Execution, policy store.Overlap) error {
	r := &preemption{Target: x.Target, Sequence: e.nextSequence(), Status: store.Status_STATUS_TERMINATED}
	waitsForOthers := policy == store.Overlap_OVERLAP_CANCEL_OTHER
	if waitsForOthers {
		r.Status = store.Status_STATUS_CANCELED
	}
	sweep := e.restartedSweep(job)
	others := slices.DeleteFunc(sweep.Replacements, func(o *preemption) bool { return o.Target == r.Target })
	sweep.Replacements = slices.Insert(others, 0, r)
	if err := e.saveSweep(job.id, sweep); err != nil {
		return err
	}
	assigned, err := e.listAssigned(job, func(o *store.Execution) bool { return !isGrouped(o) && mayShareNode(x.Target, o.Target) })
	if err != nil {
		return err
	}
	for _, o := range assigned {
		if err := e.endPreempted(job, o.exec, o.x); err != nil {
			return err
		}
	}
	if waitsForOthers {
		return e.waitInBuffer(job, exec, x)
	}
	return e.start(job, exec, x)
}

// restartedSweep returns a copy of the job's sweep, or a new one, that begins at the first execution.
func (e *entry) restartedSweep(job *jobState) *store.Sweep {
	sweep := &store.Sweep{}
	if old := e.m.sweeps[job.id]; old != nil {
		sweep = proto.CloneOf(old)
	}
	sweep.After = ""
	return sweep
}

// preemptionOf returns the newest preemption that ends an active execution, nil if there is none.
func (e *entry) preemptionOf(job *jobState, x *store.Execution) *preemption {
	for _, r := range e.m.sweeps[job.id].GetReplacements() {
		if !isGrouped(x) && r.Sequence > x.ActivatedAfter && mayShareNode(r.Target, x.Target) {
			return r
		}
	}
	return nil
}

// isPreempted reports whether an active execution must not start, because a sweep is about to end it.
func (e *entry) isPreempted(job *jobState, x *store.Execution) bool {
	return e.preemptionOf(job, x) != nil
}

// endPreempted cancels or terminates an execution for which isPreempted is true.
func (e *entry) endPreempted(job *jobState, exec string, x *store.Execution) error {
	if e.preemptionOf(job, x).Status == store.Status_STATUS_CANCELED {
		return e.requestCancel(job, exec, x, store.Reason_REASON_OVERLAP)
	}
	e.revokeToken(job.id, exec, x, store.Reason_REASON_OVERLAP)
	return e.endExecution(job, exec, x, store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP)
}

// awaitsSweep reports whether an execution is still in a queue of its job's earlier definition.
func (e *entry) awaitsSweep(job *jobState, x *store.Execution) bool {
	return e.m.sweeps[job.id] != nil && inWrongQueue(job.definition(), x)
}

// continueSweeps takes the next step of the sweeps, in the order of their jobs, and asks for another log
// entry while one is left.
func (e *entry) continueSweeps() error {
	if len(e.m.sweeps) == 0 {
		return nil
	}
	e.swept = 0 // the commands of busy entries must not keep the sweeps from ending
	for _, job := range slices.Sorted(maps.Keys(e.m.sweeps)) {
		if e.atSweepLimit() {
			break
		}
		if err := e.continueSweep(job); err != nil {
			return err
		}
	}
	if len(e.m.sweeps) > 0 {
		e.continueInNextEntry()
	}
	return nil
}

// continueSweep visits the next active executions of a job, and ends its sweep after the last.
func (e *entry) continueSweep(job string) error {
	var keys []string
	limit := sweepMax - e.swept
	err := e.eachListed(job, ledgerKey{job, e.m.sweeps[job].After}, func(one ledgerKey, _ *store.Active) bool {
		keys = append(keys, one.exec)
		return len(keys) <= limit // one beyond the limit shows that more are left
	})
	if err != nil {
		return err
	}
	e.swept += max(1-len(keys), 0) // a search that finds nothing is work, too
	for i, exec := range keys {
		if i > 0 && e.atSweepLimit() {
			return e.suspendSweep(job, keys[i-1])
		}
		if err := e.visitInSweep(job, exec); err != nil {
			return err
		}
	}
	return e.endSweep(job)
}

// visitInSweep ends an execution if it was preempted, and moves it if it is in the wrong queue.
func (e *entry) visitInSweep(id, exec string) error {
	job, x, err := e.loadExecution(id, exec)
	if err != nil {
		return err
	}
	e.swept++
	e.sweptBytes += x.SizeVT()
	if x == nil || !isUnfinished(x) || !isActive(x) || !job.exists() { // the end of an earlier one may have changed it
		return nil
	}
	change := e.requeue
	switch {
	case e.isPreempted(job, x):
		change = e.endPreempted
	case e.awaitsSweep(job, x):
	case e.lacksRetryDeadline(job, x):
		return e.moveDeadline(job, exec, x, e.retryDeadlineOf(job, x))
	default:
		return nil
	}
	step := func() error {
		if err := change(job, exec, x); err != nil {
			return err
		}
		return e.saveAndReleaseJob(job)
	}
	if x.Wait == waitsForNode || x.Wait == waitsAtKey { // it must not stay in its queue
		_, err := e.tryOrPostponeIfTooBig(waitingEntry(id, exec, x), step)
		return err
	}
	before := e.savepoint()
	if err := step(); !recordTooBig(err) {
		return err
	}
	e.undo(before) // skip this execution, so that it does not block the others
	return nil
}

// suspendSweep notes after which execution the next log entry continues.
func (e *entry) suspendSweep(job, after string) error {
	if e.m.sweeps[job] == nil { // the job was removed after its last execution
		return nil
	}
	sweep := proto.CloneOf(e.m.sweeps[job])
	sweep.After = after
	return e.saveSweep(job, sweep)
}

func (e *entry) saveSweep(job string, sweep *store.Sweep) error {
	setKey(e, e.m.sweeps, job, sweep)
	return e.tx.PutSweep(job, sweep)
}

// endSweep removes the sweep of a job, if it has one.
func (e *entry) endSweep(job string) error {
	if e.m.sweeps[job] == nil {
		return nil
	}
	deleteKey(e, e.m.sweeps, job)
	return e.tx.DeleteSweep(job)
}

// readSweeps reads the sweeps that are under way.
func (d *derived) readSweeps(r records) error {
	return r.Sweeps(func(job string, s *store.Sweep) (bool, error) {
		d.sweeps[job] = s
		return true, nil
	})
}
