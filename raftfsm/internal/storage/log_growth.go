package storage

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// Growth says how far the log has grown since the newest snapshot. A start counts it from the files.
type Growth struct {
	// Bytes is the stored size of the entries after the snapshot. It may lack the entries that came while the
	// snapshot was written.
	Bytes int64
	// Saved is what compression has taken from Bytes. A start does not count it.
	Saved int64
	// SnapshotIndex and SnapshotSize are the last entry and the bytes of that snapshot, 0 if there is none.
	SnapshotIndex uint64
	SnapshotSize  int64
}

type growth struct {
	bytes    atomic.Int64
	saved    atomic.Int64
	appended atomic.Int64                      // since the start
	snapshot atomic.Pointer[raft.SnapshotMeta] // nil if there is none
	watch    func()
}

// entryFraming is about how many bytes raft.db adds to the data of an entry: its key, term, time and checksum, and
// the names of these fields. That doubles the size of a small entry.
const entryFraming = 100

func storedSize(l *raft.Log) int64 { return int64(len(l.Data)) + entryFraming }

// savedSize returns by how much compression has shortened an entry.
func savedSize(l *raft.Log) int64 { return int64(command.ExpandedSize(l.Data) - len(l.Data)) }

// Growth returns how far the log has grown.
func (s *LogStore) Growth() Growth {
	g := Growth{Bytes: s.growth.bytes.Load(), Saved: s.growth.saved.Load()}
	if m := s.growth.snapshot.Load(); m != nil {
		g.SnapshotIndex = m.Index
		g.SnapshotSize = m.Size
	}
	return g
}

// SnapshotTime returns when the newest snapshot was taken, or the zero time if there is none.
func (s *LogStore) SnapshotTime() time.Time {
	if m := s.growth.snapshot.Load(); m != nil {
		return takenAt(m)
	}
	return time.Time{}
}

// Appended returns how many bytes the log has taken since it was opened. It counts them before their compression,
// because the state grows with that size.
func (s *LogStore) Appended() int64 { return s.growth.appended.Load() }

// WatchGrowth makes the log call watch after each append. Call it before Raft starts. watch must not block.
func (s *LogStore) WatchGrowth(watch func()) { s.growth.watch = watch }

// snapshotTaken counts the growth from a new snapshot on, which this node has taken or its leader has sent.
func (s *LogStore) snapshotTaken(newest *raft.SnapshotMeta) {
	s.growth.bytes.Store(0)
	s.growth.saved.Store(0)
	s.growth.snapshot.Store(newest)
}
