package tally

import (
	"errors"
	"testing"
)

func TestStepsOfTheQueryIndexKeepTheirLimit(t *testing.T) {
	for limit, want := range map[Limit]int{
		{Records: 2, Bytes: noLimit.Bytes}:   3,
		{Records: noLimit.Records, Bytes: 1}: 5,
	} {
		f := newFixture(t)
		f.putFailures(5)
		if steps := f.stepsOf(func() (bool, error) { return ExtendQueryIndex(f.Tx, limit) }, f.endEntry); steps != want {
			t.Errorf("%+v: %d steps, want %d", limit, steps, want)
		}
	}
}

func TestRestartForgetsAllProgress(t *testing.T) {
	f := newFixture(t)
	f.completeQueryIndex()
	_, err := ExtendFailureIndex(f.Tx, noLimit, 1)
	f.must(err)
	f.numberFor(handler("mail"))
	f.endEntry()
	f.must(RestartIndexes(f.Tx))
	queries, queriesErr := f.Tx.QueryIndex()
	failures, failuresErr := f.Tx.FailureIndex()
	f.must(errors.Join(queriesErr, failuresErr))
	if queries != nil || failures != nil || f.table() != nil {
		t.Errorf("the query index is %v, the index of failures %v, and the table of kinds %v", queries, failures, f.table())
	}
}
