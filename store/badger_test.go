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
