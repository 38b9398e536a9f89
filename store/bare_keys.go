package store

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// A bare key is an idempotency key that has outlived the record of its success. It has two records:
// bare/{job}/e{end}{hash} has its content, in the order in which keys expire, and bare/{job}/k{hash} has only the end.
// With the hash, a long key costs no more than a short one. From feature level 8 on.

const (
	bareByEnd  = 'e'
	bareByHash = 'k'
)

func barePrefix(job string, order byte) []byte { return append(jobPrefix(prefixBareKeys, job), order) }

func bareHashKey(job string, hash []byte) []byte { return append(barePrefix(job, bareByHash), hash...) }

func bareEndKey(job string, endedAt int64, hash []byte) []byte {
	return append(binary.BigEndian.AppendUint64(barePrefix(job, bareByEnd), orderedTime(endedAt)), hash...)
}

// BareHash returns what a bare key stores in place of its key or its group, nil for "".
func BareHash(name string) []byte {
	if name == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(name))
	return sum[:16]
}

// PutBareKey writes a bare key that does not exist.
func (t *Tx) PutBareKey(job string, k *BareKey) error {
	if err := t.putUncached(bareHashKey(job, k.Hash), &BareKey{EndedAt: k.EndedAt}); err != nil {
		return err
	}
	content := &BareKey{Execution: k.Execution, Generation: k.Generation, GroupHash: k.GroupHash, HadOutput: k.HadOutput, Signals: k.Signals, AncestorGroups: k.AncestorGroups}
	return t.putUncached(bareEndKey(job, k.EndedAt, k.Hash), content)
}

// DeleteBareKey removes a bare key.
func (t *Tx) DeleteBareKey(job string, k *BareKey) error {
	if err := t.Delete(bareHashKey(job, k.Hash)); err != nil {
		return err
	}
	return t.Delete(bareEndKey(job, k.EndedAt, k.Hash))
}

// BareKey reads the bare key with a BareHash, nil if there is none.
func (r records) BareKey(job string, hash []byte) (*BareKey, error) {
	end, err := read[BareKey](r.src, bareHashKey(job, hash))
	if end == nil {
		return nil, err
	}
	k, err := read[BareKey](r.src, bareEndKey(job, end.EndedAt, hash))
	if k != nil {
		k.Hash = hash
		k.EndedAt = end.EndedAt
	}
	return k, err
}

// BareKeys calls fn with the bare keys of a job whose executions have ended at endedFrom or later, oldest first.
func (r records) BareKeys(job string, endedFrom int64, fn func(*BareKey) bool) error {
	prefix := barePrefix(job, bareByEnd)
	var start []byte // nil lets the store begin at the floor
	if endedFrom != math.MinInt64 {
		start = bareEndKey(job, endedFrom, nil)
	}
	return r.src.Scan(prefix, start, func(key []byte, decode func(Message) error) (bool, error) {
		k := &BareKey{}
		if err := decode(k); err != nil {
			return false, err
		}
		rest := key[len(prefix):]
		if len(rest) < 8 {
			return false, errKey
		}
		k.EndedAt = timeOfKey(binary.BigEndian.Uint64(rest))
		k.Hash = append([]byte(nil), rest[8:]...)
		return fn(k), nil
	})
}

// NextJobWithBareKeys returns the first job with an ID above after that has bare keys, "" if there is none.
func (r *Reader) NextJobWithBareKeys(after string) (job string, err error) {
	return r.nextJobWith(prefixBareKeys, after+"\x00")
}
