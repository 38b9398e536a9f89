package store

import (
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// writeWithRedo carries out a flush that one Badger transaction does not complete. It first writes a
// redo file, so that a start after a crash can complete it; see internal/redo. Reads use the layers
// in memory until all parts are written.
//
// After ErrDiskFull, call it again with the same plan before anything else is written.
func (s *Store) writeWithRedo(g *generation, p *flushPlan, format *Format) error {
	if g.onDisk() && !p.redoReady {
		f := g.redo.Spare() // of the two files, the one that a crash now would not need
		if err := s.writeRedo(g, f, p.merged, format); err != nil {
			return err
		}
		if err := g.redo.Switch(g.db, f, p.merged.Applied); err != nil { // from now on, a start applies f
			return err
		}
		p.redoReady = true
	}
	return s.writeParts(g, p, format)
}

// writeRedo writes the changes of a flush to a redo file, from which a start after a crash can
// complete it. It returns ErrDiskFull if there is too little free space before or after that.
func (s *Store) writeRedo(g *generation, f *redo.File, l *memory.Layer, format *Format) error {
	if err := s.checkSpaceToFlush(g); err != nil {
		return err
	}
	if err := errors.Join(f.Write(!s.opts.NoSync, l, format), s.failpoint("redo")); err != nil {
		f.Empty()
		return err
	}
	// The file may have taken the space that Badger needs next. It then keeps that space, so that a retry
	// fails at the first check, instead of writing the whole file again.
	return s.checkSpaceToFlush(g)
}

// writeParts writes the changes of a flush in as many Badger transactions (parts) as they need. Nobody
// waits for a background flush, so it delays a part while many attempts are about to start: writing
// would make them late.
func (s *Store) writeParts(g *generation, p *flushPlan, format *Format) error {
	for rest := p.toBadger; ; {
		part, size := cutPart(rest)
		rest = rest[len(part):]
		if g.flushUrgency == flushBackground && s.opts.Busy != nil {
			g.waitForQuiet(s, quietBeforePart, g.quietDeadline)
		}
		if err := s.failpoint("part"); err != nil {
			return err
		}
		if err := s.checkSpaceToFlush(g); err != nil {
			return err
		}
		if len(rest) == 0 {
			return g.writeLast(p, part, size, format) // also writes the applied index
		}
		if err := g.writePart(part, size); err != nil {
			return err
		}
	}
}

// checkSpaceToFlush checks the free space before each part of a flush. The flush in Close may use the
// space that is otherwise kept free, and Close has checked that it fits.
func (s *Store) checkSpaceToFlush(g *generation) error {
	if g.flushUrgency == flushAtClose {
		return nil
	}
	return s.checkSpace(g)
}

// writePart writes changes of the given size in one Badger transaction.
func (g *generation) writePart(changes []memory.Change, size int) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	if err := addChanges(w, changes); err != nil {
		return err
	}
	if err := w.Commit(); err != nil {
		return err
	}
	return g.allocateAfterWrite(size)
}

// cutPart returns the changes that the next Badger transaction writes. They are well below Badger's
// limit, because more urgent work waits for each transaction.
func cutPart(changes []memory.Change) (part []memory.Change, size int) {
	n := 0
	for ; n < len(changes) && n < MaxCells/4; n++ {
		more := changes[n].Size()
		if n > 0 && size+more > MaxBytes/4 {
			break
		}
		size += more
	}
	return changes[:n], size
}

// completeFromRedo finishes, at a start, a flush that Badger has only in part. In that case a record
// in Badger, the marker, names the redo file with all changes of the flush. They are written again.
func (s *Store) completeFromRedo(g *generation) error {
	marker, currentLogID, err := readMarker(g.db)
	if err != nil {
		return err
	}
	if marker == nil {
		g.redo.Release() // Badger is complete
		return nil
	}
	l, format, err := g.redo.ReadMarked(marker, s.layout.Path)
	if err != nil {
		return err
	}
	if currentLogID != "" {
		format.LogId = currentLogID // SetLogID may have run after the redo file was written
	}
	s.log.Info("chronos: completing a write that the last stop interrupted", "path", g.dir, "index", l.Applied.Index, "count", len(l.Changes))
	return s.writeParts(g, &flushPlan{merged: l, toBadger: l.Changes}, format)
}

// readMarker reads two records from Badger: the marker, which names the redo file of an incomplete
// flush and is nil otherwise, and the ID of the Raft log.
func readMarker(db *badger.DB) (marker []byte, logID string, err error) {
	txn := db.NewTransaction(false)
	defer txn.Discard()
	format := &Format{}
	if err := readMeta(txn, keyFormat, format); err != nil {
		return nil, "", err
	}
	marker, err = memory.Read(txn, []byte(redo.MarkerKey))
	return marker, format.LogId, err
}
