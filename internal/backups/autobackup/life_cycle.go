// Package autobackup owns the life cycle of a scheduler's automatic backups: when they start and stop, when a start
// restores one, and whether a stop needs a last one. It must not know definitions, events or rollouts, and it asks the
// scheduler only for what Node lists.
//
// This package decides when, from the options and the node's situation. Package backups knows how to write, verify and
// remove the files and how to hold their lock, and package restore how to load one.
package autobackup

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Options are the public options that concern backups, with their defaults filled in.
type Options struct {
	// These are the fields of chronos.Backups. Store is nil if the scheduler has no automatic backups.
	Store         backup.Store
	Interval      time.Duration
	Keep          int
	KeepDays      int
	CloseTimeout  time.Duration
	Restore       *restore.Options
	Required      bool
	RestoreBefore time.Time
	ReadOnly      bool

	// These are fields of chronos.Options.
	Node        string
	Dir         string
	LockTimeout time.Duration
	Cluster     *Cluster
}

// Cluster has the fields of chronos.Cluster that concern backups.
type Cluster struct {
	ID          string
	Ephemeral   bool
	Replicas    int
	JoinTimeout time.Duration
}

// writes reports whether the scheduler writes backups.
func (o *Options) writes() bool { return o.Store != nil && !o.ReadOnly }

// isEphemeral reports whether the node's directory may end with its process.
func (o *Options) isEphemeral() bool { return o.Cluster != nil && o.Cluster.Ephemeral }

// isSingleReplica reports whether the scheduler is a cluster only so that it can hand over to its successor.
func (o *Options) isSingleReplica() bool { return o.isEphemeral() && o.Cluster.Replicas == 1 }

// startNeedsBackup reports whether the next start may have no state except the backups.
func (o *Options) startNeedsBackup() bool { return o.Restore != nil || o.isEphemeral() }

// Node is all that a LifeCycle may ask of its node. New calls none of the functions, so the node may open later.
type Node struct {
	Logger *slog.Logger

	// State returns what this node has applied.
	State func() *store.Store
	// Notes returns the records that earlier processes have left about their periodic duties.
	Notes func() *duties.Notebook
	// WholeLog returns the state after all entries that this node has, also those that it has not applied.
	WholeLog func(context.Context) *store.Snapshot
	// Write writes a state as a backup. It completes the head.
	Write func(ctx context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error
	// Restore loads a backup from the store if the state has never been used.
	Restore func(context.Context, restore.Start) error

	// CatchUp returns when this node has applied all that is committed.
	CatchUp func(context.Context) error
	// Claim commits the claim of a backup, and returns when this node has applied it.
	Claim func(ctx context.Context, number, ticket uint64) error
	// Seal makes each call that ends from now on report ErrUncertain.
	Seal func()

	// Identity returns the identity of the scheduler, which all nodes of a cluster share.
	Identity func() string
	// IsLeader reports whether this node is the leader.
	IsLeader func() bool
	// OthersGoOn reports whether a majority of the voters runs jobs without this node.
	OthersGoOn func() bool
	// Err returns why the node has stopped itself, nil if it has not.
	Err func() error
	// Warnings lists the node's problems, such as another cluster that it has discovered.
	Warnings func() []raftfsm.Warning
	// Busy reports whether many attempts start within a time.
	Busy func(within time.Duration) bool
	// TimeToClose returns how long the rest of the stop may take.
	TimeToClose func() time.Duration
}

// LifeCycle takes the automatic backups through the life of one scheduler. A scheduler without backups has one, too, and
// calls it in the same way.
//
// A start calls Start, or SaveFailedStart if it finds no leader. A stop calls Stop, CloseAsLastNode if the node finds no
// successor, ReleaseLock, Wait and CloseError, in this order and from one goroutine at a time.
type LifeCycle struct {
	options Options
	node    Node

	store     *watchedStore   // nil unless the scheduler writes backups
	lock      *backups.Lock   // likewise
	keeper    *backups.Keeper // nil until Start has begun to write them
	last      lastBackup
	releasing sync.WaitGroup
}

// New returns a LifeCycle that has not touched the store yet.
func New(options Options, node Node) *LifeCycle {
	l := &LifeCycle{options: options, node: node}
	if options.writes() {
		l.store = watch(options.Store)
		l.lock = backups.NewLock(backups.LockConfig{
			Store: l.store, Logger: node.Logger, Node: options.Node, Scheduler: node.Identity, Leads: node.IsLeader,
		})
	}
	return l
}

// keeperConfig connects package backups with the node, which must be open.
func (l *LifeCycle) keeperConfig() backups.Config {
	o := &l.options
	n := &l.node
	return backups.Config{
		Store: l.store, Interval: o.Interval, Keep: o.Keep, KeepDays: o.KeepDays, Logger: n.Logger,
		StartNeedsBackup: o.startNeedsBackup(), Single: o.isSingleReplica(), Lock: l.lock, RestoreBefore: o.RestoreBefore,
		State: n.State(), Leads: n.IsLeader, CatchUp: n.CatchUp, Claim: n.Claim, WholeLog: n.WholeLog, Write: n.Write, Busy: n.Busy,
	}
}
