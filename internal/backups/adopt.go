package backups

import "context"

// AdoptNewest lets a cluster go on with its backups after a person has recovered it from its survivors. The lost nodes
// may have written a backup whose claim no survivor has received. AdoptNewest commits that claim, so that the next backups
// are written and rank above it. It returns the name of the adopted backup, or "" if there is none. It never adopts
// the backup of a cluster with another ID.
func (k *Keeper) AdoptNewest(ctx context.Context, cluster string) (name string, err error) {
	v, err := k.readFiles(ctx, k.inLogOrder(k.listAnew))
	if err != nil || len(v.claimed) == 0 || v.ownsNewest() {
		return "", err
	}
	newest := v.claimed[0]
	head, err := headOf(ctx, k.Store, newest)
	if err != nil || head.GetCluster() != cluster {
		return "", err
	}
	if err := k.Claim(ctx, newest.number, newest.ticket); err != nil {
		return "", err
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
	return newest.Name, nil
}
