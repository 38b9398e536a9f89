package raftfsm

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine"
	"github.com/chronos-go/chronos/store"
)

// The state machine and its effects are declared in internal/machine and internal/command. These
// aliases export them.

// The feature levels.
const (
	Level9  = command.Level9  // that of the last release, and the lowest at which a node runs
	Level10 = command.Level10 // the one that this release adds
	Level   = command.Level   // the highest that this program knows
)

// ErrLevel means that only a newer program knows a state or a command.
var ErrLevel = command.ErrLevel

type (
	// Effects is what follows from one committed batch. A node starts an attempt when it
	// finds the assignment here, so the log itself dispatches.
	Effects = command.Effects
	// Assignment gives an execution's next attempt to a node.
	Assignment = command.Assignment
	// Opened is a session of a node, and the node's address.
	Opened = command.Opened
	// DueEntry is an entry of the due index with the definition of its job, nil if it has none.
	DueEntry = command.DueEntry
	// Holding is an attempt that a node holds.
	Holding = command.Holding
	// ChangeKind says what happened to a job or an execution.
	ChangeKind = command.ChangeKind
	// Change is one step of a job or an execution, in log order. Its records are shared and
	// must not be changed.
	Change = command.Change
)

// The kinds of changes.
const (
	JobPut             = command.JobPut
	JobDeleted         = command.JobDeleted
	JobPaused          = command.JobPaused
	JobResumed         = command.JobResumed
	ExecutionCreated   = command.ExecutionCreated
	ExecutionAssigned  = command.ExecutionAssigned
	ExecutionRetrying  = command.ExecutionRetrying
	ExecutionEnded     = command.ExecutionEnded
	ExecutionWithdrawn = command.ExecutionWithdrawn
	AttemptLost        = command.AttemptLost
	StateLoaded        = command.StateLoaded
)

// ReadAssignment reads the assignment of an execution from the state, for a node that has
// not seen its effects. It is nil if no node holds an attempt.
func ReadAssignment(r *store.Reader, job, exec string) (*Assignment, error) {
	return command.ReadAssignment(r, job, exec)
}

// Retired reports whether a job was retired: its program does not declare it any more, so it starts
// nothing new, and is removed when its last execution has ended.
func Retired(def *store.Definition) bool { return command.Retired(def) }

// Retire returns the definition with which a job starts nothing new and is removed when
// its last execution has ended.
func Retire(def *store.Definition) *store.Definition { return command.Retire(def) }

// NoPreviousSuccess is the Execution.PreviousSuccessUpTo of an execution that has no previous success.
const NoPreviousSuccess = machine.NoPreviousSuccess

// WithAnotherAttempt returns a copy of an execution whose history ends with a further, empty attempt. It tells which of the
// earlier attempts the next result leaves in the record.
func WithAnotherAttempt(x *store.Execution) *store.Execution { return machine.WithAnotherAttempt(x) }

// StandInSuccess returns the key to use as an execution's previous success when retention has removed the real one. That
// is the key of the newest success, or "" if none applies.
func StandInSuccess(st *store.Schedule, origin store.Origin, boundNode string) string {
	return machine.StandInSuccess(st, origin, boundNode)
}

// SucceedBy returns the latest time at which a job may succeed without being overdue. It returns 0
// if the job has no such limit or was paused by a request. It also returns 0 if the schedule has
// ended and the job has succeeded after its last due time.
func SucceedBy(def *store.Definition, st *store.Schedule) int64 { return machine.SucceedBy(def, st) }

// Forecast says what the report of an attempt will do to its execution.
type Forecast = machine.Forecast

// ForecastReport returns what a Finish or a HandBack does if it is the next command.
func ForecastReport(r *store.Reader, level uint32, c *Command) (Forecast, error) {
	return machine.ForecastReport(r, level, c)
}

// IsSuccessOf reports whether an execution is a success of a generation of its job, on a node if target
// is not empty.
func IsSuccessOf(x *store.Execution, generation uint64, target string) bool {
	return machine.IsSuccessOf(x, generation, target)
}

type (
	// Settled counts what the preparation of a backup has found and changed.
	Settled = machine.Settled
	// Passed is called for a job whose next due time is not after now. It returns the due times up
	// to now that have no record yet, and the next one after now.
	Passed = machine.Passed
	// Preparation says how PrepareRestore brings a backup up to the present.
	Preparation = machine.Preparation
)

// PrepareRestore brings the backup in st up to the time p.Now, without running anything. Settle and CarryOn describe
// the two ways to do that. With p.Hold, it also pauses all jobs.
func PrepareRestore(ctx context.Context, st *store.Store, p Preparation) (Settled, error) {
	return machine.PrepareRestore(ctx, st, p)
}

// CarryOn is Settle for a scheduler that treats the time since the backup as an outage. Only jobs that run
// at most once lose their unfinished executions and passed due times. isMember knows that scheduler's nodes.
func CarryOn(ctx context.Context, st *store.Store, now int64, passed Passed, isMember func(node string) bool) (Settled, error) {
	return machine.CarryOn(ctx, st, now, passed, isMember)
}

// Settle brings the state of a backup, which nothing else uses, up to a time without running
// anything. Unfinished executions end as lost, and passed due times are recorded as missed.
// It refuses a state that contradicts itself with store.ErrCorrupt.
func Settle(ctx context.Context, st *store.Store, now int64, passed Passed) (Settled, error) {
	return machine.Settle(ctx, st, now, passed)
}

// IsRedrivable reports whether an execution has ended in a way that lets it run again.
func IsRedrivable(x *store.Execution) bool { return machine.IsRedrivable(x) }

// Rank returns the place of work that has waited since a time. The lowest goes first.
func Rank(since int64, priority int32) int64 { return machine.Rank(since, priority) }

// IsStranded reports whether nodes are running, and none can run a job. boundNode is the only node that may
// run the execution in question, "" if any may.
func IsStranded(sessions map[string]*store.Session, def *store.Definition, boundNode string) bool {
	return machine.IsStranded(sessions, def, boundNode)
}

// WaitsWithSlot reports whether an execution keeps a slot while it waits for a node or for a retry.
func WaitsWithSlot(x *store.Execution) bool { return machine.WaitsWithSlot(x) }

// QueuedAfter reports whether the time that orders a waiting execution in its queue is later than limit.
func QueuedAfter(x *store.Execution, limit int64) bool { return machine.QueuedAfter(x, limit) }

// HeldNote is the note of a pause that a restore has begun.
const HeldNote = machine.HeldNote

// JobQueueName returns the name of the queue of a job, for one node, or for all if node is "".
func JobQueueName(job, node string) string { return machine.JobQueueName(job, node) }
