package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A transaction is committed before it outgrows what Badger takes at once.
const (
	commitCells = 8_000 // changed records
	commitBytes = 512 << 10
)

// Full reports whether a transaction must be committed before another entry. The state does not
// depend on where a commit ends. Entries are applied whole, and nothing in memory outlives an entry
// unless the store holds it too.
func Full(tx *store.Tx) bool {
	cells, bytes := tx.Size()
	return cells >= commitCells || bytes >= commitBytes || tx.Unpacks()
}

// These bound what an entry changes. With what its commands name, it fits into one
// transaction of the store.
const (
	workMax         = 1_000
	workBytesMax    = 512 << 10
	removedBytesMax = 8 << 20 // they are only read
)

// atWorkLimit reports whether this log entry has changed as much as one transaction should hold. Further
// executions are left to the next entry.
func (e *entry) atWorkLimit() bool {
	return e.changedExecutions >= workMax || e.workBytes >= workBytesMax || e.removedBytes >= removedBytesMax
}

// continueInNextEntry asks for another log entry, to do the work that this one has to leave.
func (e *entry) continueInNextEntry() { e.eff.More = true }

// hasLeftWork reports whether this log entry has left work for another one.
func (e *entry) hasLeftWork() bool { return e.eff.More }

// countWork counts a changed execution against the limits of this log entry.
func (e *entry) countWork(x *store.Execution) {
	e.changedExecutions++
	e.workBytes += x.SizeVT()
}

// tryReserveBudget takes what changing x costs from the budget of this log entry, which limits executions
// and bytes. If too little is left, it takes nothing and returns false. The first execution always fits.
func (e *entry) tryReserveBudget(x *store.Execution) bool {
	if e.changedExecutions > 0 && (e.changedExecutions >= workMax || e.workBytes+x.SizeVT() > workBytesMax) {
		return false
	}
	e.countWork(x)
	return true
}

// A detour moves an execution from one queue to another, and starts nothing: a pause holds it, a resume
// releases it, or no node can run it. No free slot or capacity limits how many follow each other. So detours
// get only a part of an entry's budget, and a job only a part of that. The rest is left for other jobs.
const (
	detoursPerJob   = 200
	detoursPerEntry = 3 * detoursPerJob
)

// detours counts the detours of a log entry, and lists what it leaves to the next one.
type detours struct {
	total      int
	byJob      map[string]int
	jobs, keys []string // whose queues the next entry has to look at
}

// mayTakeDetour reports whether this log entry may move another execution of a job.
func (e *entry) mayTakeDetour(job string) bool {
	return e.detours.total < detoursPerEntry && e.detours.byJob[job] < detoursPerJob
}

// takeDetour counts a detour of a job's execution, unless the log entry may make no more.
//
// The last detour asks for another entry, and a refused one does not. A restarted node looks at more
// queues than the others, so it may refuse more, and must come to the same result.
func (e *entry) takeDetour(job string) bool {
	if !e.mayTakeDetour(job) {
		return false
	}
	if e.detours.byJob == nil {
		e.detours.byJob = map[string]int{}
	}
	e.detours.total++
	addToCount(e, e.detours.byJob, job, +1)
	if !e.mayTakeDetour(job) {
		e.continueInNextEntry()
	}
	return true
}

// revisitJob has the next log entry look at the queues of a job.
func (e *entry) revisitJob(job string) {
	e.detours.jobs = append(e.detours.jobs, job)
	e.continueInNextEntry()
}

// revisitKey has the next log entry look at the queues of a concurrency key, which this one has not finished.
func (e *entry) revisitKey(key string) { e.detours.keys = append(e.detours.keys, key) }

// passOnRevisits marks the queues that this log entry leaves to the next one.
func (e *entry) passOnRevisits() {
	for _, job := range e.detours.jobs {
		e.m.jobsToRecheck[job] = true
	}
	for _, key := range e.detours.keys {
		e.m.keysToRecheck[key] = true
	}
}

// hasHadItsShare reports whether a queue that so many executions have just left has to wait for the next
// log entry. An edit can release a whole backlog, which must not keep the other queues waiting until its
// end. Older releases know no such share.
func (e *entry) hasHadItsShare(left int) bool {
	return left >= workMax/2 && e.usesLevel(command.Level5)
}

// atFollowLimit reports whether this log entry must leave further notifications (Job.Follow) to the next.
// They may use only half of its budget, so that queued executions can still start.
func (e *entry) atFollowLimit() bool {
	return e.followSteps >= followStepsMax || e.notifiedBytes >= notifiedBytesMax || e.changedExecutions >= workMax/2 || e.workBytes >= workBytesMax/2
}

// parentsPerExecution is how many records of parents a Prune may remove per execution, on average.
const parentsPerExecution = 2

// groupSweepMax is the share of a log entry's work that sweeps may use. The rest is for starts.
const groupSweepMax = workMax / 2

// groupSweepBudget returns how many more executions or groups the sweeps of this log entry may look at.
func (e *entry) groupSweepBudget() int {
	if e.atWorkLimit() {
		return 0
	}
	return max(0, groupSweepMax-e.changedExecutions)
}

// tryReserveSweep reports whether this log entry may look at all active and buffered executions of a job
// at once, and counts them if so. Below feature level 5 it always may, as in older releases.
func (e *entry) tryReserveSweep(job *jobState) bool {
	active := job.state.Active + job.state.ActiveGrouped
	n := int(active) + len(job.state.Buffer)
	if active > 0 && e.swept+n > sweepMax && e.usesLevel(command.Level5) {
		return false
	}
	e.swept += n
	return true
}

func (e *entry) atSweepLimit() bool {
	return e.swept >= sweepMax || e.sweptBytes >= sweepBytesMax || e.removedBytes >= removedBytesMax
}

// lookBackMax limits how many records an entry reads to find previous successes. Where it stops,
// Execution.PreviousSuccessUpTo says where the node of the attempt continues.
const lookBackMax = 1_000

// triggerLookBack is how many of these the search for a trigger may read, and counts as. Triggers that run side
// by side overtake each other all the time, and a search for each would take longer than all else.
const triggerLookBack = 100

// pruneReadMax bounds the size of the records that one command reads to remove them.
const pruneReadMax = 8 << 20

// attachmentsMax is how many attachments one Prune removes. Each of them can have 256 KiB.
const attachmentsMax = 32

// queryIndexStep is how many records one step adds to the query index. Each may change another page.
const queryIndexStep = 1_000

// These limit how much an entry does to notify followers.
const (
	followStepsMax   = 2_000
	notifiedBytesMax = 256 << 10
)

// These bound what one log entry looks at for such changes. They come on top of workMax, so that a sweep
// and the start of queued executions never hold each other up.
const (
	sweepMax      = workMax / 2
	sweepBytesMax = workBytesMax / 2
)

// These bound how much of the ledger one step reads, so that other entries need not wait long.
const (
	indexReadMax  = 2_000
	indexReadSize = 4 << 20
)

// skipsBeforeStop is how many records one Prune skips in the ledger before it stops. If it has skipped
// skipsBeforeSavingPosition, it saves its position for the next one. Below feature level 4, neither applies. From
// level 5 on, the records that it removes count for the second, because searches pass them until a compaction.
const (
	skipsBeforeStop           = 5_000
	skipsBeforeSavingPosition = 100
)
