package store

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// A change of a job has a record changes/{job}/{number}, so that retention finds the oldest ones of a
// job, and an entry changed/{number}{job}, so that the newest ones of all jobs are found.

// ChangeID is the number of a change. Later changes of all jobs have higher ones.
type ChangeID uint64

const changeIDSize = 8

// String returns the ID as text, for ParseChangeID.
func (c ChangeID) String() string { return hex.EncodeToString(c.append(nil)) }

// ParseChangeID reads what String has written. It returns false for any other text.
func ParseChangeID(text string) (ChangeID, bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != changeIDSize {
		return 0, false
	}
	return changeIDOf(b), true
}

// append appends the ID to a key, as eight bytes that sort as the IDs do.
func (c ChangeID) append(key []byte) []byte { return binary.BigEndian.AppendUint64(key, uint64(c)) }

// changeIDOf reads an ID from the first eight bytes of b.
func changeIDOf(b []byte) ChangeID { return ChangeID(binary.BigEndian.Uint64(b)) }

// changeKey returns the key changes/{job}/{number}, which holds a change of a job.
func changeKey(job string, c ChangeID) []byte { return c.append(jobPrefix(prefixChanges, job)) }

// changedKey returns the key changed/{number}{job}, in the index that orders the changes of all jobs.
func changedKey(job string, c ChangeID) []byte {
	return append(c.append([]byte(prefixChanged)), job...)
}

// PutChange writes changes/{job}/{number} and its entry in the index. No change may have the number yet.
func (t *Tx) PutChange(job string, id ChangeID, c *JobChange) error {
	if err := t.Put(changeKey(job, id), c); err != nil {
		return err
	}
	t.notNeeded(changeKey(job, id))
	if err := t.Put(changedKey(job, id), empty); err != nil {
		return err
	}
	t.notNeeded(changedKey(job, id))
	return nil
}

// indexLoadedChange adds a change of a job from a backup to the index changed/, which is not loaded
// itself. key is changes/{job}/{number}.
func (t *Tx) indexLoadedChange(key []byte) error {
	job, rest, err := parseJobKey(prefixChanges, key)
	if err != nil {
		return err
	}
	return t.Put(changedKey(job, changeIDOf([]byte(rest))), empty)
}

// DeleteChange removes changes/{job}/{number} and its entry in the index.
func (t *Tx) DeleteChange(job string, id ChangeID) error {
	if err := t.Delete(changeKey(job, id)); err != nil {
		return err
	}
	return t.Delete(changedKey(job, id))
}

// Changes calls fn with the changes of a job, oldest first.
func (r records) Changes(job string, fn func(id ChangeID, c *JobChange) (bool, error)) error {
	prefix := jobPrefix(prefixChanges, job)
	return r.src.Scan(prefix, nil, func(key []byte, decode func(Message) error) (bool, error) {
		id, c, err := decodeChange(key[len(prefix):], decode)
		if err != nil {
			return false, err
		}
		return fn(id, c)
	})
}

// decodeChange returns the ID and the record of a change during a scan. rest is its key after
// changes/{job}/.
func decodeChange(rest []byte, decode func(Message) error) (ChangeID, *JobChange, error) {
	if len(rest) != changeIDSize {
		return 0, nil, fmt.Errorf("record of a change: %w", errKey)
	}
	c := &JobChange{}
	return changeIDOf(rest), c, decode(c)
}

// ChangesReverse calls fn with the changes of a job, or of all jobs if job is empty, newest first. To
// continue a listing, pass the ID and the job of the last change seen as before and beforeJob. A nil
// before starts at the newest.
func (r *Reader) ChangesReverse(job string, before *ChangeID, beforeJob string, fn func(job string, id ChangeID, c *JobChange) (bool, error)) error {
	var from []byte
	if job != "" {
		prefix := jobPrefix(prefixChanges, job)
		if before != nil {
			from = changeKey(job, *before)
		}
		return r.ScanReverse(prefix, from, func(key []byte, decode func(Message) error) (bool, error) {
			if string(key) == string(from) {
				return true, nil
			}
			id, c, err := decodeChange(key[len(prefix):], decode)
			if err != nil {
				return false, err
			}
			return fn(job, id, c)
		})
	}
	if before != nil {
		from = changedKey(beforeJob, *before)
	}
	return r.ScanReverse([]byte(prefixChanged), from, func(key []byte, _ func(Message) error) (bool, error) {
		rest := key[len(prefixChanged):]
		if string(key) == string(from) {
			return true, nil
		}
		if len(rest) <= changeIDSize {
			return false, fmt.Errorf("record %q: %w", key, errKey)
		}
		id, changedJob := changeIDOf(rest), string(rest[changeIDSize:])
		c, err := read(r.src, changeKey(changedJob, id), &JobChange{})
		if err == nil && c == nil {
			err = damage.Errorf("record %q: there is no such change", key)
		}
		if err != nil {
			return false, err
		}
		return fn(changedJob, id, c)
	})
}
