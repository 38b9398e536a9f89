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

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// A redo file holds all changes of one flush, so that a start after a crash can write what Badger
// lacks. redo_marker.go says when that is necessary.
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
	name   string
	file   *os.File
	needed bool // the marker may name it, so it must not change
}

// openRedoFiles opens or creates both files. One with content counts as needed until the marker has
// been read.
func openRedoFiles(dir string) (files []*redoFile, err error) {
	for _, name := range []string{nameRedo, nameRedo2} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			closeRedoFiles(files)
			return nil, err
		}
		info, err := f.Stat()
		files = append(files, &redoFile{name: name, file: f, needed: err != nil || info.Size() > 0})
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
		if !f.needed {
			f.empty()
		}
		_ = f.file.Close()
	}
}

// empty frees the disk space of the file. It ignores errors, because nothing depends on that.
func (f *redoFile) empty() { _ = f.file.Truncate(0) }

// write replaces the content of the file by a layer, durably if sync is true.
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

// encodeRedo writes a layer in the format that the top of this file describes.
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

func appendChange(to []byte, c *memory.Change) []byte {
	to = codec.AppendBytes(to, c.Key)
	if c.Value == nil {
		return append(to, 0)
	}
	return append(binary.AppendUvarint(to, uint64(len(c.Value))+1), c.Value...)
}

// cutChange decodes the first change in from, and returns the rest. ok is false if it is malformed.
func cutChange(from []byte) (c memory.Change, rest []byte, ok bool) {
	key, rest, ok := codec.CutBytes(from)
	if !ok {
		return memory.Change{}, nil, false
	}
	n, w := binary.Uvarint(rest)
	if w <= 0 || n > uint64(len(rest)-w)+1 {
		return memory.Change{}, nil, false
	}
	c, rest = memory.Change{Key: bytes.Clone(key), Existed: true}, rest[w:]
	if n > 0 {
		c.Value = append([]byte{}, rest[:n-1]...)
		rest = rest[n-1:]
	}
	return c, rest, true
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
