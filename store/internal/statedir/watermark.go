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
//
// The watermark also vouches for the state, if no compaction can have dropped records since all were last verified. That
// is a second checksum of the index, so it lapses with the first flush of a process that does not renew it.
type Watermark struct {
	f       *os.File
	enabled bool
	last    uint64
	vouched bool // when it was opened
	vouches bool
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
	var b [vouchingSize]byte
	n, _ := f.ReadAt(b[:], 0)
	w := &Watermark{f: f, enabled: enabled, last: parseWatermark(b[:n])}
	w.vouched = !enabled || b == encodeWatermark(w.last, true)
	return w, nil
}

const (
	watermarkSize = 12 // index and checksum
	vouchingSize  = 16 // and the checksum with all bits inverted
)

func encodeWatermark(index uint64, vouches bool) (b [vouchingSize]byte) {
	binary.BigEndian.PutUint64(b[:], index)
	sum := crc32.Checksum(b[:8], codec.Castagnoli)
	binary.BigEndian.PutUint32(b[8:], sum)
	if vouches {
		binary.BigEndian.PutUint32(b[watermarkSize:], ^sum)
	}
	return b
}

// Vouched reports whether the last process has vouched for the state. Without syncs, the watermark knows nothing, and has
// no doubts.
func (w *Watermark) Vouched() bool { return w.vouched }

// Vouch vouches for the state, now and with each further Set. No flush may run meanwhile.
func (w *Watermark) Vouch() {
	w.vouches = true
	w.Set(w.last)
}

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
	b := encodeWatermark(index, w.vouches)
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
