package raftfsm

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The commands of the log and their results are declared in internal/command. These aliases export
// them.

type (
	// Batch is one log entry.
	Batch = command.Batch
	// Command is one change of the state.
	Command = command.Command
	// Span accounts for due times that do not run.
	Span = command.Span
	// Put creates or edits a job.
	Put = command.Put
	// Delete removes a job and ends its executions, in bounded steps: Result.count is how many
	// are left.
	Delete = command.Delete
	// Pause stops a schedule until it is resumed.
	Pause = command.Pause
	// Resume resumes a paused schedule.
	Resume = command.Resume
	// Fire records that due times of a job have come.
	Fire = command.Fire
	// Run is a due time that gets an execution.
	Run = command.Run
	// Trigger creates an execution outside the schedule.
	Trigger = command.Trigger
	// Backfill creates executions for due times of the past.
	Backfill = command.Backfill
	// Cancel ends an execution.
	Cancel = command.Cancel
	// Finish reports how an attempt ended.
	Finish = command.Finish
	// HandBack requeues an attempt that its node will not finish. It is also a node's answer when
	// an edit recalls an attempt.
	HandBack = command.HandBack
	// Open announces a node: its incarnation, handlers and capacity.
	Open = command.Open
	// Resolve recovers the attempts of earlier incarnations of a node, in bounded steps.
	Resolve = command.Resolve
	// Expire ends a session whose node has not renewed its lease. It counts only in the
	// term of the leader that measured this.
	Expire = command.Expire
	// Raise raises the feature level of the cluster, once every member knows it.
	Raise = command.Raise
	// Hold makes a node unschedulable, because it missed lease renewals, or schedulable again. Its
	// running attempts and its lease continue. It counts only in the term of the leader that
	// measured this.
	Hold = command.Hold
	// LimitJobs says of which jobs a node takes only some attempts, for lack of memory.
	LimitJobs = command.LimitJobs
	// Acquire gives a lock of your program to a node, unless a live node has it.
	Acquire = command.Acquire
	// Release releases such a lock.
	Release = command.Release
	// Forget removes the ended session of a node that left the cluster, and all that
	// refers to the node.
	Forget = command.Forget
	// Load adds a part of a backup to an empty state. Parts come in order, from 0 on. In the
	// meantime, no job can be changed or fired.
	Load = command.Load
	// Loaded is one record of a backup.
	Loaded = command.Loaded
	// Unload aborts a restore and removes what it loaded, in bounded steps. Result.count is
	// how many records this step removed; 0: none is left.
	Unload = command.Unload
	// ClaimBackup notes that the automatic backups with a ticket are of this state.
	ClaimBackup = command.ClaimBackup
	// Ready says that an execution may have its next attempt, or that its start deadline passed.
	Ready = command.Ready
	// Prune removes old records of a job's ledger.
	Prune = command.Prune
	// Checkpoint saves how far an attempt has come, for the next attempt of its execution.
	Checkpoint = command.Checkpoint
	// ReportProgress says how far an attempt has come, for people.
	ReportProgress = command.ReportProgress
	// Redrive runs an execution again that ended without success.
	Redrive = command.Redrive
	// MakeUp runs due times, or runs after other jobs, that never ran.
	MakeUp = command.MakeUp
	// DropResults applies retention to the results that a paused follower has kept.
	DropResults = command.DropResults
	// NoteRetention stores the limits of history that a program has set.
	NoteRetention = command.NoteRetention
	// Guard stops a command if its row of an outbox may be void, or has had its effect.
	Guard = command.Guard
	// Fence refuses the commands for rows that relays have read before it.
	Fence = command.Fence
	// Receipt notes that a row of an outbox has had its effect.
	Receipt = command.Receipt
	// Signal gives an execution a value under a name, unless it has one.
	Signal = command.Signal
	// TimeOut ends the wait for a signal, unless that has come.
	TimeOut = command.TimeOut
	// AddChildren stores a part of the children that an attempt waits for.
	AddChildren = command.AddChildren
	// AdvanceChildren continues the work on a list of children.
	AdvanceChildren = command.AdvanceChildren
	// OpenCall says that items of a job have waited long enough for others to share their call.
	OpenCall = command.OpenCall
	// ErasedUnborn are the triggers of a group in one part of a list of children.
	ErasedUnborn = command.ErasedUnborn
	// KeepPayload gives an execution the payload with which it has begun its checkpoint.
	KeepPayload = command.KeepPayload
	// LeftOut says what an edit's new schedule does not run.
	LeftOut = command.LeftOut
	// Barrier changes nothing. An entry with it starts executions that an earlier one left waiting.
	Barrier = command.Barrier
	// StartTriggers starts triggers of a job whose time has come, in bounded steps.
	StartTriggers = command.StartTriggers
	// MoveTrigger changes the time of a trigger that has not started.
	MoveTrigger = command.MoveTrigger
	// SkipRun skips the next due time of a job.
	SkipRun = command.SkipRun
	// CheckRate looks again at the queue of a concurrency key, because its rate may allow another
	// attempt by now.
	CheckRate = command.CheckRate
	// IndexFailures adds the next executions to an incomplete query index, or in format 4 to the index of failures.
	IndexFailures = command.IndexFailures
	// PruneEvents removes old events, in bounded steps.
	PruneEvents = command.PruneEvents
	// BeginErasure records that somebody erases a group or a job.
	BeginErasure = command.BeginErasure
	// Erase removes one record for an erasure, such as an execution or the pause of a group.
	Erase = command.Erase
	// ErasedNotable is a notable change that names what is erased.
	ErasedNotable = command.ErasedNotable
	// ErasedParent is a follower's copy of the result of an erased execution.
	ErasedParent = command.ErasedParent
	// PruneExpired removes named old records of many jobs.
	PruneExpired = command.PruneExpired
	// CancelBackfill ends executions of a backfill.
	CancelBackfill = command.CancelBackfill
	// FreeSlot takes the slot of a concurrency key from an execution that no running node can run.
	FreeSlot = command.FreeSlot
	// RewindQueued moves a queued execution back in time, after a clock that ran ahead was set back.
	RewindQueued = command.RewindQueued
	// RetryNow ends the wait of an execution for the time of its next attempt.
	RetryNow = command.RetryNow
	// Dismiss notes that a failure, or work that never ran, needs no repair.
	Dismiss = command.Dismiss
	// PauseGroup keeps all executions of a group from their next attempt.
	PauseGroup = command.PauseGroup
	// ResumeGroup ends the pause of a group.
	ResumeGroup = command.ResumeGroup
	// PauseInAllJobs begins or ends the pause of a group in all jobs.
	PauseInAllJobs = command.PauseInAllJobs
	// AlignGroupPause has a job follow the group's pause in all jobs.
	AlignGroupPause = command.AlignGroupPause
	// ScheduleGroup creates or edits the schedule of a group.
	ScheduleGroup = command.ScheduleGroup
	// UnscheduleGroup removes the schedule of a group.
	UnscheduleGroup = command.UnscheduleGroup
	// Result is the answer to one command.
	Result = command.Result
	// Mark is the checksum of a node's state after it has applied an entry.
	Mark = command.Mark
	// Beat renews a node's lease. It follows the node's incarnation.
	Beat = command.Beat
	// Report is the leader's answer to a Beat: the status of the members.
	Report = command.Report
	// Heard is the status of one member.
	Heard = command.Heard
)

// The bodies of a Command, one for each kind.
//
//nolint:revive // protobuf chooses the names, and each only wraps the type that it is named after
type (
	Command_Put            = command.Command_Put
	Command_Delete         = command.Command_Delete
	Command_Pause          = command.Command_Pause
	Command_Resume         = command.Command_Resume
	Command_Fire           = command.Command_Fire
	Command_Trigger        = command.Command_Trigger
	Command_Backfill       = command.Command_Backfill
	Command_Cancel         = command.Command_Cancel
	Command_Finish         = command.Command_Finish
	Command_HandBack       = command.Command_HandBack
	Command_Open           = command.Command_Open
	Command_Resolve        = command.Command_Resolve
	Command_Ready          = command.Command_Ready
	Command_Prune          = command.Command_Prune
	Command_Redrive        = command.Command_Redrive
	Command_MakeUp         = command.Command_MakeUp
	Command_NoteRetention  = command.Command_NoteRetention
	Command_Fence          = command.Command_Fence
	Command_Receipt        = command.Command_Receipt
	Command_DropResults    = command.Command_DropResults
	Command_KeepPayload    = command.Command_KeepPayload
	Command_Barrier        = command.Command_Barrier
	Command_Expire         = command.Command_Expire
	Command_Acquire        = command.Command_Acquire
	Command_Release        = command.Command_Release
	Command_Raise          = command.Command_Raise
	Command_Load           = command.Command_Load
	Command_Unload         = command.Command_Unload
	Command_ClaimBackup    = command.Command_ClaimBackup
	Command_Forget         = command.Command_Forget
	Command_Hold           = command.Command_Hold
	Command_LimitJobs      = command.Command_LimitJobs
	Command_StartTriggers  = command.Command_StartTriggers
	Command_MoveTrigger    = command.Command_MoveTrigger
	Command_SkipRun        = command.Command_SkipRun
	Command_CheckRate      = command.Command_CheckRate
	Command_Checkpoint     = command.Command_Checkpoint
	Command_ReportProgress = command.Command_ReportProgress
	Command_IndexFailures  = command.Command_IndexFailures
	Command_PruneEvents    = command.Command_PruneEvents
	Command_BeginErasure   = command.Command_BeginErasure
	Command_Erase          = command.Command_Erase
	Erase_Execution        = command.Erase_Execution
	Erase_Notable          = command.Erase_Notable
	Erase_Parent           = command.Erase_Parent
	Erase_GroupPause       = command.Erase_GroupPause
	Erase_GroupRate        = command.Erase_GroupRate
	Erase_DeletedJob       = command.Erase_DeletedJob
	Command_PruneExpired   = command.Command_PruneExpired
	Command_CancelBackfill = command.Command_CancelBackfill
	Command_FreeSlot       = command.Command_FreeSlot
	Command_RewindQueued   = command.Command_RewindQueued
	Command_RetryNow       = command.Command_RetryNow
	Command_Dismiss        = command.Command_Dismiss
	Command_PauseGroup     = command.Command_PauseGroup
	Command_ResumeGroup    = command.Command_ResumeGroup

	Command_ScheduleGroup   = command.Command_ScheduleGroup
	Command_UnscheduleGroup = command.Command_UnscheduleGroup
	Erase_GroupSchedule     = command.Erase_GroupSchedule
	Command_PauseInAllJobs  = command.Command_PauseInAllJobs
	Command_AlignGroupPause = command.Command_AlignGroupPause
	Erase_AllJobsPause      = command.Erase_AllJobsPause
	Erase_BareKey           = command.Erase_BareKey
	Erase_Unborn            = command.Erase_Unborn
	Erase_ChildList         = command.Erase_ChildList
	Command_Signal          = command.Command_Signal
	Command_TimeOut         = command.Command_TimeOut
	Command_AddChildren     = command.Command_AddChildren
	Command_AdvanceChildren = command.Command_AdvanceChildren
	Command_OpenCall        = command.Command_OpenCall
)

// Code says whether a command was carried out, and if not, why.
type Code = command.Code

// The codes of a Result.
const (
	Code_CODE_OK        = command.Code_CODE_OK
	Code_CODE_NOT_FOUND = command.Code_CODE_NOT_FOUND
	Code_CODE_CONFLICT  = command.Code_CODE_CONFLICT
	Code_CODE_FENCED    = command.Code_CODE_FENCED
	Code_CODE_STALE     = command.Code_CODE_STALE
	Code_CODE_BUSY      = command.Code_CODE_BUSY
	Code_CODE_INVALID   = command.Code_CODE_INVALID
	Code_CODE_REJECTED  = command.Code_CODE_REJECTED
)

// The names of the codes, and the description of the messages, for protobuf.
var (
	Code_name                  = command.Code_name
	Code_value                 = command.Code_value
	File_raftfsm_command_proto = command.File_raftfsm_command_proto
)

// TooBusyForVersions reports whether a job has too many unfinished executions for the removal of old
// versions.
func TooBusyForVersions(st *store.Schedule) bool { return command.TooBusyForVersions(st) }

// DecodeResult reads the Result of a store.Answer.
func DecodeResult(raw []byte) (*Result, error) { return command.DecodeResult(raw) }

// EncodeTriggers returns AddChildren.Triggers for some commands.
func EncodeTriggers(triggers []*Command) ([]byte, error) { return command.EncodeTriggers(triggers) }

// DecodeTriggers reverses EncodeTriggers, and checks that all commands trigger one job.
func DecodeTriggers(data []byte, job string) ([]*Command, error) {
	return command.DecodeTriggers(data, job)
}

// HasDefaultAge reports whether a job exists, and has no age limit of its own.
func HasDefaultAge(job *store.Job) bool { return command.HasDefaultAge(job) }

// MaxRunsPerMakeUp bounds the due times of a MakeUp.
const MaxRunsPerMakeUp = command.MaxRunsPerMakeUp
