package chronos

import (
	"testing"
	"testing/synctest"
	"time"
)

// The store has no failures here, so each one that is reported comes from a kept result.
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
		time.Sleep(reuseFailuresFor)
		want("a", 0, 0)
	})
}
