package store

import (
	"math"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

// crowdedLevelZero is the number of tables from which on Badger may merge within level 0. That takes a buffer of 256 MiB,
// and Go's collector then allows as much garbage again.
const crowdedLevelZero = 4

// openUncrowded opens Badger. It empties level 0 first if the compactors would find too many tables there. A state of
// formats 1 to 9 may have that many, and a Badger without compactors leaves them, too.
func openUncrowded(b badger.Options) (*badger.DB, error) {
	if !b.InMemory && b.NumCompactors > 0 && badgerfile.LevelZeroTables(b.Dir) >= crowdedLevelZero {
		if err := emptyLevelZero(b); err != nil {
			return nil, err
		}
	}
	return openGated(b)
}

// emptyLevelZero moves the tables of level 0 to the next level.
func emptyLevelZero(b badger.Options) error {
	b.NumCompactors = 0
	b.NumLevelZeroTablesStall = math.MaxInt
	b.CompactL0OnClose = true
	db, err := openGated(b)
	if err != nil {
		return err
	}
	return db.Close()
}
