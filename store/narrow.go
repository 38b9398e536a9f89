package store

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

// Narrow reports whether this is a 32-bit system. There, a table that outgrows the first buffer of Badger's
// builder overwrites itself, because the number of the next buffer overflows (z.Allocator in ristretto).
//
// Nothing bounds the tables of a compaction: Badger keeps all versions of a key that an open view may need in one
// table, and merges four tables of level 0 into one. So on disk, Badger never compacts. It makes one table of each
// memtable, which fits, and the store's user calls Rewrite when Footprint says that there are many.
const Narrow = bits.UintSize < 64

// narrowMemtable is the size at which a memtable is full. With one more transaction, its table fits into 32 MiB.
const narrowMemtable = 5 << 20

var errUnboundedTables = errors.New("this version of Badger can damage its files on a 32-bit system; build with the version in the go.mod of Chronos")

// avoidOverflow gives each table of a Badger on disk a first buffer that it cannot outgrow.
func avoidOverflow(b *badger.Options) {
	b.NumCompactors = 0
	b.NumLevelZeroTablesStall = math.MaxInt
	largest := int64(narrowMemtable + batchBytes)
	for _, size := range lengthsOf(b.Dir, ".mem") { // a 64-bit system may have left a larger memtable
		largest = max(largest, min(size, memAllocate))
	}
	b.BaseTableSize = largest * badgerfile.BufferPerByte / 2 // the buffer has twice this size, rounded up to a power of two
}

// A builderTrial shows whether the options from avoidOverflow do their job with an untested Badger, whose builder may have
// other buffers.
type builderTrial struct {
	version       string
	baseTableSize int64
}

// builderTrials has the result of each trial in this process, because one allocates over 40 MiB, and rewrites are frequent.
var builderTrials = struct {
	sync.Mutex
	passed map[builderTrial]bool
}{passed: map[builderTrial]bool{}}

// checkBuilder returns an error if an untested Badger would write damaged tables to dir.
func checkBuilder(dir string, o Options, log *slog.Logger) error {
	if !Narrow || o.InMemory || o.untested == "" {
		return nil
	}
	b := badgerOptions(dir, o, log)
	trial := builderTrial{o.untested, b.BaseTableSize}
	builderTrials.Lock()
	defer builderTrials.Unlock()
	if _, ok := builderTrials.passed[trial]; !ok {
		largest := 2 * b.BaseTableSize / badgerfile.BufferPerByte
		builderTrials.passed[trial] = badgerfile.BuildsWholeTable(b, int(largest))
	}
	if !builderTrials.passed[trial] {
		return errUnboundedTables
	}
	return nil
}

// avoidOverflowInMemory is for a state that is not rewritten, and so needs compactions. It makes an overflow unlikely:
// their tables have 32 MiB, and a first buffer of 128 MiB.
func avoidOverflowInMemory(b *badger.Options) {
	b.BaseTableSize = 32<<20 + 1
	b.TableSizeMultiplier = 1 // builders pass their buffers on, so all must be alike
	b.BaseLevelSize = 64 << 20
	if b.NumCompactors > 0 {
		// Badger merges within level 0 from four tables on.
		b.NumLevelZeroTables = 2
		b.NumLevelZeroTablesStall = 3
	}
}

// hasManyTables reports whether the tables of memtables, all of which each read visits, are worth a copy of the state.
func (g *generation) hasManyTables() bool {
	const fewTables = 4
	live, _ := g.size.read()
	return int64(g.db.Levels()[0].NumTables) > fewTables+live/(3*narrowMemtable)
}

// checkAddressSpace refuses a generation with more tables than a 32-bit process can map beside its log and its heap.
func checkAddressSpace(dir string) error {
	const mappedMax = 1 << 30
	var tables int64
	for _, size := range lengthsOf(dir, ".sst") {
		tables += size
	}
	if tables <= mappedMax {
		return nil
	}
	return &disk.UnfitError{Dir: dir, Reason: fmt.Sprintf("has %d MiB of tables, and a 32-bit program opens at most %d; use a 64-bit program", tables>>20, mappedMax>>20)}
}

// lengthsOf returns the sizes of the files in dir that have an extension.
func lengthsOf(dir, ext string) (sizes []int64) {
	entries, _ := os.ReadDir(dir) // Badger reports the error
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ext {
			sizes = append(sizes, info.Size())
		}
	}
	return sizes
}
