package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// A trigger that replaces another one gives its idempotency key to that one's execution. formerkeys/ has the keys
// that the execution had before. Queries find it by them. Each record names the key before its own, and
// Execution.FormerKey the newest, so retention finds them, too. From feature level 5 on.

// formerKeyPrefix returns formerkeys/{length}{key}.
func formerKeyPrefix(key string) []byte {
	return append(binary.AppendUvarint([]byte(prefixFormerKeys), uint64(len(key))), key...)
}

// formerKeyKey returns formerkeys/{length}{key}{job}\x00{exec}. The copies for all nodes share one record.
func formerKeyKey(job, exec, key string) []byte {
	return append(formerKeyPrefix(key), job+"\x00"+KeyOccurrence(exec)...)
}

// PutFormerKey notes that an execution had an idempotency key. earlier is the one that it had before, "" for none.
func (t *Tx) PutFormerKey(job, exec, key, earlier string) error {
	return t.putUncached(formerKeyKey(job, exec, key), &Reference{EarlierKey: earlier})
}

// DeleteFormerKey reverses PutFormerKey.
func (t *Tx) DeleteFormerKey(job, exec, key string) error {
	return t.Delete(formerKeyKey(job, exec, key))
}

// FormerKey reads what PutFormerKey has written, nil if the execution did not have the key.
func (r records) FormerKey(job, exec, key string) (*Reference, error) {
	return read[Reference](r.src, formerKeyKey(job, exec, key))
}

// FormerKeyCursor returns a cursor over the executions that had an idempotency key before a replacement. job is
// "" for all jobs. A job has one such trigger at most, so the cursor reads them all at once.
func (r *Reader) FormerKeyCursor(job, key string, due Period) (*Cursor, error) {
	prefix := formerKeyPrefix(key)
	idStart := len(prefix)
	if job != "" {
		prefix = append(prefix, job+"\x00"...)
	}
	var positions [][]byte
	err := r.Scan(prefix, nil, func(found []byte, _ func(Message) error) (bool, error) {
		job, occurrence, _ := strings.Cut(string(found[idStart:]), "\x00")
		return true, r.Executions(job, occurrence, func(exec string, x *Execution) (bool, error) {
			if KeyOccurrence(exec) != occurrence {
				return false, nil
			}
			positions = append(positions, []byte(PositionOf(x.Due, job, exec)))
			return true, nil
		})
	})
	slices.SortFunc(positions, bytes.Compare)
	each := func(below []byte, fn func([]byte) bool) error {
		n, _ := slices.BinarySearchFunc(positions, below, bytes.Compare)
		for n > 0 && fn(positions[n-1]) {
			n--
		}
		return nil
	}
	return &Cursor{each: each, from: due.From, to: due.To}, err
}
