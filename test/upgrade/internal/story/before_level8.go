//go:build level6 || level7

package story

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos/raftfsm"
)

// PlaysClusters is false, because a job that returns to these releases is a new one. Stories of one process compare that.
const PlaysClusters = false

// limitLevel keeps an entangled story below feature level 8, as in the first week after an upgrade. That level treats
// crashes differently, which moves all work in such a story. The other stories compare its rules.
func limitLevel(c *raftfsm.Config) { c.MaxLevel = min(7, raftfsm.Level) }

func (*player) repair(context.Context, string) (int, error) { return 0, errors.ErrUnsupported }
