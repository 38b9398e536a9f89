package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/store"
)

// raftStore is the backend of a LogStore: raft-boltdb, or memory.
type raftStore interface {
	raft.LogStore
	raft.StableStore
}

// LogStore is Raft's log and stable store. It adds what raft-boltdb lacks:
//
//   - Entries and settings have checksums. Bolt has none for its values.
//   - A full disk is store.ErrDiskFull. After any other write error nothing is written any
//     more, because nobody knows what a failed fsync has left on the disk.
//   - A compaction keeps the entries that the older snapshot needs, and those after a snapshot that a
//     follower is loading.
//
// Raft panics in its own goroutines if the stable store fails or a committed entry cannot be
// read. That would end your program. So once Raft runs, such an error stops the node and ends
// the goroutine instead of returning.
type LogStore struct {
	replacing sync.RWMutex // RewriteLog replaces the backend while it holds this and writeLock
	backend   raftStore
	file      io.Closer // the backend, if it must be closed
	path      string
	syncs     syncsPerAppend // changes like the backend
	wrapFile  fileWrapper
	deletions atomic.Uint64 // counts the calls that have deleted entries

	// keepFrom returns the first entry, at least 1, that a compaction must keep; nil: Raft
	// decides alone.
	keepFrom func() uint64
	retained retainedEntries

	raftRuns  atomic.Bool // Raft has started: errors stop the node
	closing   chan struct{}
	once      sync.Once
	onFailure func(error) // stops the node

	mu     sync.Mutex
	failed error

	writeLock chan struct{} // held during a write; a channel, because simulated time must go on meanwhile
	settings  []string      // their names, for RewriteLog; writeLock guards them
	watermark *watermark    // nil in memory and with NoSync

	beforeWrite func() error // see Config.BeforeLogWrite
	beforeSet   func()       // the same for settings
	setTook     atomic.Int64 // how long the newest write of a setting took

	reserve *logReserve  // nil: there is none
	guard   *store.Guard // set with reserve

	boltTxIDBeforeOpen uint64 // newest transaction in the file, before it was opened

	beforeFirst *raft.Log // see exposeTermOf; set while no Raft runs

	// replacingEnd is set from when Raft has deleted the end of the log until it has stored another.
	replacingEnd atomic.Bool

	writing stopwatch // operations that Raft's main loop waits for

	growth growth
}

// newLogStore returns a LogStore on a backend. path is for errors.
func newLogStore(backend raftStore, path string) *LogStore {
	file, _ := backend.(io.Closer)
	return &LogStore{
		backend:   backend,
		file:      file,
		path:      path,
		closing:   make(chan struct{}),
		writeLock: make(chan struct{}, 1),
		onFailure: func(error) {},
	}
}

// StopWaiting ends every wait for free space and a long compaction, so that Raft can shut down.
func (s *LogStore) StopWaiting() { s.once.Do(func() { close(s.closing) }) }

// Close closes the file of the log, and the files next to it. Raft must be down.
func (s *LogStore) Close() error {
	s.StopWaiting()
	return s.closeFiles()
}

func (s *LogStore) closeFiles() error {
	if s.watermark != nil {
		s.watermark.close()
	}
	if s.reserve != nil {
		s.reserve.close()
	}
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}

// FirstIndex implements raft.LogStore.
func (s *LogStore) FirstIndex() (uint64, error) {
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	return s.backend.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (s *LogStore) LastIndex() (uint64, error) {
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	return s.backend.LastIndex()
}

// GetLog reads an entry for Raft (raft.LogStore). If it is damaged, the node stops: Raft would
// apply a wrong entry, or panic.
func (s *LogStore) GetLog(index uint64, l *raft.Log) error {
	got, err := s.readEntry(index)
	if errors.Is(err, raft.ErrLogNotFound) {
		if s.beforeFirst == nil || s.beforeFirst.Index != index {
			return err
		}
		got = s.beforeFirst
		err = nil
	}
	if err != nil {
		return s.stopNode(fmt.Errorf("%s: log entry %d: %w", s.path, index, err))
	}
	*l = *got
	return nil
}

// readEntry reads an entry from the backend, and checks it.
func (s *LogStore) readEntry(index uint64) (*raft.Log, error) {
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	l := &raft.Log{}
	if err := s.backend.GetLog(index, l); err != nil {
		return nil, err
	}
	if l.Index != index {
		return nil, fmt.Errorf("holds index %d", l.Index)
	}
	return l, verifyAndRemoveChecksum(l)
}

// StoreLog implements raft.LogStore.
func (s *LogStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries for Raft (raft.LogStore), each with a checksum.
func (s *LogStore) StoreLogs(logs []*raft.Log) error {
	stopTiming := s.writing.begin() // so that a hanging disk is noticed
	defer stopTiming()
	if err := s.failure(); err != nil {
		return err
	}
	checksummed := make([]*raft.Log, len(logs))
	var size, saved int64
	for i, l := range logs {
		checksummed[i] = withChecksum(l)
		size += storedSize(l)
		saved += savedSize(l)
	}
	if err := s.appendOrAwaitSpace(checksummed); err != nil {
		return err
	}
	s.noteGrowth(size, saved)
	return nil
}

// appendOrAwaitSpace appends entries. On a full disk it normally returns the error, and a leader steps
// down. But if the entries replace others that Raft has just deleted, it waits for free space: after an
// error, Raft would still look for the deleted ones, and panic.
func (s *LogStore) appendOrAwaitSpace(logs []*raft.Log) error {
	for {
		err := s.append(logs)
		if err == nil {
			s.replacingEnd.Store(false)
			return nil
		}
		err = s.writeError("append to the log", err)
		if !s.replacingEnd.Load() {
			return err
		}
		if err := s.awaitSpace(err); err != nil {
			return s.stopNode(err)
		}
	}
}

// noteGrowth is called when the log has grown by size bytes, and compression has saved further ones. It
// refills the space that is set aside for a full disk, and counts the bytes toward the next snapshot.
func (s *LogStore) noteGrowth(size, saved int64) {
	if s.reserve != nil {
		if refillDue := s.reserve.countAppended(size); refillDue && !s.guard.Full() {
			s.reserve.fill()
		}
	}
	s.growth.bytes.Add(size)
	s.growth.saved.Add(saved)
	s.growth.appended.Add(size + saved)
	if s.growth.watch != nil {
		s.growth.watch()
	}
}

// append writes entries to the file. Then it notes the last one in a second file, the watermark,
// which shows at the next start if the log has lost entries.
func (s *LogStore) append(logs []*raft.Log) error {
	return s.write(func() error {
		if s.beforeWrite != nil {
			if err := s.beforeWrite(); err != nil {
				return err
			}
		}
		err := s.backend.StoreLogs(logs)
		if err == nil && s.watermark != nil && len(logs) > 0 {
			s.watermark.set(logs[len(logs)-1].Index)
		}
		return err
	})
}

// write runs fn, which writes to the backend, while no other write runs. So after fn has committed,
// the newest Bolt transaction is its own, and fn can record that number.
func (s *LogStore) write(fn func() error) error {
	s.writeLock <- struct{}{}
	defer func() { <-s.writeLock }()
	err := fn()
	if store.DiskFull(err) && s.guard != nil && s.guard.ReleaseReserve() { // the log's own reserve has not sufficed
		return fn()
	}
	return err
}

// DeleteRange deletes entries for Raft (raft.LogStore): the front of the log after a snapshot, or its end
// if a new leader has other entries.
func (s *LogStore) DeleteRange(from, to uint64) error {
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	if deletesEnd := to >= last; deletesEnd {
		return s.deleteEntries(from, to, true)
	}
	if s.keepFrom != nil {
		to = min(to, s.keepFrom()-1) // keeps what follows the older snapshot, in case the newer one is damaged
	}
	to = min(to, s.retained.first()-1)
	for ; from <= to; from += compactionStep {
		if err := s.deleteEntries(from, min(to, from+compactionStep-1), false); err != nil {
			return err
		}
		select {
		case <-s.closing: // Close waits for this call; the next compaction deletes the rest
			return nil
		default:
		}
	}
	return nil
}

// compactionStep is how many entries a compaction deletes in one transaction. New entries wait for each transaction,
// and the log of a large state has millions of entries.
const compactionStep = 8192

// deleteEntries deletes a range of entries in one transaction, even if a snapshot or a follower needs them.
// deletesEnd says whether the range includes the last entry.
func (s *LogStore) deleteEntries(from, to uint64, deletesEnd bool) error {
	if to < from {
		return nil
	}
	err := s.write(func() error {
		defer s.deletions.Add(1)
		return s.backend.DeleteRange(from, to)
	})
	if err != nil {
		return s.writeError("shorten the log", err)
	}
	if deletesEnd {
		hadEntries := from > 0           // they begin at 1
		s.replacingEnd.Store(hadEntries) // the next append then waits on a full disk, or Raft would panic
	}
	return nil
}

// awaitSpace decides whether to retry a failed write. If the disk is full, it waits 100 ms and
// returns nil: try again. It returns failed for any other cause, and while the node opens or closes.
func (s *LogStore) awaitSpace(failed error) error {
	if !errors.Is(failed, store.ErrDiskFull) || !s.raftRuns.Load() {
		return failed
	}
	select {
	case <-s.closing:
		return failed
	case <-time.After(100 * time.Millisecond):
		return nil
	}
}

// Set stores a value for Raft (raft.StableStore), such as its term. Raft cannot continue without
// that, so on a full disk Set waits for free space. It does not write a value that is there
// already: that saves four syncs at each start.
func (s *LogStore) Set(key, val []byte) error {
	stopTiming := s.writing.begin() // so that a hanging disk is noticed
	defer stopTiming()
	if have, err := s.Get(key); err == nil && bytes.Equal(have, val) {
		return nil
	}
	checksummed := binary.BigEndian.AppendUint32(nil, stableChecksum(key, val))
	checksummed = append(checksummed, val...)
	for {
		if err := s.failure(); err != nil {
			return s.stopNode(err)
		}
		err := s.write(func() error {
			began := time.Now()
			defer func() { s.setTook.Store(int64(time.Since(began))) }()
			if s.beforeSet != nil {
				s.beforeSet()
			}
			if !slices.Contains(s.settings, string(key)) {
				s.settings = append(s.settings, string(key))
			}
			return s.backend.Set(key, checksummed)
		})
		if err == nil {
			return nil
		}
		if err := s.awaitSpace(s.writeError("write "+string(key), err)); err != nil {
			return s.stopNode(err)
		}
	}
}

// Get implements raft.StableStore. Raft recognizes an absent key by the text of the error, "not
// found", which both backends return.
func (s *LogStore) Get(key []byte) ([]byte, error) {
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	checksummed, err := s.backend.Get(key)
	if err != nil {
		return nil, err
	}
	if !isIntactSetting(key, checksummed) {
		return nil, fmt.Errorf("%s: %s: %w", s.path, key, errChecksum)
	}
	return bytes.Clone(checksummed[checksumSize:]), nil
}

// SetUint64 implements raft.StableStore.
func (s *LogStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore.
func (s *LogStore) GetUint64(key []byte) (uint64, error) {
	val, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(val) != 8 {
		return 0, fmt.Errorf("%s: %s: %d bytes instead of 8", s.path, key, len(val))
	}
	return binary.BigEndian.Uint64(val), nil
}

// failure returns the write error after which the log writes nothing any more, nil if there was none.
func (s *LogStore) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

// writeError returns the error for a failed write. Any but a full disk ends all writing, because
// after a failed fsync neither the file nor the page cache can be trusted.
func (s *LogStore) writeError(what string, err error) error {
	if store.DiskFull(err) && !errors.Is(err, errUnsynced) {
		return fmt.Errorf("%w: cannot %s %s: %w", store.ErrDiskFull, what, s.path, err)
	}
	return s.failWrites(what, err)
}

// failWrites ends all writing, stops the node, and returns the error for that.
func (s *LogStore) failWrites(what string, err error) error {
	err = fmt.Errorf("cannot %s %s: %w", what, s.path, err)
	s.mu.Lock()
	if s.failed == nil {
		s.failed = err
	}
	s.mu.Unlock()
	if s.raftRuns.Load() {
		s.onFailure(err)
	}
	return err
}

// stopNode handles an error at which Raft would panic. Before Raft runs, it only returns err.
// Afterwards it stops the node and never returns: it ends the calling goroutine, which is Raft's.
// That goroutine's deferred functions answer the callers that wait.
func (s *LogStore) stopNode(err error) error {
	if !s.raftRuns.Load() {
		return err
	}
	s.onFailure(err)
	runtime.Goexit()
	return err
}

// LongestWrite returns how long the oldest write that has not ended has taken so far.
func (s *LogStore) LongestWrite() time.Duration { return s.writing.longest() }

// SettingWriteTime returns how long the disk took for the newest write of Raft's term or vote.
func (s *LogStore) SettingWriteTime() time.Duration { return time.Duration(s.setTook.Load()) }

// RaftRuns is called when Raft has started. From then on, errors at which Raft would panic stop the
// node instead.
func (s *LogStore) RaftRuns(stop func(error)) {
	s.onFailure = stop
	s.raftRuns.Store(true)
}

// RaftPauses undoes RaftRuns until resume is called, while one Raft has ended and the next has not started.
func (s *LogStore) RaftPauses() (resume func()) {
	s.raftRuns.Store(false)
	return func() { s.raftRuns.Store(true) }
}

// ReservedBytes is for a full disk. It returns the size of the log's reserve: disk space that is set aside so that the log
// can grow on a full disk. left is the unused part of total. Both are 0 without a reserve. If the
// file system cannot set space aside, left is estimated from diskFree, the free bytes of the disk.
func (s *LogStore) ReservedBytes(diskFree uint64) (left, total int64) {
	if s.reserve == nil {
		return 0, 0
	}
	// A disk counts as full while it still has some free space. A small reserve uses that space to grow to its largest
	// size.
	if int64(diskFree) > s.reserve.largest {
		s.reserve.complete()
	}
	if !s.reserve.isAllocated() && int64(diskFree) < s.reserve.largest && s.guard.ReleaseReserve() {
		diskFree, _ = s.guard.Space()
	}
	return s.reserve.bytesLeft(diskFree), s.reserve.bytes()
}
