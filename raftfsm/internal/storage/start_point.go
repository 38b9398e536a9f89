package storage

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// SnapshotsForStart returns the store of snapshots for a Raft that is about to start. At its start, Raft reads each
// entry after its newest snapshot twice. There can be millions, and the state has nearly all of them already. So
// after Open and ReplaceMembers, the store's first List shows the state itself as the newest snapshot. Raft never
// opens that snapshot, because it is told not to restore.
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

// findStartPoint returns the metadata that a snapshot of the present state would have, or nil if Raft must start
// from the newest real snapshot. newest is that snapshot, nil if there is none.
func (r *recovery) findStartPoint(newest *raft.SnapshotMeta) *raft.SnapshotMeta {
	var point raft.SnapshotMeta
	if newest != nil {
		point = *newest
	}
	applied := r.state.Applied()
	if r.plan.restore || applied.GetIndex() <= point.Index {
		return nil
	}
	if newest != nil && !r.logs.exposeTermOf(newest) {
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
		point.Configuration = raft.DecodeConfiguration(l.Data)
		point.ConfigurationIndex = l.Index
	}
	point.Version = raft.SnapshotVersionMax
	point.Index = applied.GetIndex()
	point.Term = applied.GetTerm()
	return &point
}

// exposeTermOf lets Raft read the term of a snapshot's last entry from the log, and reports whether that is possible.
// A leader needs the term to go on after it has sent the snapshot, and Raft remembers it only for the snapshot that
// it has started from.
//
// If the log begins after that entry, an empty entry stands in for it. Raft never sends the stand-in, because it
// sends an entry only if it can read the entry before.
func (s *LogStore) exposeTermOf(m *raft.SnapshotMeta) bool {
	if l, err := s.readEntry(m.Index); !errors.Is(err, raft.ErrLogNotFound) {
		return err == nil && l.Term == m.Term
	}
	if _, err := s.readEntry(m.Index - 1); m.Index <= 1 || !errors.Is(err, raft.ErrLogNotFound) {
		return false
	}
	s.beforeFirst = &raft.Log{Index: m.Index, Term: m.Term, Type: raft.LogNoop}
	return true
}
