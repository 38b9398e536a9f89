package storage

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// Config says which directory to open, and how.
type Config struct {
	Dir string
	// Node is the name that the directory must have. If it is empty, the node takes the name in the
	// directory, or a random one for a new directory.
	Node string
	// Cluster is nil for a node that is alone.
	Cluster *Cluster
	// AcceptLostWrites lets Open start a new log from the state if raft.db is missing or damaged.
	// Operators know it as TrustView.
	AcceptLostWrites bool
	// LockTimeout is how long to wait for another process to release Dir.
	LockTimeout time.Duration
	// Interrupt ends that wait when it is closed. It may be nil.
	Interrupt <-chan struct{}
	// Level is the highest feature level that this program knows.
	Level uint32
	Guard store.GuardOptions

	Logger     *slog.Logger
	RaftLogger hclog.Logger
	// OnCorrupt is called when the state is damaged, and OnFailed when it cannot be written any
	// more. Both may be called while Open runs.
	OnCorrupt, OnFailed func(error)

	// Busy, NoCompaction, HoldBackAlways and NoSync are options of the store; NoSync applies to the log, too.
	Busy           func(within time.Duration) bool
	NoCompaction   bool
	HoldBackAlways bool
	NoSync         bool

	// BeforeLogWrite is called before entries are written to the log, once the directory is open. If
	// it returns an error, the write fails with it. For tests.
	BeforeLogWrite func() error
	// BeforeSettingWrite is the same for Raft's term and vote. For tests.
	BeforeSettingWrite func()
	// AtStep is called between the steps of a quorum recovery. For tests, which end the
	// process there.
	AtStep func(step string) error

	wrapLogFile fileWrapper
}

// Cluster has what the files of a cluster member depend on.
type Cluster struct {
	ID     string
	LogID  string // the same on every node
	Worker bool
	// Discovers reports whether the node has no list of peers. It then decides again how to begin, as
	// long as its log is empty, because the cluster that it meant to join may be gone.
	Discovers bool
	// AwaitFormation is called for a new directory, and returns when the node may begin. It returns the
	// first members if the node forms a cluster, and nil if it joins one. waited is how long Open has
	// waited already.
	AwaitFormation func(waited time.Duration) (founders *raft.Configuration, err error)
	// AwaitGrowth is called for the directory of a single process, and returns nil when that may become
	// the first member.
	AwaitGrowth func(waited time.Duration) error
	// IsPeerRunning reports whether a process of that node runs and has state.
	IsPeerRunning func(node string) bool
	// LearnAddress records the address of a node.
	LearnAddress func(node, addr string)
}

// Directory holds what Raft needs: open files, or their replacement in memory.
type Directory struct {
	Node      string // the name of the node
	Epoch     mesh.Epoch
	Identity  string   // of the cluster, "" if the files have none
	Since     uint64   // Seat.Since of this node at the start, or mesh.Joining
	Survivors []string // the nodes of the peers file, if this start has found one
	State     *store.Store
	Log       *LogStore
	Snapshots raft.SnapshotStore
	Guard     *store.Guard // nil in memory

	// RestoreSnapshot tells Raft to restore its newest snapshot when it starts.
	RestoreSnapshot bool
	// Recovered says what was repaired, "" if nothing was.
	Recovered string
	// Waited is how long another process kept the directory locked.
	Waited time.Duration

	path       string
	lock       *store.DirLock     // nil in memory
	lastIndex  uint64             // last entry in the log and the snapshots
	startPoint *raft.SnapshotMeta // see SnapshotsForStart; nil if there is none

	hadTornCopy bool // at the start
	pendingMark *disk.Running
}

// Open opens the directory of a node, and repairs it where that loses no acknowledged write.
// Otherwise it returns a DamageError.
func Open(cfg Config) (*Directory, error) {
	r := newRecovery(&cfg)
	err := r.run()
	if err == nil {
		err = r.prepareLog()
	}
	if err == nil {
		err = r.state.Watch(r.lock.Path(), r.logs.path)
	}
	if err != nil {
		return nil, errors.Join(err, r.release())
	}
	r.keepsState <- true
	d := &Directory{
		Node: r.nodeID, State: r.state, Log: r.logs, Snapshots: r.snaps, Guard: r.guard, lock: r.lock,
		RestoreSnapshot: r.plan.restore, Recovered: r.plan.reason, Waited: r.waitedForLock, path: cfg.Dir, lastIndex: r.plan.lastIndex,
	}
	if r.straysMovedTo != "" {
		d.Recovered = reasonStrays + "; they are now in quarantine/" + filepath.Base(r.straysMovedTo)
		if r.plan.reason != "" {
			d.Recovered += "; also, " + r.plan.reason
		}
	}
	if r.membersKnown {
		d.Epoch = EpochOf(r.conf)
		d.Identity = IdentityOf(r.conf)
	}
	d.Since = d.readSince(r.conf)
	d.startPoint = r.startPoint
	d.pendingMark = r.pendingMark
	d.hadTornCopy = readTornCopy(cfg.Dir) != nil
	for _, m := range r.newMembers {
		d.Survivors = append(d.Survivors, m.Node)
	}
	return d, nil
}

// prepareLog connects the log to the snapshots, which decide how far it may be shortened. It also sets
// disk space aside (the reserve), so that the log can still grow when the disk is full.
func (r *recovery) prepareLog() error {
	logs := r.logs
	snaps := r.snaps
	snaps.guard = r.guard
	snaps.entries = logs
	snaps.hidden = nil
	snaps.onSnapshotTaken = logs.snapshotTaken
	if err := r.prepareStart(); err != nil {
		return err
	}
	// The entries after the older snapshot stay, in case the newer one is damaged.
	logs.keepFrom = func() uint64 { return snaps.oldest() + 1 }
	logs.beforeWrite = r.cfg.BeforeLogWrite
	logs.beforeSet = r.cfg.BeforeSettingWrite
	size := r.guard.Reserve()
	if size <= 0 {
		return nil
	}
	reserve, err := openLogReserve(logs.path, size)
	if err != nil {
		return err
	}
	if r.guard.Grows() && !r.guard.Full() {
		reserve.resize(0) // until FitReserves
	}
	if !r.guard.Full() || !reserve.adopt() {
		reserve.fill()
	}
	logs.reserve = reserve
	logs.guard = r.guard
	return nil
}

// OpenMemory is like Open, for a node that keeps nothing on disk. Log and state begin empty.
func OpenMemory(cfg Config) (*Directory, error) {
	state, err := store.Open(store.Options{
		InMemory: true, Logger: cfg.Logger, OnCorrupt: cfg.OnCorrupt, OnFailed: cfg.OnFailed,
		Busy: cfg.Busy, NoCompaction: cfg.NoCompaction, HoldBackAlways: cfg.HoldBackAlways,
	})
	if err != nil {
		return nil, err
	}
	d := &Directory{Node: cmp.Or(cfg.Node, randomID()), State: state}
	d.Log = newLogStore(raft.NewInmemStore(), "memory")
	d.Snapshots = &memorySnapshots{onSnapshotTaken: d.Log.snapshotTaken}
	const alreadyWaited = 0 // there was no directory lock to wait for
	founders, err := cfg.awaitFounders(d.Node, alreadyWaited)
	if err != nil {
		return nil, errors.Join(err, state.Close())
	}
	draft := &logDraft{logID: cfg.newLogID(), nodeID: d.Node, term: 1, firstMembers: founders}
	if founders != nil { // a node that joins learns the members from the leader
		d.Epoch = mesh.Unrecovered
		d.Identity = IdentityOf(*founders)
	}
	if err := errors.Join(draft.writeTo(d.Log), state.SetLogID(draft.logID)); err != nil {
		return nil, errors.Join(err, state.Close())
	}
	d.Log.beforeWrite = cfg.BeforeLogWrite
	d.Log.beforeSet = cfg.BeforeSettingWrite
	return d, nil
}

// Path returns Config.Dir, or "" in memory.
func (d *Directory) Path() string { return d.path }

// CheckStart returns a DamageError if Raft has started with fewer entries than Open found in the log and
// the snapshots, so that acknowledged writes would be missing. last is Raft's last index.
func (d *Directory) CheckStart(last uint64) error {
	if last >= d.lastIndex {
		return nil
	}
	return &DamageError{Path: d.path, Remedy: remedyBackup,
		Reason: fmt.Sprintf("Raft starts at entry %d, the log and the snapshots go to %d", last, d.lastIndex)}
}

// Close closes the files of a directory on which no Raft runs, and unlocks it.
func (d *Directory) Close() error {
	err := errors.Join(d.State.Close(), d.Log.Close())
	d.Unlock()
	return err
}

// Unlock releases the directory to other processes.
func (d *Directory) Unlock() {
	if d.lock != nil {
		d.lock.Unlock()
	}
}

// awaitFounders returns the members that a new directory begins with, nil if the node joins an existing
// cluster. alreadyWaited counts toward the timeout. A node without a cluster does not wait.
func (c *Config) awaitFounders(node string, alreadyWaited time.Duration) (*raft.Configuration, error) {
	if c.Cluster == nil {
		conf := onlyMember(node)
		return &conf, nil
	}
	return c.Cluster.AwaitFormation(alreadyWaited)
}

// onlyMember returns the configuration of a node that is alone.
func onlyMember(node string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: raft.ServerID(node), Address: raft.ServerAddress(node),
	}}}
}

// newLogID returns the ID for the log of a new directory. All members of a cluster use the same.
func (c *Config) newLogID() string {
	if c.Cluster != nil {
		return c.Cluster.LogID
	}
	return randomID()
}

// randomID returns 16 random bytes in hexadecimal.
func randomID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// ListsMembers reports whether the files had a list of members when they were opened. If not, the node has yet to join.
func (d *Directory) ListsMembers() bool { return d.Epoch != "" }
