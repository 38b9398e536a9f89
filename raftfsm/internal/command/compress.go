package command

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// From Level9 on, a log entry may be compressed. It then has another version, the checksum of the original entry, and its
// payload as a frame of Zstandard.
const (
	compressedVersion = 2
	// compressFrom is the least size of a compressed entry. Bolt writes whole pages, so a smaller one gains nothing.
	compressFrom = 4 << 10
	// expandedMax is more than any entry has.
	expandedMax = 2 * maxPayloadCommandBytes
	// window is how far back the compression looks for repeated bytes, which bounds its memory.
	window = 128 << 10
)

// A Compressor compresses log entries. Its zero value is ready for use by several goroutines, and has no buffers yet.
type Compressor struct {
	once    sync.Once
	encoder *zstd.Encoder
}

// Compress returns the compressed form of an entry, or the entry itself if that would save less than an eighth.
func (c *Compressor) Compress(data []byte) []byte {
	if len(data) < compressFrom || len(data) > expandedMax {
		return data
	}
	c.once.Do(func() { // only an invalid option is an error
		c.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(window), zstd.WithEncoderCRC(false))
	})
	out := append(make([]byte, 0, len(data)/2), data[:envelopeHeader]...)
	out[0] = compressedVersion
	out = c.encoder.EncodeAll(Payload(data), out)
	if len(out) > len(data)/8*7 {
		return data
	}
	return out
}

func isCompressed(data []byte) bool {
	return len(data) > envelopeHeader && data[0] == compressedVersion
}

// ExpandedSize returns the size of an entry before its compression. For a damaged one, that is its own size.
func ExpandedSize(data []byte) int {
	if !isCompressed(data) {
		return len(data)
	}
	var frame zstd.Header
	if frame.Decode(Payload(data)) != nil || frame.FrameContentSize > expandedMax {
		return len(data)
	}
	return envelopeHeader + int(frame.FrameContentSize)
}

// An Expander undoes what a Compressor does. Its zero value is ready for use by one goroutine, and has no buffers yet.
type Expander struct{ decoder *zstd.Decoder }

// Expand returns an entry as it was before its compression, if any. Decode then checks it.
func (e *Expander) Expand(data []byte) (_ []byte, err error) {
	if !isCompressed(data) {
		return data, nil
	}
	if e.decoder == nil {
		e.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(expandedMax))
		if err != nil {
			return nil, err
		}
	}
	out := append(make([]byte, 0, ExpandedSize(data)), data[:envelopeHeader]...)
	out[0] = envelopeVersion
	if out, err = e.decoder.DecodeAll(Payload(data), out); err != nil {
		return nil, fmt.Errorf("%w: %v", errEnvelope, err)
	}
	return out, nil
}
