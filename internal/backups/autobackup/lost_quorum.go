package autobackup

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/errs"
)

// SaveFailedStart writes the last backup of an ephemeral node whose start has found no leader. It may be the only
// survivor of its cluster, and its directory ends with its pod.
func (l *LifeCycle) SaveFailedStart() {
	if !l.options.writes() || !l.options.isEphemeral() || l.node.Err() != nil {
		return
	}
	ctx, cancel := l.lastBackupContext()
	defer cancel()
	backups.WriteOnlyLast(ctx, l.leaderlessConfig())
}

// CanSaveOrphan reports whether the next start would restore the backup of SaveOrphan.
func (l *LifeCycle) CanSaveOrphan() bool { return l.options.writes() && l.options.Restore != nil }

// SaveOrphan backs up a single replica that has lost its predecessor. It works before Start, too. Call it only if
// CanSaveOrphan reports true.
func (l *LifeCycle) SaveOrphan(ctx context.Context) error {
	return backups.SaveOrphan(ctx, l.leaderlessConfig())
}

// leaderlessConfig configures backups for a node without a leader. Its claims fail at once, instead of
// waiting for a leader.
func (l *LifeCycle) leaderlessConfig() backups.Config {
	cfg := l.keeperConfig()
	cfg.Claim = func(context.Context, uint64, uint64) error { return errs.ErrNoLeader }
	return cfg
}

// ContinueAfterRecovery lets the automatic backups go on after a recovery, also if the lost nodes have written a newer one
// than the survivors know. A store that fails does not fail the recovery.
func (l *LifeCycle) ContinueAfterRecovery(ctx context.Context) {
	if l.keeper == nil {
		return
	}
	const limit = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	name, err := l.keeper.AdoptNewest(ctx, l.options.Cluster.ID)
	if err != nil {
		l.node.Logger.Error("chronos: cannot continue the backups after the recovery; when the store works, repeat it with the same confirmation", "error", err,
			"advice", "repair the backup store, then repeat chronos recover with the same --confirm")
	} else if name != "" {
		l.node.Logger.Warn("chronos: the newest backup has writes that the recovery has lost; copy it within an hour if you need them", "name", name,
			"advice", "copy the named file out of the backup store; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum")
	}
}
