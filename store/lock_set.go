package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// An attempt whose execution has a LockMode needs only one entry besides the execution's record. The store
// derives it from that record, and keeps it in the packed set below locks/. The set is in the order of fencing
// tokens, so it grows at one end, and attempts that start together share a page, whatever their jobs and due
// times. The capacity of the nodes bounds the set's size, so a reader that needs another order sorts it.
//
// An attempt that began in formats 1 to 5 has no LockMode. Until it ends, it keeps its record in active/, its entry in
// setAssigned and, if it excludes others, the record locks/{job}.

// lockEntry is an entry of setLocks.
type lockEntry struct {
	job, exec string
	due       int64
}

// lockEntryHead is the size of the token and the due time.
const lockEntryHead = 16

// appendLockEntry appends {token}{due}{job}\x00{exec} for the execution with a key of executions/.
func appendLockEntry(b []byte, token uint64, due int64, key []byte) []byte {
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, token), orderedTime(due))
	return append(b, key[len(prefixExecutions):]...)
}

// parseLockEntry decodes an entry of setLocks.
func parseLockEntry(entry []byte) (lockEntry, error) {
	if bytes.IndexByte(entry[min(len(entry), lockEntryHead):], 0) < 0 {
		return lockEntry{}, damage.Errorf("locks/ has the entry %q", entry)
	}
	job, exec, _ := strings.Cut(string(entry[lockEntryHead:]), "\x00")
	return lockEntry{job, exec, timeOfKey(binary.BigEndian.Uint64(entry[8:]))}, nil
}

// compare compares the entry with an execution, by job and then by key. That is the order of active/.
func (l lockEntry) compare(job, exec string) int {
	return cmp.Or(strings.Compare(l.job, job), strings.Compare(l.exec, exec))
}

// lockCache keeps the result of readLocks for a Reader, which may be asked about many jobs.
type lockCache struct {
	once sync.Once
	all  []lockEntry
	err  error
}

// allLocks returns the entries of setLocks by job and execution. The caller must not change them.
func (r records) allLocks() ([]lockEntry, error) {
	c := r.lockCache
	if c == nil {
		return r.readLocks()
	}
	c.once.Do(func() { c.all, c.err = r.readLocks() })
	return c.all, c.err
}

func (r records) readLocks() (all []lockEntry, err error) {
	err = r.eachInSet(setLocks, nil, func(entry []byte) (bool, error) {
		l, err := parseLockEntry(entry)
		all = append(all, l)
		return true, err
	})
	slices.SortFunc(all, func(a, b lockEntry) int { return a.compare(b.job, b.exec) })
	return all, err
}

// Active calls fn with the active and buffered executions of a job, or of all jobs if job is empty. It
// begins after the execution afterExec of the job afterJob, so that a caller can continue later. In a
// transaction, call UpdateQueryIndex first.
func (r records) Active(job, afterJob, afterExec string, fn func(job, exec string, a *Active) (bool, error)) error {
	locks, err := r.allLocks()
	if err != nil {
		return err
	}
	first, _ := slices.BinarySearchFunc(locks, 0, func(l lockEntry, _ int) int {
		if l.job < job || l.compare(afterJob, afterExec) <= 0 {
			return -1
		}
		return +1
	})
	locks = locks[first:]

	// Merge the sorted locks into the scan of active/.
	more := true
	passLocksWhile := func(next func(lockEntry) bool) (err error) {
		for more && err == nil && len(locks) > 0 && next(locks[0]) {
			more, err = r.passLock(locks[0], fn)
			locks = locks[1:]
		}
		return err
	}
	err = r.ActiveWithoutLock(job, afterJob, afterExec, func(job, exec string, a *Active) (bool, error) {
		err := passLocksWhile(func(l lockEntry) bool { return l.compare(job, exec) < 0 })
		if more && err == nil {
			more, err = fn(job, exec, a)
		}
		return more, err
	})
	if err != nil {
		return err
	}
	return passLocksWhile(func(l lockEntry) bool { return job == "" || l.job == job })
}

// passLock calls fn with the attempt that an entry names.
func (r records) passLock(l lockEntry, fn func(job, exec string, a *Active) (bool, error)) (more bool, err error) {
	x, err := r.Execution(l.job, l.exec)
	if err != nil {
		return false, err
	}
	if x.GetLockMode() == LockMode_LOCK_MODE_NONE {
		return false, damage.Errorf("locks/ names the execution %s, which no node has", JoinID(l.job, l.exec))
	}
	return fn(l.job, l.exec, ActiveOf(x))
}

// ActiveWithoutLock calls fn with the records in active/ of a job, or of all jobs if job is empty. Unlike
// Active, it omits the attempts that have a LockMode. It begins after the execution afterExec of the job
// afterJob.
func (r records) ActiveWithoutLock(job, afterJob, afterExec string, fn func(job, exec string, a *Active) (bool, error)) error {
	prefix := []byte(prefixActive)
	if job != "" {
		prefix = jobPrefix(prefixActive, job)
	}
	from := prefix
	if afterJob != "" {
		from = append(activeKey(afterJob, afterExec), 0) // the first possible key after it
	}
	return r.src.Scan(prefix, from, func(key []byte, decode func(Message) error) (bool, error) {
		j, exec, err := parseJobKey(prefixActive, key)
		if err != nil {
			return false, err
		}
		a := &Active{}
		if err := decode(a); err != nil {
			return false, err
		}
		return fn(j, exec, a)
	})
}

// NoPreviousSuccess is the Execution.PreviousSuccessUpTo of an execution that has no previous success. It is lower
// than every key.
const NoPreviousSuccess = "0"

// ActiveOf derives the Active record of an active or buffered execution.
func ActiveOf(x *Execution) *Active {
	a := &Active{Grouped: x.Group != "" || x.InPlainGroup || x.GaveUpTurn, LockMode: x.LockMode}
	if x.Wait == Wait_WAIT_ASSIGNED {
		a.Node = x.Node
		a.Incarnation = x.Incarnation
		a.Token = x.Token
		a.Call = x.Call
	}
	if x.LockMode != LockMode_LOCK_MODE_NONE {
		a.Standby = x.Standby > 0
		a.Slot = x.Slot
		if x.Origin == Origin_ORIGIN_SCHEDULE && x.Group == "" && x.Attempts == 1 {
			a.RunStartsAt = x.ReadyAt
		}
	}
	if x.PreviousSuccessUpTo != NoPreviousSuccess {
		a.PreviousSuccessUpTo = x.PreviousSuccessUpTo
	}
	return a
}
