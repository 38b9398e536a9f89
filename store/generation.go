package store

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
	"github.com/chronos-go/chronos/store/internal/statedir"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// generation is one state in one Badger directory, or in memory. A restore creates the next one.
// The old one is closed when its last reader has left.
type generation struct {
	name    string
	dir     string
	realDir string // absolute and without links, as the system lists mapped files
	db      *badger.DB
	fix     *badgerfix.Control
	values  *valuefile.Set // empty in memory

	openFile  disk.OpenFile       // shows whether dir is still in its place
	logSpace  *logSpace           // nil in memory
	watermark *statedir.Watermark // nil in memory
	redo      redo.Files          // nil in memory

	txCache *txCache        // for the one open transaction
	pending *memory.Pending // committed, and not yet in Badger
	size    liveSize

	storeClosing atomic.Bool // the store closes, so scans end early

	writing            channelLock          // one flush, pause or close at a time
	lockWaiters        atomic.Int32         // how many callers wait for writing
	plan               *flushPlan           // of the flush that runs, or that a full disk has interrupted
	garbage            garbage              // in the value files
	pausingForFullDisk atomic.Bool          // pauseForFullDisk is at work
	pausedForFullDisk  atomic.Bool          // currentPause lasts until there is free space
	currentPause       *badger.StreamWriter // nil while Badger's background work runs
	gotWork            time.Time            // when the background work may last have got something to do
	tablesReleased     time.Time            // when releaseTables last released the tables
	closed             bool                 // Badger is closed
	askedToCompress    bool                 // see compressIfLarge
	refusedTableSize   int64                // which an untested Badger has not taken; see limitTableCount

	compressed atomic.Bool // some tables are, or soon will be
	checkWaits atomic.Bool // a call of checkCompacted has yet to look at the tables
	holding    sync.Mutex  // guards held
	held       heldTables  // nil once Badger closes

	mu          sync.Mutex
	readers     int
	retired     bool
	readersGone chan struct{} // closed once it is retired and has no readers

	lacksCompactors atomic.Bool // see Options.defersCompactions
}

// openGeneration opens a generation: a directory with one copy of the state. Next to Badger's files it
// has the watermark, which reveals lost writes, and the redo files, which complete an interrupted
// flush. dir is "" in memory.
func openGeneration(name, dir string, o Options, log *slog.Logger) (*generation, error) {
	db, fix, err := openBadger(dir, o, log)
	if err != nil {
		return nil, err
	}
	g := &generation{
		name: name, dir: dir, db: db, fix: fix, values: &valuefile.Set{}, txCache: newTxCache(),
		writing: newChannelLock(), readersGone: make(chan struct{}), gotWork: time.Now(),
	}
	g.pending = memory.NewPending(g.openTables, readApplied)
	g.pending.KeepsQueues = container.IsRoomy() && !Narrow && !o.SmallCache
	if o.SmallCache {
		g.txCache.rotateSize = smallCacheRotateSize
	}
	if o.InMemory {
		return g, nil
	}
	g.held = heldTables{}
	g.compressed.Store(fix.HasCompressedTables())
	g.logSpace = newLogSpace(dir, fix, o)
	g.lacksCompactors.Store(o.defersCompactions())
	g.realDir = realPath(dir)
	if g.watermark, err = statedir.OpenWatermark(dir, !o.NoSync); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	g.openFile, err = disk.NoteOpen(filepath.Join(dir, statedir.WatermarkName))
	if err == nil {
		g.redo, err = redo.Open(dir)
	}
	if err == nil {
		g.values, err = valuefile.Open(dir, !o.NoSync)
	}
	if err != nil {
		g.redo.Close()
		g.watermark.Close()
		return nil, errors.Join(err, db.Close())
	}
	return g, nil
}

// openTables returns what has been flushed so far. Close it after use.
func (g *generation) openTables() *memory.Tables {
	tables := memory.OpenTables(g.db, g.values)
	tables.Compressed = &g.compressed
	return tables
}

// onDisk reports whether this copy of the state has files, or is in memory only.
func (g *generation) onDisk() bool { return g.dir != "" }

// close closes Badger and the files next to it. There must be no readers left.
func (g *generation) close() (err error) {
	defer damage.Recover(&err)
	g.lockWriting()
	defer g.unlockWriting()
	g.resumeLocked() // Badger's background work may be paused
	g.closed = true
	g.pending.Close()
	g.releaseHeld()
	if g.onDisk() {
		g.watermark.Close()
		g.redo.Close()
		g.values.Close()
	}
	return g.db.Close()
}

// allocateAfterWrite is called after Badger has written size bytes. If Badger has begun a new log file,
// it allocates disk space for that file. A store in memory has none.
func (g *generation) allocateAfterWrite(size int) error {
	if !g.onDisk() {
		return nil
	}
	return g.logSpace.allocateAfterWrite(size)
}

// noteFlushed notes in a file of its own, the watermark, up to which log index Badger was written. A start
// compares the two, to notice if Badger has lost writes.
func (g *generation) noteFlushed(index uint64) {
	if g.onDisk() {
		g.watermark.Set(index)
	}
}

// vouch is called when the generation is known to have all its records. Its watermark then tells that to the next start,
// unless a compaction could still drop some. Only with a tested Badger is the gate sure to prevent that.
func (g *generation) vouch() {
	if g.onDisk() && badgerfix.Untested() == "" {
		g.lockWriting()
		defer g.unlockWriting()
		g.watermark.Vouch()
	}
}

// enter adds a reader, which keeps this copy of the state open until it calls leave. enter returns
// false if the copy is retired: it is about to be closed.
func (g *generation) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.retired {
		return false
	}
	g.readers++
	return true
}

// leave removes a reader that enter has added. If this copy of the state waits to be closed (retired),
// the last reader signals that Badger may be closed now.
func (g *generation) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readers--
	if g.retired && g.readers == 0 {
		close(g.readersGone)
	}
}

// retire keeps new readers out of this copy of the state, so that it can be closed. The channel
// g.readersGone is closed when the last reader has left.
func (g *generation) retire() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.retired {
		return
	}
	g.retired = true
	if g.readers == 0 {
		close(g.readersGone)
	}
}

// channelLock is a mutex that may be held while Badger writes. Badger's writers can wait for its
// compactors, and those for a timer. In a test with a simulated clock, time advances only while
// every goroutine waits for a channel or a timer, and a sync.Mutex is neither.
type channelLock chan struct{}

func newChannelLock() channelLock { return make(channelLock, 1) }

func (l channelLock) Lock() { l <- struct{}{} }

// TryLock takes the lock if it is free, and reports whether it did.
func (l channelLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l channelLock) Unlock() { <-l }
