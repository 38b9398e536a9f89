package store

import (
	"bytes"
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Badger lacks a part of the state while a flush is written in several transactions, and after a
// flush that has held records back. During that time it has a marker, which names one of two redo
// files. The invariant is:
//
//	Badger plus the redo file that the marker names is the complete state at the marker's index.
//
// So a flush first writes the other file and syncs it, then moves the marker, and only then changes
// records in Badger. The transaction that makes Badger complete removes the marker.

const keyMarker = prefixMeta + "torn"

// marker returns the marker that names this file with a layer in it. Releases with one redo file
// know the marker of REDO, and complete the state. For them the marker of REDO2 matches no file, so
// they rebuild the state from the log.
func (f *redoFile) marker(applied *Applied) ([]byte, error) {
	if f.name == nameRedo {
		return codec.Seal([]byte(keyMarker), applied)
	}
	position, err := applied.MarshalVT()
	if err != nil {
		return nil, err
	}
	return codec.Seal([]byte(keyMarker), &Payload{Data: append([]byte(f.name), position...)})
}

// spareRedo returns a redo file that the marker does not name.
func (g *generation) spareRedo() *redoFile {
	if g.redo[0].needed {
		return g.redo[1]
	}
	return g.redo[0]
}

// moveMarker lets the marker name a file.
func (g *generation) moveMarker(to *redoFile, applied *Applied) error {
	value, err := to.marker(applied)
	if err != nil {
		return err
	}
	to.needed = true // after an error, a start may find either marker
	if err := g.db.Update(func(w *badger.Txn) error { return w.Set([]byte(keyMarker), value) }); err != nil {
		return err
	}
	g.noteMarker(to)
	return nil
}

// noteMarker notes which file the marker names now, nil if there is no marker. It empties the
// other files, whose space a nearly full disk needs.
func (g *generation) noteMarker(named *redoFile) {
	for _, f := range g.redo {
		if f.needed = f == named; !f.needed {
			f.empty()
		}
	}
}

// mayHaveMarker reports whether Badger has a marker, or that is not known.
func (g *generation) mayHaveMarker() bool {
	return g.redo != nil && (g.redo[0].needed || g.redo[1].needed)
}

// completeFromRedo makes Badger complete at a start: if there is a marker, it writes the whole redo
// file that the marker names.
func (s *Store) completeFromRedo(g *generation) error {
	marker, logID, err := readMarker(g.db)
	if err != nil {
		return err
	}
	if marker == nil {
		g.noteMarker(nil)
		return nil
	}
	l, format, err := s.readMarkedRedo(g, marker)
	if err != nil {
		return err
	}
	if logID != "" {
		format.LogId = logID // it may have been set since
	}
	s.log.Info("chronos: completing a write that the last stop interrupted", "path", g.dir, "index", l.Applied.Index, "count", len(l.Changes))
	return s.writeParts(g, &flushPlan{all: l, write: l.Changes}, format)
}

// readMarkedRedo reads the redo file that a marker names. It returns ErrCorrupt if neither matches.
func (s *Store) readMarkedRedo(g *generation, marker []byte) (*memory.Layer, *Format, error) {
	var reasons [2]string
	for i, f := range g.redo {
		l, format, err := f.read()
		if err == nil {
			err = checkFormat(format.Version, s.layout.state)
		}
		if errors.Is(err, ErrCorrupt) { // a crash can leave the spare file half written
			reasons[i] = err.Error()
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if its, err := f.marker(l.Applied); err != nil || bytes.Equal(its, marker) {
			return l, format, err
		}
		reasons[i] = "it belongs to another flush"
	}
	return nil, nil, damage.Errorf("the last flush is incomplete, and no redo file has it (%s: %s; %s: %s)",
		nameRedo, reasons[0], nameRedo2, reasons[1])
}

// readMarker returns the marker, nil if there is none, and the log ID that Badger has.
func readMarker(db *badger.DB) (marker []byte, logID string, err error) {
	txn := db.NewTransaction(false)
	defer txn.Discard()
	format := &Format{}
	if err := readMeta(txn, keyFormat, format); err != nil {
		return nil, "", err
	}
	marker, err = memory.Read(txn, []byte(keyMarker))
	return marker, format.LogId, err
}
