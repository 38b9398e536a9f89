package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/chronos-go/chronos/internal/disk"
)

// Bolt leaves deleted entries in the free pages of its file, so they leave the disk only with the file. A rewrite
// copies the other entries to a new file while Raft goes on, and exchanges the files between two writes.

var (
	errLogNeeded  = errors.New("the older snapshot still needs the beginning of the log")
	errLogChanged = errors.New("entries were deleted from the log meanwhile")
)

// rewriteStepBytes is how much of the log one transaction copies.
const rewriteStepBytes = 4 << 20

// RewriteLog replaces raft.db by a file without the entries up to an index, which all snapshots must have. A kill
// leaves the old file or the new one. Raft must run.
//
// Unlike a compaction, it keeps no entries for a follower that is getting a snapshot, because a leader tries without
// end to send a snapshot to a follower that is down.
func (d *Directory) RewriteLog(ctx context.Context, upTo uint64) error {
	snapshots, err := d.Snapshots.List()
	if err != nil {
		return err
	}
	if len(snapshots) == 0 || snapshots[len(snapshots)-1].Index < upTo {
		return errLogNeeded
	}
	if err := errors.Join(d.State.Displaced(), d.Guard.Check(), d.Guard.CheckNewFiles()); err != nil {
		return err
	}
	w := &logRewrite{log: d.Log, draft: &logDraft{dir: d.path}, copied: upTo, mayWrite: d.Guard.Check, replace: d.State.Replace}
	w.gapsUpTo = snapshots[len(snapshots)-1].Index
	err = w.run(ctx)
	if d.State.Displaced() == nil {
		_ = disk.Remove(w.draft.path())
	}
	return err
}

// run rewrites the log. After an error, the caller removes the new file.
func (w *logRewrite) run(ctx context.Context) error {
	s := w.log
	w.deletions = s.deletions.Load()
	if err := w.begin(); err != nil {
		return err
	}
	defer w.to.Close()
	if err := w.copyEntries(ctx); err != nil {
		return err
	}
	if err := w.to.Sync(); err != nil { // leaves little for the sync that Raft waits for
		return err
	}
	if runtime.GOOS != "windows" { // Windows cannot replace an open file
		old, err := os.Open(s.path)
		if err != nil {
			return err
		}
		// Freeing the blocks of a large file takes long. This handle delays that until Raft can write again.
		defer old.Close()
	}
	return s.write(func() error { return w.finish(ctx) })
}

// logRewrite is a RewriteLog in progress.
type logRewrite struct {
	log       *LogStore
	mayWrite  func() error
	replace   func(path string, rename func() error) error // see store.Store.Replace
	draft     *logDraft
	to        *raftboltdb.BoltStore
	copied    uint64 // the last entry that needs no copy any more
	count     int    // of the entries in the new file
	gapsUpTo  uint64 // a snapshot from the leader may have taken the place of the entries up to here
	deletions uint64 // of the log, when the rewrite began
}

// begin creates the new file. It first removes a file that a crash has left.
func (w *logRewrite) begin() (err error) {
	if err := disk.Remove(w.draft.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	w.to, err = openBolt(w.draft.path(), true) // finish syncs it
	return err
}

// copyEntries copies the entries that the log has at the moment, with their checksums.
func (w *logRewrite) copyEntries(ctx context.Context) error {
	s := w.log
	first, errFirst := s.FirstIndex()
	last, errLast := s.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil {
		return err
	}
	if first > w.copied+1 { // the log begins later
		w.copied = first - 1
	}
	for w.copied < last {
		var step []*raft.Log
		var size int64
		for size < rewriteStepBytes && w.copied < last {
			l, err := s.readEntry(w.copied + 1)
			if errors.Is(err, raft.ErrLogNotFound) && w.copied < w.gapsUpTo && w.count == 0 {
				w.copied++
				continue
			}
			if err != nil {
				return fmt.Errorf("%s: log entry %d: %w", s.path, w.copied+1, err)
			}
			step = append(step, withChecksum(l))
			size += storedSize(l)
			w.count++
			w.copied++
		}
		if err := errors.Join(ctx.Err(), w.mayWrite()); err != nil {
			return err
		}
		if err := w.to.StoreLogs(step); err != nil {
			return err
		}
	}
	return nil
}

// finish copies the last entries and Raft's settings, and replaces the file. Nothing else writes to the log meanwhile.
func (w *logRewrite) finish(ctx context.Context) error {
	s := w.log
	if s.deletions.Load() != w.deletions {
		return errLogChanged
	}
	if err := errors.Join(s.failure(), w.copyEntries(ctx)); err != nil {
		return err
	}
	if err := w.copySettings(); err != nil {
		return err
	}
	if err := errors.Join(w.to.Sync(), w.to.Close()); err != nil {
		return err
	}
	return w.replace(s.path, w.switchFiles)
}

// switchFiles puts the new file in place, and renews the files that describe raft.db.
func (w *logRewrite) switchFiles() error {
	s := w.log
	if err := disk.Unseal(w.draft.dir); err != nil {
		return err
	}
	if err := s.switchTo(w.draft); err != nil {
		return err
	}
	if s.watermark != nil && w.count > 0 { // a backup without it would not replace a later one
		s.watermark.set(w.copied)
	}
	disk.Seal(w.draft.dir)
	return nil
}

// copySettings copies all settings, also those that Chronos does not know. Unknown buckets stay behind: Raft cannot
// reach them, raft-boltdb makes its own for the new file, and they may have erased data.
func (w *logRewrite) copySettings() error {
	for _, name := range w.log.settings {
		key := []byte(name)
		if _, err := w.to.Get(key); err == nil { // raft-boltdb has written it, so it is about the new file
			continue
		}
		value, err := w.log.backend.Get(key)
		if err == nil {
			err = w.to.Set(key, value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	return nil
}

// switchTo closes raft.db, puts a draft in its place, and opens that. It waits for descriptors. After an error the node
// stops, because it is not known which file a start would find. The caller holds writeLock.
func (s *LogStore) switchTo(draft *logDraft) error {
	s.replacing.Lock()
	defer s.replacing.Unlock()
	if err := s.closeFiles(); err != nil {
		return s.failWrites("close", err)
	}
	for _, step := range draft.renameSteps() {
		if err := disk.AwaitDescriptors(s.closing, step); err != nil {
			return s.failWrites("replace", err)
		}
	}
	if err := s.openFilesAgain(); err != nil {
		return s.failWrites("open", err)
	}
	return nil
}

// openFilesAgain opens raft.db after closeFiles, for the backend, the watermark and the reserve.
func (s *LogStore) openFilesAgain() error {
	err := disk.AwaitDescriptors(s.closing, s.openBackend)
	if err == nil && s.watermark != nil {
		s.watermark.file = nil
		err = disk.AwaitDescriptors(s.closing, func() (err error) {
			s.watermark.raftDB, err = os.Open(s.path)
			return err
		})
	}
	if err != nil || s.reserve == nil {
		return err
	}
	return disk.AwaitDescriptors(s.closing, func() error { return s.reserve.reopen(s.path) })
}
