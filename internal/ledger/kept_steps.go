package ledger

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// HasKeptSteps reports whether an execution has failed after a redrive that has kept the errors of failed steps. A further
// redrive keeps them, too, unless it has FailedSteps.
func HasKeptSteps(r *store.Reader, job, exec string, x *store.Execution) (bool, error) {
	hasRunAgain := x.AttemptsBeforeRedrive > 0 && x.Attempts > x.AttemptsBeforeRedrive
	if !hasRunAgain || !HasFailed(x) || !x.HasCheckpoint || x.RepeatsFailedSteps {
		return false, nil
	}
	saved, err := r.Checkpoint(job, exec)
	if err != nil {
		return false, err
	}
	steps, err := store.StepsOf(saved)
	if err != nil {
		return false, nil //nolint:nilerr // its next attempt reports steps that cannot be read, and they must not fail a list
	}
	return slices.ContainsFunc(steps.List, store.LastRedrive{Attempts: x.AttemptsBeforeRedrive}.CameAfter), nil
}
