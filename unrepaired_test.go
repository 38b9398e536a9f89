package chronos

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store"
)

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
