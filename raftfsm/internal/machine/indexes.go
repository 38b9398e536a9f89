package machine

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// From feature level 5 on, lists read the store's query index. At level 4, entries maintain the index of failures,
// which only older releases read. A state that comes from an older release, or is restored below level 6, gets its
// index in steps, in the order of jobs and keys. An incomplete index is exact for the records that the steps have
// seen. The steps of the query index remove the index of failures as they go.

// extendIndex makes the next step of the index that belongs to the feature level.
func (e *entry) extendIndex(c *command.IndexFailures) (*command.Result, error) {
	if e.m.loading != nil { // a backup is being restored
		return &command.Result{Code: command.Code_CODE_BUSY}, nil
	}
	extend := e.extendIndexThenKinds
	limit := queryIndexStep
	if !e.follows(queryIndexReplacesFailures) {
		extend = e.extendFailureIndex
		limit = indexReadMax
	}
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	extended, err := extend(limit)
	return &command.Result{Changed: extended}, err
}

// beginQueryIndex makes the first step of the query index. So a new or small state has it at once.
func (e *entry) beginQueryIndex() error {
	if !e.follows(queryIndexBeginsAtOnce) || e.m.loading != nil {
		return nil
	}
	_, err := e.extendIndexThenKinds(queryIndexStep)
	return err
}

// extendIndexThenKinds makes a step of the query index. Once the index is complete, it gives older records their
// kinds.
func (e *entry) extendIndexThenKinds(limit int) (extended bool, err error) {
	if extended, err = e.extendQueryIndex(limit); err != nil {
		return false, err
	}
	gave, err := e.giveKinds(limit)
	return extended || gave, err
}

// extendQueryIndex adds up to limit records to the query index, and takes them out of the index of failures. It
// returns false if the query index was complete.
func (e *entry) extendQueryIndex(limit int) (extended bool, err error) {
	extended, err = e.tx.ExtendQueryIndex(limit, indexReadSize, e.unindexFailure)
	if !extended || err != nil {
		return false, err
	}
	if index, err := e.tx.QueryIndex(); !index.GetComplete() {
		return true, err
	}
	return true, e.forgetFailureIndex()
}

// restartIndexes resets the indexes and the kinds before a restore. The ledger is empty, and the backup brings
// executions that the indexes do not cover.
func (e *entry) restartIndexes() error {
	return cmp.Or(e.forgetFailureIndex(), e.tx.RestartQueryIndex(), e.tx.DeleteKinds())
}

// forgetFailureIndex removes the progress of the index of failures, which must have no entries.
func (e *entry) forgetFailureIndex() error {
	if i, err := e.tx.FailureIndex(); err != nil || i == nil {
		return err
	}
	return e.tx.DeleteFailureIndex()
}

// failureOf returns the entry that the index of failures has for an execution.
func failureOf(job, exec string, x *store.Execution) store.Failure {
	return store.Failure{Status: x.Status, Due: x.Due, Job: job, Exec: exec}
}

// belongsInFailureIndex reports whether the index of failures must list an execution. After an upgrade or
// a restore, that index is built in steps, in the order of jobs and keys. An execution that the steps have
// not reached is left to them, and one that the query index covers needs no entry.
func (e *entry) belongsInFailureIndex(job, exec string, x *store.Execution) (bool, error) {
	if !store.InFailureIndex(x.Status) {
		return false, nil
	}
	progress, err := e.tx.FailureIndex()
	if progress == nil { // no step was made yet
		return false, err
	}
	reached := cmp.Or(cmp.Compare(job, progress.Job), cmp.Compare(exec, progress.Execution)) <= 0
	if !progress.Complete && !reached {
		return false, nil
	}
	successor, err := e.tx.QueryIndex()
	return !store.QueryIndexCovers(successor, job, exec), err
}

// indexFailure adds an execution that has ended to the index of failures, if it belongs there.
func (e *entry) indexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.belongsInFailureIndex(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.PutFailure(failureOf(job, exec, x))
}

// unindexFailure removes an execution from the index of failures, because it runs again or its record
// goes.
func (e *entry) unindexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.belongsInFailureIndex(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.DeleteFailure(failureOf(job, exec, x))
}

// extendFailureIndex adds up to limit executions to the index of failures, and stores where the next step
// continues. It returns false if the index was complete.
func (e *entry) extendFailureIndex(limit int) (extended bool, err error) {
	progress, err := e.tx.FailureIndex()
	if err != nil || progress.GetComplete() {
		return false, err
	}
	if progress == nil {
		progress = &store.FailureIndex{}
	}
	var found []store.Failure
	read := 0
	size := 0
	newProgress := &store.FailureIndex{Complete: true}
	err = e.tx.AllExecutions(progress.Job, progress.Execution, func(job, exec string, x *store.Execution) (bool, error) {
		read++
		size += proto.Size(x)
		if store.InFailureIndex(x.Status) {
			found = append(found, failureOf(job, exec, x))
		}
		if read < limit && size < indexReadSize && len(found) < command.MaxRecordsPerCommand {
			return true, nil
		}
		newProgress = &store.FailureIndex{Job: job, Execution: exec}
		return false, nil
	})
	if err != nil {
		return false, err
	}
	for _, f := range found {
		if err := e.tx.PutFailure(f); err != nil {
			return false, err
		}
	}
	return true, e.tx.PutFailureIndex(newProgress)
}
