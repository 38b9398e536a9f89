package machine

import "github.com/chronos-go/chronos/store"

// transaction is a transaction of the store, with names for what the state machine does with it. The
// store reads a record before its first write. The assume and insert methods save that read, but damage
// the state's digest if the record does exist.
type transaction struct{ *store.Tx }

// assumeNoExecution promises the store that an execution has no record yet, which saves a lookup.
func (t transaction) assumeNoExecution(job, exec string) error { return t.NoExecution(job, exec) }

// assumeNoActiveRecord promises the store that an execution has no record in active/, which saves a lookup.
func (t transaction) assumeNoActiveRecord(job, exec string) error { return t.NoActive(job, exec) }

// assumeNoSchedule promises the store that a job has no schedule state, which saves a lookup.
func (t transaction) assumeNoSchedule(job string) error { return t.NoSchedule(job) }

// insertWaiting writes an entry of a queue, which must be new. NoWaiting promises that to the store,
// which then does not look for an old one.
func (t transaction) insertWaiting(w store.WaitingEntry) error {
	if err := t.NoWaiting(w); err != nil {
		return err
	}
	return t.PutWaiting(w)
}

// insertWaitingTrigger adds a trigger to those that wait for their time. It must be new there.
func (t transaction) insertWaitingTrigger(job string, entry store.TriggerEntry) error {
	if err := t.AssumeNoWaitingTrigger(job, entry); err != nil {
		return err
	}
	return t.PutWaitingTrigger(job, entry)
}

// insertDue writes an entry of the due index, which must be new. NoDue promises that to the store,
// which then does not look for an old one.
func (t transaction) insertDue(d store.DueEntry) error {
	if err := t.NoDue(d); err != nil {
		return err
	}
	return t.PutDue(d)
}

// insertVersion writes version n of a job, which must be new. NoVersion promises that to the store,
// which then does not look for an old one.
func (t transaction) insertVersion(job string, n uint64, v *store.Version) error {
	if err := t.NoVersion(job, n); err != nil {
		return err
	}
	return t.PutVersion(job, n, v)
}

// scheduleForUpdate reads a job's schedule state, nil if there is none. The caller may change it.
func (t transaction) scheduleForUpdate(job string) (*store.Schedule, error) {
	return t.TakeSchedule(job)
}

// keyState reads the record of a concurrency key, which the store calls Places; nil if there is none.
func (t transaction) keyState(key string) (*keyState, error) { return t.Places(key) }

// putKeyState writes the record of a concurrency key, which the store calls Places.
func (t transaction) putKeyState(key string, s *keyState) error { return t.PutPlaces(key, s) }

// deleteKeyState removes the record of a concurrency key, which the store calls Places.
func (t transaction) deleteKeyState(key string) error { return t.DeletePlaces(key) }

// releaseSavepoints keeps all writes that were not undone, and frees what an undo would need.
func (t transaction) releaseSavepoints() { t.Keep() }
