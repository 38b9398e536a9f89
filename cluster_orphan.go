package chronos

import (
	"context"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/raftfsm"
)

// orphanSaver returns raftfsm.Config.SaveOrphan. It is nil unless the next start restores what it saves.
func (s *Scheduler) orphanSaver() func(context.Context, *raftfsm.Node) error {
	b := s.options.Backups
	if b == nil || b.Restore == nil || b.ReadOnly {
		return nil
	}
	return func(ctx context.Context, n *raftfsm.Node) error {
		if s.node == nil { // New has not returned, and this is its goroutine
			s.node = n
		}
		cfg := s.backupsConfig()
		cfg.Claim = func(context.Context, uint64, uint64) error { return ErrNoLeader }
		return backups.SaveOrphan(ctx, cfg)
	}
}
