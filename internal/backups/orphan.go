package backups

import (
	"context"
	"errors"
)

// SaveOrphan is for a cluster node that will never have a leader again. It returns nil when the store has all
// that the node has received, or a backup of a state that has gone on without it. That state may lack writes of this
// node, which no start can add any more.
func SaveOrphan(ctx context.Context, cfg Config) error {
	k := &Keeper{Config: cfg, written: map[string]bool{}, logged: cfg.WholeLog(ctx)}
	defer k.logged.Release()
	err := k.writeLast(ctx, false)
	if !errors.Is(err, ErrOtherWriter) || !errors.Is(err, errMayBeBehind) {
		return err
	}
	if !k.newestHas(ctx, k.State.Applied()) {
		k.Logger.Error("chronos: another scheduler has gone on without the newest writes of this node; repeat the calls that it lacks", "error", err)
	}
	return nil
}
