package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// recovery opens a directory. It reads the files without changing anything, chooses a plan, and
// carries that out. Its fields become those of the Directory.
type recovery struct {
	cfg *Config
	log *slog.Logger

	lock   *store.DirLock
	guard  *store.Guard
	starts failedStarts
	waited time.Duration // for another process to release the directory
	snaps  *snapshotStore
	logs   *LogStore
	state  *store.Store

	evidence evidence
	conf     raft.Configuration // the newest that a file has
	// confInFiles reports whether a file has one. If not, conf is that of a new directory.
	confInFiles    bool
	configurations map[uint64]mesh.Epoch // epochs of those in the log, by entry
	newMembers     memberList            // from the peers file; nil without one
	logID          string
	nodeID         string
	failedStarts   int
	startCounted   bool  // this start is counted in starts
	logDamage      error // why raft.db is unusable, if TrustView allows a new one
	plan           plan
}

// run does all that is necessary before Raft can start from the directory: it reads the files,
// decides what to repair, and repairs it.
func (r *recovery) run() error {
	if err := r.lockDir(); err != nil {
		return err
	}
	steps := []func() error{
		r.quarantineDiverged, r.readLog, r.readPeers, r.readSnapshots, r.walkLog, r.readState, r.choosePlan, r.carryOutPlan, r.bindStateToLog,
		r.resetLevelAgeAfterRollback, r.followPeersFile, r.removeEarlierEpochs, r.renamePeersFile,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// lockDir locks the directory and checks the free space of its disk. It also counts this start as
// crashed, in a file that is reset once the node has run for a minute or closes. Several crashes in a row
// may come from damage, so it then notes that the state must be verified or rebuilt.
func (r *recovery) lockDir() (err error) {
	dir := r.cfg.Dir
	if dir == "" {
		return errors.New("Config.Dir is empty")
	}
	begun := time.Now()
	if r.lock, err = store.AwaitDir(dir, r.cfg.LockTimeout, r.log); err != nil {
		return err
	}
	r.waited = time.Since(begun)
	r.cfg.Guard.Logger = cmp.Or(r.cfg.Guard.Logger, r.log)
	if r.guard, err = store.NewGuard(dir, r.cfg.Guard); err != nil {
		return err
	}
	if err := r.guard.Check(); err != nil {
		return err
	}
	r.starts = failedStartsIn(dir)
	r.failedStarts, r.evidence.state.rebuildReason = r.starts.read()
	rebuild := r.evidence.state.rebuildReason != ""
	r.evidence.state.verifyFirst = r.failedStarts >= startsTolerated && !rebuild
	r.evidence.dir, r.evidence.trustView, r.evidence.clustered = dir, r.cfg.TrustView, r.cfg.Cluster != nil
	r.startCounted = true
	return r.starts.countStart(r.failedStarts, rebuild)
}

// readSnapshots lists the snapshots. It notes the newest list of members in them, and up to which
// entry they prove that the log once reached.
func (r *recovery) readSnapshots() (err error) {
	if r.snaps, err = openSnapshots(r.cfg.Dir, r.log, r.cfg.RaftLogger); err != nil {
		return err
	}
	if !r.evidence.logAbsent {
		r.snaps.logID = r.logID
	}
	list, err := r.snaps.List()
	if err != nil {
		return err
	}
	for _, m := range list {
		id := m.ID
		owner, _ := r.snaps.logIDOf(m)
		r.evidence.snapshots = append(r.evidence.snapshots, snapshot{
			id: id, index: m.Index, term: m.Term, logID: owner,
			verify: func() error { return r.snaps.verify(id) },
		})
	}
	if len(list) > 0 {
		r.conf, r.confInFiles = list[0].Configuration, true
	}
	names, err := r.snaps.allNames()
	for _, name := range names {
		if r.snaps.isOfOtherLog(name) {
			continue
		}
		var term, index uint64 // the name has them also if the content is damaged
		_, _ = fmt.Sscanf(name, "%d-%d-", &term, &index)
		r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, index, 1) // at least 1: the directory is not new
	}
	return err
}

// readLog opens raft.db, and checks that it belongs to this node and cluster and has lost no entry.
// With TrustView, the operator accepts a loss: a damaged log counts as absent, and lost entries are
// ignored.
func (r *recovery) readLog() (err error) {
	r.logs, err = openLog(r.cfg.Dir, r.cfg.NoSync, r.cfg.SnapshotBytes)
	if err == nil {
		r.logID, r.nodeID, err = r.logs.identity()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.evidence.logAbsent = true
		return nil
	case err != nil && r.cfg.TrustView && errors.Is(err, store.ErrCorrupt):
		r.logDamage = err
		r.evidence.logAbsent = true
		return r.closeLog()
	case err != nil:
		return err
	}
	if r.cfg.Node != "" && r.cfg.Node != r.nodeID {
		return r.errWrongNode()
	}
	if c := r.cfg.Cluster; c != nil && r.logID != c.LogID {
		return fmt.Errorf("%w: %q is not a directory of cluster %q", ErrWrongCluster, r.cfg.Dir, c.ID)
	}
	return r.findLostEntries()
}

// findLostEntries notes whether raft.db has lost entries from its end. The watermark, a separate file,
// says how far the log once reached. With TrustView the operator accepts a loss: the watermark is not
// read, only opened for later appends.
func (r *recovery) findLostEntries() (err error) {
	if err := r.openWatermark(); err != nil || r.cfg.TrustView {
		return err
	}
	if r.logs.watermark != nil {
		r.evidence.lostIndex, err = r.logs.watermark.lostEntry(r.logs.transactionBeforeOpen)
	}
	r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, r.evidence.lostIndex)
	return diskError(err)
}

// errWrongNode returns the error for a node that has another name than its directory. Most often the
// name is the host name, which changes with each container.
func (r *recovery) errWrongNode() error {
	advice := ""
	if r.cfg.Cluster != nil {
		advice = fmt.Sprintf(". To replace %q by %q in the cluster instead, start with an empty directory, and remove %q", r.nodeID, r.cfg.Node, r.nodeID)
	}
	return fmt.Errorf("%w: %q belongs to node %q, and this one is %q; set Options.Node to %q, and do not take it from the host name if that changes%s",
		ErrWrongNode, r.cfg.Dir, r.nodeID, r.cfg.Node, r.nodeID, advice)
}

// openWatermark lets the log record its newest entry in a second file from now on, so that a later
// start notices lost entries. With NoSync such a loss is expected.
func (r *recovery) openWatermark() (err error) {
	if !r.cfg.NoSync {
		r.logs.watermark, err = openWatermark(r.cfg.Dir, r.logID, r.nodeID)
	}
	return err
}

// walkLog reads and verifies all entries of the log. It notes for the repair plan which of them are
// intact, and finds the cluster's current list of members (r.conf).
func (r *recovery) walkLog() error {
	if r.evidence.logAbsent {
		return nil
	}
	newest := r.evidence.newestSnapshot()
	r.configurations = map[uint64]mesh.Epoch{}
	extent, err := r.logs.readAll(newest, func(l *raft.Log) {
		if l.Type == raft.LogConfiguration {
			r.noteConfiguration(l, newest)
		}
		if l.Index > newest {
			r.logs.sinceSnapshot.Add(int64(len(l.Data))) // counts toward the next snapshot
		}
	})
	if err != nil {
		return &DamageError{Path: r.logs.path, Reason: err.Error(), Remedy: remedyNoLog}
	}
	if len(r.conf.Servers) == 0 { // no file lists members: use the configured ones
		r.conf = r.cfg.firstConfiguration(r.nodeID)
	}
	extent.id = r.logID
	r.evidence.log = extent
	r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, extent.last)
	return nil
}

// closeLog closes raft.db, if it is open.
func (r *recovery) closeLog() error {
	if r.logs == nil {
		return nil
	}
	l := r.logs
	r.logs = nil
	return l.Close()
}

// readState opens state/, and notes for the repair plan how far it has applied which log, or that it
// is damaged. Any other error, such as a full disk, a lock or a newer format, ends the start and
// changes nothing.
func (r *recovery) readState() error {
	state := &r.evidence.state
	_, err := os.Stat(filepath.Join(r.cfg.Dir, "state"))
	state.missing = errors.Is(err, fs.ErrNotExist)
	if err := r.openState(); err != nil {
		if !errors.Is(err, store.ErrCorrupt) {
			return err
		}
		state.err = err
		return nil
	}
	applied := r.state.Applied()
	state.index, state.term, state.logID = applied.GetIndex(), applied.GetTerm(), r.state.LogID()
	if r.evidence.logAbsent || state.logID == r.logID { // an index of another log says nothing about this one
		r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, state.index)
	}
	if r.logs == nil {
		return nil
	}
	var l raft.Log
	if err := r.logs.GetLog(state.index, &l); err == nil && l.Term != state.term {
		state.termDiffersFromLog = true // the state has applied another entry than the log has there
	}
	return nil
}

// openState opens the store in state/, or creates an empty one.
func (r *recovery) openState() (err error) {
	r.state, err = store.Open(store.Options{
		Dir: r.cfg.Dir, Logger: r.log, Guard: r.guard, OnCorrupt: r.cfg.OnCorrupt, OnFailed: r.cfg.OnFailed, Busy: r.cfg.Busy,
		NoSync: r.cfg.NoSync, NoCompaction: r.cfg.NoCompaction,
	})
	return err
}

// choosePlan decides how to make the directory usable, and verifies the state first where needed. If
// no plan works with the present log and the operator accepts a loss of writes (TrustView), it plans
// a new log.
func (r *recovery) choosePlan() (err error) {
	r.plan, err = r.evidence.choosePlan()
	if err != nil && r.cfg.TrustView && !r.evidence.logAbsent {
		r.logDamage, r.evidence.logAbsent = err, true
		if err := r.closeLog(); err != nil {
			return err
		}
		r.plan, err = r.evidence.choosePlan()
	}
	if err != nil {
		return err
	}
	if r.plan.reason != "" {
		r.log.Warn("chronos: repairing the directory", "path", r.cfg.Dir, "reason", r.plan.reason,
			"rebuild", !r.plan.snapshotState, "snapshot", r.evidence.newestSnapshot(), "log", r.evidence.log.last)
	}
	if r.plan.verify {
		return r.verifyState()
	}
	// Crashed starts have made the state suspect, but it is empty or will be rebuilt: that settles it.
	if r.evidence.state.verifyFirst {
		return r.forgetFailedStarts()
	}
	return nil
}

// forgetFailedStarts drops the count of earlier starts that crashed, once the state is known to be
// sound. Only this start remains counted.
func (r *recovery) forgetFailedStarts() error {
	r.failedStarts = 0
	return r.starts.countStart(0, false)
}

// verifyState reads all records of the state and checks them. There are three reasons to do so:
//
//   - Several processes ended soon after they had opened this directory (verifyFirst), and damage may
//     be the cause. If the state is intact, the count of these starts begins again at 0. If it is
//     damaged, verifyState chooses another plan, which rebuilds it.
//   - An earlier process suspected damage, and the state cannot be rebuilt.
//   - The log lacks entries that the state has.
//
// In the last two cases nothing can replace a damaged state, so verifyState returns an error.
func (r *recovery) verifyState() error {
	state := &r.evidence.state
	if state.verifyFirst {
		r.log.Info("chronos: earlier processes ended soon after their start; verifying the state", "path", r.cfg.Dir, "count", r.failedStarts)
	}
	err := r.state.Verify(context.Background())
	switch {
	case err == nil && state.verifyFirst:
		return r.forgetFailedStarts()
	case errors.Is(err, store.ErrCorrupt) && state.verifyFirst && !r.plan.snapshotState:
		state.err, state.verifyFirst = err, false
		return r.choosePlan()
	case errors.Is(err, store.ErrCorrupt):
		return r.evidence.errUnrecoverable(err.Error())
	}
	return err
}
