// Package bridge has what the project's other modules, such as chronoshttp, need of a scheduler beyond its public
// API. [Of] reaches into a scheduler, [CallsOf] returns its further calls, and a [Scope] restricts its public calls.
package bridge

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Bridge is the inside of one scheduler, which sets the fields before New returns.
type Bridge struct {
	// Source is the scheduler's state, for the scans of packages ledger and backlog.
	Source Source
	// Requests recognizes repeated requests.
	Requests Requests
	// Relays has the relays of outboxes.
	Relays *relays.Set
	// JobQueues returns the queues of a job, or of all jobs if job is "".
	JobQueues func(job string) []raftfsm.JobQueue
	// BackupStore has the automatic backups. It is nil without Options.Backups.
	BackupStore backup.Store
	// BackupListingTime returns how long a listing of BackupStore usually takes, 0 if that is unknown.
	BackupListingTime func() time.Duration
	// BackupOwnState writes a backup of all that this node has received, without asking a leader. That saves the
	// state of a cluster that has lost its majority. But if the node is only cut off, the backup lacks acknowledged
	// writes, so it must not replace another backup.
	BackupOwnState func(context.Context, io.Writer) error
	// Reschedule changes the schedule of a group to what [EditedScheduleOf] makes of a text, and returns the former
	// schedule. With a nil payload, the group keeps its own. It returns ErrNotFound if the group has no schedule.
	Reschedule func(ctx context.Context, job, group, text string, payload []byte, drop ...string) (former string, err error)
	// CountLateRuns returns how many runs RedriveAll makes of a record that never ran, unless Job.MaxRuns stops it. from
	// and to are those of its Query.
	CountLateRuns func(id string, from, to time.Time) (int, error)
	// RedriveRisks returns what speaks against a plain redrive of an execution.
	RedriveRisks func(id string) (RedriveRisks, error)
	// CallsOfItem returns how an execution shares calls with others.
	CallsOfItem func(id string) (Calls, error)
	// DescribeSchedule is chronos.Schedule.Describe for the stored schedule of a job, or with store.SeriesID for that of a
	// group. It compiles a text, and loads its time zone, once for all that share it.
	DescribeSchedule func(text, id string) string

	jobOfHandler sync.Map
	payloadTypes sync.Map
}

// RedriveRisks says which of these conditions of a chronos.Query an execution meets.
type RedriveRisks struct{ Expired, KeptSteps bool }

// Source is the state from which lists read.
type Source struct {
	// CheckOpen refuses to read a page if the scheduler is closed or the context has ended.
	CheckOpen func(context.Context) error
	View      func(func(*store.Reader) error) error
	Now       func() time.Time
}

// Holder is the type that chronos.Scheduler embeds. It has no exported field or method, so it adds nothing to the
// public API.
type Holder[Calls any] struct {
	bridge Bridge
	calls  Calls
}

func (h *Holder[Calls]) heldBridge() *Bridge { return &h.bridge }
func (h *Holder[Calls]) heldCalls() *Calls   { return &h.calls }

// CallsOf returns the methods that a scheduler has for other modules. Their signatures have types of package chronos,
// which this package cannot import, so that package declares them.
func CallsOf[Calls any](s interface{ heldCalls() *Calls }) *Calls { return s.heldCalls() }

// Scheduler stands for *chronos.Scheduler, which this package cannot import.
type Scheduler interface{ heldBridge() *Bridge }

// Of returns the inside of a scheduler.
func Of(s Scheduler) *Bridge { return s.heldBridge() }

// SetJobOfHandler records the job for which Func or Define has registered a handler. job is "" for a handler
// from Handle.
func (b *Bridge) SetJobOfHandler(handler, job string) { b.jobOfHandler.Store(handler, job) }

// JobOfHandler returns the job to which a handler belongs, or "" if any job may use it. A handler that this node
// lacks belongs to the job of the same name, because Func or Define may register it later or on another node.
func (b *Bridge) JobOfHandler(handler string) string {
	if job, known := b.jobOfHandler.Load(handler); known {
		return job.(string)
	}
	return handler
}

// JobHasPausedGroups is a further chronos.JobCondition: JobState.PausedGroups is not 0.
const JobHasPausedGroups = "paused_groups"
