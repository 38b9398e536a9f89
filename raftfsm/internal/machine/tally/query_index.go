package tally

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// Lists read the store's query index. A state of formats 1 to 4, or one whose restore brings no index, gets
// it in steps, in the order of jobs and keys. An incomplete index is exact for the records that the steps have seen.
// The steps remove the index of failures as they go.

// ExtendQueryIndex adds the next records to the query index, and takes them out of the index of failures. It
// returns false if the query index was complete.
func ExtendQueryIndex(tx *store.Tx, limit Limit) (extended bool, err error) {
	unindex := func(job, exec string, x *store.Execution) error { return UnindexFailure(tx, job, exec, x) }
	extended, err = tx.ExtendQueryIndex(limit.Records, limit.Bytes, unindex)
	if !extended || err != nil {
		return false, err
	}
	if index, err := tx.QueryIndex(); !index.GetComplete() {
		return true, err
	}
	return true, forgetFailureIndex(tx)
}

// RestartIndexes resets the indexes and the kinds before a restore. The ledger is empty, and the backup brings
// executions that the indexes do not cover.
func RestartIndexes(tx *store.Tx) error {
	return cmp.Or(forgetFailureIndex(tx), tx.RestartQueryIndex(), tx.DeleteKinds())
}
