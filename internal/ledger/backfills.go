package ledger

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// Backfill is how far a backfill has come.
type Backfill struct {
	Count            *store.BackfillCount
	Waiting, Running int
}

// Backfills lists a job's backfills, newest first, with how many executions of each run and wait.
func Backfills(r *store.Reader, job string) ([]Backfill, error) {
	counts, err := r.Backfills(job)
	if err != nil || len(counts) == 0 {
		return nil, err
	}
	running := map[string]int{}
	err = r.Active(job, "", "", func(_, exec string, a *store.Active) (bool, error) {
		if a.Node != "" {
			running[store.KeyBackfill(exec)]++
		}
		return true, nil
	})
	var out []Backfill
	for _, count := range slices.Backward(counts) {
		left := int(store.UnfinishedOf(count))
		runs := min(running[count.Id], left)
		out = append(out, Backfill{Count: count, Running: runs, Waiting: left - runs})
	}
	return out, err
}

// IsCanceled reports whether a backfill was canceled.
func IsCanceled(r *store.Reader, job, id string) (bool, error) {
	counts, err := r.Backfills(job)
	return slices.ContainsFunc(counts, func(c *store.BackfillCount) bool { return c.Id == id && c.Closed }), err
}

// NotBackfilled returns those of the sorted due times for which the backfill id has no execution
// yet.
func NotBackfilled(r *store.Reader, job, id string, due []int64) ([]int64, error) {
	if len(due) == 0 {
		return nil, nil
	}
	has := map[int64]bool{}
	err := r.ExecutionKeys(job, store.KeyFloor(due[0]), func(exec string) bool {
		at, _ := store.KeyDue(exec)
		has[at] = has[at] || store.KeyBackfill(exec) == id
		return at <= due[len(due)-1]
	})
	return slices.DeleteFunc(slices.Clone(due), func(at int64) bool { return has[at] }), err
}
