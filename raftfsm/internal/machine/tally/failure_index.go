package tally

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// The index of failures belongs to format 4, and no list reads it. It is maintained from its first step on, until the
// query index has replaced it.

// IndexFailure adds an execution that has ended to the index of failures, if it belongs there.
func IndexFailure(tx *store.Tx, job, exec string, x *store.Execution) error {
	if indexed, err := belongsInFailureIndex(tx, job, exec, x); err != nil || !indexed {
		return err
	}
	return tx.PutFailure(failureOf(job, exec, x))
}

// UnindexFailure removes an execution from the index of failures, because it runs again or its record
// goes.
func UnindexFailure(tx *store.Tx, job, exec string, x *store.Execution) error {
	if indexed, err := belongsInFailureIndex(tx, job, exec, x); err != nil || !indexed {
		return err
	}
	return tx.DeleteFailure(failureOf(job, exec, x))
}

// belongsInFailureIndex reports whether the index of failures must list an execution. After an upgrade or
// a restore, that index is built in steps, in the order of jobs and keys. An execution that the steps have
// not reached is left to them, and one that the query index covers needs no entry.
func belongsInFailureIndex(tx *store.Tx, job, exec string, x *store.Execution) (bool, error) {
	if !store.InFailureIndex(x.Status) {
		return false, nil
	}
	progress, err := tx.FailureIndex()
	if progress == nil { // no step was made yet
		return false, err
	}
	reached := cmp.Or(cmp.Compare(job, progress.Job), cmp.Compare(exec, progress.Execution)) <= 0
	if !progress.Complete && !reached {
		return false, nil
	}
	successor, err := tx.QueryIndex()
	return !store.QueryIndexCovers(successor, job, exec), err
}

// failureOf returns the entry that the index of failures has for an execution.
func failureOf(job, exec string, x *store.Execution) store.Failure {
	return store.Failure{Status: x.Status, Due: x.Due, Job: job, Exec: exec}
}

// ExtendFailureIndex reads the next executions, adds up to failuresMax of them to the index of failures, and stores
// where the next step continues. It returns false if the index was complete.
func ExtendFailureIndex(tx *store.Tx, limit Limit, failuresMax int) (extended bool, err error) {
	progress, err := tx.FailureIndex()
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
	err = tx.AllExecutions(progress.Job, progress.Execution, func(job, exec string, x *store.Execution) (bool, error) {
		read++
		size += proto.Size(x)
		if store.InFailureIndex(x.Status) {
			found = append(found, failureOf(job, exec, x))
		}
		if read < limit.Records && size < limit.Bytes && len(found) < failuresMax {
			return true, nil
		}
		newProgress = &store.FailureIndex{Job: job, Execution: exec}
		return false, nil
	})
	if err != nil {
		return false, err
	}
	for _, f := range found {
		if err := tx.PutFailure(f); err != nil {
			return false, err
		}
	}
	return true, tx.PutFailureIndex(newProgress)
}

// forgetFailureIndex removes the progress of the index of failures, which must have no entries.
func forgetFailureIndex(tx *store.Tx) error {
	if i, err := tx.FailureIndex(); err != nil || i == nil {
		return err
	}
	return tx.DeleteFailureIndex()
}
