package machine

import "github.com/chronos-go/chronos/raftfsm/internal/command"

// A log entry keeps the meaning that it had when it was written. An old directory can hold entries that its state
// lacks, and a lost state is rebuilt from the log. Replayed by newer rules, such entries run work again that has
// succeeded. So the rules of all feature levels stay here, although a node runs only at the newest ones.

// The feature levels that occur only in stored data. Package command has a table of all levels.
const (
	level1 uint32 = 1 + iota
	level2
	level3
	level4
	level5
	level6
	level7
	level8
)

// A levelRule is one difference between two feature levels. Below its level, an entry writes exactly what it wrote
// in the releases of that time.
//
// A change of what an existing command writes needs a rule at a level that no release has yet. A new command, or a
// new field of one, needs none, because its proposer raises the level first. TestLevelRules demands that a recorded
// log notices if a rule begins a level too early.
type levelRule uint32

// rulesPerLevel spaces the rules, so that the number of each contains its level.
const rulesPerLevel = 256

// The rules of feature level 2.
const (
	// The history of an execution has an attempt whose token was revoked.
	terminatedAttemptIsRecorded = levelRule(level2*rulesPerLevel + iota)
)

// The rules of feature level 3.
const (
	// The planner may end an execution before its start deadline, if a wrong clock has set that.
	deadlineMayEndEarly = levelRule(level3*rulesPerLevel + iota)
	// A span without a status shortens a record of missed due times, after the clock was set back.
	spanCorrectsMissed
	// An edit ends a catch-up only if the next due time is in the future.
	editKeepsCatchUp
	// An edit that keeps the next due time lets a fixed delay run on, also beside an active execution.
	editKeepsDelay
	// A run that an edit takes back is due at the same time again, unless the schedule has changed.
	recallKeepsDelay
)

// The rules of feature level 4.
const (
	// An execution that can be redriven keeps its own payload. Before, the payload went, and HasPayload stayed.
	failureKeepsPayload = levelRule(level4*rulesPerLevel + iota)
	// A redrive is refused for a payload only if that is really gone.
	redriveLooksForPayload
	// A redrive notes the attempts so far, so that followers run again only after a further one.
	redriveRemembersAttempts
	// A backfill has a record of its progress.
	backfillsAreCounted
	// The changes of an entry are stored as events.
	eventsAreStored
	// A record says who has changed a job.
	changesAreAudited
	// The record of a small job serves as its version 1, until the first edit.
	firstVersionIsImplicit
	// The end of an extra run begins no fixed delay while the scheduled run waits.
	delayWaitsForScheduledRun
	// A Fire without runs gives a due time to a job that has none, after the clock was set back.
	fireRestoresDueTime
	// A Fire without runs moves the due time of a job with a fixed delay.
	fireMovesFixedDelay
	// Failures before a resume do not count for PauseAfterFailures.
	resumeForgivesFailures
	// An entry of repeated commands starts queued executions at the time of the log, and not at 0.
	repeatedEntryHasTime
	// A repeated trigger for every node is recognized, also if the nodes have changed.
	repeatedTriggerFindsCopies
	// The cleanup after a removed node scans again until nothing changes.
	nodeCleanupRepeats
	// A job lists its newest successes, which retention keeps.
	newestSuccessesAreListed
	// The first assignment stores where the previous success is.
	previousSuccessIsFixed
	// An end tells retention where to find the record. Before, each Prune scanned from the oldest.
	retentionFollowsEnds
	// A Prune that skips many records saves its position, and stops after very many.
	pruneResumes
	// A Prune removes only a few payloads, checkpoints and logs.
	pruneCountsAttachments
	// A Prune removes old versions of the definition.
	pruneRemovesVersions
)

// The rules of feature level 5.
const (
	// A pause holds executions when their turn comes.
	pauseHoldsWork = levelRule(level5*rulesPerLevel + iota)
	// A job that pauses itself holds all executions that it has then.
	selfPauseHoldsEarlierWork
	// A pause asks nodes for the attempts that it holds.
	pauseRecallsHeld
	// An attempt that asks for a pause gets it before its end can start the next execution.
	pauseComesBeforeEnd
	// A pause that ends by itself leaves a request to skip the next run.
	timedResumeKeepsSkip
	// The start deadline applies when the time of a first attempt has come.
	deadlineAppliesAfterDelay
	// The start deadline applies when a node gives a first attempt back unstarted.
	deadlineAppliesOnNode
	// An execution whose turn has come does not wait for a time that only a fast clock has set.
	turnDropsFastClock
	// Executions with different priorities or periods wait in different queues.
	queuesHaveLanes
	// Free capacity goes to queued executions before new ones.
	queuedGoBeforeNew
	// Short queues pass a crowd, and job and key decide between equal ranks.
	shortQueuesPassCrowds
	// One queue uses only a part of an entry.
	queuesShareEntry
	// An undo leaves the list of queues to look at as it was. Before, it added all, which can change the order of starts.
	undoRechecksNoQueue
	// A node whose attempts fail in a row gets none for a time.
	failingNodesRest
	// A retry prefers the nodes on which its execution has failed least often.
	retriesAvoidFailedNodes
	// An execution that no running node can run waits without a slot.
	strandedGiveUpSlots
	// To find what an edit recalls, the machine reads only assigned attempts and executions that are not due yet,
	// instead of every waiting execution.
	editsLookOnlyAtNodes
	// An edit that leaves the key and the needs of a job looks at none of its queued executions.
	editKeepsSameQueues
	// An edit or a preemption of many executions is a sweep.
	jobsAreSweptInSteps
	// After an edit has forbidden overlaps, active executions wait in the job's queue, and not in its buffer.
	forbiddenOverlapsAreQueued
	// An active execution leaves a free node to an older one in its job's queue.
	olderQueuedGoFirst
	// A buffer that is too long moves to the job's queue in steps.
	longBuffersAreShortened
	// One command of the cleanup after a removed node reads a limited number of executions.
	nodeCleanupReadsInSteps
	// A trigger with a time, a group or a pause can be moved, whatever it waits for.
	anyWaitingTriggerMoves
	// A running attempt stores what it has logged so far.
	interimLogsAreStored
	// A trigger that never ran keeps its payload for a redrive.
	unrunTriggersAreKept
	// A redrive forgets a recall that the node has not answered.
	redriveClearsRecall
	// A job notes that it has removed itself.
	selfRemovalIsNoted
	// A redrive brings back a job that has removed itself.
	redriveBringsJobBack
	// A redrive forgets a previous success that retention has removed.
	redriveForgetsRemovedSuccess
	// A redriven execution without a previous success looks for one.
	redrivenFindsPreviousSuccess
	// The previous success of a trigger is the one before its time, and not before its call.
	triggerLooksBackFromItsTime
	// The search for the previous success of a trigger reads only triggerLookBack records, and counts as that many.
	triggerLooksBackLess
	// A job notes that retention has removed a success, so that the newest one stands in.
	removedSuccessIsNoted
	// An unsuccessful trigger with a payload or a group stays until the age limit.
	failedTriggersStayUntilAge
	// Triggers with an idempotency key also outlast Retention.Count if the age has no limit.
	keysAlwaysOutlastCount
	// The records that a Prune removes count as skipped, because searches pass them until a compaction.
	pruneResumesAfterRemoved
	// IndexFailures extends the query index, and not the index of failures.
	queryIndexReplacesFailures
	// A new level, a restore and its abort make the first step of the query index.
	queryIndexBeginsAtOnce
	// The parts of a backup may be blocks.
	restoreStagesBlocks
	// No rate is checked during a restore.
	restoreRefusesRates
	// The abort of a restore also removes blocks and unfinished work.
	unloadRemovesWork
)

// The rules of feature level 6.
const (
	// Replace also applies to the members of a group that have started.
	replaceReachesStarted = levelRule(level6*rulesPerLevel + iota)
	// A group lists its unsuccessful executions, so that Replace can supersede them.
	unsuccessfulAreListed
	// A new trigger waits behind earlier triggers whose time has passed, and that the planner has yet to start.
	triggersWaitBehindOverdue
	// The queues of a concurrency key have lanes, and short ones pass a crowd.
	keysHaveLanes
	// An attempt that only postpones its execution is recorded as pending, and without an error.
	postponingIsNoFailure
	// An attempt has an entry in the pages of locks/, and no record in active/ or locks/.
	attemptsHaveLockModes
	// The next due times of a crowd are in the pages of ticks/.
	crowdsArePacked
	// A trigger of a retired job is refused. Before, only its proposer looked.
	retiredJobRefusesTriggers
	// The blocks of a restore may have the query index of their records.
	restoreBringsQueryIndex
	// A follower's copy of a result names the group of its execution.
	parentsHaveGroups
	// An execution that leaves the active index before its first attempt looks for its previous success again.
	unlistedForgetsPreviousSuccess
	// A redrive waits behind its job's queue, even if the job is idle because the same entry has ended its active
	// execution.
	redriveStaysBehindQueue
	// Jobs have a kind of work, under which their executions are counted.
	jobsHaveKinds
	// A group notes since when its line waits.
	linesHaveAge
	// A call that changes one job, group or execution is recorded as a notable change.
	singleChangesAreNotable
	// An execution says who has canceled it, and who has redriven it.
	executionsNameActors
	// A job, and a record for all jobs, say up to which time retention has removed executions.
	pruningIsNoted
)

// The rules of feature level 7.
const (
	// A job that a redrive brings back no longer lists the newest successes that retention has removed meanwhile.
	comebackUnlistsRemovedSuccesses = levelRule(level7*rulesPerLevel + iota)
	// An entry starts or recovers fewer executions if their jobs have large payloads.
	largeJobsCountAsWork
	// Above 1, PerGroup counts only the members that a node has.
	perGroupCountsRunning
	// A run whose time has not come gives way to executions that can start earlier.
	earlyRunsGiveWay
	// An attempt that comes back unstarted after the period of a rate frees no start of the next period.
	lateReturnFreesNoStart
	// An item that comes back from its node gives up its slot if an edit has lowered the key's limit below those taken.
	loweredLimitTakesSlots
	// Replace ends a member that has slept, unless it has finished a step.
	sleepingIsNoProgress
	// Retry.MaxElapsed applies whatever an attempt waits for, and also counts from a lost or interrupted attempt.
	retriesHaveDeadline
	// Executions that were lost repeatedly run apart from each other.
	suspectsRunApart
	// A redrive, a replacement or an edit sets the deadline, wherever the execution waits, and whatever it was before.
	newestCallSetsDeadline
	// A scheduled run that is missed or skipped after a wait does not count toward MaxRuns.
	missedRunsDoNotCount
	// A job's own queue advances before its concurrency key gives a slot to a lower priority.
	urgentJobsReachKeyFirst
	// A scheduled job remembers its last successful run when one of its items succeeds.
	itemsRepairNoRuns
)

// The rules of feature level 8.
const (
	// Only losses in a row make a suspect, and their number decides how long it waits for the trials of others.
	suspicionGrowsWithLosses = levelRule(level8*rulesPerLevel + iota)
	// Retry.MaxElapsed counts from the first attempt that fails or postpones, and not from a lost or interrupted one.
	deadlineNeedsResult
	// An attempt that was on standby on a node that has ended is in the history, and uses up its number.
	lostStandbyIsRecorded
	// Replace asks a node for an item on standby, to take the item over.
	replaceWaitsForStandby
	// The record of a due time says whether it is owed, and retention keeps owed work. A range has its timings.
	dueTimesHaveObligations
	// A paused follower keeps the results that it skips.
	pausedFollowerKeepsResults
	// The removed schedule of a group stays while one of its runs can be redriven.
	removedScheduleServesRedrives
	// A retired job keeps its pauses, and a request to skip a run, also when it is removed.
	removedJobKeepsPauses
	// The failures of a group with a schedule count once toward PauseAfterFailures.
	groupsFailOnce
	// The time that a group's runs have waited before they missed their deadlines counts for its next run.
	starvedGroupsGoFirst
	// Unique passes an execution that is being canceled, and ends the jitter of the run that it returns.
	uniqueFindsWhatWillRun
	// The start deadline of a replacement does not begin before its call because of MaxDelay.
	debounceHasOwnDeadline
)

// The rules of feature level 9.
const (
	// An execution gets and sets only the previous success of the schedule to which it belongs; see belongsToFormer.
	successStaysWithItsSchedule = levelRule(command.Level9*rulesPerLevel + iota)
	// A job notes from when only its failures keep it paused, so that its return to the code can end that pause.
	returnEndsSelfPause
	// A group's schedule remembers the due times that Until has cut off, and a run the schedule under which it was redriven.
	untilEndsLaterRuns
	// A follower counts the bytes of the results that its pauses keep, and beyond a limit keeps only their number.
	keptResultsAreLimited
	// Each requested pause of a group is a holiday, whoever has asked, and has its own records.
	requestedPausesAreHolidays
	// An edit that shortens a fixed delay neither waits for an active execution, nor restarts the delay of a recalled run.
	shorterDelayPostponesNothing
	// A group's new schedule runs its start, even if an edit of the removed one has recorded that as missed.
	newScheduleTakesOverStart
	// A follower's copy of a lost execution names its group even without an error, so that an erasure finds the follower.
	lostParentsHaveGroups
)

// The rules of feature level 10.
const (
	// Work waits for its turn, unless an overlap policy was chosen for items.
	workIsNotSkipped = levelRule(command.Level10*rulesPerLevel + iota)
	// A due time waits behind work and backfills, and a late one also behind what the outage has interrupted.
	runsWaitBehindOtherWork
	// An item without a group gives up its turn while it sleeps.
	sleepersGiveUpTurn
	// A pause holds every attempt but the first of a run by hand, a backfill or a redrive by ID.
	pauseHoldsEveryAttempt
	// The time of a job's pauses does not count toward Retry.MaxElapsed.
	pausesStopRetryDeadline
	// An execution that expires during a pause of its job, or a requested one of its group, pauses neither the job nor its group.
	expiryInPausePausesNothing
	// A backfill has no start deadline.
	backfillsHaveNoDeadline
	// The owed due times of a job and of its groups wait during the job's pause.
	pauseKeepsOwed
	// A paused follower gets its executions, and the pause holds them.
	pausedFollowerWaits
	// A job remembers the pause of each actor and that of its failures, and the last end counts.
	pausesKeepTheirEnds
	// The followers of failures also run after an item that has expired or missed its deadline.
	lateItemsAreFollowed
	// An event has the key of an item as numbers.
	eventsPackItems
	// The audit log has calls by hand, skips and the ends of timed pauses, and a series ends where another change undoes it.
	auditLogHasLastWord
)

// follows reports whether a rule applies at the feature level that the cluster uses.
func (e *entry) follows(rule levelRule) bool {
	since := uint32(rule / rulesPerLevel)
	if rule == e.m.earlyRule {
		since--
	}
	return e.level() >= since
}

// level returns the feature level at which the entry is applied.
func (e *entry) level() uint32 { return max(e.applied.GetLevel(), level1) }
