package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/s2"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// A snapshot is a magic number with a version, and then frames: one head, data frames, one end. A
// frame is its kind, the length of its content, the length of its stored bytes, a checksum, and the
// stored bytes. The checksum is a CRC32C of everything else in the frame.
const (
	SnapshotMagic   = "chronos\x00"
	snapshotVersion = 1

	FrameHead = 'H' // format and applied record, not compressed
	FrameData = 'D' // records, compressed with s2
	FrameEnd  = 'E' // count and digest, not compressed

	// Backups have the following kinds in place of data frames, and the snapshots of a large state have the first.
	FramePacked  = 'P' // records, see Packer
	FrameOmitted = 'O' // count and digest of records that are left out, not compressed

	FrameHeaderSize = 13
	FrameSize       = 256 << 10 // a data frame holds up to this, or one larger record
	frameMax        = MaxRecord + MaxKey + 2*binary.MaxVarintLen64
	storedMax       = frameMax + 1<<10 // compression makes random bytes a little longer
)

// FrameWriter writes a stream of frames.
type FrameWriter struct {
	w      io.Writer
	n      int64
	stored []byte // buffer
}

// NewFrameWriter returns a writer of frames to w.
func NewFrameWriter(w io.Writer) *FrameWriter { return &FrameWriter{w: w} }

// Size returns how many bytes were written.
func (f *FrameWriter) Size() int64 { return f.n }

// WriteRaw writes bytes outside of frames.
func (f *FrameWriter) WriteRaw(b []byte) error {
	n, err := f.w.Write(b)
	f.n += int64(n)
	return err
}

// WriteMagic writes the magic number and the version with which a snapshot begins.
func (f *FrameWriter) WriteMagic() error {
	return f.WriteRaw(binary.BigEndian.AppendUint32([]byte(SnapshotMagic), snapshotVersion))
}

// WriteFrame writes a frame: its kind, two lengths, a checksum and the content. Data is compressed.
func (f *FrameWriter) WriteFrame(kind byte, content []byte) error {
	stored := content
	if kind == FrameData {
		f.stored = s2.Encode(f.stored[:cap(f.stored)], content)
		stored = f.stored
	}
	return f.writeStored(kind, len(content), stored)
}

// writeStored writes a frame whose content is already encoded as stored. size is the length of the decoded
// content.
func (f *FrameWriter) writeStored(kind byte, size int, stored []byte) error {
	var head [FrameHeaderSize]byte
	head[0] = kind
	binary.BigEndian.PutUint32(head[1:], uint32(size))
	binary.BigEndian.PutUint32(head[5:], uint32(len(stored)))
	binary.BigEndian.PutUint32(head[9:], frameChecksum(head[:9], stored))
	if err := f.WriteRaw(head[:]); err != nil {
		return err
	}
	return f.WriteRaw(stored)
}

// WriteHead writes the first frame of a snapshot or redo file: the format of the state, and its position
// in the log.
func (f *FrameWriter) WriteHead(format, applied Message) error {
	var head []byte
	for _, m := range [2]Message{format, applied} {
		b, err := m.MarshalVT()
		if err != nil {
			return err
		}
		head = AppendBytes(head, b)
	}
	return f.WriteFrame(FrameHead, head)
}

// CutHead decodes the content of the frame that WriteHead wrote into format and applied. It returns the
// bytes that are left over. ok is false if the content is malformed.
func CutHead(head []byte, format, applied Message) (rest []byte, ok bool) {
	for _, m := range [2]Message{format, applied} {
		var b []byte
		if b, head, ok = CutBytes(head); !ok || m.UnmarshalVT(b) != nil {
			return nil, false
		}
	}
	return head, true
}

// frameChecksum returns the CRC32C of a frame's kind and lengths (head) and its stored bytes.
func frameChecksum(head, stored []byte) uint32 {
	return crc32.Update(crc32.Checksum(head, Castagnoli), Castagnoli, stored)
}

// FrameReader reads a stream of frames. It trusts no length in it: its buffers never grow beyond
// the largest frame that a FrameWriter writes.
type FrameReader struct {
	r       io.Reader
	stored  []byte // buffers
	content []byte
	packed  unpacker
}

// NewFrameReader returns a reader of frames from r.
func NewFrameReader(r io.Reader) *FrameReader { return &FrameReader{r: r} }

// ReadMagic checks that a snapshot begins here, in a version that this program can read.
func (f *FrameReader) ReadMagic() error {
	var b [len(SnapshotMagic) + 4]byte
	if err := f.ReadFull(b[:]); err != nil {
		return err
	}
	if string(b[:len(SnapshotMagic)]) != SnapshotMagic {
		return damage.Errorf("this is not a snapshot")
	}
	version := binary.BigEndian.Uint32(b[len(SnapshotMagic):])
	if version > snapshotVersion {
		return fmt.Errorf("%w: a snapshot of version %d, this build reads up to %d: "+
			"upgrade the module github.com/chronos-go/chronos", ErrFormat, version, snapshotVersion)
	}
	if version == 0 {
		return damage.Errorf("a snapshot of version 0")
	}
	return nil
}

// Next reads the next frame and checks it. It returns the kind and the content, which is valid
// until the next call. It returns a packed frame as a data frame.
func (f *FrameReader) Next() (byte, []byte, error) {
	var head [FrameHeaderSize]byte
	if err := f.ReadFull(head[:]); err != nil {
		return 0, nil, err
	}
	kind := head[0]
	size := int(binary.BigEndian.Uint32(head[1:]))   // of the content
	length := int(binary.BigEndian.Uint32(head[5:])) // as stored, perhaps compressed
	overflows := size < 0 || length < 0              // on 32 bits
	if overflows || size > frameMax || length > storedMax {
		return 0, nil, damage.Errorf("a snapshot frame claims %d bytes in %d", size, length)
	}
	f.stored = resized(f.stored, length)
	if err := f.ReadFull(f.stored); err != nil {
		return 0, nil, err
	}
	if frameChecksum(head[:9], f.stored) != binary.BigEndian.Uint32(head[9:]) {
		return 0, nil, damage.Errorf("a snapshot frame does not match its checksum")
	}
	if kind == FramePacked {
		var err error
		f.content, err = f.packed.unpack(resized(f.content, size)[:0], f.stored, size)
		return FrameData, f.content, err
	}
	if kind != FrameData {
		if size != length {
			return 0, nil, damage.Errorf("a snapshot frame of kind %q with two lengths", kind)
		}
		return kind, f.stored, nil
	}
	if n, err := s2.DecodedLen(f.stored); err != nil || n != size {
		return 0, nil, damage.Errorf("a snapshot frame decodes to %d bytes instead of %d", n, size)
	}
	content, err := s2.Decode(resized(f.content, size), f.stored)
	if err != nil {
		return 0, nil, damage.Errorf("a snapshot frame: %w", err)
	}
	f.content = content
	return kind, content, nil
}

// ExpectEnd returns an error if the stream continues after the last frame.
func (f *FrameReader) ExpectEnd() error {
	var b [1]byte
	switch _, err := io.ReadFull(f.r, b[:]); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return err
	default:
		return damage.Errorf("the snapshot continues after its end")
	}
}

// ReadFull fills b with bytes outside of frames.
func (f *FrameReader) ReadFull(b []byte) error {
	_, err := io.ReadFull(f.r, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return damage.Errorf("the snapshot is cut off")
	}
	return err
}

// resized returns n bytes, in the memory of b if it is large enough.
func resized(b []byte, n int) []byte {
	if cap(b) < n {
		return make([]byte, n)
	}
	return b[:n]
}

// AppendBytes appends b with its length in front.
func AppendBytes(to, b []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(b))), b...)
}

// CutBytes reads a length and that many bytes, as AppendBytes wrote them. ok is false if they are
// incomplete.
func CutBytes(from []byte) (b, rest []byte, ok bool) {
	n, w := binary.Uvarint(from)
	if w <= 0 || n > uint64(len(from)-w) {
		return nil, nil, false
	}
	return from[w : w+int(n)], from[w+int(n):], true
}
