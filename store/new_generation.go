package store

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// generationDraft is a new generation (a copy of the state) that is filled with records in key order. No start
// opens it before makeCurrent, and each removes it.
type generationDraft struct {
	s         *Store
	name, dir string
	tables    *badgerfile.TableWriter // on disk
	values    *valuefile.Set          // nil if the tables get all values
	batch     *batchWriter            // in memory
	size      int64                   // of its records

	level           uint32
	expected, added uint64 // records; how many a backup has is not known in advance
	compressed      bool
}

// newDraft returns an empty draft for a state that has at least the feature level of applied.
func (s *Store) newDraft(applied *Applied) (*generationDraft, error) {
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
	d := &generationDraft{s: s, name: name, dir: dir, tables: badgerfile.NewTableWriter(badgerOptions(dir, s.opts, s.log))}
	d.level = applied.GetLevel()
	d.expected = applied.GetRecords()
	if s.usesValueFiles(applied) {
		if d.values, err = valuefile.Open(dir, !s.opts.NoSync); err != nil {
			return nil, errors.Join(s.guard.Explain(err), d.discard())
		}
	}
	return d, nil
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
func (d *generationDraft) add(key, value []byte) (err error) {
	d.size += sizeOfRecord(key, len(value))
	if d.tables == nil {
		return d.batch.add(key, value)
	}
	if d.values != nil && valuefile.IsLarge(key, len(value)) {
		if value, err = appendValue(d.values, value); err != nil {
			return d.s.guard.Explain(err)
		}
	}
	d.added++
	if err := d.compressIfLarge(); err != nil {
		return d.s.guard.Explain(err)
	}
	if err := d.tables.Add(key, value); err != nil {
		return d.s.guard.Explain(err)
	}
	return nil
}

func (d *generationDraft) compressIfLarge() error {
	if d.compressed || !badgerfix.SeesTables || !d.s.opts.compressesTables(d.level, max(d.expected, d.added)) {
		return nil
	}
	d.compressed = true
	return d.tables.Compress(tableCompression)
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
	if d.values != nil {
		defer d.values.Close()
		if err := d.values.Sync(); err != nil {
			return err
		}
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
		d.s.discard(d.batch.gen)
		return nil
	}
	d.tables.Close()
	if d.values != nil {
		d.values.Close()
	}
	if d.s.filesGone.Load() != nil {
		return nil
	}
	return d.s.removeFiles(d.dir)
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
		if err := s.prepareWrite(g, ownRecordsOnly); err != nil {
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
	s       *Store
	gen     *generation
	changes []memory.Change
	size    int
}

// add adds a record, or deletes it if value is nil. It keeps neither slice.
func (w *batchWriter) add(key, value []byte) error {
	both := append(bytes.Clone(key), value...)
	change := memory.Change{Key: both[:len(key):len(key)], Existed: true}
	if value != nil {
		change.Value = both[len(key):]
	}
	w.changes = append(w.changes, change)
	w.size += change.Size()
	if len(w.changes) < restoreRecords && w.size < restoreBytes {
		return nil
	}
	return w.flush()
}

// flush commits the records that were added since the last commit.
func (w *batchWriter) flush() error {
	changes := w.changes
	if len(changes) == 0 {
		return nil
	}
	w.changes = nil
	w.size = 0
	if err := w.s.checkSpace(w.gen); err != nil {
		return err
	}
	return w.gen.writeToBadger(func() error { return w.s.writeOutsideFlush(w.gen, changes) })
}

// writeOutsideFlush writes changes in one Badger transaction, and leaves the position in the log as it is. The
// caller holds g.writing.
func (s *Store) writeOutsideFlush(g *generation, changes []memory.Change) (err error) {
	if err := s.prepareWrite(g, memory.SizeOf(changes)); err != nil {
		return err
	}
	if s.usesValueFiles(s.applied.Load()) {
		if changes, err = s.writeLargeValues(g, changes); err != nil {
			return err
		}
	}
	return g.writePart(changes, memory.SizeOf(changes))
}
