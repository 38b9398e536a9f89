package store

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/record"
)

// A change of a job has a record changes/{job}/{number}, so that retention finds the oldest ones of a
// job. The index changed/ lists the changes of all jobs by number, in groups.
//
// The creation of a job is only listed, with the job's generation as its number. Until the first edit,
// the job's own record says who created it and when. So many new jobs need few records.

// groupSize is how many consecutive numbers share a record of the index. It is part of the format.
const groupSize = 32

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

// groupKey returns the key changed/{group} of the index record that lists a change. groupSize
// consecutive changes share one.
func groupKey(c ChangeID) []byte { return appendGroupKey(nil, c) }

func appendGroupKey(key []byte, c ChangeID) []byte {
	return (c / groupSize).append(append(key, prefixChangeIndex...))
}

// PutChange records who edited, deleted, paused or resumed a job. id must be higher than all before.
func (t *Tx) PutChange(job string, id ChangeID, c *JobChange) error {
	if err := t.putUncached(changeKey(job, id), c); err != nil {
		return err
	}
	return t.appendToChangeIndex(job, id)
}

// PutCreation adds the creation of a job to the history of changes. An index entry is enough, because the
// job's own record says who created it. generation is the sequence number at which that happened.
func (t *Tx) PutCreation(job string, generation uint64) error {
	return t.appendToChangeIndex(job, ChangeID(generation))
}

// DeleteChange removes a change from the history of a job.
func (t *Tx) DeleteChange(job string, id ChangeID) error {
	if err := t.Delete(changeKey(job, id)); err != nil {
		return err
	}
	return t.removeFromChangeIndex(job, id)
}

// appendToChangeIndex adds an entry to the index of all jobs' changes. Consecutive entries share a record,
// their group. It need not decode the group: in protobuf, the bytes of [a, b] followed by those of [c]
// decode as [a, b, c].
func (t *Tx) appendToChangeIndex(job string, id ChangeID) error {
	key := appendGroupKey(t.keyBuffer, id)
	stored, err := t.value(key)
	if err != nil {
		return err
	}
	if stored != nil {
		stored = stored[codec.EnvelopeSize:] // without its checksum; SealPayload adds a new one
	}
	group := record.ChangeGroup{Changes: []*record.ListedChange{{Number: uint64(id), Job: job}}}
	added, err := group.MarshalVT()
	if err != nil {
		return err
	}
	return t.set(key, codec.SealPayload(key, stored, added))
}

// removeFromChangeIndex removes an entry from the index of all jobs' changes, if it is there. Consecutive
// entries share a record, their group, which is deleted with the last of them.
func (t *Tx) removeFromChangeIndex(job string, id ChangeID) error {
	key := groupKey(id)
	group, err := read[record.ChangeGroup](t, key)
	if err != nil {
		return err
	}
	i := positionInGroup(group, job, id)
	if i < 0 {
		return nil
	}
	group.Changes = slices.Delete(group.Changes, i, i+1)
	if len(group.Changes) == 0 {
		return t.Delete(key)
	}
	return t.Put(key, group)
}

// inChangeIndex reports whether the index of all jobs' changes lists a change.
func (r records) inChangeIndex(job string, id ChangeID) (bool, error) {
	group, err := read[record.ChangeGroup](r.src, groupKey(id))
	return positionInGroup(group, job, id) >= 0, err
}

// positionInGroup returns where a record of the index lists a change, -1 if it does not. group may be nil.
func positionInGroup(group *record.ChangeGroup, job string, id ChangeID) int {
	return slices.IndexFunc(group.GetChanges(), func(l *record.ListedChange) bool { return l.Number == uint64(id) && l.Job == job })
}

// creationFromJob builds the history entry "job was created" from the job's own record. It returns nil if
// the job was edited or deleted since, because the record then no longer says who created it.
func (r records) creationFromJob(job string) (ChangeID, *JobChange, error) {
	v, err := r.uneditedVersion(job)
	if err != nil || v == nil {
		return 0, nil, err
	}
	id := ChangeID(v.Generation) // the sequence number at which the job was created
	return id, &JobChange{At: v.At, Changed: Changed_CHANGED_PUT, Version: 1, Actor: v.Actor, Note: v.Note}, nil
}

// unstoredCreation returns the one entry of a job's history that may have no record: its creation, until
// the first edit stores it. It returns nil if the history has no such entry.
func (r records) unstoredCreation(job string) (ChangeID, *JobChange, error) {
	id, creation, err := r.creationFromJob(job)
	if err != nil || creation == nil {
		return 0, nil, err
	}
	inHistory, err := r.inChangeIndex(job, id)
	if err != nil || !inHistory { // retention has removed it, or the job is older than the history
		return 0, nil, err
	}
	return id, creation, nil
}

// saveCreationBeforeEdit gives the history entry "job was created" a record, if it still lacks one. Until
// then it is derived from the job's own record, which an edit overwrites.
func (t *Tx) saveCreationBeforeEdit(job string) error {
	id, creation, err := t.unstoredCreation(job)
	if err != nil || creation == nil {
		return err
	}
	return t.Put(changeKey(job, id), creation)
}

// Changes calls fn with the history of a job, oldest change first, until fn returns false.
func (r records) Changes(job string, fn func(id ChangeID, c *JobChange) (bool, error)) error {
	creationID, creation, err := r.unstoredCreation(job) // has no record, so the scan would miss it
	if err != nil {
		return err
	}
	if creation != nil {
		if more, err := fn(creationID, creation); err != nil || !more {
			return err
		}
	}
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
// continue a listing, pass the ID of the last change seen as before. A nil before starts at the newest.
func (r *Reader) ChangesReverse(job string, before *ChangeID, fn func(job string, id ChangeID, c *JobChange) (bool, error)) error {
	end := ^ChangeID(0) // above all IDs
	if before != nil {
		end = *before
	}
	if job != "" {
		return r.changesOfJobBefore(job, end, fn)
	}
	if loading, err := r.Loading(); err != nil || loading != nil {
		return err // list nothing during a restore: the index of all changes may name some that are not loaded yet
	}
	return r.allChangesBefore(end, fn)
}

// allChangesBefore calls fn with the changes of all jobs whose IDs are below end, newest first. It walks
// their index, in which each record lists a group of consecutive changes.
func (r *Reader) allChangesBefore(end ChangeID, fn func(job string, id ChangeID, c *JobChange) (bool, error)) error {
	return r.ScanReverse([]byte(prefixChangeIndex), groupKey(end), func(_ []byte, decode func(Message) error) (bool, error) {
		group := &record.ChangeGroup{}
		if err := decode(group); err != nil {
			return false, err
		}
		for _, entry := range slices.Backward(group.Changes) {
			id := ChangeID(entry.Number)
			if id >= end {
				continue
			}
			c, err := r.indexedChange(entry.Job, id)
			if err != nil {
				return false, err
			}
			if more, err := fn(entry.Job, id, c); err != nil || !more {
				return false, err
			}
		}
		return true, nil
	})
}

// changesOfJobBefore calls fn with the changes of a job whose IDs are below end, newest first, until fn
// returns false.
func (r *Reader) changesOfJobBefore(job string, end ChangeID, fn func(job string, id ChangeID, c *JobChange) (bool, error)) error {
	prefix := jobPrefix(prefixChanges, job)
	wantsMore := true
	err := r.ScanReverse(prefix, changeKey(job, end), func(key []byte, decode func(Message) error) (bool, error) {
		id, c, err := decodeChange(key[len(prefix):], decode)
		if err != nil {
			return false, err
		}
		if id < end { // the scan includes end itself
			wantsMore, err = fn(job, id, c)
		}
		return wantsMore, err
	})
	if err != nil || !wantsMore {
		return err
	}
	// The oldest change, the job's creation, has no record until the first edit.
	id, creation, err := r.unstoredCreation(job)
	if err != nil || creation == nil || id >= end {
		return err
	}
	_, err = fn(job, id, creation)
	return err
}

// indexedChange reads a change that the index lists. It returns ErrCorrupt if there is no such change.
func (r *Reader) indexedChange(job string, id ChangeID) (*JobChange, error) {
	stored, err := read[JobChange](r, changeKey(job, id))
	if err != nil || stored != nil {
		return stored, err
	}
	// Only the creation of a job may lack a record.
	creationID, creation, err := r.creationFromJob(job)
	if err != nil {
		return nil, err
	}
	if creation == nil || creationID != id {
		return nil, damage.Errorf("the index lists change %d of job %q, which does not exist", id, job)
	}
	return creation, nil
}
