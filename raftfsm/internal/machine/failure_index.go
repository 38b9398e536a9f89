package machine

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The index of failures has an entry for each execution that ended without success. A state from an
// older release or a backup has none, and gets it in steps, in the order of jobs and keys. Until it
// is complete, the index covers the executions up to the last one that a step has seen. It is exact
// for these at any time, because ends, redrives and retention change it only there.

// These bound how much of the ledger one step reads, so that other entries need not wait long.
const (
	indexReadMax  = 2_000
	indexReadSize = 4 << 20
)

// failureIndexProgress is the stored position up to which the index of failures is built.
type failureIndexProgress = store.FailureIndex

// failureOf returns the entry that the index of failures has for an execution.
func failureOf(job, exec string, x *store.Execution) store.Failure {
	return store.Failure{Status: x.Status, Due: x.Due, Job: job, Exec: exec}
}

// isIndexed reports whether an execution belongs into the index of failures. After an upgrade or a
// restore, that index is built in steps, in the order of jobs and keys. An execution that the steps
// have not reached is left to them.
func (e *entry) isIndexed(job, exec string, x *store.Execution) (bool, error) {
	if !store.InFailureIndex(x.Status) {
		return false, nil
	}
	progress, err := e.tx.FailureIndex()
	if progress == nil { // no step was made yet
		return false, err
	}
	reached := cmp.Or(cmp.Compare(job, progress.Job), cmp.Compare(exec, progress.Execution)) <= 0
	return progress.Complete || reached, err
}

// indexFailure adds an execution that has ended to the index of failures, if it belongs there.
func (e *entry) indexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.isIndexed(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.PutFailure(failureOf(job, exec, x))
}

// unindexFailure removes an execution from the index of failures, because it runs again or its record
// goes.
func (e *entry) unindexFailure(job, exec string, x *store.Execution) error {
	if indexed, err := e.isIndexed(job, exec, x); err != nil || !indexed {
		return err
	}
	return e.tx.DeleteFailure(failureOf(job, exec, x))
}

// indexFailures adds the next part of the ledger to the index of failed executions, and stores where
// the next command continues. A state from an older release or from a backup lacks that index.
func (e *entry) indexFailures(c *command.IndexFailures) (*command.Result, error) {
	if e.m.loading != nil { // a backup is being restored
		return &command.Result{Code: command.Code_CODE_BUSY}, nil
	}
	progress, err := e.tx.FailureIndex() // how far the index is built
	if err != nil || progress.GetComplete() {
		return &command.Result{}, err
	}
	if progress == nil {
		progress = &failureIndexProgress{}
	}
	limit := indexReadMax
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	var found []store.Failure
	read, size := 0, 0
	newProgress := &failureIndexProgress{Complete: true}
	err = e.tx.AllExecutions(progress.Job, progress.Execution, func(job, exec string, x *store.Execution) (bool, error) {
		read++
		size += proto.Size(x)
		if store.InFailureIndex(x.Status) {
			found = append(found, failureOf(job, exec, x))
		}
		if read < limit && size < indexReadSize && len(found) < command.MaxRecordsPerCommand {
			return true, nil
		}
		newProgress = &failureIndexProgress{Job: job, Execution: exec}
		return false, nil
	})
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		if err := e.tx.PutFailure(f); err != nil {
			return nil, err
		}
	}
	return &command.Result{Changed: true}, e.tx.PutFailureIndex(newProgress)
}

// restartFailureIndex has the index of failures begin again. The ledger is empty, and a backup that
// follows brings executions of which the index does not know.
func (e *entry) restartFailureIndex() error {
	if i, err := e.tx.FailureIndex(); err != nil || i == nil {
		return err
	}
	return e.tx.DeleteFailureIndex()
}
