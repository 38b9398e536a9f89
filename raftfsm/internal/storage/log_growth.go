package storage

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Growth says how far the log has grown since the newest snapshot. A start counts it from the files.
type Growth struct {
	Bytes int64 // of the entries after the snapshot, as they are stored; it may lack those that came while that was written
	// SnapshotIndex and SnapshotSize are the last entry and the bytes of that snapshot, 0 if there is none.
	SnapshotIndex uint64
	SnapshotSize  int64
}

type growth struct {
	bytes    atomic.Int64
	snapshot atomic.Pointer[raft.SnapshotMeta] // nil if there is none
	watch    func()
}

// entryFraming is about what raft.db adds to the data of an entry: its key, term, time and checksum, and the names
// of these fields. That is as much as a small entry has.
const entryFraming = 100

func storedSize(l *raft.Log) int64 { return int64(len(l.Data)) + entryFraming }

// Growth returns how far the log has grown.
func (s *LogStore) Growth() Growth {
	g := Growth{Bytes: s.growth.bytes.Load()}
	if m := s.growth.snapshot.Load(); m != nil {
		g.SnapshotIndex, g.SnapshotSize = m.Index, m.Size
	}
	return g
}

// WatchGrowth has watch called after each append. Call it before Raft starts. watch must not block.
func (s *LogStore) WatchGrowth(watch func()) { s.growth.watch = watch }

// snapshotTaken counts the growth from a new snapshot on, which this node has taken or its leader has sent.
func (s *LogStore) snapshotTaken(newest *raft.SnapshotMeta) {
	s.growth.bytes.Store(0)
	s.growth.snapshot.Store(newest)
}
