package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/disk"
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

// marker returns the value that, stored in Badger, tells a start after a crash: apply this redo file to
// reach this position in the log. Markers are never decoded, only compared as bytes.
func (f *redoFile) marker(position *Applied) ([]byte, error) {
	if knownToOlderReleases := f.name == nameRedo; knownToOlderReleases {
		return codec.Seal([]byte(keyMarker), position) // the form that they expect
	}
	// Adding the file's name makes an older release reject the marker and rebuild the state from the
	// log, instead of applying the wrong file.
	encoded, err := position.MarshalVT()
	if err != nil {
		return nil, err
	}
	nameAndPosition := append([]byte(f.name), encoded...)
	return codec.Seal([]byte(keyMarker), &Payload{Data: nameAndPosition}) // Seal takes only messages
}

// spareRedo returns the redo file that the next flush may overwrite. The other one may still be needed
// to recover from a crash.
func (g *generation) spareRedo() *redoFile {
	if g.redo[0].mustKeep {
		return g.redo[1]
	}
	return g.redo[0]
}

// switchRedoFile records in Badger which of the two redo files a start after a crash must apply. Then it
// empties the other one.
func (g *generation) switchRedoFile(to *redoFile, applied *Applied) error {
	value, err := to.marker(applied)
	if err != nil {
		return err
	}
	to.mustKeep = true // set first, because an update that fails may still have reached the disk
	if err := g.db.Update(func(w *badger.Txn) error { return w.Set([]byte(keyMarker), value) }); err != nil {
		return err
	}
	g.keepOnlyRedo(to)
	return nil
}

// emptyRedoFiles frees the space of both redo files. Call it when Badger has all their changes.
func (g *generation) emptyRedoFiles() { g.keepOnlyRedo(nil) }

// keepOnlyRedo notes which redo file a start after a crash would need, nil if none. It empties the
// others, whose space a nearly full disk needs.
func (g *generation) keepOnlyRedo(keep *redoFile) {
	for _, f := range g.redo {
		f.mustKeep = f == keep
		if !f.mustKeep {
			f.empty()
		}
	}
}

// mayHaveMarker reports whether Badger may have the marker: the record which says that Badger is
// incomplete without one of the two redo files.
func (g *generation) mayHaveMarker() bool {
	return g.onDisk() && (g.redo[0].mustKeep || g.redo[1].mustKeep)
}

// completeFromRedo finishes, at a start, a flush that Badger has only in part. In that case a record
// in Badger, the marker, names the redo file with all changes of the flush. They are written again.
func (s *Store) completeFromRedo(g *generation) error {
	marker, currentLogID, err := readMarker(g.db)
	if err != nil {
		return err
	}
	if marker == nil {
		g.emptyRedoFiles() // Badger is complete
		return nil
	}
	l, format, err := s.readMarkedRedo(g, marker)
	if err != nil {
		return err
	}
	if currentLogID != "" {
		format.LogId = currentLogID // SetLogID may have run after the redo file was written
	}
	s.log.Info("chronos: completing a write that the last stop interrupted", "path", g.dir, "index", l.Applied.Index, "count", len(l.Changes))
	return s.writeParts(g, &flushPlan{merged: l, toBadger: l.Changes}, format)
}

// readMarkedRedo reads the redo file with the changes of an incomplete flush. marker is the record by
// which Badger identifies that file and flush. It returns ErrCorrupt if neither file matches.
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
		if fileMarker, err := f.marker(l.Applied); err != nil || bytes.Equal(fileMarker, marker) {
			return l, format, err
		}
		reasons[i] = "it belongs to another flush"
	}
	return nil, nil, damage.Errorf("the last flush is incomplete, and no redo file has it (%s: %s; %s: %s)",
		nameRedo, reasons[0], nameRedo2, reasons[1])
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
	marker, err = memory.Read(txn, []byte(keyMarker))
	return marker, format.LogId, err
}

// A redo file holds all changes of one flush, so that a start after a crash can write what Badger
// lacks.
//
// The file begins with a line that names its version. Frames like those of a snapshot follow: one
// head, data frames, one end with the count. A change is the length of its key, the key, the
// length of its value plus one, and the value; or a zero in place of these two, if the record was
// deleted.

const (
	nameRedo  = "REDO"
	nameRedo2 = "REDO2"
	redoMagic = "chronos redo 1\n"
)

// redoFile is one of the two redo files. It stays open, so that a flush needs no new file descriptor.
type redoFile struct {
	name     string
	file     *os.File
	mustKeep bool // the marker may name it, so it must not change
}

// openRedoFiles opens or creates both redo files, from which a start completes an interrupted flush.
// One with content is kept until completeFromRedo has found out whether it is needed.
func openRedoFiles(dir string) (files []*redoFile, err error) {
	for _, name := range []string{nameRedo, nameRedo2} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			closeRedoFiles(files)
			return nil, err
		}
		info, err := f.Stat()
		files = append(files, &redoFile{name: name, file: f, mustKeep: err != nil || info.Size() > 0})
	}
	if err := disk.SyncDir(dir); err != nil {
		closeRedoFiles(files)
		return nil, err
	}
	return files, nil
}

// closeRedoFiles closes the files. It empties those that the next start does not need, because a
// start after a clean stop hashes every file.
func closeRedoFiles(files []*redoFile) {
	for _, f := range files {
		if !f.mustKeep {
			f.empty()
		}
		_ = f.file.Close()
	}
}

// empty frees the disk space of the file. It ignores errors, because nothing depends on that.
func (f *redoFile) empty() { _ = f.file.Truncate(0) }

// write replaces the content of the file by the changes of a flush, durably if sync is true.
func (f *redoFile) write(sync bool, l *memory.Layer, format *Format) (err error) {
	defer func() {
		if disk.IsFull(err) {
			err = fmt.Errorf("%w: %w", ErrDiskFull, err)
		}
	}()
	if err := f.file.Truncate(0); err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(f.file, 0), codec.FrameSize)
	if err := encodeRedo(w, l, format); err != nil {
		return err
	}
	if err := w.Flush(); err != nil || !sync {
		return err
	}
	return f.file.Sync()
}

// encodeRedo writes the changes of a flush as a redo file: a version line, a head frame, frames of
// changes, and an end frame with their number.
func encodeRedo(w io.Writer, l *memory.Layer, format *Format) error {
	f := codec.NewFrameWriter(w)
	if err := f.WriteRaw([]byte(redoMagic)); err != nil {
		return err
	}
	head, err := snapshotHead(format, l.Applied)
	if err != nil {
		return err
	}
	if err := f.WriteFrame(codec.FrameHead, head); err != nil {
		return err
	}
	var content []byte
	for i := range l.Changes {
		if c := &l.Changes[i]; len(content) > 0 && len(content)+len(c.Key)+len(c.Value) > codec.FrameSize {
			if err := f.WriteFrame(codec.FrameData, content); err != nil {
				return err
			}
			content = content[:0]
		}
		content = appendChange(content, &l.Changes[i])
	}
	if len(content) > 0 {
		if err := f.WriteFrame(codec.FrameData, content); err != nil {
			return err
		}
	}
	return f.WriteFrame(codec.FrameEnd, binary.AppendUvarint(nil, uint64(len(l.Changes))))
}

// appendChange encodes a change for a redo file. It stores the value's length plus one, so that zero
// can mean a deletion.
func appendChange(to []byte, c *memory.Change) []byte {
	to = codec.AppendBytes(to, c.Key)
	if c.Value == nil {
		return append(to, 0)
	}
	return append(binary.AppendUvarint(to, uint64(len(c.Value))+1), c.Value...)
}

// cutChange decodes the first change in from, and returns the rest. ok is false if it is malformed.
// The value's length is stored plus one, and zero means a deletion.
func cutChange(from []byte) (c memory.Change, rest []byte, ok bool) {
	key, rest, ok := codec.CutBytes(from)
	if !ok {
		return memory.Change{}, nil, false
	}
	lengthPlusOne, width := binary.Uvarint(rest)
	if width <= 0 {
		return memory.Change{}, nil, false
	}
	rest = rest[width:]
	// The file does not say whether Badger has the record. Assume so, or a flush would skip its deletion.
	c = memory.Change{Key: bytes.Clone(key), Existed: true}
	if isDeletion := lengthPlusOne == 0; isDeletion {
		return c, rest, true
	}
	length := lengthPlusOne - 1
	if length > uint64(len(rest)) {
		return memory.Change{}, nil, false
	}
	c.Value = append([]byte{}, rest[:length]...)
	return c, rest[length:], true
}

// read reads the file. It returns ErrCorrupt if the file was not written to its end.
func (f *redoFile) read() (*memory.Layer, *Format, error) {
	info, err := f.file.Stat()
	if err != nil {
		return nil, nil, err
	}
	return decodeRedo(bufio.NewReaderSize(io.NewSectionReader(f.file, 0, info.Size()), codec.FrameSize))
}

// decodeRedo reads the layer that encodeRedo has written.
func decodeRedo(r io.Reader) (*memory.Layer, *Format, error) {
	f := codec.NewFrameReader(r)
	magic := make([]byte, len(redoMagic))
	if err := f.ReadFull(magic); err != nil {
		return nil, nil, err
	}
	if string(magic) != redoMagic {
		return nil, nil, damage.Errorf("the redo file does not begin with %q", redoMagic)
	}
	kind, head, err := f.Next()
	if err != nil || kind != codec.FrameHead {
		return nil, nil, errors.Join(damage.Errorf("the redo file has no header"), err)
	}
	format, applied := &Format{}, &Applied{}
	for _, m := range [2]Message{format, applied} {
		b, rest, ok := codec.CutBytes(head)
		if !ok || m.UnmarshalVT(b) != nil {
			return nil, nil, damage.Errorf("the header of the redo file is unreadable")
		}
		head = rest
	}
	changes, err := decodeChanges(f)
	return memory.NewLayer(changes, applied), format, err
}

// decodeChanges reads the changes up to the end frame. It checks their order and number.
func decodeChanges(f *codec.FrameReader) (changes []memory.Change, err error) {
	var last []byte
	for {
		kind, content, err := f.Next()
		if err != nil {
			return nil, err
		}
		if kind == codec.FrameEnd {
			if n, w := binary.Uvarint(content); w != len(content) || n != uint64(len(changes)) {
				return nil, damage.Errorf("the redo file holds %d changes, and says otherwise", len(changes))
			}
			return changes, f.ExpectEnd()
		}
		if kind != codec.FrameData {
			return nil, damage.Errorf("the redo file has a frame of kind %q among its changes", kind)
		}
		for len(content) > 0 {
			c, rest, ok := cutChange(content)
			if !ok || bytes.Compare(c.Key, last) <= 0 {
				return nil, damage.Errorf("the redo file is unreadable behind %q", last)
			}
			changes, last, content = append(changes, c), c.Key, rest
		}
	}
}
