package storage

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// SnapshotsForStart returns the snapshots for a Raft that is about to start. Raft reads each entry after its newest
// snapshot twice when it starts, although the state has nearly all of them, and the log of a large state has millions.
// So after Open and ReplaceMembers, the first list that Raft asks for shows the state itself as the newest snapshot. Raft
// does not open that one, because it restores none.
func (d *Directory) SnapshotsForStart() raft.SnapshotStore {
	s := &startingSnapshots{SnapshotStore: d.Snapshots}
	s.startPoint.Store(d.startPoint)
	d.startPoint = nil // the state moves on
	return s
}

type startingSnapshots struct {
	raft.SnapshotStore
	startPoint atomic.Pointer[raft.SnapshotMeta]
}

// List implements raft.SnapshotStore.
func (s *startingSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if point := s.startPoint.Swap(nil); point != nil {
		return []*raft.SnapshotMeta{point}, nil
	}
	return s.SnapshotStore.List()
}

// prepareStart counts how far the log has grown since the newest snapshot, and finds where Raft can start.
func (r *recovery) prepareStart() error {
	list, err := r.snaps.List()
	if err != nil {
		return err
	}
	var newest *raft.SnapshotMeta
	if len(list) > 0 {
		newest = list[0]
	}
	r.logs.snapshotTaken(newest)
	r.logs.growth.bytes.Store(r.contents.bytesAfter(r.logs.Growth().SnapshotIndex))
	r.startPoint = r.findStartPoint(newest)
	return nil
}

// findStartPoint describes the state as a snapshot of it would. newest is the newest snapshot, nil if there is none.
// It returns nil if Raft must start from that.
func (r *recovery) findStartPoint(newest *raft.SnapshotMeta) *raft.SnapshotMeta {
	var point raft.SnapshotMeta
	if newest != nil {
		point = *newest
	}
	applied := r.state.Applied()
	if r.plan.restore || applied.GetIndex() <= point.Index || newest != nil && !r.logs.showTermOf(newest) {
		return nil
	}
	for _, listed := range r.contents.members {
		if listed.Index <= point.Index || listed.Index > applied.GetIndex() {
			continue
		}
		l, err := r.logs.readEntry(listed.Index) // a recovery from a lost majority may have replaced it
		if err != nil {
			return nil
		}
		point.Configuration, point.ConfigurationIndex = raft.DecodeConfiguration(l.Data), l.Index
	}
	point.Version, point.Index, point.Term = raft.SnapshotVersionMax, applied.GetIndex(), applied.GetTerm()
	return &point
}

// showTermOf lets Raft read the term of a snapshot's last entry from the log, and reports whether it can. A leader
// needs that to go on after it has sent the snapshot, and remembers it only for the one that it has started from.
//
// If the log begins after that entry, an empty one stands in for it. Raft sends an entry only if it can read the one
// before, so it never sends this one.
func (s *LogStore) showTermOf(m *raft.SnapshotMeta) bool {
	if l, err := s.readEntry(m.Index); !errors.Is(err, raft.ErrLogNotFound) {
		return err == nil && l.Term == m.Term
	}
	if _, err := s.readEntry(m.Index - 1); m.Index <= 1 || !errors.Is(err, raft.ErrLogNotFound) {
		return false
	}
	s.beforeFirst = &raft.Log{Index: m.Index, Term: m.Term, Type: raft.LogNoop}
	return true
}
