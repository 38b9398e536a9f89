package storage

import (
	"os"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// Linux caches a large write in one large block of memory, a folio. Bolt soon frees the pages of a large entry, and puts
// small entries there. Each of those then makes the whole folio dirty, and the process is charged with all of it. A write
// keeps the folios that it finds, so smallFolios makes them ahead of it, one for each page.
type smallFolios struct {
	file *os.File
	upTo int64 // the offset up to which they have been made
}

const (
	// leafCopies is about how much of the file an append may take, in multiples of its entries: Bolt writes the last leaf
	// again, which has up to four entries.
	leafCopies      = 5
	foliosAheadMost = 8 << 20
	folioStep       = 128 << 10 // what Linux reads ahead at once, with any device
	boltGrowthMost  = 16 << 20  // Bolt doubles a smaller file
)

// prepare makes the folios for entries that are about to be appended to a file of which Bolt uses so many bytes. It ignores
// errors, because the append works without them.
func (f *smallFolios) prepare(logs []*raft.Log, used int64) {
	var size int64
	for _, l := range logs {
		size += storedSize(l)
	}
	needed := used + min(leafCopies*size, foliosAheadMost)
	if needed <= max(f.upTo, used+int64(os.Getpagesize())) || !f.lengthen(needed+folioStep) {
		return
	}
	for f.upTo = max(f.upTo, used); f.upTo < needed; f.upTo += folioStep {
		_ = unix.Fadvise(int(f.file.Fd()), f.upTo, folioStep, unix.FADV_WILLNEED) // a range that was never written takes no I/O
	}
}

// lengthen grows the file as Bolt would, because there are no folios beyond its end. The append's sync includes the length.
func (f *smallFolios) lengthen(atLeast int64) (ok bool) {
	info, err := f.file.Stat()
	if err != nil {
		return false
	}
	length := info.Size()
	if length >= atLeast {
		return true
	}
	for length < atLeast {
		length += min(max(length, folioStep), boltGrowthMost)
	}
	return f.file.Truncate(length) == nil
}
