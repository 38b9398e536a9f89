package store

import (
	"bytes"
	"cmp"
	"errors"
	"os"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// generationDraft is a new generation (a copy of the state) that is filled with records in key order. No start
// opens it before makeCurrent, and each removes it.
type generationDraft struct {
	s         *Store
	name, dir string
	tables    *badgerfile.TableWriter // on disk
	batch     *batchWriter            // in memory
	size      int64                   // of its records
}

func (s *Store) newDraft() (*generationDraft, error) {
	if s.opts.InMemory {
		g, err := s.startGeneration("memory", "", s.opts)
		if err != nil {
			return nil, err
		}
		return &generationDraft{s: s, batch: &batchWriter{s: s, gen: g}}, nil
	}
	if err := s.checkRoomForDraft(); err != nil {
		return nil, err
	}
	name, dir, err := s.layout.NewGeneration()
	if err != nil {
		return nil, s.guard.Explain(err)
	}
	return &generationDraft{s: s, name: name, dir: dir, tables: badgerfile.NewTableWriter(badgerOptions(dir, s.opts, s.log))}, nil
}

// checkRoomForDraft returns an error if a draft must not grow by the next few megabytes.
func (s *Store) checkRoomForDraft() error {
	switch {
	case s.ctx.Err() != nil:
		return ErrClosed
	case s.opts.InMemory:
		return nil
	}
	return cmp.Or(s.Displaced(), s.guard.Check())
}

// add adds a record, whose key must be above all before. After an error, discard the draft.
func (d *generationDraft) add(key, value []byte) error {
	d.size += sizeOfRecord(key, value)
	if d.tables == nil {
		return d.batch.add(key, value)
	}
	if err := d.tables.Add(key, value); err != nil {
		return d.s.guard.Explain(err)
	}
	return nil
}

// open turns the draft into a generation that has its records durably, and lacks the store's own. After an
// error the draft is discarded.
func (d *generationDraft) open() (g *generation, err error) {
	if d.tables == nil {
		g = d.batch.gen
		err = d.batch.flush()
	} else if err = d.s.guard.Explain(d.completeFiles()); err == nil {
		g, err = d.s.startGeneration(d.name, d.dir, d.s.opts)
	}
	if err != nil {
		return nil, errors.Join(err, d.discard())
	}
	g.size.setInitial(d.size)
	return g, nil
}

func (d *generationDraft) completeFiles() error {
	if err := d.s.failpoint("close"); err != nil {
		return err
	}
	if err := d.tables.Finish(); err != nil {
		return err
	}
	if err := d.s.failpoint("sync"); err != nil {
		return err
	}
	return disk.SyncDir(d.dir)
}

// discard removes the draft. What it cannot remove, the next start does.
func (d *generationDraft) discard() error {
	if d.tables == nil {
		d.batch.discard()
		d.s.discard(d.batch.gen)
		return nil
	}
	d.tables.Close()
	if d.s.filesGone.Load() != nil {
		return nil
	}
	return os.RemoveAll(d.dir)
}

// completeGeneration writes the store's own records to a new generation, meta/format and meta/applied.
func (s *Store) completeGeneration(g *generation, format *Format, applied *Applied) error {
	if err := s.failpoint("meta"); err != nil {
		return err
	}
	if err := s.writeRestored(g, func() error { return writeMeta(g.db, format, applied) }); err != nil || !g.onDisk() {
		return err
	}
	return s.guard.Explain(disk.SyncDir(g.dir)) // Badger has synced the files
}

// writeRestored runs commit, which commits one Badger transaction to a generation that is not in use yet.
func (s *Store) writeRestored(g *generation, commit func() error) error {
	if err := s.checkSpace(g); err != nil {
		return err
	}
	return g.writeToBadger(func() error {
		if err := s.prepareWrite(g); err != nil {
			return err
		}
		return commit()
	})
}

// A batchWriter commits at one of these sizes. One more record of the largest size still fits into the
// transaction.
const (
	restoreRecords = 4_000
	restoreBytes   = 160 << 10
)

// batchWriter writes records to a generation that is not in use yet, in as many Badger transactions as they need.
type batchWriter struct {
	s           *Store
	gen         *generation
	txn         *badger.Txn // nil between two
	count, size int
}

// add adds a record, or deletes it if value is nil. It keeps neither slice.
func (w *batchWriter) add(key, value []byte) error {
	if w.txn == nil {
		w.txn = w.gen.db.NewTransaction(true)
	}
	both := append(bytes.Clone(key), value...)
	change := memory.Change{Key: both[:len(key):len(key)], Existed: true}
	if value != nil {
		change.Value = both[len(key):]
	}
	if err := addChanges(w.txn, []memory.Change{change}); err != nil {
		return err
	}
	w.count++
	w.size = w.size + len(both) + memory.ChangeCost
	if w.count < restoreRecords && w.size < restoreBytes {
		return nil
	}
	return w.flush()
}

// flush commits the records that were added since the last commit.
func (w *batchWriter) flush() error {
	if w.txn == nil {
		return nil
	}
	defer w.discard()
	if err := w.s.writeRestored(w.gen, w.txn.Commit); err != nil {
		return err
	}
	return w.gen.allocateAfterWrite(w.size)
}

// discard drops the records that were added since the last commit.
func (w *batchWriter) discard() {
	if w.txn != nil {
		w.txn.Discard()
		w.txn = nil
		w.count = 0
		w.size = 0
	}
}
