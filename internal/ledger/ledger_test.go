package ledger

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

const (
	succeeded = store.Status_STATUS_SUCCEEDED
	failed    = store.Status_STATUS_FAILED
	pending   = store.Status_STATUS_PENDING
	// now is the time of all lists.
	now = 1_000_000
)

// state is a store that a test writes records to, and lists from.
type state struct {
	t     *testing.T
	store *store.Store
	tx    *store.Tx // open while the test writes
	views int
}

func newState(t *testing.T) *state {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	s := &state{t: t, store: st}
	t.Cleanup(func() {
		s.commit()
		s.must(st.Close())
	})
	return s
}

func (s *state) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *state) write() *store.Tx {
	if s.tx == nil {
		s.tx = s.store.Begin()
	}
	return s.tx
}

func (s *state) commit() {
	if tx := s.tx; tx != nil {
		s.tx = nil
		tx.Applied().Index++
		s.must(tx.Commit())
	}
}

// buildIndex completes the query index, which from then on follows all writes.
func (s *state) buildIndex() {
	_, err := s.write().ExtendQueryIndex(1<<20, 1<<30, func(string, string, *store.Execution) error { return nil })
	s.must(err)
}

func (s *state) job(id string, labels ...*store.Label) {
	s.must(s.write().PutJob(id, &store.Job{Version: 1, Definition: &store.Definition{Handler: "h", Labels: labels}}))
}

// put writes an execution, and returns its key.
func (s *state) put(job string, x *store.Execution) string {
	exec := store.ExecutionKey(x.Due, x.Origin, "1")
	s.must(s.write().PutExecution(job, exec, x))
	return exec
}

// putMany writes executions like x that are due at from, and at each of the next nanoseconds.
func (s *state) putMany(job string, from, count int, x *store.Execution) {
	for i := range count {
		one := proto.CloneOf(x)
		one.Due, one.EndedAt = int64(from+i), int64(from+i)
		s.put(job, one)
	}
}

// unreadable makes decoding a record fail. So a list that succeeds has not read it.
func unreadable[M proto.Message](m M) M {
	m.ProtoReflect().SetUnknown(protowire.AppendFixed32(protowire.AppendTag(nil, 1, protowire.Fixed32Type), 0)) // no record has that type there
	return m
}

func (s *state) view(fn func(*store.Reader) error) error {
	s.commit()
	s.views++
	return s.store.View(fn)
}

func (s *state) source() Source {
	return Source{CheckOpen: context.Context.Err, View: s.view, Now: func() time.Time { return time.Unix(0, now) }}
}

// list returns the rows of a query up to its limit, and sets s.views to how many pages that took. A period that
// is not set is store.Always.
func (s *state) list(ctx context.Context, q Query) (rows []Row, err error) {
	for _, p := range []*store.Period{&q.Due, &q.Ended} {
		if *p == (store.Period{}) {
			*p = store.Always
		}
	}
	s.views = 0
	for row, err := range Executions(ctx, s.source(), q) {
		if err != nil {
			return rows, err
		}
		if rows = append(rows, row); len(rows) == q.Limit {
			break
		}
	}
	return rows, nil
}

// want checks the rows of a query, as job@due.
func (s *state) want(q Query, want string) {
	s.t.Helper()
	rows, err := s.list(s.t.Context(), q)
	var got []string
	for _, row := range rows {
		got = append(got, fmt.Sprint(row.Job, "@", row.Due))
	}
	if err != nil || fmt.Sprint(got) != "["+want+"]" {
		s.t.Errorf("%+v: %.200s, %v; want %s", q, fmt.Sprint(got), err, want)
	}
}

// wantCost checks how many rows a query has, and how many pages it takes.
func (s *state) wantCost(q Query, count, pages int) {
	s.t.Helper()
	if rows, err := s.list(s.t.Context(), q); err != nil || len(rows) != count || s.views != pages {
		s.t.Errorf("%+v: %d rows in %d pages, %v; want %d in %d", q, len(rows), s.views, err, count, pages)
	}
}

func final(statuses ...store.Status) *Statuses { return &Statuses{Final: statuses} }

func TestUnreadableRecordFailsAList(t *testing.T) {
	s := newState(t)
	s.put("j", unreadable(&store.Execution{Status: failed}))
	if _, err := s.list(t.Context(), Query{Job: "j"}); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("the list has ended with %v", err)
	}
}
