package machine

import "github.com/chronos-go/chronos/store"

// An attempt has a lock on its job while it is on a node: an exclusive one if the job's executions must not overlap,
// and otherwise a shared one. For a job that runs on every node, each target has a lock of its own. The mode is in the
// execution's record, from which the store derives locks/.
//
// Below feature level 6, and with an ID that is too long for a page, an attempt has no lock mode. It then has a record
// in active/ and, if it is exclusive, the record locks/{job}.
const (
	noLockMode    = store.LockMode_LOCK_MODE_NONE
	sharedLock    = store.LockMode_LOCK_MODE_SHARED
	exclusiveLock = store.LockMode_LOCK_MODE_EXCLUSIVE
)

// lockOf returns the name of the record in locks/ for an attempt without a lock mode.
func lockOf(job string, x *store.Execution) string { return store.TargetKey(job, x.Target) }

// takeLock gives an execution the lock for the attempt that its node gets.
func (e *entry) takeLock(job *jobState, exec string, x *store.Execution, exclusive bool) error {
	hasMode := e.follows(attemptsHaveLockModes) && store.Packable(job.id, exec)
	switch {
	case hasMode && exclusive:
		x.LockMode = exclusiveLock
		setKey(e, e.m.excluder, jobOnNode{job.id, x.Target}, exec)
	case hasMode:
		x.LockMode = sharedLock
	case exclusive:
		return e.tx.PutLock(lockOf(job.id, x), &store.Lock{Execution: exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token})
	}
	return nil
}

// dropLock releases the lock of an attempt that leaves its node.
func (e *entry) dropLock(job *jobState, exec string, x *store.Execution) error {
	mode := x.LockMode
	x.LockMode = noLockMode
	if mode == exclusiveLock {
		deleteKey(e, e.m.excluder, jobOnNode{job.id, x.Target})
	}
	if mode != noLockMode || isGrouped(x) {
		return nil
	}
	lock, err := e.tx.Lock(lockOf(job.id, x))
	if err != nil || lock.GetExecution() != exec {
		return err
	}
	return e.tx.DeleteLock(lockOf(job.id, x))
}

// excluderOf returns the execution whose attempt has the exclusive lock that x needs, "" if none has it.
func (e *entry) excluderOf(job *jobState, x *store.Execution) (exec string, err error) {
	exec = e.m.excluder[jobOnNode{job.id, x.Target}]
	if exec != "" {
		return exec, nil
	}
	if len(e.m.attempts[job.id]) == 0 && e.follows(attemptsHaveLockModes) { // no attempt, so no record in locks/
		return "", nil
	}
	lock, err := e.tx.Lock(lockOf(job.id, x))
	return lock.GetExecution(), err
}
