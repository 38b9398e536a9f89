package store

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// watermark keeps the newest flushed index in a small file, which is overwritten in place and never
// synced. It is written after the flush, so after a crash Badger must have at least that index. If
// Badger has dropped the damaged end of its log, which it does not report, the state is older than
// its watermark.
type watermark struct {
	f       *os.File
	enabled bool
	last    uint64
}

const nameWatermark = "APPLIED"

// openWatermark opens the file APPLIED and reads the index in it: the last log entry that was flushed
// to Badger. It ignores an index with a wrong checksum. Unless enabled is set, the watermark is
// neither written nor compared.
func openWatermark(dir string, enabled bool) (*watermark, error) {
	f, err := os.OpenFile(filepath.Join(dir, nameWatermark), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	w := &watermark{f: f, enabled: enabled}
	var b [12]byte
	if _, err := f.ReadAt(b[:], 0); err == nil {
		if crc32.Checksum(b[:8], codec.Castagnoli) == binary.BigEndian.Uint32(b[8:]) {
			w.last = binary.BigEndian.Uint64(b[:])
		}
	}
	return w, nil
}

// set writes the index. It ignores errors: without the watermark, the digest shows damage a little
// later.
func (w *watermark) set(index uint64) {
	if !w.enabled {
		return
	}
	var b [12]byte
	binary.BigEndian.PutUint64(b[:], index)
	binary.BigEndian.PutUint32(b[8:], crc32.Checksum(b[:8], codec.Castagnoli))
	_, _ = w.f.WriteAt(b[:], 0)
	w.last = index
}

// compare returns ErrCorrupt if the state lacks acknowledged commits.
func (w *watermark) compare(applied uint64) error {
	if w.enabled && applied < w.last {
		return damage.Errorf("commits up to index %d were acknowledged, the state ends at %d", w.last, applied)
	}
	return nil
}

func (w *watermark) close() { _ = w.f.Close() }
