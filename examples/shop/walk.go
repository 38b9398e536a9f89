package main

import (
	"context"
	"strconv"

	"github.com/chronos-go/chronos"
)

// walk calls visit for each page of IDs, and then saves a checkpoint. After a failure or a deployment, the next
// attempt continues with the unfinished page, so visit has to be safe to repeat.
func walk(ctx context.Context, page func(after int64) ([]int64, error), visit func([]int64) error) error {
	var after int64
	if last, ok := chronos.LastCheckpoint(ctx); ok {
		after, _ = strconv.ParseInt(string(last.Data), 10, 64) // it does no harm to begin again
	}
	for {
		ids, err := page(after)
		if err != nil || len(ids) == 0 {
			return err
		}
		if err := visit(ids); err != nil {
			return err
		}
		after = ids[len(ids)-1]
		if err := chronos.Checkpoint(ctx, strconv.AppendInt(nil, after, 10)); err != nil {
			return err
		}
	}
}
