package tally

import (
	"log/slog"
	"testing"

	"github.com/chronos-go/chronos/store"
)

const minute = hour / 60

// noLimit lets a step read all records of a test.
var noLimit = Limit{Records: 1_000, Bytes: 1 << 30}

// fixture stands in for the state machine: it applies one log entry after another.
type fixture struct {
	KindTable
	t  *testing.T
	st *store.Store
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{KindTable{Tx: st.Begin(), Cache: &KindCache{}, Now: 1000 * hour}, t, st}
	t.Cleanup(func() {
		f.Tx.Discard()
		_ = st.Close()
	})
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// endEntry commits the log entry, and begins the next.
func (f *fixture) endEntry() {
	f.t.Helper()
	f.Tx.Applied().Index++
	f.must(f.Tx.Commit())
	f.Tx, f.Cache = f.st.Begin(), &KindCache{}
}

// completeQueryIndex builds the query index, without which the store counts nothing.
func (f *fixture) completeQueryIndex() {
	f.t.Helper()
	_, err := ExtendQueryIndex(f.Tx, noLimit)
	f.must(err)
	f.endEntry()
}

// waiting returns an execution that is in the backlog of a kind.
func waiting(kind uint32) *store.Execution {
	return &store.Execution{Kind: kind, Status: store.Status_STATUS_PENDING, Wait: store.Wait_WAIT_ROOM}
}

// key returns the key of the execution that is due at a time.
func key(due int) string { return store.ExecutionKey(int64(due), store.Origin_ORIGIN_TRIGGER, "x") }
