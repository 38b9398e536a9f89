package chronos

import (
	"context"

	"github.com/chronos-go/chronos/internal/commit"
)

// RaiseLevel ends the seven days after an upgrade in which Chronos keeps the data format and the scheduling rules of the
// previous release (NodeStatus.Level). Afterwards, that release cannot open the data. The call does nothing if the newest
// level is in use, and returns [ErrInvalid] while a member of the cluster does not know it.
//
// See https://github.com/chronos-go/chronos/blob/main/docs/upgrading.md#feature-levels.
func (s *Scheduler) RaiseLevel(ctx context.Context) error {
	c, err := s.beginCall(ctx)
	if err != nil {
		return err
	}
	return c.RaiseLevel(ctx, commit.Need{Level: s.node.Knows(), Field: "RaiseLevel"})
}
