package chronoshttp

import (
	"errors"

	"github.com/chronos-go/chronos"
)

// addPruned says in a page of executions how far back its list is complete.
func (c *call) addPruned(out *executionsJSON, q chronos.Query) (err error) {
	out.PrunedUpTo, err = c.sched().PrunedUpTo(c.ctx, q)
	if out.PrunedUnknown = errors.Is(err, chronos.ErrConflict); out.PrunedUnknown {
		return nil
	}
	return err
}
