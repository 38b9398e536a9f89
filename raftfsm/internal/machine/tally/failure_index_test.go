package tally

import (
	"maps"
	"math"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

func failed(due int) *store.Execution {
	return &store.Execution{Status: store.Status_STATUS_FAILED, Due: int64(due)}
}

// indexedFailures ends the log entry, and returns the entries of the index of failures.
func (f *fixture) indexedFailures() map[store.Failure]bool {
	f.t.Helper()
	f.endEntry()
	found := map[store.Failure]bool{}
	f.must(f.st.View(func(r *store.Reader) error {
		return r.Failures(func(one store.Failure) { found[one] = true })
	}))
	return found
}

// recountFailures returns the failures that the steps of their index have reached, and those of the query index have not.
func (f *fixture) recountFailures() map[store.Failure]bool {
	f.t.Helper()
	progress, err := f.Tx.FailureIndex()
	f.must(err)
	successor, err := f.Tx.QueryIndex()
	f.must(err)
	want := map[store.Failure]bool{}
	f.must(f.Tx.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) {
		reached := progress != nil && (progress.Complete || job < progress.Job || job == progress.Job && exec <= progress.Execution)
		if reached && x.Status == store.Status_STATUS_FAILED && !store.QueryIndexCovers(successor, job, exec) {
			want[store.Failure{Status: x.Status, Due: x.Due, Job: job, Exec: exec}] = true
		}
		return true, nil
	}))
	return want
}

// TestFailureIndexEqualsARecount: the index is exact after each entry, while steps build it and the query index then
// replaces it, and executions end and go meanwhile.
func TestFailureIndexEqualsARecount(t *testing.T) {
	f, rnd := newFixture(t), testseed.Rand(t)
	most := 0
	work := func() {
		for range 20 {
			job, due := string(rune('a'+rnd.IntN(3))), rnd.IntN(10)
			x, err := f.Tx.Execution(job, key(due))
			f.must(err)
			if x != nil {
				f.must(UnindexFailure(f.Tx, job, key(due), x))
				f.must(f.Tx.DeleteExecution(job, key(due)))
				continue
			}
			if x = failed(due); rnd.IntN(4) == 0 {
				x.Status = store.Status_STATUS_SUCCEEDED
			}
			f.must(IndexFailure(f.Tx, job, key(due), x))
			f.must(f.Tx.PutExecution(job, key(due), x))
		}
		got, want := f.indexedFailures(), f.recountFailures()
		if !maps.Equal(got, want) {
			t.Fatalf("the index has %v, want %v", got, want)
		}
		most = max(most, len(got))
	}
	limit := Limit{Records: 2, Bytes: noLimit.Bytes}
	work()
	f.stepsOf(func() (bool, error) { return ExtendFailureIndex(f.Tx, limit, math.MaxInt) }, work)
	f.stepsOf(func() (bool, error) { return ExtendQueryIndex(f.Tx, limit) }, work)
	if progress, err := f.Tx.FailureIndex(); err != nil || progress != nil || most == 0 {
		t.Errorf("the index had at most %d entries, and has left the progress %v: %v", most, progress, err)
	}
}

// stepsOf repeats a step until it has nothing to do, and calls between after each. It returns the number of steps.
func (f *fixture) stepsOf(step func() (extended bool, err error), between func()) (steps int) {
	f.t.Helper()
	for ; steps < 100; steps++ {
		extended, err := step()
		f.must(err)
		if !extended {
			return steps
		}
		between()
	}
	f.t.Fatal("the steps do not end")
	return steps
}

// putFailures writes n failed executions of equal size, and no entries for them.
func (f *fixture) putFailures(n int) {
	f.t.Helper()
	for due := 1; due <= n; due++ {
		f.must(f.Tx.PutExecution("j", key(due), failed(due)))
	}
}

func TestStepsOfTheFailureIndexKeepTheirLimits(t *testing.T) {
	for name, c := range map[string]struct {
		limit       Limit
		failuresMax int
	}{
		"records":  {Limit{Records: 2, Bytes: noLimit.Bytes}, math.MaxInt},
		"bytes":    {Limit{Records: noLimit.Records, Bytes: 2 * failed(1).SizeVT()}, math.MaxInt},
		"failures": {noLimit, 2},
	} {
		f := newFixture(t)
		f.putFailures(5)
		steps := f.stepsOf(func() (bool, error) { return ExtendFailureIndex(f.Tx, c.limit, c.failuresMax) }, f.endEntry)
		if entries := len(f.indexedFailures()); steps != 3 || entries != 5 {
			t.Errorf("%s: %d steps have made %d entries, want 3 and 5", name, steps, entries)
		}
	}
}
