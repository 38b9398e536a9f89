package store

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// source reads records: a Tx or a Reader.
type source interface {
	value(key []byte) ([]byte, error) // in its envelope; nil if there is none
	Scan(prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error
}

// records reads typed records. It returns nil for records that do not exist.
type records struct {
	src       source
	keyBuffer []byte     // for tempKey; nil in a Reader, which goroutines may share
	lockCache *lockCache // nil in a Tx, whose records change
}

// tempKey returns the key {prefix}{job}\x00{exec}. It is valid until the next use of keyBuffer.
// That saves an allocation for each access to the most frequent records.
func (r records) tempKey(prefix, job, exec string) []byte {
	if r.keyBuffer == nil {
		return append(jobPrefix(prefix, job), exec...)
	}
	return append(appendJobPrefix(r.keyBuffer, prefix, job), exec...)
}

// tempJobKey is tempKey for the key {prefix}{job}.
func (r records) tempJobKey(prefix, job string) []byte {
	if r.keyBuffer == nil {
		return []byte(prefix + job)
	}
	return append(append(r.keyBuffer, prefix...), job...)
}

// read returns the decoded record at key, nil if there is none.
func read[R any, M interface {
	*R
	Message
}](src source, key []byte) (M, error) {
	value, err := src.value(key)
	if err != nil || value == nil {
		return nil, err
	}
	m := M(new(R))
	if err := codec.Merge(key, value[codec.EnvelopeSize:], m); err != nil {
		return nil, err
	}
	return m, nil
}

// Job reads jobs/{id}.
func (r records) Job(id string) (*Job, error) {
	return read[Job](r.src, r.tempJobKey(prefixJobs, id))
}

// Version reads versions/{job}/{version}. Version 1 may have no record yet; see StoreFirstVersion.
func (r records) Version(job string, n uint64) (*Version, error) {
	v, err := read[Version](r.src, versionKey(job, n))
	if err != nil || v != nil || n != 1 {
		return v, err
	}
	return r.uneditedVersion(job)
}

// uneditedVersion returns version 1 of a job that was never edited. The job's record has all of it. It
// returns nil for other jobs.
func (r records) uneditedVersion(job string) (*Version, error) {
	j, err := r.Job(job)
	if err != nil || j == nil || j.Version != 1 || j.Deleted {
		return nil, err
	}
	return &Version{Generation: j.Generation, At: j.UpdatedAt, Actor: j.Actor, Note: j.Note, Definition: j.Definition}, nil
}

// Schedule reads schedule/{job}.
func (r records) Schedule(job string) (*Schedule, error) {
	return read[Schedule](r.src, r.tempJobKey(prefixSchedule, job))
}

// Execution reads executions/{job}/{exec}.
func (r records) Execution(job, exec string) (*Execution, error) {
	return read[Execution](r.src, r.tempKey(prefixExecutions, job, exec))
}

// ActiveRecord reads active/{job}/{exec}. An attempt with a LockMode has none.
func (r records) ActiveRecord(job, exec string) (*Active, error) {
	return read[Active](r.src, r.tempKey(prefixActive, job, exec))
}

// Lock reads locks/{job}. An attempt with a LockMode has none.
func (r records) Lock(job string) (*Lock, error) { return read[Lock](r.src, lockKey(job)) }

// Held reads held/{name}, a lock that the program has acquired.
func (r records) Held(name string) (*Held, error) { return read[Held](r.src, heldKey(name)) }

// Places reads places/{concurrency key}: the slots that are taken, and the starts that count against
// a rate.
func (r records) Places(key string) (*Places, error) {
	return read[Places](r.src, placesKey(key))
}

// ConcurrencyKeys calls fn with each concurrency key and its usage: the slots that are taken, and the
// starts that count against its rate. It goes in ascending order, and skips the keys before from.
func (r records) ConcurrencyKeys(from string, fn func(key string, usage *Places) (bool, error)) error {
	return r.src.Scan([]byte(prefixPlaces), placesKey(from), func(key []byte, decode func(Message) error) (bool, error) {
		usage := &Places{}
		if err := decode(usage); err != nil {
			return false, err
		}
		return fn(string(key[len(prefixPlaces):]), usage)
	})
}

// Session reads nodes/{id}.
func (r records) Session(node string) (*Session, error) {
	return read[Session](r.src, nodeKey(node))
}

// TriggerKey reads keys/{job}/{key}.
func (r records) TriggerKey(job, key string) (*Reference, error) {
	return read[Reference](r.src, triggerKey(job, key))
}

// Payload reads payloads/{job}/{exec}.
func (r records) Payload(job, exec string) (*Payload, error) {
	return read[Payload](r.src, r.tempKey(prefixPayloads, job, exec))
}

// Jobs calls fn with each job in the order of IDs, starting at from.
func (r records) Jobs(from string, fn func(id string, decode func() (*Job, error)) (bool, error)) error {
	return r.src.Scan([]byte(prefixJobs), jobKey(from), func(key []byte, decode func(Message) error) (bool, error) {
		return fn(string(key[len(prefixJobs):]), func() (*Job, error) {
			j := &Job{}
			return j, decode(j)
		})
	})
}

// Versions calls fn with the versions of a job, oldest first, starting at from.
func (r records) Versions(job string, from uint64, fn func(version uint64, v *Version) (bool, error)) error {
	prefix := jobPrefix(prefixVersions, job)
	found := false
	err := r.src.Scan(prefix, versionKey(job, from), func(key []byte, decode func(Message) error) (bool, error) {
		found = true
		n, err := numberAtEnd(key)
		if err != nil {
			return false, err
		}
		v := &Version{}
		if err := decode(v); err != nil {
			return false, err
		}
		return fn(n, v)
	})
	if err != nil || found || from > 1 {
		return err
	}
	// Until its first edit, a job has version 1 only in its own record.
	v, err := r.uneditedVersion(job)
	if err == nil && v != nil {
		_, err = fn(1, v)
	}
	return err
}

// Executions calls fn with the executions of a job, earliest due first, starting at the key from.
func (r records) Executions(job, from string, fn func(exec string, x *Execution) (bool, error)) error {
	prefix := jobPrefix(prefixExecutions, job)
	return r.src.Scan(prefix, executionKey(job, from), func(key []byte, decode func(Message) error) (bool, error) {
		x := &Execution{}
		if err := decode(x); err != nil {
			return false, err
		}
		return fn(string(key[len(prefix):]), x)
	})
}

// ExecutionKeys calls fn with the keys of a job's executions, earliest due first, starting at from.
func (r records) ExecutionKeys(job, from string, fn func(exec string) bool) error {
	prefix := jobPrefix(prefixExecutions, job)
	return r.src.Scan(prefix, executionKey(job, from), func(key []byte, _ func(Message) error) (bool, error) {
		return fn(string(key[len(prefix):])), nil
	})
}

// Waiting calls fn with the executions in the queue of a class, or in all queues if class is empty. A
// class names what they wait for, such as a node with their handler. In each queue, the next one to
// start comes first.
func (r records) Waiting(class string, fn func(WaitingEntry) (bool, error)) error {
	prefix := []byte(prefixWaiting)
	if class != "" {
		prefix = jobPrefix(prefixWaiting, class)
	}
	return r.waiting(prefix, nil, fn)
}

// waiting calls fn with the entries of waiting/ that have a prefix, from the key start on, until fn
// returns false.
func (r records) waiting(prefix, start []byte, fn func(WaitingEntry) (bool, error)) error {
	return r.src.Scan(prefix, start, func(key []byte, _ func(Message) error) (bool, error) {
		w, err := parseWaitingKey(key)
		if err != nil {
			return false, err
		}
		return fn(w)
	})
}

// Sessions calls fn with the session of each node, in the order of IDs.
func (r records) Sessions(fn func(node string, s *Session) (bool, error)) error {
	return r.src.Scan([]byte(prefixNodes), nil, func(key []byte, decode func(Message) error) (bool, error) {
		s := &Session{}
		if err := decode(s); err != nil {
			return false, err
		}
		return fn(string(key[len(prefixNodes):]), s)
	})
}

// Results calls fn with the results that are saved to answer repeated commands, oldest log entry
// first.
func (r records) Results(fn func(index uint64, a *Answers) (bool, error)) error {
	return r.src.Scan([]byte(prefixResults), nil, func(key []byte, decode func(Message) error) (bool, error) {
		index, err := numberAtEnd(key)
		if err != nil {
			return false, err
		}
		a := &Answers{}
		if err := decode(a); err != nil {
			return false, err
		}
		return fn(index, a)
	})
}

// AnswersSince calls fn with the saved results of the commands after a position in the log whose IDs begin with
// idPrefix, newest log entry first. isComplete reports whether no result after that position is forgotten.
func (r *Reader) AnswersSince(position uint64, idPrefix []byte, fn func(*Answer) error) (isComplete bool, err error) {
	prefix := []byte(prefixResults)
	sc, err := r.view.Scan(prefix, memory.PrefixEnd(prefix), true)
	if err != nil {
		return false, err
	}
	defer sc.Close()
	err = sc.Each(func(key []byte, decode func(Message) error) (more bool, _ error) {
		if r.gen.storeClosing.Load() {
			return false, ErrClosed
		}
		index, err := numberAtEnd(key)
		if err != nil {
			return false, err
		}
		isComplete = index <= position
		if isComplete || !bytes.Contains(sc.Value, idPrefix) { // most records have no such ID, and decoding costs far more
			return !isComplete, nil
		}
		var all Answers
		err = decode(&all)
		for _, one := range all.Answers {
			if err == nil && bytes.HasPrefix(one.Command, idPrefix) {
				err = fn(one)
			}
		}
		return true, err
	})
	return isComplete, err
}

// JoinID returns the public ID of an execution.
func JoinID(job, exec string) string { return job + ":" + exec }

// SplitID is the reverse of JoinID.
func SplitID(id string) (job, exec string, ok bool) {
	i := strings.LastIndexByte(id, ':')
	if i <= 0 || i == len(id)-1 {
		return "", "", false
	}
	return id[:i], id[i+1:], true
}

// ExecutionsReverse calls fn with the executions of a job, latest due first. It starts with the
// last key below before, or with the last of all if before is empty.
func (r *Reader) ExecutionsReverse(job, before string, fn func(exec string, x *Execution) (bool, error)) error {
	prefix := jobPrefix(prefixExecutions, job)
	var from []byte
	if before != "" {
		from = executionKey(job, before)
	}
	return r.ScanReverse(prefix, from, func(key []byte, decode func(Message) error) (bool, error) {
		exec := string(key[len(prefix):])
		if exec == before {
			return true, nil
		}
		x := &Execution{}
		if err := decode(x); err != nil {
			return false, err
		}
		return fn(exec, x)
	})
}

// HeldUnder calls fn with each named lock whose name begins with prefix. That includes locks that are
// void because their node's session has ended.
func (r records) HeldUnder(prefix string, fn func(name string, h *Held)) error {
	return r.src.Scan(heldKey(prefix), nil, func(key []byte, decode func(Message) error) (bool, error) {
		h := &Held{}
		if err := decode(h); err != nil {
			return false, err
		}
		fn(string(key[len(prefixHeld):]), h)
		return true, nil
	})
}

// ExecutionsBefore calls fn with the executions of a job whose keys are lower than before, latest due
// first, with the writes of this transaction. fn may not write.
func (t *Tx) ExecutionsBefore(job, before string, fn func(exec string, x *Execution) (bool, error)) error {
	if t.endErr != nil {
		return t.endErr
	}
	prefix := jobPrefix(prefixExecutions, job)
	start := executionKey(job, before)
	ownWrites := asSortedChanges(t.cache.dirtyUpTo(prefix, start))
	const reverse = true
	sc, err := t.view.Scan(prefix, start, reverse, ownWrites)
	if err != nil {
		return err
	}
	defer sc.Close()
	outer := t.running
	t.running = sc // makes writes fail during the scan
	defer func() { t.running = outer }()
	return sc.Each(func(key []byte, decode func(Message) error) (bool, error) {
		if bytes.Equal(key, start) { // the scan includes its start
			return true, nil
		}
		x := &Execution{}
		if err := decode(x); err != nil {
			return false, err
		}
		return fn(string(key[len(prefix):]), x)
	})
}

// Unfinished returns how many executions of a job have not ended: those that run or may start, those
// in its buffer and its queue, and triggers that wait for their time.
func Unfinished(st *Schedule) uint64 {
	return st.GetActive() + st.GetActiveGrouped() + uint64(len(st.GetBuffer())) + st.GetQueued() + st.GetWaitingTriggers()
}

// OnlyKeepsPauses reports whether a removed job has nothing left to delete but the pauses that it keeps for its return.
func OnlyKeepsPauses(st *Schedule) bool {
	return st.GetKeepsPauses() && LeftToDelete(st) == st.PausedGroups
}

// LeftToDelete counts the unfinished executions of a job, and the pauses and schedules of its groups. The ID of a
// deleted job is free when none is left.
func LeftToDelete(st *Schedule) uint64 {
	return Unfinished(st) + st.GetPausedGroups() + st.GetGroupSchedules()
}

// Logs reads logs/{job}/{exec}.
func (r records) Logs(job, exec string) (*Logs, error) {
	return read[Logs](r.src, logsKey(job, exec))
}

// Backfill reads backfills/{job}/{number}.
func (r records) Backfill(job string, number uint64) (*BackfillCount, error) {
	return read[BackfillCount](r.src, appendBackfillKey(r.keyBuffer, job, number))
}

// Backfills returns the progress records of a job's backfills, oldest first.
func (r records) Backfills(job string) (all []*BackfillCount, err error) {
	err = r.src.Scan(jobPrefix(prefixBackfills, job), nil, func(_ []byte, decode func(Message) error) (bool, error) {
		c := &BackfillCount{}
		all = append(all, c)
		return true, decode(c)
	})
	return all, err
}

// UnfinishedOf returns how many executions of a backfill have not ended.
func UnfinishedOf(c *BackfillCount) uint64 {
	return c.GetCreated() - c.GetSucceeded() - c.GetFailed() - c.GetCanceled() - c.GetSkipped()
}

// AllExecutions calls fn with the executions of all jobs, in the order of jobs and keys. It begins after
// the execution afterExec of the job afterJob.
func (r records) AllExecutions(afterJob, afterExec string, fn func(job, exec string, x *Execution) (bool, error)) error {
	from := append(executionKey(afterJob, afterExec), 0) // the first possible key after it
	return r.src.Scan([]byte(prefixExecutions), from, func(key []byte, decode func(Message) error) (bool, error) {
		job, exec, err := parseJobKey(prefixExecutions, key)
		if err != nil {
			return false, fmt.Errorf("record %q: %w", key, err)
		}
		x := &Execution{}
		if err := decode(x); err != nil {
			return false, err
		}
		return fn(job, exec, x)
	})
}
