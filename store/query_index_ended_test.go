package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// An EndedScan lists each execution that ended within its period once, with any status and delay, and across readers.
func TestEndedScan(t *testing.T) {
	st, err := Open(Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	rnd, ends, tx := rand.New(rand.NewPCG(1, 1)), map[string]int64{}, st.Begin()
	_, err = tx.ExtendQueryIndex(1, 1, nil)
	statuses := []Status{Status_STATUS_PENDING, Status_STATUS_SUCCEEDED, Status_STATUS_FAILED, Status_STATUS_DROPPED}
	for i := range 3_000 {
		x := &Execution{Status: statuses[i%len(statuses)], EndedAt: 1e18 + rnd.Int64N(20)*minute}
		x.Due = x.EndedAt - minute<<rnd.IntN(20) + rnd.Int64N(4)*minute
		job, exec := fmt.Sprint("job-", i), ScheduledKey(x.Due, 1)
		if err = errors.Join(err, tx.PutExecution(job, exec, x)); x.Status != Status_STATUS_PENDING {
			ends[JoinID(job, exec)] = x.EndedAt
		}
	}
	if err = errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	for _, period := range []Period{Always, {Always.From, 1e18 + 5*minute}, {1e18 + 5*minute, 1e18 + 7*minute}, {1e18 + 7*minute, 1e18}} {
		var got, want []string
		for id, at := range ends {
			if period.Has(at) {
				want = append(want, id)
			}
		}
		for scan := NewEndedScan(period); !scan.Done() && len(got) <= len(want); {
			err := st.View(func(r *Reader) error {
				ids, err := scan.Next(r, 7)
				if got = append(got, ids...); len(ids) > 7 {
					t.Errorf("%d IDs at once", len(ids))
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%v: %d executions, want %d", period, len(got), len(want))
		}
	}
}
