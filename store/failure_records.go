package store

import (
	"encoding/binary"
	"fmt"
)

// The index failures/ has an entry for each execution that ended without success. Format 4 has it in place of the query
// index, and the replay of its logs maintains it.

var keyFailureIndex = []byte(prefixIndexes + "failures")

// Failure is an entry of the index of failures.
type Failure struct {
	Status    Status
	Due       int64
	Job, Exec string
}

// InFailureIndex reports whether the index of failures has the executions that ended with a status.
func InFailureIndex(s Status) bool {
	switch s {
	case Status_STATUS_FAILED, Status_STATUS_TIMED_OUT, Status_STATUS_LOST, Status_STATUS_CANCELED, Status_STATUS_TERMINATED:
		return true
	}
	return false
}

// failuresAt returns the part of a key that all failures with a status and a due time share.
func failuresAt(s Status, due int64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(prefixFailures), byte(s)), orderedTime(due))
}

// failureKey returns the key failures/{status}{due}{execution ID}. The ID comes whole, so that entries
// with the same due time sort as IDs do.
func failureKey(f Failure) []byte {
	return append(failuresAt(f.Status, f.Due), JoinID(f.Job, f.Exec)...)
}

// parseFailureKey splits a key of failures/ into status (1 byte), due time (8 bytes) and execution
// ID.
func parseFailureKey(key []byte) (f Failure, err error) {
	rest := key[len(prefixFailures):]
	if len(rest) < 9 {
		return f, errKey
	}
	job, exec, ok := SplitID(string(rest[9:]))
	if !ok {
		return f, errKey
	}
	return Failure{Status(rest[0]), timeOfKey(binary.BigEndian.Uint64(rest[1:])), job, exec}, nil
}

// PutFailure adds an entry to the index of failures.
func (t *Tx) PutFailure(f Failure) error {
	return t.putUncached(failureKey(f), empty)
}

// DeleteFailure removes an entry from the index of failures.
func (t *Tx) DeleteFailure(f Failure) error { return t.Delete(failureKey(f)) }

// Failures calls fn with each entry of the index of failures.
func (r *Reader) Failures(fn func(Failure)) error {
	return r.src.Scan([]byte(prefixFailures), nil, func(key []byte, _ func(Message) error) (bool, error) {
		f, err := parseFailureKey(key)
		if err != nil {
			return false, fmt.Errorf("record %q: %w", key, err)
		}
		fn(f)
		return true, nil
	})
}

// FailureIndex reads indexes/failures, which says how much of the ledger the index of failures covers.
func (r records) FailureIndex() (*FailureIndex, error) {
	return read[FailureIndex](r.src, keyFailureIndex)
}

// PutFailureIndex writes indexes/failures.
func (t *Tx) PutFailureIndex(i *FailureIndex) error { return t.Put(keyFailureIndex, i) }

// DeleteFailureIndex removes indexes/failures.
func (t *Tx) DeleteFailureIndex() error { return t.Delete(keyFailureIndex) }
