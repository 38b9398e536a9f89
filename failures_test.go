package chronos

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func hasFailureIndex(t testing.TB, s *Scheduler) (complete bool) {
	t.Helper()
	err := s.node.Store().View(func(r *store.Reader) error {
		i, err := r.FailureIndex()
		complete = i.GetComplete()
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return complete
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

// fromLedgers lists what Executions does, without the index of failures: that does not have successes.
func (s *Scheduler) fromLedgers(ctx context.Context, q Query) iter.Seq2[Execution, error] {
	wanted := q.Status
	q.Status, q.Limit = append(slices.Clone(wanted), StatusSucceeded), 0
	return func(yield func(Execution, error) bool) {
		for x, err := range s.Executions(ctx, q) {
			if (err != nil || slices.Contains(wanted, x.Status)) && !yield(x, err) {
				return
			}
		}
	}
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

// TestFailuresFromIndex: a directory that began without the index of failures gets it in the background.
// Then each query finds the same executions in the index as in the ledgers, in the same order.
func TestFailuresFromIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(olderDirectory(t))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Close() }()
		ctx, cancel := context.WithCancel(t.Context())
		var calls atomic.Int64
		err = s.Handle("h", func(ctx context.Context, x Execution) error {
			switch calls.Add(1) % 4 {
			case 0:
				return nil
			case 1:
				<-ctx.Done()
				return ctx.Err()
			}
			return Permanent(errors.New("boom"))
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"a", "a-b", "a/b", "a0", "b"} { // an ID that begins another one sorts in its own way
			job := Job{ID: id, Handler: "h", Schedule: Every(3 * time.Second), Timeout: time.Second, Labels: map[string]string{"length": fmt.Sprint(len(id))}}
			if _, err := s.Put(ctx, job); err != nil {
				t.Fatal(err)
			}
		}
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()
		time.Sleep(5 * time.Minute)
		failures := Query{Status: []Status{StatusFailed, StatusTimedOut, StatusCanceled}}
		if got := idsOf(t, s.Executions(ctx, failures), 0); len(got) < 50 || hasFailureIndex(t, s) {
			t.Fatalf("%d failures, and there is an index before all members have to know it: %v", len(got), hasFailureIndex(t, s))
		}
		if err := s.node.RaiseTo(ctx, raftfsm.Level4, "the test needs it"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*time.Minute + 5*time.Second)
		if !hasFailureIndex(t, s) {
			t.Fatal("the index is not complete")
		}
		all := idsOf(t, s.fromLedgers(ctx, failures), 0)
		if reads, found := s.countReads(t, failures); found != len(all) || found < 2*ledger.PageSize || reads > found/ledger.PageSize+2 {
			t.Errorf("%d of %d failures took %d reads: want several pages of the index, and no ledger", found, len(all), reads)
		}
		few, err := ParseLabels("length notin (1,2)")
		if err != nil {
			t.Fatal(err)
		}
		rnd, found := rand.New(rand.NewPCG(1, 2)), 0
		for range 300 {
			q := Query{Status: failures.Status[rnd.IntN(3):], Limit: rnd.IntN(8)}
			now := time.Now()
			if rnd.IntN(2) == 0 {
				q.From = now.Add(-time.Duration(rnd.IntN(500)) * time.Second)
			}
			if rnd.IntN(2) == 0 {
				q.To = now.Add(-time.Duration(rnd.IntN(500)) * time.Second)
			}
			if rnd.IntN(3) == 0 {
				q.Labels = few
			}
			if rnd.IntN(2) == 0 {
				q.After = all[rnd.IntN(len(all))]
			}
			want := idsOf(t, s.fromLedgers(ctx, q), q.Limit)
			if got := idsOf(t, s.Executions(ctx, q), q.Limit); !slices.Equal(got, want) {
				t.Fatalf("%+v:\n got %v\nwant %v", q, got, want)
			}
			found += len(want)
		}
		if found < 1000 {
			t.Errorf("the queries found %d executions: that shows little", found)
		}
		cancel()
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}

// olderDirectory returns options with a directory that a program of feature level 2 has created.
func olderDirectory(t testing.TB) Options {
	t.Helper()
	o := Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	older := o
	older.hooks.Raft = func(c *raftfsm.Config) { c.MaxLevel = raftfsm.Level2 }
	s, err := New(older)
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}
