package store

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

func TestBadgerLogYields(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var hasRun atomic.Bool
	go hasRun.Store(true)
	for range 10 { // fewer than the tables that make a deadlock
		badgerLog{}.Debugf("filled a table")
	}
	if !hasRun.Load() {
		t.Error("a goroutine that is ready has not run")
	}
}

// countingLog counts the calls of Debugf.
type countingLog struct {
	badgerLog
	calls atomic.Int64
}

func (l *countingLog) Debugf(string, ...any) { l.calls.Add(1) }

// A compaction yields only as often as Badger calls Debugf.
func TestBadgerLogsEachTableOfACompaction(t *testing.T) {
	o := Options{Dir: t.TempDir(), NoCompaction: true, NoSync: true}.withDefaults()
	if Narrow {
		t.Skip("Badger does not compact here")
	}
	log := &countingLog{badgerLog: badgerLog{o.Logger}}
	db, err := badger.Open(badgerOptions(o.Dir, o, o.Logger).WithLogger(log).WithCompactL0OnClose(true))
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *badger.Txn) (err error) {
		for i := 0; i < 1_000 && err == nil; i++ {
			err = tx.Set(fmt.Append(nil, i), make([]byte, 1<<10))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	log.calls.Store(0)
	closeResting(t, db)
	if tables, calls := len(lengthsOf(o.Dir, ".sst")), log.calls.Load(); tables < 12 || calls < int64(tables) {
		t.Errorf("%d calls for %d tables", calls, tables)
	}
}
