package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Badger keeps a deleted record in its files until a compaction happens to reach it, and has no call that is
// sure to remove it. So a rewrite copies the records to a new generation while commits go on. It then copies
// the changes of these commits, which it finds by Badger's version numbers, and switches generations as Restore
// does.

// errReplaced means that a snapshot or backup has replaced the state during a rewrite or a collection.
var errReplaced = errors.New("the state was replaced meanwhile")

// A rewrite copies new changes in passes, until a pass finds at most rewriteFewChanges, or rewritePassesMax
// times. One last pass follows, during which commits wait.
const (
	rewritePassesMax  = 8
	rewriteFewChanges = 10_000
)

// Rewrite moves the state to new files, which have nothing that was deleted before the call. That needs free space
// for a second copy. An error or a kill leaves the old files in use.
//
// withoutTx must call its argument while no transaction is open, and block new transactions until it returns.
func (s *Store) Rewrite(ctx context.Context, withoutTx func(func() error) error) (err error) {
	old, err := s.pin()
	if err != nil {
		return err
	}
	defer old.leave()
	if !old.onDisk() {
		return nil
	}
	w := &rewrite{ctx: ctx, s: s, from: old}
	defer w.release()
	defer damage.Recover(&err)
	size, _ := old.size.read()
	if err := cmp.Or(s.guard.CheckRoom(size), s.Flush()); err != nil {
		return err
	}
	if err := w.copyAll(); err != nil {
		return err
	}
	for range rewritePassesMax {
		changes, err := w.copyChanges()
		if err != nil {
			return err
		}
		if changes <= rewriteFewChanges {
			break
		}
	}
	return withoutTx(w.switchOver)
}

// rewrite is a Rewrite in progress.
type rewrite struct {
	ctx      context.Context
	s        *Store
	from, to *generation // to is nil before the first copy is complete, and after switchOver has taken it
	// copied is a read transaction on the old generation, at the version that the copy has reached. While it is
	// open, Badger's compactions keep all later deletions, so that the next pass finds them.
	copied *memory.Tables
	has    tally // the count and digest of the records in the copy
}

func (w *rewrite) release() {
	if w.copied != nil {
		w.copied.Close()
	}
	if w.to != nil {
		w.s.discard(w.to)
	}
}

// copyAll writes the records that Badger has to a new generation.
func (w *rewrite) copyAll() error {
	draft, err := w.s.newDraft(w.s.applied.Load())
	if err != nil {
		return err
	}
	if err := w.fill(draft); err != nil {
		return errors.Join(err, draft.discard())
	}
	if w.to, err = draft.open(); err != nil {
		return err
	}
	return w.s.failpoint("copied")
}

// fill adds the records that Badger has to a draft. It returns Badger's panic as an error, so that the caller discards the draft.
func (w *rewrite) fill(draft *generationDraft) (err error) {
	defer damage.Recover(&err)
	w.copied = w.from.openTables()
	return w.eachChange(w.copied, 0, func(key, value []byte) error {
		if value == nil {
			return nil
		}
		w.has.add(key, value)
		return draft.add(key, value)
	})
}

// copyChanges copies the records that have changed in Badger since the last pass, and returns their number.
func (w *rewrite) copyChanges() (changes int, err error) {
	since := w.copied
	newest := w.from.openTables()
	before := w.to.openTables()
	defer since.Close()
	defer before.Close()
	w.copied = newest
	batch := &batchWriter{s: w.s, gen: w.to}
	err = w.eachChange(newest, since.Txn.ReadTs(), func(key, value []byte) error {
		old, err := before.Read(key)
		if err != nil {
			return err
		}
		if old == nil && value == nil { // created and deleted since the last pass
			return nil
		}
		if old != nil {
			w.has.count--
			w.has.digest -= codec.Hash(key, old)
		}
		if value != nil {
			w.has.add(key, value)
		}
		changes++
		return batch.add(key, value)
	})
	if err != nil {
		return 0, err
	}
	return changes, batch.flush()
}

// eachChange calls fn with each record whose newest version in tables is above since, in key order. The value of a
// deleted record is nil. It leaves out the store's own records. If Badger skips a damaged block, the digest in switchOver
// shows that.
func (w *rewrite) eachChange(tables *memory.Tables, since uint64, fn func(key, value []byte) error) error {
	it := badgerfix.NewIterator(tables.Txn, badger.IteratorOptions{AllVersions: true, SinceTs: since})
	defer it.Close()
	var key, value []byte
	unchecked := 0
	for it.Rewind(); it.Valid(); it.Next() {
		item := it.Item()
		if bytes.Equal(item.Key(), key) || bytes.HasPrefix(item.Key(), []byte(prefixMeta)) { // the newest version comes first
			continue
		}
		key = item.KeyCopy(key)
		unchecked += len(key) + len(value)
		if unchecked > blockSize {
			unchecked = 0
			if err := cmp.Or(w.ctx.Err(), w.s.checkRoomForDraft(), w.s.guard.CheckRoom(0)); err != nil {
				return err
			}
		}
		var err error
		if item.IsDeletedOrExpired() {
			err = fn(key, nil)
		} else if value, err = tables.ValueOf(item, value); err == nil {
			err = fn(key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// switchOver copies the last changes, and makes the copy the state. No transaction is open.
func (w *rewrite) switchOver() error {
	s := w.s
	if !s.restoreOrClose.TryLock() { // Close holds the lock, and waits for this rewrite
		return ErrClosed
	}
	defer s.restoreOrClose.Unlock()
	if s.live() != w.from {
		return errReplaced
	}
	for { // a flush may defer records, but each record at most once
		if err := s.Flush(); err != nil {
			return err
		}
		if pending, _ := w.from.pending.Size(); pending == 0 {
			break
		}
	}
	if _, err := w.copyChanges(); err != nil {
		return err
	}
	applied := s.Applied()
	if want := (tally{applied.Records, applied.Digest}); w.has != want {
		return damage.Errorf("at index %d there should be %d records with digest %016x, the copy has %d with %016x",
			applied.Index, want.count, want.digest, w.has.count, w.has.digest)
	}
	if err := s.completeGeneration(w.to, s.format(), applied); err != nil {
		return err
	}
	if size, known := w.from.size.read(); known { // the draft has not counted the later changes
		w.to.size.setInitial(size)
	}
	next := w.to
	w.to = nil // makeCurrent disposes of it after an error
	if err := s.makeCurrent(next); err != nil {
		return err
	}
	s.switchTo(next, applied)
	s.discard(w.from)
	return s.failpoint("swap")
}
