package badgerfix

import (
	"cmp"
	"errors"
	"log/slog"
	"math"
	"os"
	"reflect"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// If a compaction cannot create one of its tables, Badger loses the error, and replaces the old tables by the remaining new
// ones. A Gate lets a compaction into the manifest only with as many tables as it has filled. Otherwise the compaction
// fails, the old tables stay, and Badger tries again.
//
// The logger is all that a compaction calls of ours. It hears of each table that is filled. It also hears if the manifest
// in memory lacks a table that is to be deleted: after the new tables are entered there, and before the file is written.
// So the gate empties that manifest for each compaction, counts what is entered, and takes the file away if a table lacks.
// That message does not name its compactor, so compactions take turns.

// The formats of Badger's messages, with the arguments that the gate reads.
const (
	filledTable      = "[%d] LOG Compact. Added %d keys. Skipped %d keys. Iteration took: %v" // compactor, keys
	deletesUnknown   = "MANIFEST delete: table %d has already been removed"
	compactionDone   = "[Compactor: %d] Compaction for level: %d DONE"           // compactor
	compactionFailed = "[Compactor: %d] LOG Compact FAILED with error: %+v: %+v" // compactor, error
	failureRepeated  = "While running doCompact: %v\n"
	flushFailed      = "error flushing memtable to disk: %v, retrying"
	openFailed       = "Received err: %v. Cleaning up..."
)

// ErrLostTable means that a Gate has refused a compaction.
var ErrLostTable = errors.New("a table could not be created")

// Upkeep is what a Gate needs of the manifest's file. Badger would write that file anew from the manifest in memory, which
// the gate empties.
type Upkeep interface {
	// Renew takes the file to which Badger appends, and returns the one for the time to come. Both are nil while it cannot
	// be opened, and the error says why.
	Renew(*os.File) (*os.File, error)
	// Read returns what the file lists.
	Read() (badger.Manifest, error)
}

// A Gate keeps the compactions of one Badger from dropping records.
type Gate struct {
	upkeep Upkeep
	ended  func(error)
	warn   func() // that the gate lets everything pass; set by Attach

	mu       sync.Mutex
	changed  sync.Cond // of attached or running
	attached bool      // Attach was called, or Open has failed
	manifest *manifest // nil if the gate lets everything pass
	running  *compaction
}

// manifest points to the fields of Badger's manifestFile.
type manifest struct {
	lock      *sync.Mutex // guards the others
	file      **os.File
	inMemory  *badger.Manifest
	threshold *int // the number of deletions from which on Badger writes the file anew
}

// compaction is the one whose turn it is.
type compaction struct {
	compactor any
	filled    int      // tables
	counted   bool     // it has reached the manifest
	withheld  *os.File // the manifest's file, if it is refused
}

// NewGate returns a gate for a Badger that is yet to be opened. Pass it all messages, and call Attach after Open. It calls
// ended with the result of each compaction, in the goroutine of the compactor.
func NewGate(upkeep Upkeep, ended func(error)) *Gate {
	g := &Gate{upkeep: upkeep, ended: ended}
	g.changed.L = &g.mu
	return g
}

// Attach puts the gate to work, and warns if it cannot.
func (g *Gate) Attach(db *badger.DB, log *slog.Logger) {
	g.attachTo(&Control{db: db, private: reflect.ValueOf(db), log: log}, Untested())
}

func (g *Gate) attachTo(c *Control, untested string) {
	const consequence = "records may be lost when file descriptors or inodes run out, until the next start rebuilds them"
	g.warn = func() { c.require(false, consequence) }
	m, found := findManifest(c.private)
	if c.db.Opts().InMemory || !c.require(found && (untested == "" || logsCompactions()), consequence) {
		m = nil
	}
	g.attach(m)
}

func (g *Gate) attach(m *manifest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.attached = true
	g.manifest = m
	g.changed.Broadcast()
}

func findManifest(db reflect.Value) (m *manifest, found bool) {
	m = &manifest{
		lock:      pointerTo[sync.Mutex](db, "manifest", "appendLock"),
		file:      pointerTo[*os.File](db, "manifest", "fp"),
		inMemory:  pointerTo[badger.Manifest](db, "manifest", "manifest"),
		threshold: pointerTo[int](db, "manifest", "deletionsRewriteThreshold"),
	}
	return m, m.lock != nil && m.file != nil && m.inMemory != nil && m.threshold != nil
}

// pointerTo returns the address of a field, nil unless that exists and is a T.
func pointerTo[T any](v reflect.Value, names ...string) (p *T) {
	if f := field(v, names...); f.IsValid() {
		p, _ = reflect.TypeAssert[*T](f.Addr())
	}
	return p
}

// Hear takes a message of Badger, of any level. It reports whether it has dealt with it, so that it needs no line in the log.
func (g *Gate) Hear(format string, args []any) bool {
	switch format {
	case filledTable:
		g.fill(args[0], !reflect.ValueOf(args[1]).IsZero())
	case deletesUnknown:
		return g.count()
	case compactionDone:
		g.ended(g.end(args[0], nil))
	case compactionFailed:
		err, _ := args[1].(error)
		g.ended(g.end(args[0], err))
	case failureRepeated:
	case flushFailed:
		g.reopen()
		return false
	case openFailed: // Badger is about to wait for its compactors
		g.attach(nil)
		return false
	default:
		return false
	}
	return true
}

// fill waits for a compactor's turn, and counts a table of it. A table without keys is not written.
func (g *Gate) fill(compactor any, hasKeys bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.attached || (g.running != nil && g.running.compactor != compactor) {
		g.changed.Wait()
	}
	m := g.manifest
	if m == nil {
		return
	}
	if g.running == nil {
		g.running = &compaction{compactor: compactor}
		g.mu.Unlock() // count takes the locks in the other order
		m.lock.Lock()
		*m.inMemory = badger.Manifest{Tables: map[uint64]badger.TableManifest{}}
		*m.threshold = math.MaxInt
		m.lock.Unlock()
		g.mu.Lock()
	}
	if hasKeys {
		g.running.filled++
	}
}

// count makes the next write of the manifest fail if the running compaction lacks a table. It reports whether there is
// such a compaction. Badger holds the lock of the manifest.
func (g *Gate) count() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c, m := g.running, g.manifest
	if c == nil {
		return false
	}
	c.counted = true
	if c.withheld == nil && m.created() < c.filled {
		c.withheld, *m.file = *m.file, nil
	}
	return true
}

// created returns how many tables the running compaction has entered. Level 0 has those of memtables, so the table of a
// merge within that level counts as lost, too. Such a merge could drop a deletion.
func (m *manifest) created() (tables int) {
	for level := 1; level < len(m.inMemory.Levels); level++ {
		tables += len(m.inMemory.Levels[level].Tables)
	}
	return tables
}

// end ends a compactor's turn. It returns why the compaction has failed, given Badger's error.
func (g *Gate) end(compactor any, err error) error {
	g.mu.Lock()
	c, m := g.running, g.manifest
	g.mu.Unlock()
	if c == nil || c.compactor != compactor {
		return err
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	next := m
	switch {
	case c.withheld != nil:
		*m.file = c.withheld
		err = ErrLostTable
	case !c.counted && (err == nil || m.created() > 0): // an untested Badger has reached the manifest without that message
		if whole, err := g.upkeep.Read(); err == nil {
			*m.inMemory = whole
			next = nil
			g.warn()
		}
	case err == nil || *m.file == nil:
		var renewErr error
		*m.file, renewErr = g.upkeep.Renew(*m.file)
		err = cmp.Or(renewErr, err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running, g.manifest = nil, next
	g.changed.Broadcast()
	return err
}

// reopen tries again to open a manifest that could not be opened. Without that, no flush succeeds, so no compaction is due.
func (g *Gate) reopen() {
	g.mu.Lock()
	m := g.manifest
	g.mu.Unlock()
	if m == nil {
		return
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	g.mu.Lock()
	isWithheld := g.running != nil && g.running.withheld != nil
	g.mu.Unlock()
	if *m.file == nil && !isWithheld {
		*m.file, _ = g.upkeep.Renew(nil) // Badger reports the flush, and repeats it
	}
}

// logsCompactions reports whether this Badger has the messages with which a compaction's turn begins and ends.
var logsCompactions = sync.OnceValue(func() bool {
	heard := &formats{}
	db, err := badger.Open(badger.DefaultOptions("").WithInMemory(true).WithLogger(heard).WithNumCompactors(0).WithCompactL0OnClose(true).
		WithMemTableSize(1 << 16).WithValueThreshold(1 << 8).WithCompression(options.None).WithBlockCacheSize(0))
	if err != nil {
		return false
	}
	err = errors.Join(db.Update(func(w *badger.Txn) error { return w.Set(unusedKey, nil) }), db.Close())
	return err == nil && heard.boundTurns()
})

// formats is a logger that collects the formats of its debug messages.
type formats struct{ sync.Map }

func (f *formats) boundTurns() bool {
	_, begins := f.Load(filledTable)
	_, ends := f.Load(compactionDone)
	return begins && ends
}

func (f *formats) Debugf(format string, _ ...any) { f.Store(format, nil) }
func (*formats) Infof(string, ...any)             {}
func (*formats) Warningf(string, ...any)          {}
func (*formats) Errorf(string, ...any)            {}
