package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// ledgerModel writes random records into a scheduler's state, and answers queries by looking at all of them.
type ledgerModel struct {
	rnd  *rand.Rand
	jobs []string
	all  []Execution // newest first
}

func newLedgerModel(t *testing.T, s *Scheduler, records int) *ledgerModel {
	t.Helper()
	m := &ledgerModel{rnd: rand.New(rand.NewPCG(3, 4)), jobs: []string{"a", "a-b", "a/b", "a0", "b"}} // an ID that begins another one sorts in its own way
	tx, unfinished := s.node.Store().Begin(), map[string]uint64{}
	var err error
	for i := range records {
		job, x := m.jobs[m.rnd.IntN(len(m.jobs))], m.record()
		exec := store.TargetKey(store.ExecutionKey(x.Due, x.Origin, fmt.Sprint(i/2)), []string{"", "n"}[i%2])
		if x.Status == store.Status_STATUS_PENDING {
			unfinished[job]++
		}
		m.all = append(m.all, executionFrom(job, exec, x, time.Now()))
		err = errors.Join(err, tx.PutExecution(job, exec, x))
	}
	for _, id := range m.jobs {
		def := &store.Definition{Handler: "h", Labels: labelRecords(map[string]string{"length": fmt.Sprint(len(id))})}
		err = errors.Join(err, tx.PutJob(id, &store.Job{Generation: 1, Version: 1, Definition: def}), tx.PutSchedule(id, &store.Schedule{Generation: 1, Active: unfinished[id]}))
	}
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(m.all, func(a, b Execution) int { return cmp.Or(b.Due.Compare(a.Due), cmp.Compare(b.ID, a.ID)) })
	return m
}

// span returns from a minute to two years, with many repetitions.
func (m *ledgerModel) span() time.Duration { return time.Minute << m.rnd.IntN(21) }

func (m *ledgerModel) record() *store.Execution {
	x := &store.Execution{Generation: 1, Due: time.Now().Add(-m.span()).UnixNano(), Status: store.Status_STATUS_SUCCEEDED}
	if m.rnd.IntN(3) == 0 {
		x.Origin, x.Group, x.Key = store.Origin_ORIGIN_TRIGGER, m.name(), m.name()
	}
	switch m.rnd.IntN(10) {
	case 0:
		x.Status, x.ReadyAt = store.Status_STATUS_PENDING, time.Now().Add(time.Duration(m.rnd.IntN(2))*time.Hour).UnixNano()
		x.Wait = []store.Wait{store.Wait_WAIT_ASSIGNED, store.Wait_WAIT_INSTANT}[m.rnd.IntN(2)]
		return x
	case 1, 2:
		x.Status += store.Status(m.rnd.IntN(9))
	}
	x.EndedAt = x.Due + int64(m.span())*int64(m.rnd.IntN(3)-1) + int64(m.rnd.IntN(3)-1) // at and beside the limits of the index's classes
	x.Dismissed = x.Status != store.Status_STATUS_SUCCEEDED && m.rnd.IntN(2) == 0
	return x
}

func (m *ledgerModel) name() string { return []string{"", "x", "xy", "y"}[m.rnd.IntN(4)] }

func (m *ledgerModel) query(t *testing.T) (q Query) {
	t.Helper()
	some := func() Execution { return m.all[m.rnd.IntN(len(m.all))] }
	after := some()
	for _, set := range []func(){
		func() { q.Job = after.Job },
		func() { q.After = after.ID },
		func() { q.Group = m.name() },
		func() { q.Origin = some().Origin },
		func() { q.Key = m.name() },
		func() { q.From = some().Due },
		func() { q.To = some().Due },
		func() { q.EndedFrom = some().EndedAt },
		func() { q.EndedTo = some().EndedAt },
		func() { q.Status = append(q.Status, some().Status) },
		func() {
			q.Status = append(q.Status, []Status{StatusPending, StatusRunning, StatusFailed, StatusMissed}[m.rnd.IntN(4)])
		},
		func() { q.Labels, _ = ParseLabels("length notin (1,2)") },
	} {
		if m.rnd.IntN(4) == 0 {
			set()
		}
	}
	q.Limit = []int{0, 1, 5, 20, 20, 20, 20, 300}[m.rnd.IntN(8)]
	return q
}

func (m *ledgerModel) answer(q Query) (ids []string) {
	within := func(at, from, to time.Time) bool {
		return from.IsZero() && to.IsZero() || !at.IsZero() && !at.Before(from) && (to.IsZero() || !at.After(to))
	}
	for _, x := range m.all[slices.IndexFunc(m.all, func(x Execution) bool { return x.ID == q.After })+1:] {
		if cmp.Or(q.Job, x.Job) == x.Job && cmp.Or(q.Group, x.Group) == x.Group && cmp.Or(q.Key, x.Key) == x.Key && cmp.Or(q.Origin, x.Origin) == x.Origin &&
			within(x.Due, q.From, q.To) && within(x.EndedAt, q.EndedFrom, q.EndedTo) && (q.Status == nil || slices.Contains(q.Status, x.Status)) &&
			(q.Labels.isZero() || len(x.Job) > 2) && (q.Limit == 0 || len(ids) < q.Limit) {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

func (m *ledgerModel) compare(t *testing.T, s *Scheduler, queries int, when string) {
	t.Helper()
	found := 0
	for range queries {
		q := m.query(t)
		got, want := idsOf(t, s.Executions(t.Context(), q), 0), m.answer(q)
		if !slices.Equal(got, want) {
			t.Fatalf("%s, %+v: %d executions, want %d:\n%.500v\n%.500v", when, q, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
		}
		found += len(want)
	}
	if found < queries {
		t.Errorf("%s, the queries found %d executions: that shows little", when, found)
	}
}

// TestQueriesAgainstModel: each query has the same answer without the query index, while it is built, and from it.
func TestQueriesAgainstModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutQueryIndex(t)
		m := newLedgerModel(t, s, 3_000)
		m.compare(t, s, 40, "without the index")
		s.extendIndex(t)
		m.compare(t, s, 20, "while the index is built")
		s.completeIndex(t)
		m.compare(t, s, 300, "with the index")

		newest := m.all[0].Due
		for _, q := range []Query{
			{Limit: 50}, {After: m.all[2_000].ID, Limit: 50}, {Status: []Status{StatusRunning}}, {Status: []Status{StatusSkipped}},
			{From: newest.Add(time.Second)}, {EndedFrom: newest.Add(time.Second), EndedTo: newest.Add(time.Hour)},
			{Group: "x"}, {Key: "none"}, {Job: "a", Key: "y"}, {Group: "x", Status: []Status{StatusFailed}},
		} {
			if reads, found := s.countReads(t, q); found != len(m.answer(q)) || reads > 1+found/200 {
				t.Errorf("%+v: %d executions took %d reads", q, found, reads)
			}
		}
	})
}

// extendIndex makes one step of the indexes, and reports whether one was left.
func (s *Scheduler) extendIndex(t testing.TB) bool {
	t.Helper()
	res, err := s.commits.Propose(t.Context(), &raftfsm.Command{Body: &raftfsm.Command_IndexFailures{IndexFailures: &raftfsm.IndexFailures{}}})
	if err != nil {
		t.Fatal(err)
	}
	return res.Changed
}

func (s *Scheduler) completeIndex(t testing.TB) {
	t.Helper()
	for s.extendIndex(t) {
	}
}

// TestRunBuildsTheQueryIndex: Run completes the query index of an old state.
func TestRunBuildsTheQueryIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutQueryIndex(t)
		var err error
		tx, now := s.node.Store().Begin(), time.Now().UnixNano()
		for i := range 2_100 { // three steps
			x := &store.Execution{Generation: 1, Due: now, EndedAt: now, Status: store.Status_STATUS_FAILED}
			err = errors.Join(err, tx.PutExecution(fmt.Sprint(i%3), store.ScheduledKey(now, uint64(i)), x))
		}
		if err := errors.Join(err, tx.Commit()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()
		defer func() { cancel(); <-ended }()
		time.Sleep(time.Second)
		err = s.view(func(r *store.Reader) error {
			index, err := r.QueryIndex()
			if !index.GetComplete() {
				t.Errorf("the query index is %v", index)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func idsOf(t testing.TB, list iter.Seq2[Execution, error], limit int) (ids []string) {
	t.Helper()
	for x, err := range list {
		if err != nil {
			t.Fatal(err)
		}
		if ids = append(ids, x.ID); len(ids) == limit {
			break
		}
	}
	return ids
}

// countReads returns how often the state is read to list all executions of a query, and how many these are.
func (s *Scheduler) countReads(t *testing.T, q Query) (reads, found int) {
	t.Helper()
	selected, err := q.ledger()
	if err != nil {
		t.Fatal(err)
	}
	from := s.source()
	view := from.View
	from.View = func(fn func(*store.Reader) error) error {
		reads++
		return view(fn)
	}
	for _, err := range ledger.Executions(t.Context(), from, selected) {
		if err != nil {
			t.Fatal(err)
		}
		found++
	}
	return reads, found
}

// withoutQueryIndex returns a scheduler whose query index has yet to be built, as after the upgrade of an old state.
func withoutQueryIndex(t *testing.T) *Scheduler {
	t.Helper()
	s, err := New(Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	synctest.Wait()
	tx := s.node.Store().Begin()
	if err := errors.Join(tx.RestartQueryIndex(), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	return s
}

// At first the store has no failures, so each one that is reported comes from a kept result.
func TestCostlyCountsOfFailuresAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		want := func(job string, jobs, ofA int) {
			t.Helper()
			if got, err := s.UnrepairedFailures(t.Context(), job); err != nil || len(got) != jobs || got["a"].Count != ofA {
				t.Errorf("UnrepairedFailures(%q) = %v, %v; want %d jobs, and %d of a", job, got, err, jobs, ofA)
			}
		}
		s.unrepaired.keep("a", map[string]JobFailures{"a": {Count: 1}})
		want("a", 1, 1)
		want("b", 0, 0)
		want("", 0, 0)
		time.Sleep(reuseFailuresFor)
		want("a", 0, 0)
		s.unrepaired.keep("", map[string]JobFailures{"a": {Count: 2}, "b": {Count: 3}})
		want("a", 1, 2)
		want("c", 0, 0)
		want("", 2, 2)
		if _, err := s.UnrepairedFailures(t.Context(), "no ID"); !errors.Is(err, ErrInvalid) {
			t.Errorf("with an invalid ID: %v", err)
		}
		time.Sleep(reuseFailuresFor)
		want("a", 0, 0)

		// Counts read only the index, so they do not notice that these records cannot be decoded.
		fail := func(from, count int) {
			x := &store.Execution{Status: store.Status_STATUS_FAILED, EndedAt: time.Now().UnixNano()}
			x.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), nil))
			putExecutions(t, s, "a", from, count, x)
		}
		fail(0, manyFailures)
		want("", 1, manyFailures)
		fail(manyFailures, 1)
		want("", 1, manyFailures+1)
		fail(manyFailures+1, 1)
		want("", 1, manyFailures+1)
		if n, err := s.CountExecutions(t.Context(), Query{}); err != nil || n != manyFailures+2 {
			t.Errorf("%d executions are counted, %v", n, err)
		}
	})
}

// putExecutions writes a job, and executions like x that are due some nanoseconds from now.
func putExecutions(t *testing.T, s *Scheduler, job string, from, count int, x *store.Execution) {
	t.Helper()
	synctest.Wait()
	tx := s.node.Store().Begin()
	err := tx.PutJob(job, &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Handler: "h"}})
	for i := range count {
		x.Due = time.Now().UnixNano() + int64(from+i)
		err = errors.Join(err, tx.PutExecution(job, store.ScheduledKey(x.Due, 1), x))
	}
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
}

// Summaries of failures go by the ends of executions, whose order need not be that of their due times.
func TestSummariesOfFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		start := time.Now()
		for i, end := range []time.Duration{2, 4, 1, 3} {
			putExecutions(t, s, "a", i, 1, &store.Execution{Status: store.Status_STATUS_FAILED, Error: "down", EndedAt: start.Add(end).UnixNano()})
		}
		putExecutions(t, s, "b", 0, 1, &store.Execution{Status: store.Status_STATUS_PENDING, Failures: 1, Error: "slow"})
		for want, q := range map[string]Query{"down 4 1ns 4ns": {}, "down 1 3ns 3ns": {Job: "a", Limit: 1}, "slow 1": {Stage: StageRetrying}} {
			groups, err := s.ErrorGroups(t.Context(), q)
			if err != nil || len(groups) != 1 {
				t.Fatalf("%+v: %+v, %v", q, groups, err)
			}
			g := groups[0]
			got := fmt.Sprint(g.Pattern, " ", g.Count)
			if !g.FirstEnd.IsZero() {
				got += fmt.Sprint(" ", g.FirstEnd.Sub(start), g.LastEnd.Sub(start))
			}
			if got != want {
				t.Errorf("%+v: %s, want %s", q, got, want)
			}
		}
		got, err := s.UnrepairedFailures(t.Context(), "a")
		if last := store.JoinID("a", store.ScheduledKey(start.UnixNano()+1, 1)); err != nil || got["a"].Last != last || !got["a"].LastEnd.Equal(start.Add(4)) {
			t.Errorf("%+v, %v; want %s as the last", got, err, last)
		}
	})
}
