package storage

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// carryOutPlan repairs the directory as planned: it replaces the state, damaged snapshots or the
// log. If the process ends between two steps, the next start arrives at the same result. A new
// raft.db comes last, because it completes the directory.
func (r *recovery) carryOutPlan() error {
	p := r.plan
	if p.whyQuarantineState != "" {
		if err := r.replaceState(p.whyQuarantineState); err != nil {
			return err
		}
	}
	for _, id := range p.snapshotsToQuarantine {
		if err := r.quarantineFile(filepath.Join(snapshotDir, id), "snapshot "+id+" is damaged, or its log is replaced"); err != nil {
			return err
		}
	}
	if p.newLog {
		return r.replaceLog()
	}
	if p.needsSnapshotOfState {
		return r.writeSnapshotOfState(r.evidence.state.term)
	}
	return nil
}

// replaceState moves state/ aside and opens an empty one.
func (r *recovery) replaceState(why string) error {
	if err := r.closeState(); err != nil {
		return err
	}
	to, err := store.Quarantine(r.cfg.Dir, why, nil)
	if err != nil {
		return err
	}
	r.log.Warn("chronos: moved state to quarantine; rebuilding it from snapshot and log", "moved_to", to, "reason", why)
	return r.openState()
}

// closeState closes the store, if it is open.
func (r *recovery) closeState() error {
	if r.state == nil {
		return nil
	}
	state := r.state
	r.state = nil
	return state.Close()
}

// quarantineFile moves one file or folder of the directory to quarantine.
func (r *recovery) quarantineFile(name, why string) error {
	to := filepath.Join(r.cfg.Dir, "quarantine", time.Now().UTC().Format("20060102T150405.000000000Z")+"-"+filepath.Base(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	r.log.Warn("chronos: moved damaged file to quarantine", "path", name, "reason", why, "moved_to", to)
	if err := os.Rename(filepath.Join(r.cfg.Dir, name), to); err != nil {
		return err
	}
	return errors.Join(disk.SyncDir(filepath.Dir(to)), disk.SyncDir(filepath.Dir(filepath.Join(r.cfg.Dir, name))))
}

// replaceLog makes a new raft.db: for a new directory, or because the operator has given up the old log.
// If the node forms a new cluster, entry 1 lists the members; otherwise the log is empty. It
// is written under a temporary name and renamed last, so a crash leaves no half-made raft.db.
func (r *recovery) replaceLog() error {
	r.nodeID = cmp.Or(r.cfg.Node, r.nodeID, randomID())
	r.logID = cmp.Or(r.plan.logID, r.cfg.newLogID())
	r.snaps.logID = r.logID
	r.conf = r.cfg.firstConfiguration(r.nodeID)
	clusterExists, err := r.cfg.askPeersIfClusterExists(r.waitedForLock) // the wait for the lock counts toward the timeout
	if err != nil {
		return err
	}
	draft := &logDraft{dir: r.cfg.Dir, logID: r.logID, nodeID: r.nodeID, noSync: r.cfg.NoSync}
	formsCluster := r.plan.isNewDirectory && !clusterExists
	var firstMembers *raft.Configuration // nil: they come from the leader, or from a snapshot
	if formsCluster {
		firstMembers = &r.conf
	}
	r.membersKnown = formsCluster // otherwise r.conf has only the configured members, which may be outdated
	draft.term = r.evidence.highestTerm()
	if err := draft.write(firstMembers); err != nil {
		return err
	}
	if err := r.matchFilesToNewLog(formsCluster); err != nil {
		return err
	}
	if err := draft.rename(); err != nil {
		return err
	}
	_ = disk.SyncDir(filepath.Dir(r.cfg.Dir)) // Dir may be new; an error means that its parent cannot be opened
	if r.logs, err = openLog(r.cfg.Dir, r.cfg.NoSync, r.cfg.SnapshotBytes); err != nil {
		return err
	}
	return r.openWatermark() // the file by which a later start notices lost entries
}

// matchFilesToNewLog prepares the data directory for a new Raft log, which the caller then renames to
// raft.db. The new log lacks the entries that built the state, so a state that is kept gets a snapshot for
// Raft to start from. The state also gets the new log's ID, which shows that the two belong together. A
// damaged old log is moved to quarantine. formsCluster means that this node starts a new cluster.
func (r *recovery) matchFilesToNewLog(formsCluster bool) error {
	if r.plan.needsSnapshotOfState {
		if err := r.writeSnapshotOfState(r.evidence.state.term); err != nil {
			return err
		}
	}
	if err := r.writeLogIDToState(); err != nil {
		return err
	}
	if r.logDamage != nil {
		if err := r.quarantineFile(logName, r.logDamage.Error()); err != nil {
			return err
		}
	}
	if formsCluster {
		// After an upgrade, a cluster waits before it uses a new feature level, so that a rollback stays
		// possible. NeverOnOldRelease spares a new cluster that wait: it has no release to go back to.
		founded := LevelAge{Level: r.cfg.Level, At: time.Now().UTC(), NeverOnOldRelease: true}
		if err := WriteLevelAge(r.cfg.Dir, founded); err != nil {
			return err
		}
	}
	return nil
}

// highestTerm returns the highest Raft term in the state and the snapshots, at least 1. A new log
// begins with it, because a term must never go back.
func (e *evidence) highestTerm() uint64 {
	term := max(1, e.state.term)
	for _, s := range e.snapshots {
		term = max(term, s.term)
	}
	return term
}

// writeSnapshotOfState writes a snapshot of the state for Raft to start from, and removes the
// entries up to there from the log.
func (r *recovery) writeSnapshotOfState(term uint64) error {
	index := r.evidence.state.index
	if r.cfg.Cluster != nil && !r.membersKnown {
		return &DamageError{Path: r.cfg.Dir, Reason: "no file lists the members of the cluster", Remedy: remedyRejoin}
	}
	sink, err := r.snaps.create(index, max(term, 1), r.conf)
	if err != nil {
		return err
	}
	content := r.state.Snapshot()
	defer content.Release()
	if _, err := content.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if r.logs == nil { // a new, empty log is being made
		return nil
	}
	// Raft's current term must not be lower than that of its snapshot.
	if have, err := r.logs.GetUint64([]byte(keyTerm)); err != nil || have < term {
		if err := r.logs.SetUint64([]byte(keyTerm), term); err != nil {
			return err
		}
	}
	l := r.evidence.log
	return r.logs.DeleteRange(l.first, min(l.last, index))
}

// writeLogIDToState records in the state which log it belongs to. So a later start notices if the files
// of two directories were mixed.
func (r *recovery) writeLogIDToState() error {
	if r.state.LogID() == r.logID {
		return nil
	}
	return r.state.SetLogID(r.logID)
}

// release closes everything after a failed start. A start that returns an error has not crashed, so
// it is taken out of the count of crashed starts.
func (r *recovery) release() error {
	err := errors.Join(r.closeState(), r.closeLog())
	if r.startCounted {
		r.startsFile.restore(r.earlierStarts)
	}
	if r.lock != nil {
		r.lock.Unlock()
	}
	return err
}
