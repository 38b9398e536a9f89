package store

import (
	"math/bits"

	"github.com/dgraph-io/badger/v4"
)

// Narrow reports whether this is a 32-bit system. There, a table that outgrows the first buffer of Badger's
// builder overwrites itself, because the number of the next buffer overflows (z.Allocator in ristretto).
//
// avoidOverflow makes that unlikely, but cannot rule it out: Badger keeps all versions of a key that an open
// view may need in one table, however many there are, and merges tables of level 0 without a limit for the
// size if a pause has left four of them. So no data that has to last may be stored there.
const Narrow = bits.UintSize < 64

// avoidOverflow gives each table a first buffer of 128 MiB. A builder takes less than four bytes for each
// byte of a table, and the tables of a memtable or a compaction have at most 32 MiB.
func avoidOverflow(b *badger.Options) {
	b.BaseTableSize = 32<<20 + 1 // the buffer has twice this size, rounded up to a power of two
	b.TableSizeMultiplier = 1    // builders pass their buffers on, so all must be alike
	b.BaseLevelSize = 64 << 20
	if b.NumCompactors > 0 {
		// Badger merges within level 0 from four tables on.
		b.NumLevelZeroTables = 2
		b.NumLevelZeroTablesStall = 3
	}
}
