package store

import (
	"bytes"
	"encoding/binary"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// packedFormat is the first format, and so the first feature level, whose backups are packed. Such a backup has
// packed frames, and omits the records that a restore neither loads nor reads.
const packedFormat = 6

// isOmitted reports whether a packed backup leaves a record out. These kinds are a third of a state with many triggers.
func isOmitted(key []byte) bool {
	switch string(segmentOf(key)) {
	case prefixFailures, prefixOrder, prefixNamed, prefixIndexes, prefixEvents:
		return !bytes.HasPrefix(key, []byte(prefixCounts)) // a restore subtracts the executions that it ends from these counts
	}
	return false
}

func omitsNothing([]byte) bool { return false }

// tally counts records, and sums their hashes to their part of the digest.
type tally struct{ count, digest uint64 }

func (t *tally) add(key, value []byte) { *t = t.plus(tally{1, codec.Hash(key, value)}) }

func (t tally) plus(more tally) tally { return tally{t.count + more.count, t.digest + more.digest} }

// encode returns the content of an end frame, or of a frame that stands for omitted records.
func (t tally) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, t.count), t.digest)
}

// decodeTally decodes the content of an end frame, or of a frame that stands for omitted records.
func decodeTally(content []byte) (tally, error) {
	if len(content) != 16 {
		return tally{}, damage.Errorf("a count of the snapshot's records is %d bytes long", len(content))
	}
	return tally{binary.BigEndian.Uint64(content), binary.BigEndian.Uint64(content[8:])}, nil
}

// writePacked writes the content of a data frame as a packed frame. It writes a frame even if it
// omits all records, so that the io.Writer can always slow down or abort the work.
func writePacked(f *codec.FrameWriter, packer *codec.Packer, content []byte, omits func(key []byte) bool) error {
	var omitted tally
	for len(content) > 0 {
		var key, value []byte
		key, value, content, _ = cutRecord(content)
		if omits(key) {
			omitted.add(key, value)
		} else if err := packer.Add(key, value); err != nil {
			return err
		}
	}
	if err := f.WritePacked(packer); err != nil || omitted.count == 0 {
		return err
	}
	return f.WriteFrame(codec.FrameOmitted, omitted.encode())
}
