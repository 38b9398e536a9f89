package machine

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// jobState is a job with its schedule state while a command works on it.
type jobState struct {
	id     string
	record *store.Job      // also of a deleted job; nil if there never was one, or retention has removed it
	state  *store.Schedule // next due time, pause and counters

	takenFromBuffer map[string]bool // see takeBuffer
	requeuedAt      int64           // while requeue runs: the time by which the execution ranks, if that is not now

	groupsToAdvance []store.GroupID                 // changed groups, which saveJob gives their next contender
	groupSchedules  map[string]*store.GroupSchedule // by group; saveJob writes them

	autoRemovalSuspended bool // RemoveAfter does not apply, because the job may only look finished
	comesBack            bool // the job is removed in the store, and record has it as a redrive brings it back

	supply *supply    // see supplyFromQueue
	lone   *loneGroup // see lone_group.go
}

// loadJob reads a job and its schedule state. For an unknown ID it returns an empty jobState.
func (e *entry) loadJob(id string) (*jobState, error) {
	rec, err := e.tx.Job(id)
	if err != nil {
		return nil, err
	}
	if rec == nil { // then there is no schedule either; saying so saves the store a later lookup
		err := e.tx.assumeNoSchedule(id)
		return &jobState{id: id, state: &store.Schedule{}}, err
	}
	if id != e.loadedLast {
		e.loadedLast = id
		e.eff.JobBytes += len(rec.Definition.GetPayload())
	}
	st, err := e.readSchedule(id)
	if err != nil {
		return nil, err
	}
	if st == nil {
		st = &store.Schedule{}
	}
	return &jobState{id: id, record: rec, state: st}, nil
}

// loadExecution reads a job and one of its executions. x is nil if there is no such execution.
func (e *entry) loadExecution(id, exec string) (job *jobState, x *store.Execution, err error) {
	if job, err = e.loadJob(id); err != nil {
		return nil, nil, err
	}
	x, err = e.tx.Execution(id, exec)
	return job, x, err
}

// exists reports whether the job was created and has not been deleted since.
func (job *jobState) exists() bool { return job.record != nil && !job.record.Deleted }

// recordIfExists returns the job's record, nil if the job is deleted or was never created.
func (job *jobState) recordIfExists() *store.Job {
	if !job.exists() {
		return nil
	}
	return job.record
}

// definition returns the current definition of a job, which must exist.
func (job *jobState) definition() *store.Definition { return job.recordIfExists().Definition }

// definitionOrNil returns the job's current definition, nil if the job does not exist.
func (job *jobState) definitionOrNil() *store.Definition { return job.recordIfExists().GetDefinition() }

// generation returns the number that tells a job from deleted ones with the same ID. The job must exist.
func (job *jobState) generation() uint64 { return job.recordIfExists().Generation }

// countNewRecord notes that the job's ledger has one record more.
func (job *jobState) countNewRecord() { job.state.Rows++ }

// countRemovedRecord notes that the job's ledger has one record less.
func (job *jobState) countRemovedRecord() { job.state.Rows-- }

// ledgerSize returns how many records the job's ledger has.
func (job *jobState) ledgerSize() uint64 { return job.state.Rows }

// makeRecordWritable copies the job's record before a change, because others read the stored one.
func (job *jobState) makeRecordWritable() {
	job.record = proto.CloneOf(job.record)
}

// saveJob writes the schedule state of a job: its next due time, pause and counters. The change may let a
// queued execution start, so it also has the job's queues checked at the end of the log entry.
func (e *entry) saveJob(job *jobState) error {
	if job.record == nil { // the job never existed, or retention has removed it after its deletion
		return nil
	}
	if err := e.advanceGroups(job); err != nil {
		return err
	}
	if err := e.saveGroupSchedules(job); err != nil {
		return err
	}
	if err := e.shortenBuffer(job); err != nil {
		return err
	}
	if job.state.Queued > 0 || e.m.held[job.id] > 0 {
		e.m.jobsToRecheck[job.id] = true
	}
	if e.m.waitsForCalls(job.id) {
		e.noteCallQueue(job.id, never)
	}
	if !job.isAbsent() || !e.follows(removedJobKeepsPauses) {
		job.dropPassedSkip() // a request to skip one run expires once the schedule is past that run
	}
	return e.writeSchedule(job.id, job.state)
}

// saveAndReleaseJob is saveJob for a caller that does not use job afterwards. It hands the decoded
// schedule state to the store, which makes the next loadJob of the same job faster.
func (e *entry) saveAndReleaseJob(job *jobState) error {
	if err := e.saveJob(job); err != nil || job.record == nil || e.longSchedules[job.id] != nil {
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
	return job.record.Version
}

// nextDue returns the next due time of the schedule. For a paused job, it is the one from before
// the pause.
func (job *jobState) nextDue() int64 {
	if job.state.Paused {
		return job.state.PausedDue
	}
	return job.state.NextDue
}

// basedOnRead is a command that its proposer has computed from a state of the job.
type basedOnRead interface {
	GetBaseVersion() uint64
	GetBaseDue() int64
	GetBaseWithdrawn() uint64
}

// changedSinceProposed reports whether a job differs from what the proposer of a command has read: its
// version, its next due time, and how many of its executions were withdrawn before their start.
func (job *jobState) changedSinceProposed(c basedOnRead) bool {
	return c.GetBaseVersion() != job.version() || c.GetBaseDue() != job.nextDue() || c.GetBaseWithdrawn() != job.state.Withdrawn
}

// countUnfinished counts the job's executions that have not ended.
func (job *jobState) countUnfinished() uint64 { return store.Unfinished(job.state) }

func (job *jobState) leftToDelete() uint64 { return store.LeftToDelete(job.state) }

// ledgerKey names a record of a ledger.
type ledgerKey struct{ job, exec string }

func (k ledgerKey) compare(o ledgerKey) int {
	return cmp.Or(strings.Compare(k.job, o.job), strings.Compare(k.exec, o.exec))
}

// ledgerRecord is an execution with its key.
type ledgerRecord struct {
	exec string
	x    *store.Execution
}

// listActiveOrBuffered lists the active and buffered executions of a job for which want returns true. It
// reads all of them, so ask tryReserveSweep first.
func (e *entry) listActiveOrBuffered(job *jobState, want func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachActiveOrBuffered(job, math.MaxInt, func(exec string, x *store.Execution) bool {
		if want(x) {
			out = append(out, ledgerRecord{exec, x})
		}
		return true
	})
	return out, err
}

// listActiveOrBufferedWhile lists the active and buffered executions of a job, until fits returns false. It
// lists at most as many as one log entry may change.
func (e *entry) listActiveOrBufferedWhile(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachActiveOrBuffered(job, workMax, func(exec string, x *store.Execution) bool {
		if !fits(x) {
			return false
		}
		out = append(out, ledgerRecord{exec, x})
		return true
	})
	return out, err
}

// eachActiveOrBuffered calls fn with the active and buffered executions of a job, until fn returns false
// or has seen limit of them. It leaves out those in the queue of the job, and triggers that wait for
// their time.
func (e *entry) eachActiveOrBuffered(job *jobState, limit int, fn func(exec string, x *store.Execution) bool) error {
	if job.state.Active+job.state.ActiveGrouped == 0 && len(job.state.Buffer) == 0 {
		return nil
	}
	var keys []string
	err := e.eachListed(job.id, ledgerKey{}, func(one ledgerKey, _ *store.Active) bool {
		keys = append(keys, one.exec)
		return len(keys) < limit
	})
	if err != nil {
		return err
	}
	return e.eachOf(job, keys, fn)
}

// eachOf calls fn with the executions that keys from the active index name, until fn returns false.
func (e *entry) eachOf(job *jobState, keys []string, fn func(exec string, x *store.Execution) bool) error {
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

// deletedSince reports whether the job was deleted after an execution was created. A job that was
// put again under the same ID is another generation.
func (job *jobState) deletedSince(x *store.Execution) bool {
	return !job.exists() || job.generation() != x.Generation
}

// deletedBefore reports whether the job was deleted before cutoff. It must still have its record, whose
// last update is then the deletion.
func (job *jobState) deletedBefore(cutoff int64) bool {
	return !job.exists() && job.record.UpdatedAt < cutoff
}

// isUnfinished reports whether an execution waits or runs.
func isUnfinished(x *store.Execution) bool { return x.Status == store.Status_STATUS_PENDING }

// wasAttempted reports whether a node has ever had an attempt of an execution, and has not given it back
// unstarted. store.HasStarted asks the same about the time since the last redrive.
func wasAttempted(x *store.Execution) bool { return x.Attempts > 0 }
