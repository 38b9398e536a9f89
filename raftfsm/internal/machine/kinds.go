package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// The table of kinds, and what each kind has done, belong to package tally. This file decides when they change, and
// copies the kinds into jobs and executions.

// kind returns the number of the job's kind, tally.NoKind if it has none yet.
func (job *jobState) kind() uint32 { return job.record.GetKind() }

// kindTable returns the table of kinds for the present command.
func (e *entry) kindTable() tally.KindTable {
	return tally.KindTable{Tx: e.tx.Tx, Cache: &e.kindCache, Now: e.now}
}

// setKind gives a job the kind of its definition, before its record is written. A deleted job keeps its kind.
func (e *entry) setKind(job *jobState) (err error) {
	if job.exists() && e.follows(jobsHaveKinds) {
		job.record.Kind, err = e.kindTable().NumberFor(job.definition())
	}
	return err
}

// saveActivity writes what the executions of each kind have done. Call it after the query index is updated.
func (e *entry) saveActivity() error {
	changes := e.tx.TakeBacklogChanges()
	e.m.observed = e.observed // the next entry reuses the memory

	if e.m.loading != nil { // an aborted restore removes executions, which is no activity
		return nil
	}
	return e.observed.Save(e.tx.Tx, e.now, changes)
}

// giveKinds gives the next records from below feature level 6 their kinds, at most limit jobs and limit executions. It
// returns false if there was nothing to do.
func (e *entry) giveKinds(limit int) (gave bool, _ error) {
	if !e.follows(jobsHaveKinds) {
		return false, nil
	}
	progress, err := e.kindTable().BeginStep(tally.Limit{Records: limit, Bytes: kindStepSize})
	if progress == nil {
		return false, err
	}
	if progress.JobsDone {
		if err := e.giveKindsToExecutions(progress, limit); err != nil {
			return false, err
		}
	}
	return true, e.kindTable().EndStep(progress)
}

// giveKindsToExecutions copies the kinds of their jobs into the next unfinished executions. Package tally cannot do
// that: it writes no execution, and the jobs that are loaded here count toward the limit of a commit.
func (e *entry) giveKindsToExecutions(progress *store.Kinds, limit int) error {
	// Earlier commands of this entry may have added executions. No undo is possible after this update, so
	// unlessTooBig drops the error that would cause one.
	if err := e.tx.UpdateQueryIndex(); err != nil {
		return err
	}
	found, err := e.tx.UnfinishedFrom(progress.NextExecution, limit+1)
	if err != nil {
		return err
	}
	size := 0
	for i, one := range found {
		if i == limit || size >= kindStepSize {
			progress.NextExecution = one.Place
			return nil
		}
		job, x, err := e.loadExecution(one.Job, one.Exec)
		if x != nil && x.Kind == tally.NoKind {
			x.Kind, size = job.kind(), size+x.SizeVT()
			err = unlessTooBig(e.tx.PutExecution(one.Job, one.Exec, x))
		}
		if err != nil {
			return err
		}
	}
	progress.NextExecution = nil
	progress.Complete = true
	return nil
}

// unlessTooBig returns err, unless it says that a record has no room for its kind. Such a write has changed nothing.
// No call accepts so large a record, but a log may have one, and it must not keep all other records from being
// counted.
func unlessTooBig(err error) error {
	if recordTooBig(err) {
		return nil
	}
	return err
}
