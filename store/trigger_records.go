package store

import (
	"bytes"
	"encoding/binary"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// The indexes of triggers: later/ has those that wait for their time, and kept/ those that have ended
// and that retention finds by their end. Their due time is that of the call, which can be long before.

// KeptKind says how long retention keeps an ended trigger.
type KeptKind byte

// The kinds of ended triggers.
const (
	KeptForKey KeptKind = 1 // it has an idempotency key, which lasts as long as Retention.Age
	KeptByEnd  KeptKind = 2 // it had a time of its own
)

// KeptKindOf returns under which kind an ended trigger is indexed for retention. That depends on
// whether it has an idempotency key.
func KeptKindOf(x *Execution) KeptKind {
	if x.Key != "" {
		return KeptForKey
	}
	return KeptByEnd
}

// TriggerEntry is an entry of one of these indexes.
type TriggerEntry struct {
	At   int64 // when the trigger starts, or when it has ended
	Exec string
}

// timedKey appends {time}{exec} to prefix, so that triggers sort by time.
func timedKey(prefix []byte, t TriggerEntry) []byte {
	return append(binary.BigEndian.AppendUint64(prefix, orderedTime(t.At)), t.Exec...)
}

// laterKey returns the key later/{job}/{time}{exec}, for a trigger that waits for its time.
func laterKey(job string, t TriggerEntry) []byte { return timedKey(jobPrefix(prefixLater, job), t) }

// keptPrefix returns kept/{job}/{kind}, below which retention finds a job's ended triggers.
func keptPrefix(job string, kind KeptKind) []byte {
	return append(jobPrefix(prefixKept, job), byte(kind))
}

// keptKey returns the key kept/{job}/{kind}{end}{exec}, for an ended trigger.
func keptKey(job string, kind KeptKind, t TriggerEntry) []byte {
	return timedKey(keptPrefix(job, kind), t)
}

// PutLater adds a trigger to later/, the index of those that wait for their time.
func (t *Tx) PutLater(job string, e TriggerEntry) error { return t.Put(laterKey(job, e), empty) }

// DeleteLater removes a trigger from later/, the index of those that wait for their time.
func (t *Tx) DeleteLater(job string, e TriggerEntry) error { return t.Delete(laterKey(job, e)) }

// NoLater promises that later/{job}/{time}{exec} does not exist, which saves a read; see NoExecution.
func (t *Tx) NoLater(job string, e TriggerEntry) error { return t.assumeAbsent(laterKey(job, e)) }

// PutKept adds an ended trigger to kept/, the index in which retention finds it by the time of its end.
// kind says how long retention keeps it.
func (t *Tx) PutKept(job string, kind KeptKind, e TriggerEntry) error {
	key := keptKey(job, kind, e)
	err := t.Put(key, empty)
	if err == nil {
		t.evictAfterCommit(key) // rarely read again, so not worth caching
	}
	return err
}

// DeleteKept removes an ended trigger from kept/, the index in which retention finds it.
func (t *Tx) DeleteKept(job string, kind KeptKind, e TriggerEntry) error {
	return t.Delete(keptKey(job, kind, e))
}

// Later calls fn with the triggers of a job that wait for their time, first the one that starts first.
// It begins at from, or at the next one if that does not exist.
func (r records) Later(job string, from TriggerEntry, fn func(TriggerEntry) (bool, error)) error {
	return r.scanTriggers(jobPrefix(prefixLater, job), laterKey(job, from), fn)
}

// Kept calls fn with the ended triggers of a kind, first the one that ended first.
func (r records) Kept(job string, kind KeptKind, fn func(TriggerEntry) (bool, error)) error {
	return r.scanTriggers(keptPrefix(job, kind), nil, fn)
}

// scanTriggers calls fn with the index entries {prefix}{time}{exec}, earliest first, starting at the
// key from.
func (r records) scanTriggers(prefix, from []byte, fn func(TriggerEntry) (bool, error)) error {
	return r.src.Scan(prefix, from, func(key []byte, _ func(Message) error) (bool, error) {
		rest := key[len(prefix):]
		if len(rest) < 9 { // 8 bytes of time, and exec is not empty
			return false, errKey
		}
		return fn(TriggerEntry{At: timeOfKey(binary.BigEndian.Uint64(rest)), Exec: string(rest[8:])})
	})
}

// triggerCheck checks that the indexes of triggers and the payloads in a settled state match its
// executions.
type triggerCheck struct {
	r              *Reader
	waiting, ended int // executions seen, minus their index entries seen
}

// add takes the next record of a backup. Triggers have two indexes: later/ lists those that wait for
// their time, and kept/ those that have ended. add counts the executions that need an entry there, and
// matchExecution subtracts the entries, so that finish notices missing ones.
func (c *triggerCheck) add(key []byte, m Message) error {
	if x, ok := m.(*Execution); ok {
		if x.Wait == Wait_WAIT_TRIGGER {
			c.waiting++
		}
		if x.Kept { // it says that kept/ lists it
			c.ended++
		}
		return nil
	}
	segment := string(segmentOf(key))
	if segment != prefixLater && segment != prefixKept && segment != prefixPayloads {
		return nil
	}
	return c.matchExecution(segment, key)
}

// matchExecution checks that a record of a backup agrees with the execution that its key names. The
// record is a payload, or an entry in the index of waiting (later/) or ended (kept/) triggers. An entry
// is subtracted from those that are still expected.
func (c *triggerCheck) matchExecution(segment string, key []byte) error {
	job, rest, err := parseJobKey(segment, key)
	if err != nil {
		return err
	}
	// Between job and exec, later/ has a time (8 bytes), kept/ a kind and a time, and a payload nothing.
	execAt := map[string]int{prefixLater: 8, prefixKept: 9}[segment]
	if len(rest) <= execAt {
		return errKey
	}
	exec := rest[execAt:]
	x, err := c.r.Execution(job, exec)
	if err != nil {
		return err
	}
	var matches bool
	switch segment {
	case prefixLater:
		c.waiting--
		matches = x.GetWait() == Wait_WAIT_TRIGGER && bytes.Equal(key, laterKey(job, TriggerEntry{x.ReadyAt, exec}))
	case prefixKept:
		c.ended--
		matches = x.GetKept() && bytes.Equal(key, keptKey(job, KeptKindOf(x), TriggerEntry{x.EndedAt, exec}))
	default:
		matches = x.GetHasPayload()
	}
	if !matches {
		return damage.Errorf("record %q: no execution %s has it", key, JoinID(job, exec))
	}
	return nil
}

// finish returns an error if add has seen a trigger but not its index entry. Call it after the last
// record.
func (c *triggerCheck) finish() error {
	if c.waiting != 0 || c.ended != 0 {
		return damage.Errorf("%d waiting and %d ended triggers are in no index", c.waiting, c.ended)
	}
	return nil
}
