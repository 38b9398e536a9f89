package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/record"
)

// A backup file is a head and a snapshot. The head is a magic number, a version, the length of its
// body, the body (a Backup), and a CRC32C of all that. The snapshot has checksums and a digest of
// its own, and ends the file. So every cut and flipped bit is noticed.
const (
	backupMagic   = "chrnback"
	backupVersion = 1
	backupHeadMax = 64 << 10
	ageMagic      = "age-encryption" // begins an encrypted file, which must not count as damaged
)

// WriteBackup writes a backup file: a head that says what the backup is, and the snapshot. It sets
// index and term in the head. w gets one write for about every 256 KiB of the state, and needs no buffer.
func (sn *Snapshot) WriteBackup(w io.Writer, head *Backup) error {
	if sn.err != nil {
		return sn.err
	}
	at := sn.Applied()
	head.Index = at.Index
	head.Term = at.Term
	body, err := head.MarshalVT()
	if err != nil {
		return err
	}
	b := binary.BigEndian.AppendUint32([]byte(backupMagic), backupVersion)
	b = appendUint32Bytes(b, body)
	out := bufio.NewWriterSize(w, codec.FrameSize)
	f := codec.NewFrameWriter(out)
	writeRecords := func(content []byte) error { return f.WriteFrame(codec.FrameData, content) }
	if formatOf(at) >= packedFormat {
		packer, err := codec.NewPacker()
		if err != nil {
			return err
		}
		writeRecords = func(content []byte) error { return writePacked(f, packer, content, isOmitted) }
	}
	if err := f.WriteRaw(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, codec.Castagnoli))); err != nil {
		return err
	}
	err = sn.write(f, func(content []byte) error {
		if err := writeRecords(content); err != nil {
			return err
		}
		return out.Flush()
	})
	if err != nil {
		return err
	}
	return out.Flush()
}

// Loading returns the restore that was under way in the snapshot's state, nil if there was none.
func (sn *Snapshot) Loading() (*Loading, error) {
	if sn.err != nil {
		return nil, sn.err
	}
	return sn.r.Loading()
}

// VerifyBackup reads a whole backup, and checks all its checksums. It returns the head, and the position in
// the log.
func VerifyBackup(r io.Reader) (*Backup, *Applied, error) {
	head, err := ReadBackup(r)
	if err != nil {
		return nil, nil, err
	}
	applied, err := VerifySnapshot(r)
	return head, applied, err
}

// appendUint32Bytes appends the length of b in four bytes, and then b.
func appendUint32Bytes(to, b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(to, uint32(len(b))), b...)
}

// ReadBackup reads the head of a backup file. The snapshot follows in r, for Restore.
func ReadBackup(r io.Reader) (*Backup, error) {
	frames := codec.NewFrameReader(r)
	fixed := make([]byte, len(backupMagic)+8)
	if err := frames.ReadFull(fixed); errors.Is(err, ErrCorrupt) {
		return nil, damage.Errorf("the backup is cut off, or this is none")
	} else if err != nil {
		return nil, err
	}
	version := binary.BigEndian.Uint32(fixed[len(backupMagic):])
	size := binary.BigEndian.Uint32(fixed[len(backupMagic)+4:])
	switch {
	case bytes.HasPrefix(fixed, []byte(ageMagic)):
		return nil, fmt.Errorf("%w: the backup is encrypted; read it through agestore, or decrypt it with the program age", ErrFormat)
	case !bytes.HasPrefix(fixed, []byte(backupMagic)):
		return nil, damage.Errorf("this is not a backup")
	case version > backupVersion:
		return nil, fmt.Errorf("%w: a backup of version %d, this build reads up to %d: "+
			"upgrade the module github.com/chronos-go/chronos", ErrFormat, version, backupVersion)
	case version == 0 || size > backupHeadMax:
		return nil, damage.Errorf("the backup's head is damaged")
	}
	rest := make([]byte, size+4)
	if err := frames.ReadFull(rest); errors.Is(err, ErrCorrupt) {
		return nil, damage.Errorf("the backup is cut off")
	} else if err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(fixed, codec.Castagnoli), codec.Castagnoli, rest[:size])
	head := &Backup{}
	if sum != binary.BigEndian.Uint32(rest[size:]) || head.UnmarshalVT(rest[:size]) != nil {
		return nil, damage.Errorf("the backup's head is damaged")
	}
	return head, nil
}

// Restoring a backup into another scheduler loads jobs and their history. It skips what belonged to the nodes
// and callers of the old scheduler: sessions, locks, answers. Unless the restore carries on, it first ends the
// executions that were in progress.

// newLoadable returns an empty record of the type that belongs to a key. It returns nil for keys
// that a backup must not bring, for example those of sessions and locks.
func newLoadable(key []byte) Message {
	prefix := string(segmentOf(key))
	rest := key[len(prefix):]
	job, item, hasItem := bytes.Cut(rest, []byte{0})
	isJobItem := hasItem && len(job) > 0          // {prefix}{job}\x00{item}
	isNumberedItem := isJobItem && len(item) == 8 // {item} is a uint64
	isJobItself := len(rest) > 0 && !isJobItem    // {prefix}{job}
	switch {
	case prefix == prefixJobs && isJobItself:
		return &Job{}
	case prefix == prefixSchedule && isJobItself:
		return &Schedule{}
	case prefix == prefixVersions && isNumberedItem:
		return &Version{}
	case prefix == prefixExecutions && isJobItem:
		return &Execution{}
	case prefix == prefixFollowers && isNumberedItem:
		return &Follower{}
	case prefix == prefixBackfills && isNumberedItem:
		return &BackfillCount{}
	case prefix == prefixParents && isJobItem:
		return &Parent{}
	case prefix == prefixCheckpoints && isJobItem:
		return &Checkpoint{}
	case prefix == prefixAwaits && isJobItem:
		return &Awaits{}
	case prefix == prefixSignals && isJobItem, prefix == prefixUnborn && len(rest) == 8+4:
		return &Payload{}
	case prefix == prefixChildLists && len(rest) == 8:
		return &ChildList{}
	case prefix == prefixChildren && len(rest) > 8:
		return &Child{}
	case prefix == prefixChanges && isJobItem && len(item) == changeIDSize:
		return &JobChange{}
	case prefix == prefixChangeIndex && len(rest) == changeIDSize:
		return &record.ChangeGroup{}
	case prefix == prefixErasures && len(rest) == changeIDSize:
		return &Erasure{}
	case prefix == prefixNotable && len(rest) == notableKeySize:
		return &Notable{}
	case prefix == prefixNotableLists && len(rest) == 1:
		return &NotableList{}
	case string(key) == keyPruned:
		return &Pruned{}
	case string(key) == keyRetention:
		return &Retention{}
	case prefix == prefixLogs && isJobItem:
		return &Logs{}
	case prefix == prefixPayloads && isJobItem:
		return &Payload{}
	case prefix == prefixGroupPauses && isJobItem, prefix == prefixAllJobsPauses && isJobItself:
		return &GroupPause{}
	case prefix == prefixGroupSchedules && isJobItem:
		return &GroupSchedule{}
	case prefix == prefixPlaces && len(rest) > 0:
		return &Places{} // the slots of a concurrency key
	case isJobItem && (prefix == prefixTriggers || prefix == prefixWaitingTriggers || prefix == prefixEndedTriggers || prefix == prefixOwed):
		return &Reference{} // an entry of an index
	case (prefix == prefixMembers || prefix == prefixFormerKeys) && isJobItem:
		return &Reference{}
	case prefix == prefixBareKeys && isJobItem && len(item) > 8:
		return &BareKey{}
	case string(key) == keyKinds:
		return &Kinds{}
	case isActivityKey(key):
		return &Activity{}
	case string(key) == keyBackupClaims:
		return &BackupClaims{}
	case string(key) == keyCarriedOn:
		return &record.CarriedOn{}
	case prefix == prefixDue && isLoadableDueKey(key):
		return &Reference{}
	}
	return nil
}

// isLoadableDueKey reports whether a key of the due index is about a job as a whole: its next due time,
// the end of its pause, or its first waiting trigger. The expiry of such a trigger counts, too, and so does work on children.
func isLoadableDueKey(key []byte) bool {
	e, err := parseDueKey(key)
	return err == nil && (e.Kind == DueTick || e.Kind == DueResume || e.Kind == DueTrigger || e.Kind == DueExpiry || e.Kind == DueChildren)
}

// isSkippedByLoad reports whether a record stays behind when a backup is loaded into a new scheduler,
// which takes over only the jobs and their history.
func isSkippedByLoad(key []byte) bool { return isSkippedKind(string(segmentOf(key))) }

// isSkippedKind is isSkippedByLoad for all records with a prefix.
func isSkippedKind(prefix string) bool {
	switch prefix {
	case prefixLocks, prefixHeld, prefixNodes, prefixResults, prefixFences:
		return true // locks, sessions, answers and fences belong to the old scheduler's nodes and callers
	case prefixSweeps:
		return true // a restore ends the executions that they are about
	case prefixEnds, prefixEvents:
		return true // these report what happened in the old scheduler, to following jobs and to readers of events
	case prefixTicks:
		return true // a restore writes each next due time to due/
	case prefixFailures, prefixOrder, prefixNamed, prefixIndexes:
		return true // the new scheduler builds these indexes itself
	}
	return false
}

// CheckLoaded returns an error if Load does not accept a record.
func CheckLoaded(key, payload []byte) error {
	_, err := decodeLoaded(key, payload, newLoadable(key))
	return err
}

// decodeLoaded decodes a record of a backup. It returns ErrFormat if into is nil, because no record with
// such a key can be loaded, and ErrCorrupt if the payload is not valid.
func decodeLoaded(key, payload []byte, into Message) (Message, error) {
	if into == nil {
		return nil, fmt.Errorf("%w: record %.64q is not one that can be loaded", ErrFormat, key)
	}
	// The record may be forged, so both decoders must accept it. Only proto.Unmarshal refuses text that
	// is not UTF-8, and codec.Decode is what later reads use.
	if err := proto.Unmarshal(payload, into); err != nil {
		return nil, damage.Errorf("record %q: %w", key, err)
	}
	return into, codec.Decode(key, payload, into)
}

// Loadable calls fn with each record that Load can copy to another state: the jobs and their history.
// Call CheckLoadable first, which refuses unfinished work. Slices are valid within fn only.
func (r *Reader) Loadable(fn func(key, payload []byte) error) error {
	return r.eachOfKinds(func(prefix string) bool { return !isSkippedKind(prefix) }, payloadsTo(fn))
}

// payloadsTo returns a function that passes records on to fn without their envelopes.
func payloadsTo(fn func(key, payload []byte) error) func(key, value []byte) error {
	return func(key, value []byte) error { return fn(key, value[codec.EnvelopeSize:]) }
}

// eachOfKinds is eachRecord for the records with a wanted prefix. It does not read the others.
func (r *Reader) eachOfKinds(wanted func(prefix string) bool, fn func(key, value []byte) error) error {
	for from := []byte{}; from != nil; {
		var prefix []byte
		err := r.Scan(nil, from, func(key []byte, _ func(Message) error) (bool, error) {
			prefix = append([]byte{}, segmentOf(key)...)
			return false, nil
		})
		if err != nil || prefix == nil {
			return err
		}
		if wanted(string(prefix)) {
			if err := r.eachWithPrefix(prefix, fn); err != nil {
				return err
			}
		}
		from = memory.PrefixEnd(prefix)
	}
	return nil
}

// Load writes one record of a backup, as Loadable returns it.
func (t *Tx) Load(key, payload []byte) error {
	if len(payload)+codec.EnvelopeSize > MaxRecord {
		return fmt.Errorf("%w: record %q has %d bytes, at most %d fit", ErrTooBig, key, len(payload), MaxRecord)
	}
	err := t.set(key, codec.SealPayload(key, payload))
	if err == nil {
		t.evictAfterCommit(key) // rarely read again, so not worth caching
	}
	return err
}

// historyPrefixes are the kinds of records that newLoadable knows, in the order in which Unload removes them.
var historyPrefixes = []string{
	prefixDue, prefixPlaces, prefixFollowers, prefixParents, prefixCheckpoints, prefixLogs, prefixMembers,
	prefixAwaits, prefixSignals, prefixChildLists, prefixUnborn, prefixChildren, prefixAllJobsPauses,
	prefixGroupPauses, prefixGroupSchedules, prefixWaitingTriggers, prefixEndedTriggers, prefixOwed, prefixBackfills, prefixKinds, prefixErasures,
	prefixNotable, prefixNotableLists, prefixPruned, prefixRetention, prefixChangeIndex, prefixChanges, prefixPayloads,
	prefixExecutions, prefixTriggers, prefixFormerKeys, prefixBareKeys, prefixSchedule, prefixVersions, prefixJobs,
}

// Unload removes what an aborted restore has loaded: all jobs and their history. One call removes up to
// most records and returns their number, so repeat it until that is 0.
func (t *Tx) Unload(most int) (int, error) {
	var keys [][]byte
	for _, prefix := range historyPrefixes {
		err := t.Scan([]byte(prefix), nil, func(key []byte, _ func(Message) error) (bool, error) {
			if len(keys) < most {
				keys = append(keys, bytes.Clone(key))
			}
			return len(keys) < most, nil
		})
		if err != nil {
			return 0, err
		}
	}
	for _, key := range keys {
		if err := t.Delete(key); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}

// Blank reports whether there are no jobs, no history, and no pause of a group in all jobs. A backup may have the same keys.
func (r records) Blank() (bool, error) {
	blank := true
	for _, prefix := range []string{prefixJobs, prefixExecutions, prefixVersions, prefixAllJobsPauses} {
		err := r.src.Scan([]byte(prefix), nil, func([]byte, func(Message) error) (bool, error) {
			blank = false
			return false, nil
		})
		if err != nil {
			return false, err
		}
	}
	return blank, nil
}

// Loading reads loading/restore, which exists only while a backup is restored.
func (r records) Loading() (*Loading, error) { return read[Loading](r.src, []byte(keyLoading)) }

// PutLoading writes loading/restore.
func (t *Tx) PutLoading(l *Loading) error { return t.Put([]byte(keyLoading), l) }

// DeleteLoading removes loading/restore.
func (t *Tx) DeleteLoading() error { return t.Delete([]byte(keyLoading)) }
