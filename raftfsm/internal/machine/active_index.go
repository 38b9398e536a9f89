package machine

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// activeIndex answers questions about the index of active and buffered executions without a scan of it,
// because one job can have 100,000 entries there that wait for a slot or a node. Its own size depends on
// the capacity of the nodes, and not on how many executions wait.
//
// An attempt with a lock mode has no record in active/. The store lists it only at the end of the log entry, and
// not by job, so the state machine knows it from here alone.
type activeIndex struct {
	attempts attemptsByJob
	excluder map[jobOnNode]string // the attempt with LockMode_LOCK_MODE_EXCLUSIVE, by job and target
	bound    map[jobOnNode]int    // entries without a group that are bound to a node; under anyNode, the sum for the job
	standbys map[jobOnNode]int    // attempts on standby
	startBounds

	itemsOfCall map[uint64]int // attempts on nodes, by the number of their call
}

// attemptsByJob has the node of each assigned execution, by job and key.
type attemptsByJob map[string]map[string]assignee

// assignee is the incarnation of a node that has an attempt.
type assignee struct {
	node        string
	incarnation uint64
	call        uint64
	listing     *store.Active // nil unless the attempt has a lock mode
}

func assigneeOf(a *store.Active) assignee {
	if a.LockMode == noLockMode {
		return assignee{a.Node, a.Incarnation, a.Call, nil}
	}
	return assignee{a.Node, a.Incarnation, a.Call, a}
}

type jobOnNode struct{ job, node string }

func newActiveIndex() activeIndex {
	return activeIndex{
		attempts: attemptsByJob{}, excluder: map[jobOnNode]string{}, bound: map[jobOnNode]int{}, standbys: map[jobOnNode]int{},
		itemsOfCall: map[uint64]int{},
	}
}

// read adds an entry that the store has.
func (x *activeIndex) read(job, exec string, a *store.Active) {
	if node := boundNodeOf(exec); node != anyNode && !a.Grouped {
		x.bound[jobOnNode{job, node}]++
		x.bound[jobOnNode{job, anyNode}]++
	}
	if a.Node == "" {
		return
	}
	if x.attempts[job] == nil {
		x.attempts[job] = map[string]assignee{}
	}
	x.attempts[job][exec] = assigneeOf(a)
	x.noteStart(a)
	if a.Call != 0 {
		x.itemsOfCall[a.Call]++
	}
	if a.Standby {
		x.standbys[jobOnNode{job, a.Node}]++
	}
	if a.LockMode == exclusiveLock {
		x.excluder[jobOnNode{job, boundNodeOf(exec)}] = exec
	}
}

// listingOf returns the entry of an execution in the active index, nil if it has none.
func (e *entry) listingOf(job *jobState, exec string) (*store.Active, error) {
	if e.lacksActiveRecord(job, exec) {
		return e.m.attempts[job.id][exec].listing, nil
	}
	return e.tx.ActiveRecord(job.id, exec)
}

// lacksActiveRecord reports whether an execution is known, without a lookup, to have no record in active/.
func (e *entry) lacksActiveRecord(job *jobState, exec string) bool {
	return e.unlisted == ledgerKey{job.id, exec} || e.m.attempts[job.id][exec].listing != nil
}

// eachListed calls fn with the entries of the active index that come after an execution, in order, until fn returns
// false. It lists the entries of one job, or of all jobs if job is empty. Attempts with a lock mode are only in
// memory, so it merges them with the records in active/.
func (e *entry) eachListed(job string, after ledgerKey, fn func(ledgerKey, *store.Active) bool) error {
	attempts := e.m.attempts
	if job != "" {
		attempts = attemptsByJob{job: attempts[job]}
	}
	locked := attempts.list(after, func(a assignee) bool { return a.listing != nil })
	visitNextLocked := func() bool {
		next := locked[0]
		locked = locked[1:]
		return fn(next, attempts[next.job][next.exec].listing)
	}
	more := true
	err := e.tx.ActiveWithoutLock(job, after.job, after.exec, func(job, exec string, a *store.Active) (bool, error) {
		stored := ledgerKey{job, exec}
		for more && len(locked) > 0 && locked[0].compare(stored) < 0 {
			more = visitNextLocked()
		}
		if more {
			more = fn(stored, a)
		}
		return more, nil
	})
	if err != nil {
		return err
	}
	for more && len(locked) > 0 {
		more = visitNextLocked()
	}
	return nil
}

// putInActiveIndex lists an unfinished execution, with its node if it has one, in the index of active and
// buffered ones. Through that index, commands find it without reading the job's whole history.
//
// Its handler may ask for the job's previous successful run. So that run's record is pinned: retention
// does not remove it while x is listed.
func (e *entry) putInActiveIndex(job *jobState, exec string, x *store.Execution) error {
	a := store.ActiveOf(x)
	lacksRecord := e.lacksActiveRecord(job, exec)
	if lacksRecord && a.LockMode == noLockMode {
		if err := e.tx.assumeNoActiveRecord(job.id, exec); err != nil {
			return err
		}
	}
	if hasPreviousSuccessKey(x) {
		if err := e.pinPreviousSuccess(job, exec, x.PreviousSuccessUpTo); err != nil {
			return err
		}
	}
	if err := e.noteListed(job, exec, a); err != nil {
		return err
	}
	switch {
	case a.LockMode == noLockMode:
		return e.tx.PutActive(job.id, exec, a)
	case lacksRecord:
		return nil
	}
	return e.tx.DeleteActive(job.id, exec)
}

// removeFromActiveIndex removes x from the index of active and buffered executions. Its handler can no longer
// ask for the job's previous success, so x stops protecting that record from retention.
func (e *entry) removeFromActiveIndex(job *jobState, exec string, x *store.Execution) error {
	if hasPreviousSuccessKey(x) {
		if err := e.unpinPreviousSuccess(job, exec, x.PreviousSuccessUpTo); err != nil {
			return err
		}
	}
	lacksRecord := e.lacksActiveRecord(job, exec)
	if err := e.noteUnlisted(job, exec); err != nil || lacksRecord {
		return err
	}
	return e.tx.DeleteActive(job.id, exec)
}

// noteListed updates activeIndex for an execution that is about to be listed as a.
func (e *entry) noteListed(job *jobState, exec string, a *store.Active) error {
	if !a.Grouped { // else it overlaps only with its group
		if err := e.countBound(job, exec, +1); err != nil {
			return err
		}
	}
	e.unlisted = ledgerKey{}
	if a.Node == "" {
		e.forgetAttempt(job, exec)
		return nil
	}
	e.recountAttempt(job.id, exec, assigneeOf(a))
	e.countStandby(job, e.m.attempts[job.id][exec].listing, -1)
	e.countStandby(job, a, +1)
	e.m.noteStart(a)
	if e.m.attempts[job.id] == nil {
		setKey(e, e.m.attempts, job.id, map[string]assignee{})
	}
	setKey(e, e.m.attempts[job.id], exec, assigneeOf(a))
	return nil
}

// noteUnlisted updates activeIndex for an execution that is about to leave the index.
func (e *entry) noteUnlisted(job *jobState, exec string) error {
	if err := e.countBound(job, exec, -1); err != nil {
		return err
	}
	e.forgetAttempt(job, exec)
	return nil
}

// forgetAttempt notes that an execution is on no node.
func (e *entry) forgetAttempt(job *jobState, exec string) {
	e.recountAttempt(job.id, exec, assignee{})
	ofJob := e.m.attempts[job.id]
	e.countStandby(job, ofJob[exec].listing, -1)
	if _, assigned := ofJob[exec]; assigned && len(ofJob) == 1 {
		deleteKey(e, e.m.attempts, job.id)
	} else {
		deleteKey(e, ofJob, exec)
	}
}

// countStandby counts an entry that comes (+1) or goes (-1), if its attempt is on standby. a may be nil.
func (e *entry) countStandby(job *jobState, a *store.Active, change int) {
	if a.GetStandby() {
		addToCount(e, e.m.standbys, jobOnNode{job.id, a.Node}, change)
	}
}

// countBound counts an entry that is about to be written (+1) or removed (-1), if it is bound to a node.
func (e *entry) countBound(job *jobState, exec string, change int) error {
	node := boundNodeOf(exec)
	if node == anyNode {
		return nil
	}
	old, err := e.listingOf(job, exec)
	wasListed := old != nil
	willBeListed := change > 0
	if err != nil || wasListed == willBeListed || old.GetGrouped() {
		return err
	}
	addToCount(e, e.m.bound, jobOnNode{job.id, node}, change)
	addToCount(e, e.m.bound, jobOnNode{job.id, anyNode}, change)
	return nil
}

// countActiveElsewhere counts the active executions of a job that are bound to another node than this one.
func (e *entry) countActiveElsewhere(job *jobState, node string) uint64 {
	n := e.m.bound[jobOnNode{job.id, anyNode}] - e.m.bound[jobOnNode{job.id, node}]
	uncount := func(buffered string) { // the index lists it, but it is not active
		if !mayShareNode(node, boundNodeOf(buffered)) {
			n--
		}
	}
	for _, exec := range job.state.Buffer {
		if !job.takenFromBuffer[exec] {
			uncount(exec)
		}
	}
	for exec := range job.takenFromBuffer {
		uncount(exec)
	}
	return uint64(n)
}

// list returns the assigned executions whose assignee want selects, in the order of the index, beginning
// after an execution.
func (all attemptsByJob) list(after ledgerKey, want func(assignee) bool) (out []ledgerKey) {
	for job, ofJob := range all {
		for exec, h := range ofJob {
			if one := (ledgerKey{job, exec}); want(h) && one.compare(after) > 0 {
				out = append(out, one)
			}
		}
	}
	slices.SortFunc(out, ledgerKey.compare)
	return out
}

// listAssigned lists the executions of a job that are on a node, and for which want returns true.
func (e *entry) listAssigned(job *jobState, want func(*store.Execution) bool) ([]ledgerRecord, error) {
	return e.listAssignedAnd(job, nil, want)
}

// listAssignedOrAhead lists the executions of a job that are on a node, or are scheduled and not due yet, and for
// which want returns true.
func (e *entry) listAssignedOrAhead(job *jobState, want func(*store.Execution) bool) ([]ledgerRecord, error) {
	if job.state.Active == 0 {
		return e.listAssigned(job, want)
	}
	var ahead []string
	err := e.tx.ActiveWithoutLock(job.id, job.id, store.KeyFloor(e.now+1), func(_, exec string, a *store.Active) (bool, error) { // keys sort by due time
		if isScheduled := store.KeyGeneration(exec) != 0; isScheduled && a.Node == "" {
			ahead = append(ahead, exec)
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return e.listAssignedAnd(job, ahead, want)
}

// listAssignedAnd lists the executions of a job that are on a node or have one of these keys, and for which want
// returns true.
func (e *entry) listAssignedAnd(job *jobState, keys []string, want func(*store.Execution) bool) (out []ledgerRecord, err error) {
	if !e.follows(editsLookOnlyAtNodes) {
		return e.listActiveOrBuffered(job, want)
	}
	for exec := range e.m.attempts[job.id] {
		keys = append(keys, exec)
	}
	slices.Sort(keys)
	err = e.eachOf(job, keys, func(exec string, x *store.Execution) bool {
		if want(x) {
			out = append(out, ledgerRecord{exec, x})
		}
		return true
	})
	return out, err
}
