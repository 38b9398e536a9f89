package badgerfix

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"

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

// If a newer Badger lacks a field, or has it with another type, the log says what is at risk, and nothing panics.
func TestChangedBadgerIsLogged(t *testing.T) {
	db, err := badger.Open(badger.DefaultOptions(t.TempDir()).WithLogger(nil).WithMemTableSize(1 << 20).WithValueThreshold(1 << 10).
		WithValueLogFileSize(1 << 20).WithBlockCacheSize(1 << 10).WithNumCompactors(0))
	if err != nil {
		t.Fatal(err)
	}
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
