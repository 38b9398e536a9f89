package backups

import (
	"context"
	"errors"
)

// SaveOrphan writes the last backup of an orphan: a single replica that has lost the only other voter, and so will
// never have a leader again. It returns nil when the store has all that the node has received. It also returns nil if
// another scheduler has gone on without this node, and logs an error if that scheduler lacks writes of this node,
// because no start can add them any more.
func SaveOrphan(ctx context.Context, cfg Config) error {
	k := &Keeper{Config: cfg, written: map[string]bool{}, logged: cfg.WholeLog(ctx)}
	defer k.logged.Release()
	err := k.writeLast(ctx, false)
	if !errors.Is(err, ErrOtherWriter) || !errors.Is(err, errMayBeBehind) {
		return err
	}
	if !k.newestHas(ctx, k.State.Applied()) {
		k.Logger.Error("chronos: another scheduler has gone on without the newest writes of this node; repeat the calls that it lacks", "error", err,
			"advice", "the next start moves this node's files to quarantine; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore")
	}
	return nil
}
