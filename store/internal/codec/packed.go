package codec

import (
	"encoding/binary"

	"github.com/klauspost/compress/zstd"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// A packed frame has the same content as a data frame in about half the bytes, and takes three times as long to
// write. It stores the list of all keys, and then all payloads, each part compressed with Zstandard. A key leaves
// out the prefix that it shares with the key before. Envelopes are left out, because checksums do not compress:
// the reader computes them again, and the snapshot's digest covers them.

// packedWindow is how far back the compression looks for repeated bytes, which bounds its memory.
const packedWindow = FrameSize

// Packer collects records for packed frames. It starts no goroutine, and needs no Close.
type Packer struct {
	encoder        *zstd.Encoder
	keys, payloads []byte
	last           []byte // previous key
	size           int    // of the content that a reader gets
}

// NewPacker returns a Packer without records.
func NewPacker() (*Packer, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(packedWindow), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(true))
	return &Packer{encoder: encoder}, err
}

// Add adds a record to the next frame. It returns an ErrCorrupt if the record's envelope is wrong. A reader
// could not notice that, because it computes the envelope anew.
func (p *Packer) Add(key, value []byte) error {
	payload, err := Unseal(key, value)
	if err != nil {
		return err
	}
	shared := 0
	for shared < len(key) && shared < len(p.last) && key[shared] == p.last[shared] {
		shared++
	}
	p.keys = binary.AppendUvarint(p.keys, uint64(shared))
	p.keys = AppendBytes(p.keys, key[shared:])
	p.payloads = AppendBytes(p.payloads, payload)
	p.last = append(p.last[:0], key...)
	p.size += sizeWithLength(key) + sizeWithLength(value)
	return nil
}

// sizeWithLength returns how many bytes AppendBytes appends.
func sizeWithLength(b []byte) int {
	var length [binary.MaxVarintLen64]byte
	return binary.PutUvarint(length[:], uint64(len(b))) + len(b)
}

// WritePacked writes the records that p has collected as a frame, if there are any.
func (f *FrameWriter) WritePacked(p *Packer) error {
	if p.size == 0 {
		return nil
	}
	f.stored = p.encoder.EncodeAll(AppendBytes(nil, p.keys), f.stored[:0])
	f.stored = p.encoder.EncodeAll(p.payloads, f.stored)
	size := p.size
	p.keys = p.keys[:0]
	p.payloads = p.payloads[:0]
	p.last = p.last[:0]
	p.size = 0
	return f.writeStored(FramePacked, size, f.stored)
}

// unpacker reads packed frames. Its zero value is ready for use, and it starts no goroutine.
type unpacker struct {
	decoder *zstd.Decoder
	parts   []byte // buffers
	key     []byte
}

// unpack decodes a packed frame into the empty buffer content, and returns the buffer. It returns an ErrCorrupt
// unless the result has size bytes.
func (u *unpacker) unpack(content, stored []byte, size int) (_ []byte, err error) {
	if u.decoder == nil {
		u.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true),
			zstd.WithDecoderMaxMemory(frameMax))
		if err != nil {
			return nil, err
		}
	}
	// The parts are smaller than the content, and the decoder stays within the buffer that it gets.
	parts, err := u.decoder.DecodeAll(stored, resized(u.parts, size)[:0])
	if err != nil {
		return nil, damage.Errorf("a packed frame: %w", err)
	}
	u.parts = parts
	u.key = u.key[:0]
	keys, payloads, ok := CutBytes(parts)
	for ok && len(keys) > 0 && len(content) < size {
		var payload []byte
		keys, ok = u.nextKey(keys)
		if ok {
			payload, payloads, ok = CutBytes(payloads)
		}
		content = AppendBytes(content, u.key)
		content = appendSealed(content, u.key, payload)
	}
	if !ok || len(keys) > 0 || len(payloads) > 0 || len(content) != size {
		return nil, damage.Errorf("a packed frame does not have the %d bytes of records that it claims", size)
	}
	return content, nil
}

// nextKey reads the next entry of a list of keys into u.key. ok is false if it is malformed.
func (u *unpacker) nextKey(keys []byte) (rest []byte, ok bool) {
	shared, n := binary.Uvarint(keys)
	if n <= 0 || shared > uint64(len(u.key)) {
		return nil, false
	}
	own, rest, ok := CutBytes(keys[n:])
	u.key = append(u.key[:shared], own...)
	return rest, ok
}

// appendSealed appends the value of a record: its length, a newly computed envelope, and the payload.
func appendSealed(to, key, payload []byte) []byte {
	to = binary.AppendUvarint(to, uint64(EnvelopeSize+len(payload)))
	start := len(to)
	to = append(to, make([]byte, EnvelopeSize)...)
	to = append(to, payload...)
	fillEnvelope(key, to[start:])
	return to
}
