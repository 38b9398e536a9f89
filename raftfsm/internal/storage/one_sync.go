package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// Bolt syncs the pages of a transaction, and then the meta page that leads to them. A log with one sync lets Bolt write
// both, adds the treeSum to the meta page, and syncs once. A power cut can then keep any of these sectors, and one that
// it does not keep may have a valid older page. unfinished_write.go finds that by the sum. It relies on these rules:
//
//  1. A transaction begins only when the one before it is on disk. That includes the transaction with which raft-boltdb
//     opens the file, because a killed process leaves its last one in the page cache.
//  2. A transaction overwrites neither the tree nor the meta page of the one before it; Bolt ensures that. So after a
//     cut, the newer meta page has a whole tree, or else the older one has.
//  3. A transaction that changes the tree follows one whose meta page has a sum. So if only the older meta page has a
//     sum, the newer one was never synced, and if neither has one, Bolt has synced the file in its own way.
//  4. Every write but an append is followed by an empty transaction. Both meta pages then have the same tree, so not
//     even damage can take back a vote.
//  5. After a failed sync, nothing is written, and the transaction loses its sum. The page cache may keep pages that
//     never reach the disk, and the next process must not build on them. A process that is killed cannot see to that,
//     so the next one writes a transaction again unless it knows that its sync has succeeded.

// oneSyncBolt is raft-boltdb with one sync for each append. Only one goroutine at a time may write.
type oneSyncBolt struct {
	*raftboltdb.BoltStore
	file   syncedFile
	tree   *treeSum
	newest boltHeader // on disk
	folios smallFolios
	failed error
}

// syncedFile is raft.db, for what Chronos writes there itself.
type syncedFile interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// fileWrapper lets a test stand between the log and its file. It may be nil.
type fileWrapper func(syncedFile) syncedFile

func (w fileWrapper) wrap(f syncedFile) syncedFile {
	if w == nil {
		return f
	}
	return w(f)
}

// syncedByBolt is a file with Bolt's sync, which on Linux does not wait for the file's times.
type syncedByBolt struct {
	*os.File
	bolt *raftboltdb.BoltStore
}

func (f syncedByBolt) Sync() error { return f.bolt.Sync() }

// errUnsynced marks an error that ends all writing, even if its cause is a full disk.
var errUnsynced = errors.New("a transaction has not reached the disk")

// openWithOneSync opens a Bolt file that has passed checkBoltFile, and has no unfinished write.
func openWithOneSync(path string, wrapper fileWrapper) (*oneSyncBolt, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	b := &oneSyncBolt{file: wrapper.wrap(f), folios: smallFolios{file: f}}
	if err := b.prepare(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if b.BoltStore, err = openBoltOn(f); err != nil { // Bolt closes the file
		return nil, err
	}
	b.file = wrapper.wrap(syncedByBolt{f, b.BoltStore})
	b.tree.file = b.file
	if err := b.finish(nil); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// prepare reads the tree that Bolt is about to open, and syncs it.
func (b *oneSyncBolt) prepare(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	file := &boltFile{f: f, size: info.Size()}
	newer, err := file.newestMeta()
	if err != nil {
		return err
	}
	b.newest = newer
	if b.tree, err = sumOfTree(f, file.size, newer); err != nil {
		return err
	}
	older, _ := file.readMeta(int64(newer.pageSize) - newer.offset()) // zero if it is damaged
	if newer.hasSum && older.hasSum && !file.wasAcknowledged(filepath.Dir(f.Name()), newer, older) {
		if err := b.writeAgain(file.size, newer, older); err != nil {
			return err
		}
	}
	return b.file.Sync()
}

// writeAgain writes the pages of the newer transaction as they are, so that the next sync includes them. Even an empty one
// must be on disk, because the next transaction overwrites the older meta page.
func (b *oneSyncBolt) writeAgain(size int64, newer, older boltHeader) error {
	echo := &echoingFile{file: b.file}
	if newer.root != older.root {
		// If the older tree is not whole, a later transaction has begun, and so the newer one is on disk.
		if tree, err := sumOfTree(b.file, size, older); err == nil {
			tree.file = echo
			_ = tree.follow(newer) // reads exactly the pages that the older tree lacks
		}
	}
	_, err := echo.ReadAt(make([]byte, len(newer.page)), newer.offset())
	return errors.Join(err, echo.writeErr)
}

// echoingFile writes back what it reads.
type echoingFile struct {
	file     syncedFile
	writeErr error // the first
}

func (e *echoingFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := e.file.ReadAt(p, at)
	if err == nil && e.writeErr == nil {
		_, e.writeErr = e.file.WriteAt(p, at)
	}
	return n, err
}

// commit runs one transaction, and returns when that is on disk.
func (b *oneSyncBolt) commit(transaction func() error) error {
	if b.failed != nil {
		return b.failed
	}
	return b.finish(transaction())
}

// finish syncs the transaction that has just ended with the given error.
func (b *oneSyncBolt) finish(result error) error {
	h, err := (&boltFile{f: b.file}).newestMeta()
	if err == nil && result != nil && h.txid == b.newest.txid {
		return result // Bolt has written only to free pages
	}
	if err = errors.Join(result, err); err == nil {
		err = b.sync(h)
	}
	if err != nil {
		b.failed = fmt.Errorf("%w: %w", errUnsynced, err)
	}
	return b.failed
}

// sync adds the sum to the newest meta page, and syncs the file.
func (b *oneSyncBolt) sync(h boltHeader) error {
	if err := b.tree.follow(h); err != nil {
		return err
	}
	h.page.setSum(b.tree.sum)
	if _, err := b.file.WriteAt(h.page[metaSumAt:], h.offset()+metaSumAt); err != nil {
		return err
	}
	if err := b.file.Sync(); err != nil {
		_, _ = b.file.WriteAt(make([]byte, metaSumSize), h.offset()+metaSumAt)
		return err
	}
	b.newest = h
	return nil
}

// commitNothing gives both meta pages the same tree.
func (b *oneSyncBolt) commitNothing() error {
	return b.commit(func() error { return b.BoltStore.DeleteRange(1, 0) })
}

// StoreLogs implements raft.LogStore.
func (b *oneSyncBolt) StoreLogs(logs []*raft.Log) error {
	return b.commit(func() error {
		b.folios.prepare(logs, b.newest.usedBytes())
		return b.BoltStore.StoreLogs(logs)
	})
}

// StoreLog implements raft.LogStore.
func (b *oneSyncBolt) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// DeleteRange implements raft.LogStore.
func (b *oneSyncBolt) DeleteRange(from, to uint64) error {
	if err := b.commit(func() error { return b.BoltStore.DeleteRange(from, to) }); err != nil {
		return err
	}
	if err := b.commitNothing(); b.failed != nil || !store.DiskFull(err) {
		return err
	}
	return nil // the entries are gone, and Raft must not think that they are there
}

// Set implements raft.StableStore.
func (b *oneSyncBolt) Set(key, val []byte) error {
	if err := b.commit(func() error { return b.BoltStore.Set(key, val) }); err != nil {
		return err
	}
	return b.commitNothing() // on a full disk, LogStore.Set tries again
}

// SetUint64 implements raft.StableStore.
func (b *oneSyncBolt) SetUint64(key []byte, val uint64) error {
	return b.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// CanSaveSync reports whether UseOneSync would spare each append a sync.
func (s *LogStore) CanSaveSync() bool {
	s.replacing.RLock()
	defer s.replacing.RUnlock()
	return s.syncs == twoSyncs && runtime.GOOS != "openbsd" // there, Bolt always syncs
}

// UseOneSync lets each append take one sync, also after later starts. Call it only if CanSaveSync, and the state on disk has
// feature level 10: a release that opens a lower one would trust a torn log. After an error the node stops.
func (s *LogStore) UseOneSync() error {
	s.writeLock <- struct{}{}
	defer func() { <-s.writeLock }()
	if err := s.failure(); err != nil {
		return err
	}
	s.replacing.Lock()
	defer s.replacing.Unlock()
	if err := s.file.Close(); err != nil { // raft-boltdb decides about syncs when it opens the file
		return s.failWrites("close", err)
	}
	s.syncs = oneSync
	if err := disk.AwaitDescriptors(s.closing, s.openBackend); err != nil {
		return s.failWrites("open", err)
	}
	return nil
}
