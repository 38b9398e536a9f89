package machine

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// jobState is a job with its schedule state while a command works on it.
type jobState struct {
	id     string
	record *store.Job      // also of a deleted job; nil if the ID was never used
	live   *store.Job      // the same record, but nil if the job is deleted
	state  *store.Schedule // next due time, pause and counters

	unbuffering map[string]bool // buffered executions that startBuffered has yet to look at

	deferRemoval bool // a command still works on the job, so it must not be removed yet
}

// loadJob reads a job and its schedule state.
func (e *entry) loadJob(id string) (*jobState, error) {
	rec, err := e.tx.Job(id)
	if err != nil {
		return nil, err
	}
	if rec == nil { // then there is no schedule either: removeJob removes it first
		return &jobState{id: id, state: &store.Schedule{}}, e.tx.NoSchedule(id) // saves the store a later lookup
	}
	st, err := e.tx.TakeSchedule(id)
	if err != nil {
		return nil, err
	}
	if st == nil {
		st = &store.Schedule{}
	}
	job := &jobState{id: id, record: rec, state: st}
	if !rec.Deleted {
		job.live = rec
	}
	return job, nil
}

// exists reports whether the job was created and has not been deleted since.
func (job *jobState) exists() bool { return job.live != nil }

// makeRecordWritable copies the job's record before a change, because others read the stored one.
func (job *jobState) makeRecordWritable() {
	job.record = proto.CloneOf(job.record)
	if job.exists() {
		job.live = job.record
	}
}

// saveJob writes the schedule state of a job: its next due time, pause and counters. The change may let a
// queued execution start, so it also has the job's queues checked at the end of the log entry.
func (e *entry) saveJob(job *jobState) error {
	if job.record == nil { // the job never existed, or retention has removed it after its deletion
		return nil
	}
	if job.state.Queued > 0 {
		e.m.recheckJobs[job.id] = true
	}
	job.dropPassedSkip() // a request to skip one run expires once the schedule is past that run
	return e.tx.PutSchedule(job.id, job.state)
}

// saveAndReleaseJob is saveJob for a caller that does not use job afterwards. It hands the decoded
// schedule state to the store, which makes the next loadJob of the same job faster.
func (e *entry) saveAndReleaseJob(job *jobState) error {
	if err := e.saveJob(job); err != nil || job.record == nil {
		return err
	}
	e.tx.ReuseSchedule(job.id, job.state)
	job.state = nil
	return nil
}

// version returns the version of the job's definition, 0 if the job does not exist.
func (job *jobState) version() uint64 {
	if !job.exists() {
		return 0
	}
	return job.live.Version
}

// setNextDue sets when the schedule is due next, also in the due index.
func (e *entry) setNextDue(job *jobState, due int64) error {
	if err := e.clearNextDue(job); err != nil {
		return err
	}
	job.state.NextDue = due
	if due == 0 {
		return nil
	}
	e.wakePlannerAt(due)
	tick := store.DueEntry{At: due, Kind: store.DueTick, Job: job.id}
	if err := e.tx.NoDue(tick); err != nil { // the entry is new, which saves the store a lookup
		return err
	}
	return e.tx.PutDue(tick)
}

// clearNextDue removes the schedule from the due index.
func (e *entry) clearNextDue(job *jobState) error {
	if job.state.NextDue == 0 {
		return nil
	}
	old := store.DueEntry{At: job.state.NextDue, Kind: store.DueTick, Job: job.id}
	job.state.NextDue = 0
	return e.tx.DeleteDue(old)
}

// nextDue returns the next due time of the schedule. For a paused job, it is the one from before
// the pause.
func (job *jobState) nextDue() int64 {
	if job.state.Paused {
		return job.state.PausedDue
	}
	return job.state.NextDue
}

// changedSince reports whether a job differs from what the proposer of a command has read: its version,
// its next due time, and how many of its executions were withdrawn before their start.
func (job *jobState) changedSince(version uint64, due int64, withdrawn uint64) bool {
	return version != job.version() || due != job.nextDue() || withdrawn != job.state.Withdrawn
}

// countUnfinished counts the job's executions that have not ended.
func (job *jobState) countUnfinished() uint64 { return store.Unfinished(job.state) }

// ledgerRecord is an execution with its key.
type ledgerRecord struct {
	exec string
	x    *store.Execution
}

// listUnfinished lists the active and buffered executions of a job for which want returns true. It has
// no limit, because an overlap policy or an edit applies to all of them.
func (e *entry) listUnfinished(job *jobState, want func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachUnfinished(job, math.MaxInt, func(exec string, x *store.Execution) bool {
		if want(x) {
			out = append(out, ledgerRecord{exec, x})
		}
		return true
	})
	return out, err
}

// listSomeUnfinished lists the active and buffered executions of a job, until fits returns false. It
// lists at most as many as one log entry may change.
func (e *entry) listSomeUnfinished(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachUnfinished(job, workMax, func(exec string, x *store.Execution) bool {
		if !fits(x) {
			return false
		}
		out = append(out, ledgerRecord{exec, x})
		return true
	})
	return out, err
}

// eachUnfinished calls fn with the active and buffered executions of a job, until fn returns false or
// has seen limit of them. It leaves out those in the queue of the job, and triggers that wait for
// their time.
func (e *entry) eachUnfinished(job *jobState, limit int, fn func(exec string, x *store.Execution) bool) error {
	if job.state.Active == 0 && len(job.state.Buffer) == 0 {
		return nil
	}
	var keys []string
	err := e.tx.Active(job.id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		keys = append(keys, exec)
		return len(keys) < limit, nil
	})
	if err != nil {
		return err
	}
	for _, exec := range keys {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("active execution %s:%s %w", job.id, exec, errNoRecord)
		}
		if !fn(exec, x) {
			return nil
		}
	}
	return nil
}

// putActive writes an execution's entry in the index of active and buffered ones. The entry names its
// node, and the job's previous success, which its handler may ask for. e.m.references counts who needs
// such a success, so that retention keeps it.
func (e *entry) putActive(job *jobState, exec string, x *store.Execution) error {
	a := &store.Active{}
	if x.Wait == store.Wait_WAIT_ASSIGNED {
		a.Node, a.Incarnation, a.Token = x.Node, x.Incarnation, x.Token
	}
	if mayHavePreviousSuccess(x) {
		old, err := e.tx.ActiveRecord(job.id, exec)
		if err != nil {
			return err
		}
		a.PreviousSuccessUpTo = x.PreviousSuccessUpTo
		if old.GetPreviousSuccessUpTo() == "" { // each execution counts once
			e.m.references[ledgerKey{job.id, x.PreviousSuccessUpTo}]++
		}
	}
	return e.tx.PutActive(job.id, exec, a)
}

// removeActive removes an execution from the index of active and buffered ones. It also drops the
// execution's reference to the job's previous success (x.Previous). Retention keeps a referenced success,
// because a handler may ask for it.
func (e *entry) removeActive(job *jobState, exec string, x *store.Execution) error {
	if !mayHavePreviousSuccess(x) {
		return e.tx.DeleteActive(job.id, exec)
	}
	old, err := e.tx.ActiveRecord(job.id, exec)
	if err != nil {
		return err
	}
	if old.GetPreviousSuccessUpTo() != "" { // putActive has counted this reference
		previous := ledgerKey{job.id, x.PreviousSuccessUpTo}
		if e.m.references[previous]--; e.m.references[previous] == 0 {
			delete(e.m.references, previous)
		}
		if !e.isNeededSuccess(job, x.PreviousSuccessUpTo) {
			job.revisitInRetention(x.PreviousSuccessUpTo) // retention may have skipped it, and can remove it now
		}
	}
	return e.tx.DeleteActive(job.id, exec)
}

// isActive reports whether an unfinished execution has passed the overlap policy of its job: it runs,
// or waits for a slot, a node or its start time. Others may have to wait for it.
func isActive(x *store.Execution) bool { return inActiveIndex(x) && x.Wait != store.Wait_WAIT_OVERLAP }

// inActiveIndex reports whether an unfinished execution is in the index of active and buffered ones.
// Those in the queue of their job and triggers that wait for their time are not, because there can be
// very many.
func inActiveIndex(x *store.Execution) bool {
	return x.Wait != store.Wait_WAIT_TURN && x.Wait != store.Wait_WAIT_TRIGGER
}

// deletedSince reports whether the job was deleted after an execution was created. A job that was
// put again under the same ID is another generation.
func (job *jobState) deletedSince(x *store.Execution) bool {
	return !job.exists() || job.live.Generation != x.Generation
}

// reachedMaxRuns reports whether the schedule has created as many executions as MaxRuns allows.
func (job *jobState) reachedMaxRuns() bool {
	limit := job.live.Definition.MaxRuns
	return limit > 0 && job.state.Runs >= uint64(limit)
}
