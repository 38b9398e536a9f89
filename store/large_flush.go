package store

import (
	"errors"

	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// writeRedo saves the changes of a flush in a redo file, and then notes in Badger that a start after a
// crash must apply that file.
func (f *flushRun) writeRedo(changes *memory.Layer, format *Format) error {
	s := f.store
	g := f.gen
	if err := f.checkSpace(); err != nil {
		return err
	}
	file := g.redo.Spare() // of the two files, the one that a crash now would not need
	if err := errors.Join(file.Write(!s.opts.NoSync, changes, format), s.failpoint("redo")); err != nil {
		file.Empty()
		return err
	}
	if err := f.checkSpace(); err != nil { // the file may have taken the space that Badger needs
		return err // without emptying it, or each retry would pass the first check and write it again
	}
	if err := s.prepareWrite(g, ownRecordsOnly); err != nil {
		return err
	}
	pacerOf(g.db).spareCommit()
	return g.redo.Switch(g.db, file, changes.Applied)
}

// writeParts writes the changes of a flush in as many Badger transactions (parts) as they need. Reads use
// the commits in memory until all parts are written.
func (f *flushRun) writeParts(p *flushPlan, format *Format) error {
	for rest := p.toBadger; ; {
		part, size := firstPart(rest)
		rest = rest[len(part):]
		if err := f.beforePart(size); err != nil {
			return err
		}
		if len(rest) == 0 {
			return f.gen.writeLastPart(p, part, size, format) // also stores the position in the log
		}
		if err := f.gen.writePart(part, size); err != nil {
			return err
		}
	}
}

// beforePart runs before each Badger transaction of a large flush. It lets urgent work go first if nobody
// waits for the flush, and checks the free space.
func (f *flushRun) beforePart(size int) error {
	if f.urgency == flushBackground {
		f.store.waitForQuiet(f.gen, quietBeforePart, f.quietDeadline)
	}
	if err := f.store.failpoint("part"); err != nil {
		return err
	}
	if err := f.checkSpace(); err != nil {
		return err
	}
	return f.store.prepareWrite(f.gen, size)
}

// checkSpace returns ErrDiskFull if there is too little free space to continue the flush.
func (f *flushRun) checkSpace() error {
	if f.urgency == flushAtClose {
		return nil // Close may use the space that is otherwise kept free, and has checked that all fits
	}
	return f.store.checkSpace(f.gen)
}

// writePart writes changes of the given size in one Badger transaction.
func (g *generation) writePart(changes []memory.Change, size int) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	if err := addChanges(w, changes); err != nil {
		return err
	}
	pacerOf(g.db).spareCommit()
	if err := w.Commit(); err != nil {
		return err
	}
	return g.allocateAfterWrite(size)
}

// firstPart returns as many of the first changes as one Badger transaction should write, and their size in
// bytes. It stops at a quarter of Badger's limits, so that more urgent work does not wait long.
func firstPart(changes []memory.Change) (part []memory.Change, size int) {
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
	marker, currentLogID, err := readMarker(g)
	if err != nil {
		return err
	}
	if marker == nil {
		g.redo.Release() // Badger is complete
		return nil
	}
	unfinished, format, err := g.redo.ReadMarked(marker, s.layout.Path)
	if err != nil {
		return err
	}
	if currentLogID != "" {
		// The format record also names the Raft log that the state belongs to. Keep the name that Badger
		// has, because SetLogID may have changed it after the redo file was written.
		format.LogId = currentLogID
	}
	s.log.Info("chronos: completing a write that the last stop interrupted", "path", g.dir, "index", unfinished.Applied.Index, "count", len(unfinished.Changes))
	f := &flushRun{store: s, gen: g, urgency: flushAwaited}
	if g.onDisk() && g.logSpace.isDeferred.Load() { // like Close, the start has checked that all fits
		f.urgency = flushAtClose
	}
	// Large values go to the tables here. In value files, each start that fails would leave another copy.
	return f.writeParts(&flushPlan{merged: unfinished, toBadger: unfinished.Changes}, format)
}

// readMarker reads two records from Badger: the marker, which names the redo file of an incomplete
// flush and is nil otherwise, and the ID of the Raft log.
func readMarker(g *generation) (marker []byte, logID string, err error) {
	tables := g.openTables()
	defer tables.Close()
	format := &Format{}
	if err := readMeta(tables, keyFormat, format); err != nil {
		return nil, "", err
	}
	marker, err = tables.Read([]byte(redo.MarkerKey))
	return marker, format.LogId, err
}
