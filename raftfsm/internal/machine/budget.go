package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A log entry does limited work, so that it fits into one transaction, and other entries get their turn soon. All
// nodes must stop at the same point: a change of a limit needs a feature level.
//
// An execution is about six records. A transaction then holds at most
//
//	 8,000 records of earlier entries (commitCells)
//	 6,000 that the commands name (command.MaxWeight, by which the proposer packs them)
//	 6,000 of executions that no command names (workMax); followers and group sweeps stop at half of that
//	 3,000 of the sweeps of jobs (sweepMax)
//	 3,000 of old buffers (unbufferMax), and 2,000 of notices (followStepsMax)
//	 4,000 of children (listStepsMax)
//
// beside the query index, and sweeps below feature level 5, which have no limit. That is more than Badger
// takes at once (store.MaxCells), so the store writes a commit that reaches all limits in parts.
//
// Work that is left continues in one of six ways. New work uses one of them.
//
//   - A barrier. What waits in a queue stays there, and continueInNextEntry has the leader propose an empty entry.
//   - A sweep of a job, which stores how far it has come through the job's active executions (sweep.go).
//   - A sweep of a group, which does the same for its members (group_sweeps.go).
//   - A notice, which stores an end until all followers have heard of it (follow.go).
//   - A list of children, which enters the due index (child_passes.go).
//   - A command that its proposer repeats, as long as Result.Cursor or Result.Count says that work is left.
//
// Work that nobody waits for simply stops at its limit. Examples are shortenBuffer, and the search that stops at
// lookBackMax.

// A transaction is committed once it has so many changed records, or bytes.
const (
	commitCells = 8_000
	commitBytes = 512 << 10
)

// These limit what one entry does, beside what its commands name.
const (
	workMax         = 1_000 // executions
	workBytesMax    = 512 << 10
	removedBytesMax = 8 << 20 // of payloads and checkpoints, which are only read
	jobBytesMax     = 2 << 20 // of the payloads of jobs, which are only read

	// These kinds of work get only a part of workMax. The rest is for starts, and for other jobs.
	groupSweepMax        = workMax / 2
	queueShare           = workMax / 2 // of one queue
	queueChangesPerJob   = 200
	queueChangesPerEntry = 3 * queueChangesPerJob

	// These limits are in addition to workMax, so that such work and the start of queued executions never delay each
	// other.
	sweepMax         = workMax / 2
	sweepBytesMax    = workBytesMax / 2
	unbufferMax      = workMax / 2
	followStepsMax   = 2_000
	notifiedBytesMax = 256 << 10
	listStepsMax     = 2_000 // reading a child is one step
	stepsPerChange   = 4
	listBytesMax     = 512 << 10
	changedListsMax  = 2_000 // by the ends and removals of their parents
	unbornDroppedMax = 4     // parts of one list at a time

	// lookBackMax is how many records an entry reads to find previous successes. Where it stops,
	// Execution.PreviousSuccessUpTo says where the node of the attempt continues.
	lookBackMax = 1_000
	// triggerLookBack is how many records the search for one trigger may read. It always uses up that much of
	// lookBackMax. Parallel triggers overtake each other all the time, and a search for each would be most of an
	// entry's work.
	triggerLookBack = 100
)

// These limit one command that its proposer repeats, as command.MaxRecordsPerCommand does.
const (
	indexReadMax   = 2_000 // records that it reads
	indexReadSize  = 4 << 20
	queryIndexStep = 1_000   // records that it adds to the query index; each may change another page
	kindStepSize   = 1 << 20 // bytes of jobs, and of executions, that it gives their kinds
	pruneReadMax   = 8 << 20 // bytes of events that it reads to remove them

	attachmentsMax      = 32 // that a Prune removes; each can have 1 MB
	parentsPerExecution = 2  // records of parents that a Prune removes, on average

	// A Prune stops when it has skipped skipsBeforeStop records in the ledger. After skipsBeforeSavingPosition, it
	// saves its position for the next one.
	skipsBeforeStop           = 5_000
	skipsBeforeSavingPosition = 100
)

// budget counts what an entry has done. An undo sets it back.
type budget struct {
	changedExecutions, workBytes int // executions that the entry starts, recovers, recalls or ends, and no command names
	removedBytes                 int
	swept, sweptBytes            int // active executions that edits and preemptions have looked at
	unbuffered                   int // executions that shortenBuffer has moved
	followSteps, notifiedBytes   int // notifications of followers, and other small steps for them
	listSteps, listBytes         int // work on lists of children
	changedLists                 int
	lookedBack                   int
	jobBytes                     int    // see countWorkOf
	countedLast                  string // the job that jobBytes has counted last

	// A pause, a resume and the lack of a node move executions to another queue without starting them. Neither slots
	// nor capacity limit these moves, so they have a limit of their own.
	queueChanges      int
	queueChangesByJob map[string]int

	jobsToRevisit, keysToRevisit []string // whose queues the next entry has to look at
}

// Full reports whether a transaction must be committed before another entry. The state does not
// depend on where a commit ends. Entries are applied whole, and nothing in memory outlives an entry
// unless the store has it too.
func Full(tx *store.Tx, eff *command.Effects) bool {
	cells, bytes := tx.Size()
	return cells >= commitCells || bytes >= commitBytes || eff.JobBytes >= jobBytesMax || tx.Unpacks()
}

// atWorkLimit reports whether further executions are left to the next entry.
func (b *budget) atWorkLimit() bool {
	return b.changedExecutions >= workMax || b.workBytes >= workBytesMax || b.removedBytes >= removedBytesMax || b.jobBytes >= jobBytesMax ||
		b.changedLists >= changedListsMax
}

// countWork counts a changed execution.
func (b *budget) countWork(x *store.Execution) {
	b.changedExecutions++
	b.workBytes += x.SizeVT()
}

// countWorkOf is countWork for a loop over the executions of many jobs. Each job's record stays in memory until the commit.
func (e *entry) countWorkOf(job *jobState, x *store.Execution) {
	e.countWork(x)
	if job.id != e.countedLast && e.follows(largeJobsCountAsWork) {
		e.countedLast = job.id
		e.jobBytes += len(job.definitionOrNil().GetPayload())
	}
}

// tryReserveBudget counts x as a changed execution if it fits into the budget, and reports whether it does. The
// first execution always fits.
func (b *budget) tryReserveBudget(x *store.Execution) bool {
	if b.changedExecutions > 0 && (b.changedExecutions >= workMax || b.workBytes+x.SizeVT() > workBytesMax) {
		return false
	}
	b.countWork(x)
	return true
}

// atFollowLimit reports whether further notifications of followers are left to the next entry.
func (b *budget) atFollowLimit() bool {
	return b.followSteps >= followStepsMax || b.notifiedBytes >= notifiedBytesMax || b.changedExecutions >= workMax/2 || b.workBytes >= workBytesMax/2
}

// atListLimit reports whether further work on lists of children is left to the next entry.
func (b *budget) atListLimit() bool {
	return b.listSteps >= listStepsMax || b.listBytes >= listBytesMax || b.changedLists >= changedListsMax
}

// groupSweepBudget returns how many more executions or groups the sweeps of groups may look at.
func (b *budget) groupSweepBudget() int {
	if b.atWorkLimit() {
		return 0
	}
	return max(0, groupSweepMax-b.changedExecutions)
}

// atSweepLimit reports whether the sweeps of jobs continue in the next entry.
func (b *budget) atSweepLimit() bool {
	return b.swept >= sweepMax || b.sweptBytes >= sweepBytesMax || b.removedBytes >= removedBytesMax
}

// tryReserveSweep reports whether this entry may look at all active and buffered executions of a job
// at once, and counts them if so.
func (e *entry) tryReserveSweep(job *jobState) bool {
	active := job.state.Active + job.state.ActiveGrouped
	n := int(active) + len(job.state.Buffer)
	if active > 0 && e.swept+n > sweepMax && e.follows(jobsAreSweptInSteps) {
		return false
	}
	e.swept += n
	return true
}

// hasHadItsShare reports whether a queue has to wait for the next entry. left is how many executions have left the
// queue in this entry. An edit can release a whole backlog, and the other queues must not wait until all of it has
// started.
func (e *entry) hasHadItsShare(left int) bool {
	return left >= queueShare && e.follows(queuesShareEntry)
}

// mayChangeQueue reports whether this entry may take another execution of a job to another queue.
func (b *budget) mayChangeQueue(job string) bool {
	return b.queueChanges < queueChangesPerEntry && b.queueChangesByJob[job] < queueChangesPerJob
}

// tryChangeQueue counts the move of an execution to another queue, and reports whether the entry may make it.
//
// The last allowed move asks for another entry, and a refused move does not. A restarted node looks at more queues
// than the others, so it may refuse more moves, and must still come to the same result.
func (e *entry) tryChangeQueue(job string) bool {
	if !e.mayChangeQueue(job) {
		return false
	}
	if e.queueChangesByJob == nil {
		e.queueChangesByJob = map[string]int{}
	}
	e.queueChanges++
	addToCount(e, e.queueChangesByJob, job, +1)
	if !e.mayChangeQueue(job) {
		e.continueInNextEntry()
	}
	return true
}

// continueInNextEntry asks for another entry, to do the work that this one has to leave.
func (e *entry) continueInNextEntry() { e.eff.More = true }

// hasLeftWork reports whether this entry has left work for another one.
func (e *entry) hasLeftWork() bool { return e.eff.More }

// revisitJob has the next entry look at the queues of a job.
func (e *entry) revisitJob(job string) {
	e.jobsToRevisit = append(e.jobsToRevisit, job)
	e.continueInNextEntry()
}

// revisitKey has the next entry look at the queues of a concurrency key.
func (e *entry) revisitKey(key string) { e.keysToRevisit = append(e.keysToRevisit, key) }

// passOnRevisits marks the queues that this entry leaves to the next one.
func (e *entry) passOnRevisits() {
	for _, job := range e.jobsToRevisit {
		e.m.jobsToRecheck[job] = true
	}
	for _, key := range e.keysToRevisit {
		e.m.keysToRecheck[key] = true
	}
}
