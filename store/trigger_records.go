package store

import (
	"cmp"
	"encoding/binary"
	"math"
	"strings"
)

// The indexes of triggers: later/ has those that wait for their time, and kept/ those that have ended
// and that retention finds by their end. Their due time is that of the call, which can be long before.

// EndedTriggerKind says how long retention keeps an ended trigger.
type EndedTriggerKind byte

// The kinds of ended triggers.
const (
	KeyedTrigger EndedTriggerKind = 1 // it stays for Retention.Age: for its idempotency key, or for a redrive
	TimedTrigger EndedTriggerKind = 2 // it had a time of its own, or a temporary key
	OwedWork     EndedTriggerKind = 3 // it is no trigger, and stays until it is run or dismissed
	EndedChild   EndedTriggerKind = 4 // it stays until no list of children holds it
)

// EndedTriggerKindOf returns under which kind an ended execution is indexed for retention.
func EndedTriggerKindOf(x *Execution) EndedTriggerKind {
	switch {
	case x.OwedSince != 0:
		return OwedWork
	case x.Holders > 0:
		return EndedChild
	case HasLastingKey(x) || x.KeptUntilAge:
		return KeyedTrigger
	}
	return TimedTrigger
}

// EndedTriggerEntry returns the entry by which retention finds an ended execution.
func EndedTriggerEntry(exec string, x *Execution) TriggerEntry {
	return TriggerEntry{At: cmp.Or(x.OwedSince, x.EndedAt), Exec: exec}
}

// HasLastingKey reports whether an idempotency key keeps a trigger until the age limit.
func HasLastingKey(x *Execution) bool { return x.Key != "" && !x.KeysAreTemporary }

// TriggerEntry is an entry of one of these indexes.
type TriggerEntry struct {
	At   int64 // when the trigger starts, or when it has ended
	Exec string
}

// timedKey appends {time}{exec} to prefix, so that triggers sort by time.
func timedKey(prefix []byte, t TriggerEntry) []byte {
	return append(binary.BigEndian.AppendUint64(prefix, orderedTime(t.At)), t.Exec...)
}

// waitingTriggerKey returns the key later/{job}/{time}{exec}, for a trigger that waits for its time.
func waitingTriggerKey(job string, t TriggerEntry) []byte {
	return timedKey(jobPrefix(prefixWaitingTriggers, job), t)
}

// endedTriggerPrefix returns kept/{job}/{kind}, below which retention finds a job's ended triggers. Owed work is
// in owed/ instead, so that a list of it passes no other jobs.
func endedTriggerPrefix(job string, kind EndedTriggerKind) []byte {
	if kind == OwedWork {
		return append(jobPrefix(prefixOwed, job), byte(kind))
	}
	return append(jobPrefix(prefixEndedTriggers, job), byte(kind))
}

// endedTriggerKey returns the key kept/{job}/{kind}{end}{exec}, for an ended trigger.
func endedTriggerKey(job string, kind EndedTriggerKind, t TriggerEntry) []byte {
	return timedKey(endedTriggerPrefix(job, kind), t)
}

// PutWaitingTrigger adds a trigger to later/, the index of those that wait for their time.
func (t *Tx) PutWaitingTrigger(job string, e TriggerEntry) error {
	return t.Put(waitingTriggerKey(job, e), empty)
}

// DeleteWaitingTrigger removes a trigger from later/, the index of those that wait for their time.
func (t *Tx) DeleteWaitingTrigger(job string, e TriggerEntry) error {
	return t.Delete(waitingTriggerKey(job, e))
}

// AssumeNoWaitingTrigger promises that later/{job}/{time}{exec} does not exist, which saves a read; see NoExecution.
func (t *Tx) AssumeNoWaitingTrigger(job string, e TriggerEntry) error {
	return t.assumeAbsent(waitingTriggerKey(job, e))
}

// PutEndedTrigger adds an ended trigger to kept/, the index in which retention finds it by the time of its end.
// kind says how long retention keeps it.
func (t *Tx) PutEndedTrigger(job string, kind EndedTriggerKind, e TriggerEntry) error {
	return t.putUncached(endedTriggerKey(job, kind, e), empty)
}

// DeleteEndedTrigger removes an ended trigger from kept/, the index in which retention finds it.
func (t *Tx) DeleteEndedTrigger(job string, kind EndedTriggerKind, e TriggerEntry) error {
	return t.Delete(endedTriggerKey(job, kind, e))
}

// WaitingTriggers calls fn with the triggers of a job that wait for their time, first the one that starts first.
// It begins at from, or at the next one if that does not exist.
func (r records) WaitingTriggers(job string, from TriggerEntry, fn func(TriggerEntry) (bool, error)) error {
	var start []byte // nil lets the store begin at the floor
	if from != (TriggerEntry{At: math.MinInt64}) {
		start = waitingTriggerKey(job, from)
	}
	return r.scanTriggers(jobPrefix(prefixWaitingTriggers, job), start, fn)
}

// EndedTriggers calls fn with the ended triggers of a kind, first the one that ended first.
func (r records) EndedTriggers(job string, kind EndedTriggerKind, fn func(TriggerEntry) (bool, error)) error {
	return r.scanTriggers(endedTriggerPrefix(job, kind), nil, fn)
}

// EndedTriggersFrom is EndedTriggers, but begins at from, or at the next one if that does not exist.
func (r records) EndedTriggersFrom(job string, kind EndedTriggerKind, from TriggerEntry, fn func(TriggerEntry) (bool, error)) error {
	return r.scanTriggers(endedTriggerPrefix(job, kind), endedTriggerKey(job, kind, from), fn)
}

// ListsTriggers reports whether later/, kept/ or owed/ has an entry for any job whose ID is between first and last,
// inclusive.
func (r records) ListsTriggers(first, last string) (found bool, err error) {
	for _, prefix := range []string{prefixWaitingTriggers, prefixEndedTriggers, prefixOwed} {
		scanErr := r.src.Scan([]byte(prefix), jobPrefix(prefix, first), func(key []byte, _ func(Message) error) (bool, error) {
			job, _, _ := strings.Cut(string(key[len(prefix):]), "\x00")
			found = found || job <= last
			return false, nil
		})
		err = cmp.Or(err, scanErr)
	}
	return found, err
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

// NewestAttempt returns the last attempt in the history of an execution, nil if there is none.
func NewestAttempt(x *Execution) *Attempt {
	if n := len(x.GetHistory()); n > 0 {
		return x.History[n-1]
	}
	return nil
}

// AttemptNumber returns the highest number that an attempt of an execution has. It is above x.Attempts after a loss on
// standby, because the execution then keeps its place among those that have not started.
func AttemptNumber(x *Execution) int32 { return max(x.Attempts, NewestAttempt(x).GetNumber()) }

// HasStarted reports whether an execution has had an attempt since it was created or last redriven.
func HasStarted(x *Execution) bool { return x.Attempts > x.AttemptsBeforeRedrive }

// AwaitsRetry reports whether an execution has started, and waits for the time of a further attempt, without sleeping.
func AwaitsRetry(x *Execution) bool {
	return x.GetWait() == Wait_WAIT_INSTANT && HasStarted(x) && !x.Sleeping
}

// NextJobWithOwedWork returns the first job from an ID on that has an entry in owed/, "" if there is none.
func (r *Reader) NextJobWithOwedWork(from string) (job string, err error) {
	return r.nextJobWith(prefixOwed, from)
}
