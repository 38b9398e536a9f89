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

// Backfills lists a job's backfills (requests to run it for past due times), newest first, with how many
// executions of each are running and waiting.
func Backfills(r *store.Reader, job string) ([]Backfill, error) {
	counts, err := r.Backfills(job)
	if err != nil || len(counts) == 0 {
		return nil, err
	}
	running := map[string]int{}
	err = r.Active(job, "", "", func(_, exec string, active *store.Active) (bool, error) {
		if active.Node != "" { // assigned to a node, which counts as running
			running[store.KeyBackfill(exec)]++
		}
		return true, nil
	})
	var out []Backfill
	for _, count := range slices.Backward(counts) {
		unfinished := int(store.UnfinishedOf(count))
		runs := min(running[count.Id], unfinished)
		out = append(out, Backfill{Count: count, Running: runs, Waiting: unfinished - runs})
	}
	return out, err
}

// IsCanceled reports whether a backfill was canceled.
func IsCanceled(r *store.Reader, job, id string) (bool, error) {
	counts, err := r.Backfills(job)
	return slices.ContainsFunc(counts, func(c *store.BackfillCount) bool { return c.Id == id && c.Closed }), err
}

// NotBackfilled returns those of the sorted due times for which a backfill, a request to run a job for
// past times, has no execution yet. It reads only the keys of executions, which sort by due time and name
// their backfill.
func NotBackfilled(r *store.Reader, job, backfillID string, due []int64) ([]int64, error) {
	if len(due) == 0 {
		return nil, nil
	}
	backfilled := map[int64]bool{}
	err := r.ExecutionKeys(job, store.KeyFloor(due[0]), func(exec string) bool {
		at, _ := store.KeyDue(exec)
		backfilled[at] = backfilled[at] || store.KeyBackfill(exec) == backfillID
		return at <= due[len(due)-1] // stop after the last due time
	})
	return slices.DeleteFunc(slices.Clone(due), func(at int64) bool { return backfilled[at] }), err
}
