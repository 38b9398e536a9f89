package storage

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// A cluster that has lost its majority cannot commit new members. So each survivor replaces
// the configuration in its own files, with the list in peers.json:
//
//   - With a snapshot, it writes the newest one again with the new configuration. One rename
//     puts it in place: at that moment the node changes to the recovered cluster.
//   - Without a snapshot, the log is complete, and all configurations in it are replaced in
//     one transaction.
//
// Entries after the snapshot stay in the log, and Raft decides about them as always: the
// survivor with the longest log leads. Commands do not change, and the configurations become
// the same on each survivor. So two logs that have an entry of the same index and term still
// have the same entry.
//
// Each recovery begins an epoch. The leaders before and after it have no quorum in common, so
// they could use the same terms. The terms of an epoch begin above all earlier ones: see
// firstTermOf.
//
// raft.RecoverCluster does not fit. It puts the whole log into the new snapshot, also entries that
// no majority had, so a survivor that comes later could have a newer snapshot than its leader. It
// also lets the lost nodes return, and their entries would be accepted.
//
// If a start ends between two steps, the next one completes them, with or without the peers
// file: see removeEarlierEpochs.

// applyPeersFile makes the nodes in the peers file the members of the cluster, which has lost its
// majority. It refuses to do so while a node that the file leaves out still answers: there would be
// two clusters.
func (r *recovery) applyPeersFile() error {
	if r.newMembers == nil {
		return nil
	}
	path := filepath.Join(r.cfg.Dir, PeersFile)
	if !r.membersKnown {
		return &PeersError{Path: path, Reason: "this node has not become a member yet: it joins with an empty directory, without the file"}
	}
	for _, m := range r.newMembers {
		r.cfg.Cluster.LearnAddress(m.Node, m.Addr)
	}
	if r.newMembers.isInForce(r.conf) {
		return nil // an earlier start did this
	}
	for _, s := range r.conf.Servers {
		if !r.newMembers.contains(string(s.ID)) && r.cfg.Cluster.IsPeerRunning(string(s.ID)) {
			return &PeersError{Path: path, Reason: fmt.Sprintf("node %q, which it leaves out, is there and answers: stop it, and keep it from starting again", s.ID)}
		}
	}
	before := EpochOf(r.conf)
	conf := r.newMembers.configuration(before.Number()+1, IdentityOf(r.conf))
	r.log.Warn("chronos: recovering the cluster from the loss of its majority; replacing its members",
		"members", fmt.Sprintf("%v", r.newMembers), "replaces", fmt.Sprintf("%v", r.conf.Servers), "epoch", EpochOf(conf),
		"advice", "make sure that the lost nodes stay stopped; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum")
	if err := r.replaceConfiguration(conf); err != nil {
		return err
	}
	r.conf = conf
	return r.crashPointForTests("committed")
}

// replaceConfiguration writes a new list of members to the files of this node, from which Raft
// reads it at the start: to the newest intact snapshot or, without one, to the log.
func (r *recovery) replaceConfiguration(conf raft.Configuration) error {
	list, err := r.snaps.List()
	if err != nil {
		return err
	}
	if len(list) == 1 && r.snaps.isEmpty(list[0]) && !r.evidence.log.isIntactFrom(1) { // no other file may list the members
		return fmt.Errorf("%w: a recovery needs a snapshot; give %q room for one, and restart the node", disk.ErrFull, r.cfg.Dir)
	}
	for _, m := range list {
		if err := r.snaps.verify(m.ID); err != nil {
			if err := r.quarantineFile(filepath.Join(snapshotDir, m.ID), "snapshot "+m.ID+" is damaged: "+err.Error()); err != nil {
				return err
			}
			continue
		}
		if !r.evidence.log.coversAfter(m.Index) {
			return r.evidence.errUnrecoverable("the newest snapshot that is intact does not reach the log")
		}
		return r.rewriteSnapshot(m, conf)
	}
	if !r.evidence.log.isIntactFrom(1) {
		return r.evidence.errUnrecoverable("no snapshot is intact, and the log does not begin at entry 1")
	}
	return r.logs.replaceConfigurations(r.listsAfter(0), conf)
}

// rewriteSnapshot copies a snapshot with another list of members, for a recovery from a lost majority. It
// fails unless the copy then counts as the newest snapshot, because Raft takes the members from that one.
func (r *recovery) rewriteSnapshot(m *raft.SnapshotMeta, conf raft.Configuration) error {
	_, content, err := r.snaps.Open(m.ID)
	if err != nil {
		return err
	}
	defer content.Close()
	time.Sleep(2 * time.Millisecond) // so that the copy gets another name, which has the time in milliseconds
	sink, err := r.snaps.create(m.Index, m.Term, conf)
	if err != nil {
		return diskError(err)
	}
	if _, err := io.Copy(sink, content); err != nil {
		return diskError(errors.Join(err, sink.Cancel()))
	}
	if err := r.crashPointForTests("written"); err != nil {
		return err
	}
	if err := sink.Close(); err != nil {
		return diskError(err)
	}
	list, err := r.snaps.List()
	if err == nil && (len(list) == 0 || EpochOf(list[0].Configuration) != EpochOf(conf)) {
		err = fmt.Errorf("the snapshot with the new members is not the newest one in %s", r.snaps.dir)
	}
	return err
}

// removeEarlierEpochs completes the recovery of a cluster that has lost its majority; each such recovery
// begins an epoch. It removes the member lists of earlier epochs from log and snapshots, so that Raft
// cannot bring the lost members back.
func (r *recovery) removeEarlierEpochs() error {
	if r.logs == nil || !r.membersKnown {
		return nil // the node has yet to join, so its files list no members
	}
	// Each epoch has its own range of Raft terms, so old and new leaders never share one.
	if err := r.raiseTerm(firstTermOf(EpochOf(r.conf))); err != nil {
		return diskError(err)
	}
	list, err := r.snaps.List()
	if err != nil || len(list) == 0 {
		return err
	}
	newest := list[0]
	epoch := EpochOf(newest.Configuration)
	if err := r.removeEarlierFromLog(newest, epoch); err != nil {
		return diskError(err)
	}
	return r.removeEarlierSnapshots(list[1:], epoch)
}

// removeEarlierSnapshots deletes those of the snapshots that are from before a recovery from a lost
// majority (epoch), because they list the lost members.
func (r *recovery) removeEarlierSnapshots(snapshots []*raft.SnapshotMeta, epoch mesh.Epoch) error {
	for _, m := range snapshots {
		if !isEarlierEpoch(EpochOf(m.Configuration), epoch) {
			continue
		}
		dir := filepath.Join(r.snaps.dir, m.ID)
		// Under the name of an unfinished snapshot, the next start removes what a crash leaves.
		if err := disk.Rename(dir, dir+snapshotTemp); err != nil {
			return err
		}
		if err := errors.Join(r.crashPointForTests("tidying snapshots"), disk.SyncDir(r.snaps.dir), disk.RemoveAll(dir+snapshotTemp)); err != nil {
			return err
		}
	}
	return nil
}

// firstTermOf returns the first Raft term after a recovery from the loss of the majority. Each
// recovery (epoch) gets 2^32 terms of its own, so old and new leaders never share one.
func firstTermOf(e mesh.Epoch) uint64 { return e.Number() << termBits }

const termBits = 32

// SameEpoch reports whether no recovery lies between two Raft terms.
func SameEpoch(term, other uint64) bool { return term>>termBits == other>>termBits }

// raiseTerm raises Raft's stored term to at least the given one. After a recovery from a lost majority, this
// keeps new leaders from using the same term as an old one.
func (r *recovery) raiseTerm(least uint64) error {
	term, err := r.logs.GetUint64([]byte(keyTerm))
	if err != nil || term >= least {
		return err
	}
	if err := r.logs.SetUint64([]byte(keyTerm), least); err != nil {
		return err
	}
	return r.crashPointForTests("term lifted")
}

// removeEarlierFromLog keeps the log from bringing back lost members. Each recovery from a lost majority
// begins a new epoch, and the log may still have lists of members from earlier epochs:
//   - An old list after the newest snapshot is overwritten with the snapshot's list.
//   - If an old list lies at or before that snapshot, the log is deleted up to the snapshot, which has the
//     result of those entries.
func (r *recovery) removeEarlierFromLog(newest *raft.SnapshotMeta, epoch mesh.Epoch) error {
	var oldUpToSnapshot, oldAfterSnapshot bool
	for index, entryEpoch := range r.epochByIndex {
		if isEarlierEpoch(entryEpoch, epoch) {
			oldUpToSnapshot = oldUpToSnapshot || index <= newest.Index
			oldAfterSnapshot = oldAfterSnapshot || index > newest.Index
		}
	}
	if oldAfterSnapshot {
		if err := r.logs.replaceConfigurations(r.listsAfter(newest.Index), newest.Configuration); err != nil {
			return err
		}
		if err := r.crashPointForTests("log rewritten"); err != nil {
			return err
		}
	}
	if oldUpToSnapshot {
		if err := r.deleteLogUpTo(newest.Index); err != nil {
			return err
		}
	}
	return r.crashPointForTests("log tidied")
}

// noteConfiguration is called at a start for each log entry that lists the members, to find the current
// list (r.conf). An entry after the newest snapshot wins, unless a recovery from a lost majority has
// replaced its members since. Each such recovery begins a new epoch.
func (r *recovery) noteConfiguration(l *raft.Log, snapshotIndex uint64) {
	conf := raft.DecodeConfiguration(l.Data)
	r.epochByIndex[l.Index] = EpochOf(conf)
	replaced := isEarlierEpoch(EpochOf(conf), EpochOf(r.conf))
	if l.Index > snapshotIndex && !replaced {
		r.conf = conf
		r.membersKnown = true
	}
}

// crashPointForTests lets tests end the process after a step.
func (r *recovery) crashPointForTests(step string) error {
	if r.cfg.AtStep == nil {
		return nil
	}
	return r.cfg.AtStep(step)
}

// replaceConfigurations overwrites the old lists of members among some log entries with conf, in
// one transaction. conf comes from a recovery from a lost majority, which begins a new epoch. Lists of an
// earlier epoch name the lost members, and Raft must not use them again.
func (s *LogStore) replaceConfigurations(indexes []uint64, conf raft.Configuration) error {
	epoch := EpochOf(conf)
	var changed []*raft.Log
	for _, i := range indexes {
		l := &raft.Log{}
		if err := s.GetLog(i, l); err != nil && !errors.Is(err, raft.ErrLogNotFound) { // a repair may have removed it
			return err
		}
		if l.Type != raft.LogConfiguration || !isEarlierEpoch(EpochOf(raft.DecodeConfiguration(l.Data)), epoch) {
			continue
		}
		l.Data = raft.EncodeConfiguration(conf)
		changed = append(changed, l)
	}
	if len(changed) == 0 {
		return nil
	}
	return s.StoreLogs(changed)
}

// listsAfter returns the indexes of the log entries that list the members and come after index, in order.
func (r *recovery) listsAfter(index uint64) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.epochByIndex)), func(i uint64) bool { return i <= index })
}
