package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

// Badger still has the pool that a simulated year is spent with, and works without
// it, also when memtables become tables.
func TestRest(t *testing.T) {
	db := openResting(t, Options{InMemory: true})
	if !hasAllocPool(db) {
		t.Error("a store on the real clock lacks Badger's pool of allocators")
	}
	closeResting(t, db)

	db = openResting(t, Options{InMemory: true, NoCompaction: true})
	if hasAllocPool(db) {
		t.Error("a simulated store is opened with the pool")
	}
	const n, value = 20_000, 4 << 10 // five memtables, of which two may wait
	for from := 0; from < n; from += 100 {
		err := db.Update(func(tx *badger.Txn) error {
			for i := from; i < from+100; i++ {
				if err := tx.Set(fmt.Appendf(nil, "key-%d", i), make([]byte, value)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(db.Tables()) == 0 {
		t.Error("no memtable became a table: the test shows nothing")
	}
	err := db.View(func(tx *badger.Txn) error {
		for i := range n {
			if _, err := tx.Get(fmt.Appendf(nil, "key-%d", i)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	closeResting(t, db)
}

// A simulated store on disk has no pool either, unless Badger needs it for the memtables of a crash.
func TestRestOnDisk(t *testing.T) {
	o := Options{Dir: t.TempDir(), NoCompaction: true, NoSync: true}
	db := openResting(t, o)
	if hasAllocPool(db) {
		t.Error("a simulated store is opened with the pool")
	}
	if stacks := make([]byte, 4<<20); bytes.Contains(stacks[:runtime.Stack(stacks, true)], fmt.Appendf(nil, "(*DB).updateSize(%p", db)) {
		t.Error("Badger still measures the directory: simulated time is slow")
	}
	if err := db.Update(func(tx *badger.Txn) error { return tx.Set([]byte("key"), nil) }); err != nil {
		t.Fatal(err)
	}
	killed := takeImage(t, o.Dir)
	closeResting(t, db)

	o.Dir = t.TempDir()
	killed.write(t, o.Dir)
	db = openResting(t, o)
	defer closeResting(t, db)
	if !hasAllocPool(db) {
		t.Error("the pool is removed while Badger may use it")
	}
	if err := db.View(func(tx *badger.Txn) error { _, err := tx.Get([]byte("key")); return err }); err != nil {
		t.Error(err)
	}
}

func hasAllocPool(db *badger.DB) bool {
	return !reflect.ValueOf(db).Elem().FieldByName("allocPool").IsNil()
}

// openResting opens Badger, and demands that each work-around applies to its version.
func openResting(t *testing.T, o Options) *badger.DB {
	t.Helper()
	var log bytes.Buffer
	db, _, err := openBadger(o.Dir, o, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || bytes.Contains(log.Bytes(), []byte("cannot work around")) {
		t.Fatal(err, &log)
	}
	return db
}

func closeResting(t *testing.T, db *badger.DB) {
	t.Helper()
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// A crash can leave the log of the largest memtable, nearly full. A smaller memtable could not take it.
func TestLargestMemtableAfterCrash(t *testing.T) {
	o := Options{Dir: t.TempDir(), NoCompaction: true, NoSync: true}
	db, err := badger.Open(badgerOptions(o.Dir, o, slog.New(slog.DiscardHandler)).WithMemTableSize(memTableSize))
	if err != nil {
		t.Fatal(err)
	}
	const values = memTableSize / maxValue
	for i := range values {
		if err := db.Update(func(tx *badger.Txn) error { return tx.Set(fmt.Append(nil, i), make([]byte, maxValue-100)) }); err != nil {
			t.Fatal(err)
		}
	}
	killed := takeImage(t, o.Dir)
	closeResting(t, db)

	o.Dir = t.TempDir()
	killed.write(t, o.Dir)
	o.NoCompaction = false
	db = openResting(t, o)
	if db.Opts().MemTableSize == memTableSize {
		t.Error("the memtables stay large after the crash")
	}
	if err := db.View(func(tx *badger.Txn) error { _, err := tx.Get(fmt.Append(nil, values-1)); return err }); err != nil {
		t.Error(err)
	}
	closeResting(t, db)
}

// The table of a full memtable fits into the buffers that Badger has before it adds one of 16 MiB.
func TestUsualMemtable(t *testing.T) {
	db := openResting(t, Options{InMemory: true, NoCompaction: true})
	defer closeResting(t, db)
	const bufferSize, wastedShare = 12 << 20, 10
	for n := 0; len(db.Tables()) == 0; n++ {
		err := db.Update(func(tx *badger.Txn) (err error) {
			for i := 0; i < 1_000 && err == nil; i++ {
				err = tx.Set(fmt.Appendf(nil, "executions/customer/%04d%04d/20261227", n, i), make([]byte, 200))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if size := db.Tables()[0].OnDiskSize; size+size/wastedShare > bufferSize {
		t.Errorf("a table of level 0 has %d bytes", size)
	}
}

// What counts as one transaction is one, and so is a part of a large flush.
func TestFitsOneTransaction(t *testing.T) {
	const metaRecords, metaBytes = 8, 2_048
	for _, o := range []Options{{}, {lean: true}} {
		o.Dir, o.NoCompaction, o.NoSync = t.TempDir(), true, true
		db := openResting(t, o)
		records, size := int(db.MaxBatchCount())-metaRecords, int(db.MaxBatchSize())-metaBytes
		if o.fitsOneTransaction(records, 0) || o.fitsOneTransaction(0, size) || !o.fitsOneTransaction(MaxCells/4, maxValue) {
			t.Errorf("lean %v: Badger takes %d records and %d bytes at once", o.lean, records, size)
		}
		closeResting(t, db)
	}
}

// The memory of a compaction is a multiple of the size of its tables.
func TestOnlyAStateInMemoryHasLargeCompactions(t *testing.T) {
	if Narrow {
		t.Skip("on 32 bits, avoidOverflow chooses the sizes")
	}
	log := slog.New(slog.DiscardHandler)
	if b := badgerOptions(t.TempDir(), Options{}, log); b.BaseTableSize > 1<<20 || b.TableSizeMultiplier != 1 || b.NumLevelZeroTablesStall >= crowdedLevelZero {
		t.Errorf("on disk: tables of %d bytes, times %d for each level; %d in level 0", b.BaseTableSize, b.TableSizeMultiplier, b.NumLevelZeroTablesStall)
	}
	if b := badgerOptions("", Options{InMemory: true}, log); b.NumLevelZeroTables < crowdedLevelZero || b.NumLevelZeroTablesStall-b.NumLevelZeroTables >= crowdedLevelZero {
		t.Errorf("in memory, a compaction begins at %d tables, and writes wait at %d", b.NumLevelZeroTables, b.NumLevelZeroTablesStall)
	}
}
