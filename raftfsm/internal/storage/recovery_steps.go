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
	if p.whyQuarantineState != "" || p.restore || p.newLog || p.needsSnapshotOfState { // these repairs write large files
		if err := r.guard.Check(); err != nil {
			return err
		}
	}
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
		return r.writeSnapshotOfState()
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
	r.log.Warn("chronos: moved state to quarantine; rebuilding it from snapshot and log", "moved_to", to, "reason", why,
		"advice", "unless a crash explains this, check whether the disk is failing")
	r.earlierStarts.rebuildReason = "" // or a start that fails later would mark the new state for a rebuild
	isOnlyDamaged := r.evidence.state.err != nil || (r.evidence.state.suspectedDamage != "" && !r.evidence.state.termDiffersFromLog)
	if isOnlyDamaged && !r.cfg.AcceptLostWrites {
		if err := r.markDispensable(to); err != nil {
			return err
		}
	}
	return r.openState()
}

// markDispensable marks a quarantined state as dispensable, and removes it at once if the rebuild may need its room.
func (r *recovery) markDispensable(quarantined string) error {
	if err := disk.MarkDispensable(filepath.Dir(quarantined)); err != nil || r.guard.Spare() > 2*disk.Usage(quarantined) {
		return err
	}
	return disk.RemoveDispensable(r.cfg.Dir)
}

// closeState closes the store, if it is open.
func (r *recovery) closeState() error {
	if r.state == nil {
		return nil
	}
	state := r.state
	r.state = nil
	r.keepsState <- false
	return state.Close()
}

// quarantineFile moves one file or folder of the directory to quarantine.
func (r *recovery) quarantineFile(name, why string) error {
	to := filepath.Join(r.cfg.Dir, "quarantine", time.Now().UTC().Format("20060102T150405.000000000Z")+"-"+filepath.Base(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	r.log.Warn("chronos: moved damaged file to quarantine", "path", name, "reason", why, "moved_to", to,
		"advice", "unless a crash explains this, check whether the disk is failing")
	if err := disk.Rename(filepath.Join(r.cfg.Dir, name), to); err != nil {
		return err
	}
	return errors.Join(disk.SyncDir(filepath.Dir(to)), disk.SyncDir(filepath.Dir(filepath.Join(r.cfg.Dir, name))))
}

// replaceLog makes a new raft.db: for a new directory, or because the operator has given up the old log.
// It is written under a temporary name and renamed last, so a crash leaves no half-made raft.db.
func (r *recovery) replaceLog() error {
	draft, err := r.describeNewLog()
	if err != nil {
		return err
	}
	if err := draft.write(); err != nil {
		return err
	}
	if err := r.matchFilesToNewLog(); err != nil {
		return err
	}
	if formsCluster := draft.firstMembers != nil; formsCluster {
		if err := r.skipRollbackPeriod(); err != nil {
			return err
		}
	}
	if err := draft.rename(); err != nil {
		return err
	}
	_ = disk.SyncDir(filepath.Dir(r.cfg.Dir)) // Dir may be new; an error means that its parent cannot be opened
	if r.logs, r.contents, err = openLog(r.cfg); err != nil {
		return err
	}
	return r.openWatermark() // the file by which a later start notices lost entries
}

// describeNewLog chooses the IDs and the first members for a new raft.db. Only a node that forms a new
// cluster takes the members from its options. Any other learns them from the leader or a snapshot.
func (r *recovery) describeNewLog() (*logDraft, error) {
	r.nodeID = cmp.Or(r.cfg.Node, r.nodeID, randomID())
	r.logID = cmp.Or(r.plan.logID, r.cfg.newLogID())
	r.snaps.logID = r.logID
	r.conf = onlyMember(r.nodeID)
	r.membersKnown = false
	founders, err := r.cfg.awaitFounders(r.nodeID, r.waitedForLock)
	if err != nil {
		return nil, err
	}
	draft := &logDraft{dir: r.cfg.Dir, logID: r.logID, nodeID: r.nodeID, term: r.evidence.highestTerm(), noSync: r.cfg.NoSync}
	if r.plan.isNewDirectory && founders != nil {
		draft.firstMembers = founders
		r.conf = *founders
		r.membersKnown = true
	}
	return draft, nil
}

// matchFilesToNewLog prepares the directory for a new Raft log. The state gets that log's ID, which shows
// that the two belong together, and a damaged old log goes to quarantine.
func (r *recovery) matchFilesToNewLog() error {
	if r.plan.needsSnapshotOfState { // the new log lacks the entries that built the state
		if err := r.writeSnapshotOfState(); err != nil {
			return err
		}
	}
	if err := r.writeLogIDToState(); err != nil {
		return err
	}
	if r.logDamage == nil {
		return nil
	}
	return r.quarantineFile(logName, r.logDamage.Error())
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

// writeSnapshot writes the state as the snapshot of a log entry.
func (r *recovery) writeSnapshot(index, term uint64, conf raft.Configuration) error {
	sink, err := r.snaps.create(index, term, conf)
	if err != nil {
		return err
	}
	content := r.state.Snapshot()
	defer content.Release()
	if _, err := content.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// writeSnapshotOfState writes a snapshot of the state for Raft to start from, and removes the
// entries up to there from the log.
func (r *recovery) writeSnapshotOfState() error {
	index := r.evidence.state.index
	term := r.evidence.state.term
	if r.cfg.Cluster != nil && !r.membersKnown {
		return &DamageError{Path: r.cfg.Dir, Reason: "no file lists the members of the cluster", Remedy: remedyRejoin}
	}
	if err := r.writeSnapshot(index, max(term, 1), r.conf); err != nil {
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
	return r.deleteLogUpTo(index)
}

// deleteLogUpTo deletes the entries from the front of the log up to and including index.
func (r *recovery) deleteLogUpTo(index uint64) error {
	return r.logs.deleteEntries(r.evidence.log.first, min(r.evidence.log.last, index), index >= r.evidence.log.last)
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
	if r.earlierStarts != nil {
		r.startsFile.restore(*r.earlierStarts)
	}
	if r.guard != nil {
		r.guard.RetakeReserve()
	}
	if r.lock != nil {
		r.lock.Unlock()
	}
	return err
}
