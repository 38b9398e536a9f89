package backups

import (
	"context"
	"errors"
)

// SaveOrphan is for a cluster node that will never have a leader again. It returns nil when the store has all
// that the node has received, or a backup of a state that has gone on without it.
func SaveOrphan(ctx context.Context, cfg Config) error {
	k := &Keeper{Config: cfg, written: map[string]bool{}, logged: cfg.WholeLog(ctx)}
	defer k.logged.Release()
	if err := k.writeLast(ctx, false); !errors.Is(err, ErrOtherWriter) || !errors.Is(err, errMayBeBehind) {
		return err
	}
	return nil
}
