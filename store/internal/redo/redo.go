// Package redo keeps the redo files. One holds all changes of a flush, so that a start after a crash can
// write what Badger lacks.
//
// Badger lacks a part of the state while a flush is written in several transactions, and after a
// flush that has deferred records. During that time it has a marker, which names one of two redo
// files. The invariant is:
//
//	Badger plus the redo file that the marker names is the complete state at the marker's index.
//
// So a flush first writes the other file and syncs it, then moves the marker, and only then changes
// records in Badger. The transaction that makes Badger complete removes the marker.
package redo

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/record"
)

// MarkerKey is the key of the marker in Badger.
const MarkerKey = "meta/torn"

// The names of the two files.
const (
	FirstName  = "REDO"
	SecondName = "REDO2"
)

// Files is the two redo files of a state, nil for a state in memory.
type Files []*File

// File is one of the two redo files. It stays open, so that a flush needs no new file descriptor.
type File struct {
	Name     string
	file     *os.File
	mustKeep bool // the marker may name it, so it must not change
}

// Open opens or creates both redo files, from which a start completes an interrupted flush.
// One with content is kept until the start has found out whether it is needed.
func Open(dir string) (files Files, err error) {
	for _, name := range []string{FirstName, SecondName} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			files.Close()
			return nil, err
		}
		info, err := f.Stat()
		files = append(files, &File{Name: name, file: f, mustKeep: err != nil || info.Size() > 0})
	}
	if err := disk.SyncDir(dir); err != nil {
		files.Close()
		return nil, err
	}
	return files, nil
}

// Close closes the files. It empties those that the next start does not need, because a
// start after a clean stop hashes every file.
func (files Files) Close() {
	for _, f := range files {
		if !f.mustKeep {
			f.Empty()
		}
		_ = f.file.Close()
	}
}

// InUse reports whether a start after a crash may need one of the redo files.
func (files Files) InUse() bool {
	return slices.ContainsFunc(files, func(f *File) bool { return f.mustKeep })
}

// Spare returns the redo file that the next flush may overwrite. The other one may still be needed to
// recover from a crash.
func (files Files) Spare() *File {
	if files[0].mustKeep {
		return files[1]
	}
	return files[0]
}

// Switch writes the marker: the record in Badger that tells a start after a crash which redo file to
// apply. The other file is then obsolete, and is emptied.
func (files Files) Switch(db *badger.DB, to *File, position *record.Applied) error {
	marker, err := to.marker(position)
	if err != nil {
		return err
	}
	to.mustKeep = true // set first, because an update that fails may still have reached the disk
	if err := db.Update(func(w *badger.Txn) error { return w.Set([]byte(MarkerKey), marker) }); err != nil {
		return err
	}
	for _, f := range files {
		if f != to {
			f.release()
		}
	}
	return nil
}

// Release empties both redo files. Call it when Badger has all their changes, and no marker.
func (files Files) Release() {
	for _, f := range files {
		f.release()
	}
}

// ReadMarked returns the changes of an incomplete flush, from the redo file that matches the marker which
// the flush left in Badger. It returns ErrCorrupt if neither file does. stateDir is for error texts.
func (files Files) ReadMarked(marker []byte, stateDir string) (*memory.Layer, *record.Format, error) {
	var reasons [2]string
	for i, f := range files {
		changes, format, err := f.read(stateDir)
		if errors.Is(err, damage.ErrCorrupt) { // a crash can leave the other file half written
			reasons[i] = err.Error()
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		markerOfFile, err := f.marker(changes.Applied)
		if err != nil {
			return nil, nil, err
		}
		if bytes.Equal(markerOfFile, marker) {
			return changes, format, nil
		}
		reasons[i] = "it belongs to another flush"
	}
	return nil, nil, damage.Errorf("the last flush is incomplete, and no redo file has it (%s: %s; %s: %s)",
		FirstName, reasons[0], SecondName, reasons[1])
}

// marker returns the value that, stored in Badger, tells a start after a crash to apply this file.
//
// The first file's marker is just the log position, as in formats 1 to 4, which have no second file. The second file's
// marker adds its name, so that it never matches the first file.
func (f *File) marker(position *record.Applied) ([]byte, error) {
	if f.Name == FirstName {
		return codec.Seal([]byte(MarkerKey), position)
	}
	encoded, err := position.MarshalVT()
	if err != nil {
		return nil, err
	}
	nameAndPosition := &record.Payload{Data: append([]byte(f.Name), encoded...)}
	return codec.Seal([]byte(MarkerKey), nameAndPosition)
}

// release empties a file that no start needs any more, and lets the next flush use it.
func (f *File) release() {
	f.mustKeep = false
	f.Empty()
}

// Empty frees the disk space of the file. It ignores errors, because nothing depends on that.
func (f *File) Empty() { _ = f.file.Truncate(0) }

// Write replaces the content of the file by the changes of a flush, durably if sync is true.
func (f *File) Write(sync bool, l *memory.Layer, format *record.Format) (err error) {
	defer func() {
		if disk.IsFull(err) {
			err = fmt.Errorf("%w: %w", disk.ErrFull, err)
		}
	}()
	if err := f.file.Truncate(0); err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(f.file, 0), codec.FrameSize)
	if err := Encode(w, l, format); err != nil {
		return err
	}
	if err := w.Flush(); err != nil || !sync {
		return err
	}
	return f.file.Sync()
}

// read returns the changes in the file. It returns ErrCorrupt if the file was not written to its end, and
// an ErrFormat that names stateDir if a newer build wrote it.
func (f *File) read(stateDir string) (*memory.Layer, *record.Format, error) {
	info, err := f.file.Stat()
	if err != nil {
		return nil, nil, err
	}
	changes, format, err := decode(bufio.NewReaderSize(io.NewSectionReader(f.file, 0, info.Size()), codec.FrameSize))
	if err != nil {
		return nil, nil, err
	}
	return changes, format, codec.CheckFormat(format.Version, stateDir)
}
