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

// REDO is a write-ahead file. A layer that exceeds the limits of one Badger transaction is written
// in several, and a crash must not leave it half written. So the store first writes the layer to
// REDO. Then it sets a mark in Badger, which stays until the last transaction. A start that finds
// the mark reads the layer from REDO, and writes it again (completePartial). If the file does not
// belong to the mark, the state is ErrCorrupt, and is rebuilt from snapshot and log.
//
// The file begins with a line that names its version. Frames like those of a snapshot follow: one
// head, data frames, one end with the count. A change is the length of its key, the key, the
// length of its value plus one, and the value; or a zero in place of these two, if the record was
// deleted.

const (
	nameRedo   = "REDO"
	redoMagic  = "chronos redo 1\n"
	keyPartial = prefixMeta + "torn"
)

func redoPath(dir string) string { return filepath.Join(dir, nameRedo) }

// openRedo opens the file REDO, and reports whether it has content. The file stays open, so that a
// flush needs no new file descriptor.
func openRedo(dir string) (f *os.File, full bool, err error) {
	if f, err = os.OpenFile(redoPath(dir), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, false, err
	}
	info, err := f.Stat()
	if err == nil {
		err = disk.SyncDir(dir)
	}
	if err != nil {
		return nil, false, errors.Join(err, f.Close())
	}
	return f, info.Size() > 0, nil
}

// closeRedo closes the file. It also empties it, unless the next start needs the content, because a
// start after a clean stop hashes every file.
func (g *generation) closeRedo() {
	if g.partial == nil {
		_ = g.redo.Truncate(0)
	}
	_ = g.redo.Close()
}

// writeRedo writes a layer to the file, durably if sync is true. After ErrDiskFull the file is
// empty.
func (g *generation) writeRedo(sync bool, l *memory.Layer, format *Format) error {
	err := g.replaceRedo(sync, l, format)
	if disk.IsFull(err) {
		_ = g.redo.Truncate(0)
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

// replaceRedo replaces the content of the file REDO by a layer.
func (g *generation) replaceRedo(sync bool, l *memory.Layer, format *Format) error {
	if err := g.redo.Truncate(0); err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(g.redo, 0), codec.FrameSize)
	if err := encodeRedo(w, l, format); err != nil {
		return err
	}
	if err := w.Flush(); err != nil || !sync {
		return err
	}
	return g.redo.Sync()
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

// readRedo reads the file. It returns ErrCorrupt if writeRedo did not write it to its end.
func (g *generation) readRedo() (*memory.Layer, *Format, error) {
	info, err := g.redo.Stat()
	if err != nil {
		return nil, nil, err
	}
	return decodeRedo(bufio.NewReaderSize(io.NewSectionReader(g.redo, 0, info.Size()), codec.FrameSize))
}

// decodeRedo reads the layer that encodeRedo has written.
func decodeRedo(r io.Reader) (*memory.Layer, *Format, error) {
	f := codec.NewFrameReader(r)
	magic := make([]byte, len(redoMagic))
	if err := f.ReadFull(magic); err != nil {
		return nil, nil, err
	}
	if string(magic) != redoMagic {
		return nil, nil, damage.Errorf("%s does not begin with %q", nameRedo, redoMagic)
	}
	kind, head, err := f.Next()
	if err != nil || kind != codec.FrameHead {
		return nil, nil, errors.Join(damage.Errorf("%s has no header", nameRedo), err)
	}
	format, applied := &Format{}, &Applied{}
	for _, m := range [2]Message{format, applied} {
		b, rest, ok := codec.CutBytes(head)
		if !ok || m.UnmarshalVT(b) != nil {
			return nil, nil, damage.Errorf("the header of %s is unreadable", nameRedo)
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
				return nil, damage.Errorf("%s holds %d changes, and says otherwise", nameRedo, len(changes))
			}
			return changes, f.ExpectEnd()
		}
		if kind != codec.FrameData {
			return nil, damage.Errorf("%s has a frame of kind %q among its changes", nameRedo, kind)
		}
		for len(content) > 0 {
			c, rest, ok := cutChange(content)
			if !ok || bytes.Compare(c.Key, last) <= 0 {
				return nil, damage.Errorf("%s is unreadable behind %q", nameRedo, last)
			}
			changes, last, content = append(changes, c), c.Key, rest
		}
	}
}
