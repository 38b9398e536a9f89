package store

import (
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/record"
)

// Message is a record with generated code for its encoding.
type Message = codec.Message

// The types of records. Their fields and methods are in store/internal/record, which is generated
// from record.proto.
type (
	// Definition is a job as the program put it: everything that a version keeps.
	// Durations are nanoseconds, times are nanoseconds since the Unix epoch.
	Definition = record.Definition
	// Batch says how the items of a job share calls.
	Batch = record.Batch
	// CallFailure is what an item keeps of a call that has failed as a whole.
	CallFailure = record.CallFailure
	// GroupCall counts the items that a group has in one call, beyond the first.
	GroupCall = record.GroupCall
	// Failing counts the attempts of one handler that have failed in a row on a node.
	Failing = record.Failing
	// JobLimit is how many attempts of a job a node takes, because it has no memory for more.
	JobLimit = record.JobLimit
	// Trial counts the attempts on a node whose executions may be what ends their nodes.
	Trial = record.Trial
	// Label is a label of a job or node.
	Label = record.Label
	// Lapse has the due times that had passed when an edit put Until before them.
	Lapse = record.Lapse
	// Webhook is the request that a job sends instead of calling a handler.
	Webhook = record.Webhook
	// Header is an HTTP header of a webhook.
	Header = record.Header
	// Retry says when a failed attempt is repeated.
	Retry = record.Retry
	// Job is the record jobs/{id}.
	Job = record.Job
	// Version is the record versions/{job}/{version}.
	Version = record.Version
	// Schedule is the record schedule/{job}: what changes while a job runs, such as its next due
	// time.
	Schedule = record.Schedule
	// BackfillCount counts what became of the executions that a backfill created.
	BackfillCount = record.BackfillCount
	// Execution is the record executions/{job}/{exec}: one record of the ledger.
	Execution = record.Execution
	// Attempt is one attempt in the history of an execution.
	Attempt = record.Attempt
	// Payload is the record payloads/{job}/{exec}. It is not part of the execution, so that the
	// ledger's records stay small.
	Payload = record.Payload
	// Progress is how far the newest attempt that has said so has come.
	Progress = record.Progress
	// Logs is the record logs/{job}/{exec}: what the newest attempts of an execution have logged.
	Logs = record.Logs
	// AttemptLog is what one attempt has logged.
	AttemptLog = record.AttemptLog
	// Checkpoint is the record checkpoints/{job}/{exec}: how far an execution has come, for its next
	// attempt.
	Checkpoint = record.Checkpoint
	// Steps is the data of a checkpoint that has FormatSteps.
	Steps = record.Steps
	// OwnFailure is what format 8 notes about a handler's error.
	OwnFailure = record.OwnFailure
	// Step is a step that a handler has finished, or a sleep that it has begun.
	Step = record.Step
	// StepChange is a step that was appended to a checkpoint.
	StepChange = record.StepChange
	// StepError is the permanent error of a step.
	StepError = record.StepError
	// BareKey is an idempotency key that has outlived the record of its success.
	BareKey = record.BareKey
	// ErrorValue is an error of one of the program's own types.
	ErrorValue = record.ErrorValue
	// JobChange is the record changes/{job}/{number}: who changed a job, and how.
	JobChange = record.JobChange
	// Erasure is the record erasures/{number}: who has erased a group or a job.
	Erasure = record.Erasure
	// ErasureRounds is the record indexes/erasures, which says when the nodes purge their files.
	ErasureRounds = record.ErasureRounds
	// Notable is a record of actions/: a deployment, or what one call or a quick series of calls has done.
	Notable = record.Notable
	// NotableKind says what a Notable is about.
	NotableKind = record.NotableKind
	// NotableList is the record actiontotals/{kind}, which counts the records actions/ of one kind.
	NotableList = record.NotableList
	// Pruned says up to which time retention has removed executions, of one job or of all.
	Pruned = record.Pruned
	// Retention is the record retention/last: the limits of history that programs have last set in their options.
	Retention = record.Retention
	// Fence is the record fences/{number}: when rows of an outbox have last become void.
	Fence = record.Fence
	// Awaited is what a wait is for.
	Awaited = record.Awaited
	// Awaits is the record awaits/{job}/{exec}: the signals and the lists of children of an execution.
	Awaits = record.Awaits
	// AwaitedSignal is a signal that has come, or that is awaited.
	AwaitedSignal = record.AwaitedSignal
	// AwaitedList names a ChildList.
	AwaitedList = record.AwaitedList
	// ChildList is the record childlists/{number}: the children of one wait.
	ChildList = record.ChildList
	// Pass is work on all children of a list that has yet to be finished.
	Pass = record.Pass
	// Child is the record children/{number}/{exec}: a member of a ChildList.
	Child = record.Child
	// Events is the record events/{number of the first}: what a log entry has changed.
	Events = record.Events
	// RemovedEvents is the record indexes/events: the newest event that retention has removed.
	RemovedEvents = record.RemovedEvents
	// FailureIndex is the record indexes/failures: how far the index of failures has come.
	FailureIndex = record.FailureIndex
	// QueryIndex is the record indexes/queries: how far the query index has come, and the numbers of jobs.
	QueryIndex = record.QueryIndex
	// Kinds is the record kinds/table: the kinds of work.
	Kinds = record.Kinds
	// Kind is a kind of work.
	Kind = record.Kind
	// Activity is what a kind has done in one minute or hour.
	Activity = record.Activity
	// Histogram counts durations.
	Histogram = record.Histogram
	// Places is the record places/{concurrency key}. It exists while slots are taken, while a job
	// with a rate has the key, or while attempts count against a rate.
	Places = record.Places
	// RateWindow counts the attempts with a concurrency key that started within the last period
	// of a rate.
	RateWindow = record.RateWindow
	// Started counts the attempts that started within the same sixtieth of a period.
	Started = record.Started
	// Follow says after which executions of other jobs a job runs.
	Follow = record.Follow
	// Follower is the record followers/{job}/{since}: whom a job follows.
	Follower = record.Follower
	// FollowNotice is the record ends/{sequence number}: an execution that has ended, and that some of its
	// followers do not know yet.
	FollowNotice = record.FollowNotice
	// Parent is the record parents/{job}/{exec}/{number}: the end of an execution that another one
	// follows.
	Parent = record.Parent
	// Lock is the record locks/{job}, or locks/{job}@{node} for an execution that is for one node. It exists while
	// an attempt of an exclusive job runs, unless the attempt has a LockMode.
	Lock = record.Lock
	// Held is the record held/{name}: a lock that the program has acquired. It is void once the
	// session that acquired it has ended.
	Held = record.Held
	// Active is the record active/{job}/{exec}. Every unfinished execution has one, except executions in the queue
	// of a job, triggers that wait for their time, and attempts with a LockMode.
	Active = record.Active
	// Sweep is the record sweeps/{job}. It exists while a change has yet to reach some of the job's
	// active executions.
	Sweep = record.Sweep
	// Replacement ends the executions that were active when a newer one took their place.
	Replacement = record.Replacement
	// Group is the record groups/{job}/{name}/{node}: the counts of a group of triggers.
	Group = record.Group
	// GroupSweep is a record of groupsweeps/: work on groups that later log entries continue.
	GroupSweep = record.GroupSweep
	// GroupPause is the record grouppauses/{job}/{name}, which exists while a group is paused.
	GroupPause = record.GroupPause
	// GroupSchedule is the record groupschedules/{job}/{group}.
	GroupSchedule = record.GroupSchedule
	// Timing says when a group is due.
	Timing = record.Timing
	// Holiday has the first and the last moment of a group's pause whose due times are not owed.
	Holiday = record.Holiday
	// JobPause is one of several pauses that a job has at once.
	JobPause = record.JobPause
	// Trace is the W3C trace context of a trigger's call.
	Trace = record.Trace
	// Session is the record nodes/{id}: what a node last reported about itself.
	Session = record.Session
	// Applied is the record meta/applied: the position in the log that the state has reached. Every
	// commit writes it. It is not part of the digest.
	Applied = record.Applied
	// Format is the record meta/format.
	Format = record.Format
	// Answers is the record results/{index}: the results of a log entry's commands, so that a
	// repeated command gets the same one.
	Answers = record.Answers
	// Answer is the result of one command.
	Answer = record.Answer
	// Reference is the record keys/{job}/{idempotency key} of a trigger.
	Reference = record.Reference
	// Backup is the head of a backup file; the state follows it.
	Backup = record.Backup
	// KnownLevel says for how long all members have known a feature level.
	KnownLevel = record.KnownLevel
	// BackupClaims is the record backups/claims: which automatic backups are of this state.
	BackupClaims = record.BackupClaims
	// Restored describes one of the restores that have led to a state.
	Restored = record.Restored
	// Loading is the record loading/restore, which exists while a backup is restored into this
	// state.
	Loading = record.Loading
)

// The types of fields with a fixed set of values.
type (
	// Overlap is the policy for a due time at which an earlier execution has not ended.
	Overlap = record.Overlap
	// Misfire is the policy for due times that were missed.
	Misfire = record.Misfire
	// Delivery says whether an attempt is repeated when its process died.
	Delivery = record.Delivery
	// Status is the state of an execution or attempt.
	Status = record.Status
	// Reason says why an execution has its status.
	Reason = record.Reason
	// Changed says what happened to a job.
	Changed = record.Changed
	// Obligation says what it means if a due time, or a run after another job, does not take place.
	Obligation = record.Obligation
	// Redriven says how an execution was last asked to run again.
	Redriven = record.Redriven
	// Origin says what created an execution.
	Origin = record.Origin
	// Wait says why an unfinished execution does not run.
	Wait = record.Wait
	// LockMode says which lock an attempt has on its job.
	LockMode = record.LockMode
	// Ending is how an execution has to end so that other jobs follow it.
	Ending = record.Ending
)

// The values of Overlap.
const (
	Overlap_OVERLAP_SKIP            = record.Overlap_OVERLAP_SKIP
	Overlap_OVERLAP_BUFFER_ONE      = record.Overlap_OVERLAP_BUFFER_ONE
	Overlap_OVERLAP_BUFFER_ALL      = record.Overlap_OVERLAP_BUFFER_ALL
	Overlap_OVERLAP_CANCEL_OTHER    = record.Overlap_OVERLAP_CANCEL_OTHER
	Overlap_OVERLAP_TERMINATE_OTHER = record.Overlap_OVERLAP_TERMINATE_OTHER
	Overlap_OVERLAP_ALLOW_ALL       = record.Overlap_OVERLAP_ALLOW_ALL
	Overlap_OVERLAP_QUEUE           = record.Overlap_OVERLAP_QUEUE
)

// The values of Misfire.
const (
	Misfire_MISFIRE_LATEST   = record.Misfire_MISFIRE_LATEST
	Misfire_MISFIRE_EARLIEST = record.Misfire_MISFIRE_EARLIEST
	Misfire_MISFIRE_ALL      = record.Misfire_MISFIRE_ALL
	Misfire_MISFIRE_SKIP     = record.Misfire_MISFIRE_SKIP
)

// The values of Delivery.
const (
	Delivery_DELIVERY_AT_LEAST_ONCE = record.Delivery_DELIVERY_AT_LEAST_ONCE
	Delivery_DELIVERY_AT_MOST_ONCE  = record.Delivery_DELIVERY_AT_MOST_ONCE
)

// The values of Status.
const (
	Status_STATUS_UNSPECIFIED = record.Status_STATUS_UNSPECIFIED
	Status_STATUS_PENDING     = record.Status_STATUS_PENDING
	Status_STATUS_SUCCEEDED   = record.Status_STATUS_SUCCEEDED
	Status_STATUS_FAILED      = record.Status_STATUS_FAILED
	Status_STATUS_CANCELED    = record.Status_STATUS_CANCELED
	Status_STATUS_TERMINATED  = record.Status_STATUS_TERMINATED
	Status_STATUS_TIMED_OUT   = record.Status_STATUS_TIMED_OUT
	Status_STATUS_LOST        = record.Status_STATUS_LOST
	Status_STATUS_SKIPPED     = record.Status_STATUS_SKIPPED
	Status_STATUS_MISSED      = record.Status_STATUS_MISSED
	Status_STATUS_DROPPED     = record.Status_STATUS_DROPPED
)

// The values of Reason.
const (
	Reason_REASON_NONE         = record.Reason_REASON_NONE
	Reason_REASON_OVERLAP      = record.Reason_REASON_OVERLAP
	Reason_REASON_DEADLINE     = record.Reason_REASON_DEADLINE
	Reason_REASON_PAUSED       = record.Reason_REASON_PAUSED
	Reason_REASON_WINDOW       = record.Reason_REASON_WINDOW
	Reason_REASON_CATCH_UP     = record.Reason_REASON_CATCH_UP
	Reason_REASON_BUFFER       = record.Reason_REASON_BUFFER
	Reason_REASON_EDIT         = record.Reason_REASON_EDIT
	Reason_REASON_DELETED      = record.Reason_REASON_DELETED
	Reason_REASON_SHUTDOWN     = record.Reason_REASON_SHUTDOWN
	Reason_REASON_REQUEST      = record.Reason_REASON_REQUEST
	Reason_REASON_STUCK        = record.Reason_REASON_STUCK
	Reason_REASON_CATCH_UP_MAX = record.Reason_REASON_CATCH_UP_MAX
	Reason_REASON_ZONE         = record.Reason_REASON_ZONE
	Reason_REASON_NODE         = record.Reason_REASON_NODE
	Reason_REASON_RESTORE      = record.Reason_REASON_RESTORE
	Reason_REASON_REPLACED     = record.Reason_REASON_REPLACED
	Reason_REASON_POSTPONED    = record.Reason_REASON_POSTPONED
	Reason_REASON_MAX_LOST     = record.Reason_REASON_MAX_LOST
	Reason_REASON_DEPTH        = record.Reason_REASON_DEPTH
	Reason_REASON_EXPIRED      = record.Reason_REASON_EXPIRED
	Reason_REASON_MAX_RUNS     = record.Reason_REASON_MAX_RUNS
)

// The values of Obligation.
const (
	Obligation_OBLIGATION_UNKNOWN  = record.Obligation_OBLIGATION_UNKNOWN
	Obligation_OBLIGATION_OPTIONAL = record.Obligation_OBLIGATION_OPTIONAL
	Obligation_OBLIGATION_OWED     = record.Obligation_OBLIGATION_OWED
	Obligation_OBLIGATION_EXCUSED  = record.Obligation_OBLIGATION_EXCUSED
)

// The values of Redriven.
const (
	Redriven_REDRIVEN_NONE    = record.Redriven_REDRIVEN_NONE
	Redriven_REDRIVEN_BY_ID   = record.Redriven_REDRIVEN_BY_ID
	Redriven_REDRIVEN_IN_BULK = record.Redriven_REDRIVEN_IN_BULK
)

// The values of Origin.
const (
	Origin_ORIGIN_SCHEDULE = record.Origin_ORIGIN_SCHEDULE
	Origin_ORIGIN_TRIGGER  = record.Origin_ORIGIN_TRIGGER
	Origin_ORIGIN_BACKFILL = record.Origin_ORIGIN_BACKFILL
	Origin_ORIGIN_FOLLOW   = record.Origin_ORIGIN_FOLLOW
)

// The values of Changed.
const (
	Changed_CHANGED_PUT     = record.Changed_CHANGED_PUT
	Changed_CHANGED_DELETED = record.Changed_CHANGED_DELETED
	Changed_CHANGED_PAUSED  = record.Changed_CHANGED_PAUSED
	Changed_CHANGED_RESUMED = record.Changed_CHANGED_RESUMED
)

// The values of Ending.
const (
	Ending_ENDING_SUCCESS = record.Ending_ENDING_SUCCESS
	Ending_ENDING_FAILURE = record.Ending_ENDING_FAILURE
	Ending_ENDING_ANY     = record.Ending_ENDING_ANY
)

// The values of Wait.
const (
	Wait_WAIT_NONE     = record.Wait_WAIT_NONE
	Wait_WAIT_CALL     = record.Wait_WAIT_CALL
	Wait_WAIT_GROUP    = record.Wait_WAIT_GROUP
	Wait_WAIT_ROOM     = record.Wait_WAIT_ROOM
	Wait_WAIT_INSTANT  = record.Wait_WAIT_INSTANT
	Wait_WAIT_OVERLAP  = record.Wait_WAIT_OVERLAP
	Wait_WAIT_KEY      = record.Wait_WAIT_KEY
	Wait_WAIT_ASSIGNED = record.Wait_WAIT_ASSIGNED
	Wait_WAIT_TRIGGER  = record.Wait_WAIT_TRIGGER
	Wait_WAIT_TURN     = record.Wait_WAIT_TURN
	Wait_WAIT_PAUSE    = record.Wait_WAIT_PAUSE
)

// The values of Awaited.
const (
	Awaited_AWAITED_NONE     = record.Awaited_AWAITED_NONE
	Awaited_AWAITED_SIGNAL   = record.Awaited_AWAITED_SIGNAL
	Awaited_AWAITED_CHILDREN = record.Awaited_AWAITED_CHILDREN
)

// The values of LockMode.
const (
	LockMode_LOCK_MODE_NONE      = record.LockMode_LOCK_MODE_NONE
	LockMode_LOCK_MODE_SHARED    = record.LockMode_LOCK_MODE_SHARED
	LockMode_LOCK_MODE_EXCLUSIVE = record.LockMode_LOCK_MODE_EXCLUSIVE
)

// The names of values, and the values by name.
var (
	Overlap_name   = record.Overlap_name
	Overlap_value  = record.Overlap_value
	Misfire_name   = record.Misfire_name
	Misfire_value  = record.Misfire_value
	Delivery_name  = record.Delivery_name
	Delivery_value = record.Delivery_value
	Status_name    = record.Status_name
	Status_value   = record.Status_value
	Reason_name    = record.Reason_name
	Reason_value   = record.Reason_value
	Origin_name    = record.Origin_name
	Origin_value   = record.Origin_value
	Wait_name      = record.Wait_name
	Wait_value     = record.Wait_value
)

// File_store_record_proto describes record.proto.
var File_store_record_proto = record.File_store_record_proto

// The kinds of notable changes.
const (
	NotableKind_NOTABLE_DEPLOYED          = record.NotableKind_NOTABLE_DEPLOYED
	NotableKind_NOTABLE_DECLARED          = record.NotableKind_NOTABLE_DECLARED
	NotableKind_NOTABLE_JOBS_EDITED       = record.NotableKind_NOTABLE_JOBS_EDITED
	NotableKind_NOTABLE_JOBS_DELETED      = record.NotableKind_NOTABLE_JOBS_DELETED
	NotableKind_NOTABLE_JOBS_PAUSED       = record.NotableKind_NOTABLE_JOBS_PAUSED
	NotableKind_NOTABLE_JOBS_RESUMED      = record.NotableKind_NOTABLE_JOBS_RESUMED
	NotableKind_NOTABLE_GROUP_PAUSED      = record.NotableKind_NOTABLE_GROUP_PAUSED
	NotableKind_NOTABLE_GROUP_RESUMED     = record.NotableKind_NOTABLE_GROUP_RESUMED
	NotableKind_NOTABLE_CANCELED          = record.NotableKind_NOTABLE_CANCELED
	NotableKind_NOTABLE_REDRIVEN          = record.NotableKind_NOTABLE_REDRIVEN
	NotableKind_NOTABLE_RETRIED           = record.NotableKind_NOTABLE_RETRIED
	NotableKind_NOTABLE_BACKFILLED        = record.NotableKind_NOTABLE_BACKFILLED
	NotableKind_NOTABLE_BACKFILL_CANCELED = record.NotableKind_NOTABLE_BACKFILL_CANCELED
	NotableKind_NOTABLE_ERASED            = record.NotableKind_NOTABLE_ERASED
	NotableKind_NOTABLE_RESTORED          = record.NotableKind_NOTABLE_RESTORED
	NotableKind_NOTABLE_DISMISSED         = record.NotableKind_NOTABLE_DISMISSED
	NotableKind_NOTABLE_GROUP_SCHEDULED   = record.NotableKind_NOTABLE_GROUP_SCHEDULED
	NotableKind_NOTABLE_GROUP_UNSCHEDULED = record.NotableKind_NOTABLE_GROUP_UNSCHEDULED
	NotableKind_NOTABLE_RECOVERED         = record.NotableKind_NOTABLE_RECOVERED
	NotableKind_NOTABLE_TRIGGERED         = record.NotableKind_NOTABLE_TRIGGERED
	NotableKind_NOTABLE_SKIPPED           = record.NotableKind_NOTABLE_SKIPPED
	NotableKind_NOTABLE_UNSKIPPED         = record.NotableKind_NOTABLE_UNSKIPPED
	NotableKind_NOTABLE_MOVED             = record.NotableKind_NOTABLE_MOVED
	NotableKind_NOTABLE_SIGNALED          = record.NotableKind_NOTABLE_SIGNALED
)
