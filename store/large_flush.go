package store

import (
	"bytes"
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// isLarge reports whether a layer exceeds what one Badger transaction takes.
func isLarge(l *memory.Layer) bool { return len(l.Changes) >= MaxCells || l.Size >= MaxBytes }

// writeLarge writes a layer that is too large for one Badger transaction. It first writes the whole
// layer to the file REDO, so that a start after a crash can complete it; see redo_file.go. Reads
// use the layer until all parts are written.
//
// After ErrDiskFull, call it again with the same layer before anything else is written.
func (s *Store) writeLarge(g *generation, l *memory.Layer, format *Format) error {
	if g.redo != nil && g.partial == nil {
		if err := s.checkSpaceToFlush(g); err != nil {
			return err
		}
		if err := g.writeRedo(!s.opts.NoSync, l, format); err != nil {
			return err
		}
		if err := s.checkSpaceToFlush(g); err != nil {
			return err
		}
		g.partial = l.Applied // also if the next step fails, because a start may find the mark
		if err := g.markPartial(l.Applied); err != nil {
			return err
		}
	}
	if err := s.writeParts(g, l, format); err != nil {
		return err
	}
	g.partial = nil
	return nil
}

// writeParts writes a layer in as many Badger transactions as it needs. The last one also removes
// the mark that says "written only in part", and sets the applied index. Between two parts, a
// patient flush lets due handlers start.
func (s *Store) writeParts(g *generation, l *memory.Layer, format *Format) error {
	for rest := l.Changes; ; {
		part, size := cutPart(rest)
		rest = rest[len(part):]
		if g.urgency == flushPatient && s.opts.Busy != nil {
			g.giveWay(s, partAhead, g.giveWayUntil)
		}
		if err := s.failpoint("part"); err != nil {
			return err
		}
		if err := s.checkSpaceToFlush(g); err != nil {
			return err
		}
		if err := g.writePart(part, len(rest) == 0, l.Applied, format); err != nil {
			return err
		}
		if err := g.afterWrite(size); err != nil || len(rest) == 0 {
			return err
		}
	}
}

// checkSpaceToFlush checks the free space before each part. Only the last flush, in Close, may use
// the space that the guard keeps free.
func (s *Store) checkSpaceToFlush(g *generation) error {
	if g.urgency == flushLast {
		return nil
	}
	return s.checkSpace(g)
}

// writePart writes changes in one Badger transaction. If whole is true, they complete the layer:
// then it also writes the store's own records and removes the mark.
func (g *generation) writePart(changes []memory.Change, whole bool, applied *Applied, format *Format) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	for i := range changes {
		if err := addChange(w, &changes[i]); err != nil {
			return err
		}
	}
	if whole {
		if err := addOwnRecords(w, format, applied); err != nil {
			return err
		}
		if err := w.Delete([]byte(keyPartial)); err != nil {
			return err
		}
	}
	return w.Commit()
}

// cutPart returns the changes that the next Badger transaction writes. They are well below Badger's
// limit, because more urgent work waits for each transaction.
func cutPart(changes []memory.Change) (part []memory.Change, size int) {
	n := 0
	for ; n < len(changes) && n < MaxCells/4; n++ {
		more := len(changes[n].Key) + len(changes[n].Value) + memory.ChangeCost
		if n > 0 && size+more > MaxBytes/4 {
			break
		}
		size += more
	}
	return changes[:n], size
}

// markPartial writes the mark that a layer is written only in part. A start that finds it completes
// the layer from the file REDO.
func (g *generation) markPartial(applied *Applied) error {
	value, err := codec.Seal([]byte(keyPartial), applied)
	if err != nil {
		return err
	}
	w := g.db.NewTransaction(true)
	defer w.Discard()
	if err := w.Set([]byte(keyPartial), value); err != nil {
		return err
	}
	return w.Commit()
}

// completePartial completes a write that a crash has interrupted: if Badger has the mark of
// markPartial, it writes the layer in REDO again.
func (s *Store) completePartial(g *generation) error {
	mark, err := readPartial(g.db)
	if err != nil {
		return err
	}
	if mark == nil {
		g.partial = nil
		return nil
	}
	if g.redo == nil {
		return damage.Errorf("a large layer was written only in part")
	}
	l, format, err := g.readRedo()
	if errors.Is(err, ErrCorrupt) {
		return damage.Errorf("a large layer was written only in part: %w", err)
	}
	if err != nil {
		return err
	}
	if err := checkFormat(format.Version, s.layout.state); err != nil {
		return err
	}
	want, err := codec.Seal([]byte(keyPartial), l.Applied)
	if err != nil {
		return err
	}
	if !bytes.Equal(mark, want) {
		return damage.Errorf("a large layer was written only in part, and %s is about another one", nameRedo)
	}
	if id, err := storedLogID(g.db); err != nil {
		return err
	} else if id != "" {
		format.LogId = id // it may have been set since
	}
	s.log.Info("chronos: completing a write that the last stop interrupted", "path", g.dir, "index", l.Applied.Index, "count", len(l.Changes))
	g.partial = l.Applied
	if err := s.writeParts(g, l, format); err != nil {
		return err
	}
	g.partial = nil
	return nil
}

func storedLogID(db *badger.DB) (string, error) {
	txn := db.NewTransaction(false)
	defer txn.Discard()
	format := &Format{}
	err := readMeta(txn, keyFormat, format)
	return format.LogId, err
}

func readPartial(db *badger.DB) ([]byte, error) {
	txn := db.NewTransaction(false)
	defer txn.Discard()
	return memory.Read(txn, []byte(keyPartial))
}
