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
func groupKey(c ChangeID) []byte { return (c / groupSize).append([]byte(prefixChangeIndex)) }

// PutChange records who edited, deleted, paused or resumed a job. It also adds the change to the index
// of all jobs' changes. It appends there, so id must be higher than all before.
func (t *Tx) PutChange(job string, id ChangeID, c *JobChange) error {
	key := changeKey(job, id)
	if err := t.Put(key, c); err != nil {
		return err
	}
	t.evictAfterCommit(key) // rarely read again, so not worth caching
	return t.appendToChangeIndex(job, id)
}

// PutCreation adds the creation of a job to the index of changes, with the job's new generation as its
// number. Unlike PutChange it writes no record: until the first edit, the job's own says who created
// it.
func (t *Tx) PutCreation(job string, generation uint64) error {
	return t.appendToChangeIndex(job, ChangeID(generation))
}

// appendToChangeIndex adds a change of a job to the index of all changes, where consecutive ones share a
// record (a group). It does not decode the group: in protobuf, two encoded lists in a row are one list.
func (t *Tx) appendToChangeIndex(job string, id ChangeID) error {
	key := groupKey(id)
	oldEntries, err := t.value(key)
	if err != nil {
		return err
	}
	if oldEntries != nil {
		oldEntries = oldEntries[codec.EnvelopeSize:]
	}
	newEntry, err := (&record.ChangeGroup{Changes: []*record.ListedChange{{Number: uint64(id), Job: job}}}).MarshalVT()
	if err != nil {
		return err
	}
	joined := codec.SealPayload(key, oldEntries, newEntry) // both in a row, behind a new checksum
	return t.set(key, joined)
}

// saveCreationBeforeEdit copies who created a job, and when, from the job's record to its history of
// changes, because the first edit overwrites both. It does nothing if the job was edited before, or if
// the history does not reach back to its creation.
func (t *Tx) saveCreationBeforeEdit(job string) error {
	id, c, err := t.creationIfInHistory(job)
	if err != nil || c == nil {
		return err
	}
	return t.Put(changeKey(job, id), c)
}

// creation returns who created a job and when, derived from the job's record. The job's generation
// serves as the ID, because generations and change IDs come from one counter. It returns nil once the
// job was edited, because the record then describes the edit.
func (r records) creation(job string) (ChangeID, *JobChange, error) {
	v, err := r.uneditedVersion(job)
	if err != nil || v == nil {
		return 0, nil, err
	}
	return ChangeID(v.Generation), &JobChange{At: v.At, Changed: Changed_CHANGED_PUT, Version: 1, Actor: v.Actor, Note: v.Note}, nil
}

// creationIfInHistory returns the change that created a job which was never edited. It returns nil if the
// index of changes does not list it: retention has removed it, or the job is from before feature level
// 4, which began to record changes.
func (r records) creationIfInHistory(job string) (ChangeID, *JobChange, error) {
	id, c, err := r.creation(job)
	if err != nil || c == nil {
		return 0, nil, err
	}
	group, err := read[record.ChangeGroup](r.src, groupKey(id))
	if err != nil || indexOfChange(group, job, id) < 0 {
		return 0, nil, err
	}
	return id, c, nil
}

// indexOfChange returns where a group lists a change, -1 if it does not.
func indexOfChange(group *record.ChangeGroup, job string, id ChangeID) int {
	return slices.IndexFunc(group.GetChanges(), func(l *record.ListedChange) bool { return l.Number == uint64(id) && l.Job == job })
}

// DeleteChange removes a change of a job, and its entry in the index record (group) that it shares
// with others.
func (t *Tx) DeleteChange(job string, id ChangeID) error {
	if err := t.Delete(changeKey(job, id)); err != nil {
		return err
	}
	group, err := read[record.ChangeGroup](t, groupKey(id))
	i := indexOfChange(group, job, id)
	if err != nil || i < 0 {
		return err
	}
	if group.Changes = slices.Delete(group.Changes, i, i+1); len(group.Changes) == 0 {
		return t.Delete(groupKey(id))
	}
	return t.Put(groupKey(id), group)
}

// Changes calls fn with the changes of a job, oldest first. The creation of a job that was never
// edited has no record, and is derived from the job.
func (r records) Changes(job string, fn func(id ChangeID, c *JobChange) (bool, error)) error {
	first, created, err := r.creationIfInHistory(job)
	if err != nil {
		return err
	}
	if created != nil {
		if more, err := fn(first, created); err != nil || !more {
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
		return err // list nothing during a restore: the index may name changes that are not loaded yet
	}
	return r.ScanReverse([]byte(prefixChangeIndex), groupKey(end), func(_ []byte, decode func(Message) error) (bool, error) {
		group := &record.ChangeGroup{}
		if err := decode(group); err != nil {
			return false, err
		}
		for _, listed := range slices.Backward(group.Changes) {
			if ChangeID(listed.Number) >= end {
				continue
			}
			c, err := r.readListed(listed)
			if err != nil {
				return false, err
			}
			if more, err := fn(listed.Job, ChangeID(listed.Number), c); err != nil || !more {
				return false, err
			}
		}
		return true, nil
	})
}

// changesOfJobBefore calls fn with the changes of a job whose numbers are below end, newest first. The
// creation of a job that was never edited has no record, and is derived from the job.
func (r *Reader) changesOfJobBefore(job string, end ChangeID, fn func(job string, id ChangeID, c *JobChange) (bool, error)) error {
	prefix, more := jobPrefix(prefixChanges, job), true
	err := r.ScanReverse(prefix, changeKey(job, end), func(key []byte, decode func(Message) error) (bool, error) {
		id, c, err := decodeChange(key[len(prefix):], decode)
		if err == nil && id < end {
			more, err = fn(job, id, c)
		}
		return more, err
	})
	if err != nil || !more {
		return err
	}
	id, created, err := r.creationIfInHistory(job)
	if created != nil && id < end {
		_, err = fn(job, id, created)
	}
	return err
}

// readListed returns the change that an entry of the index names. One without a record must be the
// creation of a job that was never edited, which is derived from the job.
func (r *Reader) readListed(listed *record.ListedChange) (*JobChange, error) {
	c, err := read[JobChange](r, changeKey(listed.Job, ChangeID(listed.Number)))
	if err != nil || c != nil {
		return c, err
	}
	id, c, err := r.creation(listed.Job)
	if err == nil && (c == nil || id != ChangeID(listed.Number)) {
		return nil, damage.Errorf("the index lists change %d of job %q, which does not exist", listed.Number, listed.Job)
	}
	return c, err
}

// checkChangeGroup checks one record of a backup's index of changes. The changes that it lists must
// exist, belong under its key, be in order, and not be newer than the backup.
func (r *Reader) checkChangeGroup(key []byte, group *record.ChangeGroup) error {
	previous := uint64(0)
	for _, listed := range group.Changes {
		newerThanBackup := listed.Number > r.view.Applied.GetSequence() // the counter that numbers changes
		if listed.Number <= previous || newerThanBackup || !slices.Equal(key, groupKey(ChangeID(listed.Number))) {
			return damage.Errorf("record %q: change %d does not belong here", key, listed.Number)
		}
		if _, err := r.readListed(listed); err != nil {
			return err
		}
		previous = listed.Number
	}
	return nil
}

// checkChangeListed checks that a change of a job in a backup is also in the index of all jobs' changes.
// key is changes/{job}/{number}.
func (r *Reader) checkChangeListed(key []byte) error {
	job, number, err := parseJobKey(prefixChanges, key)
	if err != nil {
		return err
	}
	id := changeIDOf([]byte(number))
	group, err := read[record.ChangeGroup](r, groupKey(id))
	if err == nil && indexOfChange(group, job, id) < 0 {
		return damage.Errorf("record %q: the index of changes does not list it", key)
	}
	return err
}
