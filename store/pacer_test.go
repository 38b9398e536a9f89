package store

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

func TestPacerYields(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var hasRun atomic.Bool
	go hasRun.Store(true)
	for range 10 { // fewer than the tables that make a deadlock
		newPacer().pace()
	}
	if !hasRun.Load() {
		t.Error("a goroutine that is ready has not run")
	}
}

// countYields counts the yields of an idle Badger from now on.
func countYields(db *badger.DB) *atomic.Int64 {
	var yields atomic.Int64
	pacerOf(db).yield = func() { yields.Add(1) }
	return &yields
}

func TestCompactionYieldsAfterEachTable(t *testing.T) {
	if Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	o := Options{Dir: t.TempDir(), NoCompaction: true, NoSync: true}.withDefaults()
	db, err := badger.Open(badgerOptions(o.Dir, o, o.Logger).WithCompactL0OnClose(true))
	if err != nil {
		t.Fatal(err)
	}
	yields := countYields(db)
	var looks atomic.Int64 // at the heap
	pacerOf(db).collect = func() { looks.Add(1) }
	for n := range 4 {
		pacerOf(db).spareCommit()
		if err := putKiBs(db, n*1_000, 1_000); err != nil {
			t.Fatal(err)
		}
	}
	closeResting(t, db)
	if tables := len(lengthsOf(o.Dir, ".sst")); tables < 50 || min(yields.Load(), looks.Load()) < int64(tables) {
		t.Errorf("%d yields and %d looks at the heap for %d tables", yields.Load(), looks.Load(), tables)
	}
}

// putKiBs writes n records of 1 KiB in one transaction.
func putKiBs(db *badger.DB, from, n int) error {
	return db.Update(func(tx *badger.Txn) (err error) {
		for i := from; i < from+n && err == nil; i++ {
			err = tx.Set(fmt.Append(nil, i), make([]byte, 1<<10))
		}
		return err
	})
}

func TestCompactionYieldsDuringACommit(t *testing.T) {
	db := openResting(t, Options{InMemory: true, NoCompaction: true})
	defer closeResting(t, db)
	yields := countYields(db)
	const tables = 12
	pacerOf(db).spareCommit()
	for range tables {
		db.Opts().Logger.Debugf("filled a table")
	}
	if got := yields.Load(); got != tables-callsOfACommit {
		t.Errorf("%d yields for %d tables", got, tables)
	}
}

// Badger logs a commit's last line after it has woken the caller, so now and then one yields.
func TestFlushesDoNotYield(t *testing.T) {
	const flushes = 10
	for name, jobs := range map[string]int{"small": 1, "in parts": MaxBytes / longNote} {
		s := open(t, Options{Dir: fastDir(t), NoCompaction: true})
		closeStore(t, s)
		s = open(t, s.opts) // Badger has not been written to, so nothing logs
		yields := countYields(s.live().db)
		for range flushes {
			jobsWithLongNotes(t, s, 0, jobs)
		}
		if n := yields.Load(); n >= 3*flushes {
			t.Errorf("%s: %d yields in %d flushes", name, n, flushes)
		}
	}
}

func TestCommitCollectsBeforeItTakesLocks(t *testing.T) {
	collections := 0
	p := &pacer{collect: func() { collections++ }}
	p.spareCommit()
	before := collections
	for range callsOfACommit {
		p.pace()
	}
	if before != 1 || collections != before {
		t.Errorf("%d collections before the commit, and %d within it", before, collections-before)
	}
}
