package redo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/record"
)

// A file begins with a line that names its version. Frames like those of a snapshot follow: one
// head, data frames, one end with the count. A change is the length of its key, the key, the
// length of its value plus one, and the value; or a zero in place of these two, if the record was
// deleted.

const versionLine = "chronos redo 1\n"

// Encode writes the changes of a flush as a redo file: a version line, a head frame, frames of
// changes, and an end frame with their number.
func Encode(w io.Writer, l *memory.Layer, format *record.Format) error {
	f := codec.NewFrameWriter(w)
	if err := f.WriteRaw([]byte(versionLine)); err != nil {
		return err
	}
	if err := f.WriteHead(format, l.Applied); err != nil {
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

// decode reads the changes of a flush from a redo file, as Encode has written it.
func decode(r io.Reader) (*memory.Layer, *record.Format, error) {
	f := codec.NewFrameReader(r)
	magic := make([]byte, len(versionLine))
	if err := f.ReadFull(magic); err != nil {
		return nil, nil, err
	}
	if string(magic) != versionLine {
		return nil, nil, damage.Errorf("the redo file does not begin with %q", versionLine)
	}
	kind, head, err := f.Next()
	if err != nil || kind != codec.FrameHead {
		return nil, nil, errors.Join(damage.Errorf("the redo file has no header"), err)
	}
	format := &record.Format{}
	applied := &record.Applied{}
	if _, ok := codec.CutHead(head, format, applied); !ok {
		return nil, nil, damage.Errorf("the header of the redo file is unreadable")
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
			changes = append(changes, c)
			last = c.Key
			content = rest
		}
	}
}
