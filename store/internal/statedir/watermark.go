package statedir

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Watermark keeps the newest flushed index in a small file, which is overwritten in place and never
// synced. It is written after the flush, so after a crash Badger must have at least that index. If
// Badger has dropped the damaged end of its log, which it does not report, the state is older than
// its watermark.
type Watermark struct {
	f       *os.File
	enabled bool
	last    uint64
}

// WatermarkName is the name of the watermark's file in a generation.
const WatermarkName = "APPLIED"

// OpenWatermark opens the file APPLIED and reads the index of the last log entry that was flushed to
// Badger. A start compares it with Badger's, to notice lost writes. An index with a wrong checksum is
// ignored. enabled is false for a store that does not sync: then nothing is written or compared.
func OpenWatermark(dir string, enabled bool) (*Watermark, error) {
	f, err := os.OpenFile(filepath.Join(dir, WatermarkName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	var b [watermarkSize]byte
	n, _ := f.ReadAt(b[:], 0)
	return &Watermark{f: f, enabled: enabled, last: parseWatermark(b[:n])}, nil
}

const watermarkSize = 12 // index and checksum

// parseWatermark returns 0 for a damaged watermark.
func parseWatermark(b []byte) (index uint64) {
	if len(b) < watermarkSize || crc32.Checksum(b[:8], codec.Castagnoli) != binary.BigEndian.Uint32(b[8:]) {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// Set notes in a file up to which log index Badger was flushed, so that a start notices lost writes.
// It ignores errors: without this file, the digest shows damage a little later.
func (w *Watermark) Set(index uint64) {
	if !w.enabled {
		return
	}
	var b [watermarkSize]byte
	binary.BigEndian.PutUint64(b[:], index)
	binary.BigEndian.PutUint32(b[8:], crc32.Checksum(b[:8], codec.Castagnoli))
	_, _ = w.f.WriteAt(b[:], 0)
	w.last = index
}

// Compare returns ErrCorrupt if the state ends before the log index that the last flush has noted:
// Badger has lost writes.
func (w *Watermark) Compare(applied uint64) error {
	if w.enabled && applied < w.last {
		return damage.Errorf("commits up to index %d were acknowledged, the state ends at %d", w.last, applied)
	}
	return nil
}

// Close closes the file.
func (w *Watermark) Close() { _ = w.f.Close() }
