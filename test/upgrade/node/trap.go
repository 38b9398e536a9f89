//go:build holdback

package main

import (
	"context"
	"encoding/json"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/faults/trap"
)

var crowdTrap trap.Trap

func init() {
	stopMidMigration = func(ctx context.Context, s *chronos.Scheduler) (json.RawMessage, error) {
		census, err := crowdTrap.Spring(ctx, s, trap.Aim{Migration: true, Jobs: 1})
		if err != nil {
			return nil, err
		}
		return json.Marshal(census)
	}
}
