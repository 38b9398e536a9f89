package backups

import "context"

// AdoptNewest is for a cluster that a person has recovered from its survivors. If the lost nodes have written a backup
// whose claim no survivor has received, it commits that claim, so that the next backups are written and rank above it.
// It returns the name of that file, and "" if there is none. The backups of a cluster with another ID stay another's.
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
