//go:build !level6 && !level7

package story

import (
	"context"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/raftfsm"
)

// PlaysClusters reports whether this build plays the stories of DrawCluster.
const PlaysClusters = true

func limitLevel(*raftfsm.Config) {}

func (p *player) repair(ctx context.Context, job string) (int, error) {
	return p.RedriveAll(ctx, chronos.Query{Job: job, NeverRan: true})
}
