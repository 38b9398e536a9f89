package store

import (
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// recordFraming is about what a table or a snapshot adds to the key and the value of a record.
const recordFraming = 16

// sizeOfRecord returns the bytes that a record takes in a copy of the state. Without a value, there is no record.
func sizeOfRecord(key []byte, valueSize int) int64 {
	if valueSize == 0 {
		return 0
	}
	return int64(len(key) + valueSize + recordFraming)
}

// liveSize is the size of a generation's records. It is not stored: each start reads all records anyway, to verify
// them, and commits add their difference.
type liveSize struct {
	mu      sync.Mutex // held while a commit becomes visible, so that a view and grown belong together
	initial int64      // when the generation was opened
	known   bool       // initial has been counted
	grown   int64      // since then; negative if the records have shrunk
}

// commit calls publish, which makes changes visible that add so many bytes.
func (l *liveSize) commit(bytes int64, publish func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	publish()
	l.grown += bytes
}

// grownAt calls view between two commits, and returns the growth until then.
func (l *liveSize) grownAt(view func()) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	view()
	return l.grown
}

func (l *liveSize) setInitial(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.initial = bytes
	l.known = true
}

func (l *liveSize) read() (bytes int64, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.initial+l.grown, 0), l.known
}

// LiveBytes returns about how large a snapshot or a new copy of the state would be without compression. That is not known
// until the records have been verified after a start.
func (s *Store) LiveBytes() (bytes int64, known bool) {
	g := s.live()
	if g == nil { // closed
		return 0, false
	}
	return g.size.read()
}

// PendingBytes returns about how much the next flush adds to the files.
func (s *Store) PendingBytes() int64 {
	g := s.live()
	if g == nil {
		return 0
	}
	_, size := g.pending.Size()
	return int64(size)
}

// FileBytes returns what the files of the state occupy. records is the live records and their garbage, and copies
// is the generations that are being written or removed. buffers is what writes take for a while, without the one
// memtable log that an open store always has.
func (s *Store) FileBytes() (records, copies, buffers int64) {
	g := s.live()
	if g == nil || !g.onDisk() {
		return 0, 0, 0
	}
	var memtables int64
	permanent := int64(memAllocate)
	entries, _ := os.ReadDir(g.dir)
	for _, e := range entries {
		switch size := disk.Usage(filepath.Join(g.dir, e.Name())); {
		case strings.HasSuffix(e.Name(), ".mem"):
			memtables += size
			permanent = max(permanent, size) // Windows allocates twice the size of a memtable
		case e.Name() == redo.FirstName, e.Name() == redo.SecondName:
			buffers += size
		case strings.HasSuffix(e.Name(), ".vlog"): // empty, but on Windows it has its whole size
		default:
			records += size
		}
	}
	names, _ := s.layout.Generations()
	for _, name := range names {
		if name != g.name {
			copies += disk.Usage(s.layout.GenerationDir(name))
		}
	}
	return records, copies, buffers + max(memtables-permanent, 0)
}

// Footprint has what FileBytes leaves out.
type Footprint struct {
	Memtable    int64 // bytes in the log of the current memtable
	Unallocated int64 // what that log takes in addition when it is whole
	OnFullDisk  int64 // what a stop writes at most, or a start after a kill
	Unmerged    bool  // the state has so many tables that a Rewrite is due; see Narrow
}

// Footprint measures the state's files.
func (s *Store) Footprint() (f Footprint) {
	g, err := s.pin()
	if err != nil {
		return f
	}
	defer g.leave()
	if !g.onDisk() {
		return f
	}
	m := g.logSpace
	m.mu.Lock()
	f.Memtable = m.memtableBytes
	if m.shortLength > 0 {
		f.Unallocated = max(memAllocate-m.shortLength, 0)
	}
	m.mu.Unlock()
	records, _, buffers := s.FileBytes()
	// Memtables become tables, and these may be compacted. Pending commits first pass a redo file and the log.
	f.OnFullDisk = smallFiles + 2*shortLogStep + records + (f.Memtable+buffers)/2*5 + 4*s.PendingBytes()
	f.Unmerged = Narrow && g.hasManyTables()
	return f
}
