package badgerfix

import (
	"errors"
	"log/slog"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
)

// withPrivate returns a pointer to a struct with the given fields. A name with dots lies in structs of its own.
func withPrivate(fields map[string]any) reflect.Value {
	values, inner := map[string]reflect.Value{}, map[string]map[string]any{}
	for name, value := range fields {
		if first, rest, nested := strings.Cut(name, "."); !nested {
			values[name] = reflect.ValueOf(value)
		} else if inner[first] == nil {
			inner[first] = map[string]any{rest: value}
		} else {
			inner[first][rest] = value
		}
	}
	for name, fields := range inner {
		values[name] = withPrivate(fields)
	}
	var layout []reflect.StructField
	for name, v := range values {
		layout = append(layout, reflect.StructField{Name: name, PkgPath: "badger", Type: v.Type()})
	}
	private := reflect.New(reflect.StructOf(layout))
	for name, v := range values {
		field(private, name).Set(v)
	}
	return private
}

type part struct{ writeAt uint32 } //nolint:unused // inspect looks for it

func (*part) Close(int64) error { return nil }
func (*part) Release()          {}
func (*part) SignalAndWait()    {}

type logWithoutPosition struct{}

func (*logWithoutPosition) Close(int64) error { return nil }

func openSmall(t *testing.T, compactors int) *badger.DB {
	db, err := badger.Open(badger.DefaultOptions(t.TempDir()).WithLogger(nil).WithMemTableSize(1 << 20).WithValueThreshold(1 << 10).
		WithValueLogFileSize(1 << 20).WithBlockCacheSize(1 << 10).WithNumCompactors(compactors))
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// A pause stops the compactors, and does nothing else to Badger. After Detach, its end does not start them again.
func TestPauseAndDetach(t *testing.T) {
	db := openSmall(t, 2)
	defer db.Close()
	fix := Of(db, slog.New(slog.DiscardHandler))
	write := func() error { return db.Update(func(tx *badger.Txn) error { return tx.Set([]byte("key"), nil) }) }
	pause, err := fix.Pause(write)
	if err != nil {
		t.Fatal(err)
	}
	if err := db.View(func(tx *badger.Txn) error { _, err := Get(tx, []byte("key")); return err }); err != nil {
		t.Errorf("the memtable was empty, so Badger may have compacted all tables: %v", err)
	}
	if _, err := fix.Pause(func() error { return nil }); !errors.Is(err, badger.ErrBlockedWrites) {
		t.Errorf("a second pause: %v", err)
	}
	fix.Detach()
	pause.Cancel()
	for range 100 { // those that have stopped end
		if stacks := make([]byte, 1<<20); !strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "startCompact") {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the compactors run")
}

// If a newer Badger lacks a field, or has it with another type, the log says what is at risk, and nothing panics.
func TestChangedBadgerIsLogged(t *testing.T) {
	db := openSmall(t, 0)
	defer db.Close()
	const descriptors, replaced, pool, metrics = "descriptors", "is replaced", "pool", "metrics"
	for _, c := range []struct {
		field string
		value any // nil: it is gone
		want  []string
	}{
		{"other", 0, nil},
		{"mt.sl", nil, []string{descriptors}},
		{"mt.sl", &part{}, []string{descriptors}},
		{"mt.wal", nil, []string{descriptors, replaced}},
		{"mt.wal", &logWithoutPosition{}, []string{descriptors}},
		{"mt.wal", new(int), []string{descriptors, replaced}},
		{"flushChan", nil, []string{descriptors}},
		{"closers.compactors", nil, []string{replaced}},
		{"closers.updateSize", nil, []string{metrics}},
		{"closers.updateSize", (*part)(nil), []string{metrics}},
		{"allocPool", nil, []string{pool}},
		{"allocPool", 0, []string{pool}},
	} {
		fields := map[string]any{
			"mt.sl": skl.NewSkiplist(1 << 10), "mt.wal": &part{}, "flushChan": make(chan int, 1),
			"closers.compactors": &part{}, "closers.updateSize": &part{}, "allocPool": &part{},
		}
		if fields[c.field] = c.value; c.value == nil {
			delete(fields, c.field)
		}
		var log strings.Builder
		fix := inspect(db, withPrivate(fields), slog.New(slog.NewTextHandler(&log, nil)))
		if fix.Full() || fix.QueueFull() {
			t.Errorf("%+v: an empty memtable or queue is full", c)
		}
		fix.RemoveAllocPool()
		fix.StopSizeUpdates()
		fix.Detach()
		complete := strings.Count(log.String(), "level=WARN") == len(c.want)
		for _, risk := range c.want {
			complete = complete && strings.Contains(log.String(), risk)
		}
		if !complete {
			t.Errorf("%+v: the log has\n%s", c, &log)
		}
	}
}

func TestLimitMemtables(t *testing.T) {
	db := openSmall(t, 0)
	defer db.Close()
	fix := Of(db, slog.New(slog.DiscardHandler))
	const limit = 10 << 10
	if !fix.LimitMemtables(limit) {
		t.Fatal("no limit")
	}
	for range 2 {
		for !fix.Full() {
			if err := db.Update(func(tx *badger.Txn) error { return tx.Set([]byte("key"), make([]byte, 500)) }); err != nil {
				t.Fatal(err)
			}
		}
		full, used := fix.Log()
		err := fix.Next()
		if next, _ := fix.Log(); err != nil || next == full || used < limit/2 || used > limit+600 {
			t.Fatalf("after %d bytes, %s follows %s: %v", used, next.Name(), full.Name(), err)
		}
	}
}
