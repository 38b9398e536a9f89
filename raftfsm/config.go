package raftfsm

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Config has the options of a node. Only Dir or InMemory is required. The zero value of every other
// field is right for most programs.
type Config struct {
	// ID names the node. If it is empty, the node takes the name in the directory, or a random one
	// for a new directory. The name of a directory never changes.
	ID string
	// Dir is the directory for all files of the node.
	Dir string
	// InMemory keeps nothing on disk.
	InMemory bool
	// Logger receives what an operator should know. If it is nil, nothing is logged.
	Logger *slog.Logger
	// OnApply is called after each committed batch, in log order. It must not block and must not
	// propose, because the state machine waits for it. It is not called for what OpenNode applies:
	// read the state after that.
	OnApply func(*Effects)
	// ReuseEffects lets the node reuse the Effects and their lists after OnApply has returned, which is
	// faster. OnApply must then copy the elements that it keeps.
	ReuseEffects bool
	// OnNoLeader is called if a member of a cluster gives up its start without a leader, because StartTimeout has
	// passed or the context has ended. It may read the node's state and log, to save them. Then the node closes.
	OnNoLeader func(*Node)
	// SaveOrphan is called if the node of a single ephemeral replica has lost the only other voter. It must return
	// nil only when a start with an empty directory would get this node's state, or a newer state. The node then
	// stops, and its next start begins with an empty directory. The context ends when the node closes. If SaveOrphan
	// is nil, the node waits for a recovery.
	SaveOrphan func(context.Context, *Node) error
	// TrustView lets OpenNode start a new log from the state in state/ if raft.db is missing or
	// damaged. OpenNode verifies the state first. The intact state of a single node has every
	// acknowledged write, except those of the last second before a crash. If raft.db has only lost
	// its end, its other entries are kept as well. Set it for one start only, and only if a person
	// has decided to.
	TrustView bool
	// KeepHistory lets the node refuse new work where it would otherwise shed old successes and events.
	KeepHistory bool

	// Cluster makes the node a member of a cluster, and requires ID. If it is nil, the node is
	// alone.
	Cluster *Cluster

	// Clock is the node's wall clock, which it corrects by its leader's. It may be nil.
	Clock *Clock
	// CanPlan reports whether this node can read the schedule of a job. It may be nil.
	CanPlan func(state *store.Store, job string) bool

	// LockTimeout is how long OpenNode waits for another process to release Dir. Default 2 s;
	// negative: not at all.
	LockTimeout time.Duration
	// StartTimeout is how long OpenNode waits without progress before it fails. Default 10 s.
	StartTimeout time.Duration
	// EntryTimeout is how long a log entry may take before its commands are proposed again, under
	// the same IDs. Default 10 s.
	EntryTimeout time.Duration
	// LeaderTimeout is how long Propose waits for a leader. Default 5 s.
	LeaderTimeout time.Duration
	// CloseTimeout bounds Close. Default 10 s.
	CloseTimeout time.Duration
	// SnapshotThreshold is how many new log entries make a snapshot due. By default, a snapshot is due after 8192
	// entries that together have two thirds of the last snapshot's size.
	SnapshotThreshold uint64
	// SnapshotInterval is how often the node checks SnapshotThreshold, and how long it waits after a
	// snapshot has failed. Default 2 minutes.
	SnapshotInterval time.Duration
	// SnapshotBytes is how many bytes of new log entries make a snapshot due at once. The limit grows by
	// SnapshotBytes with each million records of the state, up to eight times the value. raft.db grows with the
	// entries between snapshots. Default: two thirds of the last snapshot, at least 64 MiB. Only the two thirds count
	// entries by their compressed size.
	SnapshotBytes int64

	// CommitTimeout is how soon a leader without new entries repeats to its followers how far the log is committed.
	// Default 20 ms.
	CommitTimeout time.Duration

	// NoSync gives up durability: files are not synced. For tests that must detect the loss.
	NoSync bool
	// Busy reports whether something more urgent than the store's background work is due within a
	// time. If it is nil, nothing is.
	Busy func(within time.Duration) bool
	// NoCompaction runs the store without compactors. For simulations.
	NoCompaction bool
	// HoldBackAlways makes the store defer writes at every flush, as it does under load. For tests.
	HoldBackAlways bool
	// DeferOnFakeClock lets Node.Defer work under testing/synctest, too. For tests.
	DeferOnFakeClock bool
	// SingleTimeout is how soon a node that is alone elects itself again, after a failed write has ended its
	// leadership. At its start, it does so at once. Default 500 ms.
	SingleTimeout time.Duration

	// MaxLevel replaces Level as the highest feature level that the node knows. With a higher one, it plays the next
	// release. With a lower one, its state machine stores data of that format. For tests.
	MaxLevel uint32
	// RollbackPeriod is how long all members must have known a feature level before the cluster
	// uses it, unless a call needs it. Until then you can go back to the previous release. Default
	// 7 days.
	RollbackPeriod time.Duration
	// MayRestore keeps a new directory from the newest feature level until Node.SettleFirstLevel, because the
	// backup of the previous release may fill it.
	MayRestore bool
	// Guard sets how much free space the disk must have. Tests simulate a full disk with it.
	Guard store.GuardOptions
	// LogWrite, if not nil, is called before each write to the log. If it returns an error, the
	// write fails with it. For tests of slow and failing disks.
	LogWrite func() error
	// SettingWrite, if not nil, is called before Raft's term or vote is written. For tests of slow disks.
	SettingWrite func()
	// Yield, if not nil, replaces the wait for a processor that the node measures. For tests of starved nodes.
	Yield func()
	// AtStep, if not nil, is called between the steps of a quorum recovery, and of growing into a cluster. If
	// it returns an error, the start ends there. For tests.
	AtStep func(step string) error

	testIgnoresDivergence bool          // for tests: do not compare checksums
	testRaftTimeout       time.Duration // for tests: replaces raftTimeoutMin
}

const (
	// maxAppendEntries bounds the entries in a batch for a follower or the state machine. stub_entries.go
	// bounds their bytes.
	maxAppendEntries = storage.ResentEntries
	trailingLogs     = 64
	healthyAfter     = time.Minute
)

// withDefaults returns the configuration with a value for each field that is not set.
func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Clock == nil {
		c.Clock = &Clock{}
	}
	if c.OnApply == nil {
		c.OnApply = func(*Effects) {}
	}
	if c.LockTimeout == 0 {
		c.LockTimeout = 2 * time.Second
	}
	for _, d := range []struct {
		at  *time.Duration
		def time.Duration
	}{
		{&c.StartTimeout, 10 * time.Second},
		{&c.EntryTimeout, 10 * time.Second},
		{&c.LeaderTimeout, 5 * time.Second},
		{&c.CloseTimeout, 10 * time.Second},
		{&c.SnapshotInterval, 2 * time.Minute},
		{&c.CommitTimeout, 20 * time.Millisecond},
		{&c.SingleTimeout, 500 * time.Millisecond},
		{&c.RollbackPeriod, 7 * 24 * time.Hour},
	} {
		if *d.at <= 0 {
			*d.at = d.def
		}
	}
	return c
}

// storageConfig returns the options for opening the directory.
func (n *Node) storageConfig() storage.Config {
	c := &n.cfg
	out := storage.Config{
		Dir: c.Dir, Node: c.ID, AcceptLostWrites: c.TrustView, LockTimeout: c.LockTimeout, Level: c.supportedLevel(),
		Guard: c.Guard, Logger: c.Logger, RaftLogger: link.RaftLogger(c.Logger), OnCorrupt: n.stateDamaged, OnFailed: n.stateFailed,
		Busy: c.Busy, NoCompaction: c.NoCompaction, NoSync: c.NoSync, HoldBackAlways: c.HoldBackAlways,
		BeforeLogWrite: c.LogWrite, BeforeSettingWrite: c.SettingWrite, AtStep: c.AtStep, // hooks for tests
	}
	if c.Cluster != nil {
		out.Cluster = &storage.Cluster{
			ID: c.Cluster.ID, LogID: c.Cluster.logID(), Worker: c.Cluster.Worker, Discovers: c.Cluster.discovers(),
			AwaitFormation: n.awaitFormation, AwaitGrowth: n.awaitGrowth, IsPeerRunning: n.isRunning, LearnAddress: n.learnAddress,
		}
	}
	return out
}

// raftConfig returns the configuration for Raft, which reports changes of leadership on notify.
func (c *Config) raftConfig(id string, notify chan<- bool) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(id)
	timeout := max(c.SingleTimeout, time.Hour) // a leader wakes up at this interval, and has nobody to ask
	rc.CommitTimeout = 50 * time.Millisecond
	if c.Cluster != nil {
		timeout = cmp.Or(c.testRaftTimeout, max(raftTimeoutMin, 3*c.Cluster.heartbeat())) // watchLeader acts sooner
		rc.CommitTimeout = c.CommitTimeout
	}
	rc.HeartbeatTimeout = timeout
	rc.ElectionTimeout = timeout
	rc.LeaderLeaseTimeout = timeout
	rc.MaxAppendEntries = maxAppendEntries
	// The proposer batches already. A buffer in Raft would only add a place where futures are
	// forgotten when Raft shuts down (raft #498).
	rc.BatchApplyCh = false
	rc.ShutdownOnRemove = false
	// Node.takeSnapshots decides.
	rc.SnapshotThreshold = math.MaxUint64
	rc.SnapshotInterval = 24 * time.Hour
	// LogStore.DeleteRange decides how many entries remain after a compaction: as many as the older
	// of the two snapshots needs. TrailingLogs only prevents that a compaction empties the log.
	rc.TrailingLogs = trailingLogs
	rc.NotifyCh = notify
	rc.Logger = link.RaftLogger(link.PeerErrorsAsWarnings(c.Logger))
	rc.NoLegacyTelemetry = true
	return rc
}
