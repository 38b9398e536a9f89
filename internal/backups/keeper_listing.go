package backups

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A stop has only seconds for its backups, however long a listing takes. It lists the store only to notice another
// writer, and no other scheduler restores while this process holds the lock. So if a new listing takes too long, and
// the lock is certainly held, the stop uses the cached listing.

const (
	// drainListingWait is how long the backup of a drain waits for a new listing.
	drainListingWait = time.Second
	// shortestListingWait is how long the last backup waits for a new listing if it has no time to spare.
	shortestListingWait = 150 * time.Millisecond
)

// A lister returns what a store has, and reports whether it has just listed that.
type lister func(context.Context) (l listing, isNew bool, err error)

// inLogOrder returns a lister that also corrects the order of the files within the newest claim.
func (k *Keeper) inLogOrder(list lister) lister {
	return func(ctx context.Context) (listing, bool, error) {
		l, isNew, err := list(ctx)
		if err == nil {
			l.files, err = breakTies(ctx, k.Store, l.files)
		}
		return l, isNew, err
	}
}

// listAnew waits for a new listing. Unlike the other listers, it may run beside a round.
func (k *Keeper) listAnew(ctx context.Context) (listing, bool, error) {
	l, err := k.Lock.listCache.list(ctx, k.Store)
	return l, true, err
}

// listForRound waits for a new listing, unless a drain begins.
func (k *Keeper) listForRound(ctx context.Context) (listing, bool, error) {
	return k.listUntil(ctx, nil)
}

// listForDrain waits for a new listing for drainListingWait.
func (k *Keeper) listForDrain(ctx context.Context) (listing, bool, error) {
	return k.listUntil(ctx, k.afterListingWait(drainListingWait))
}

// listForLast waits for a new listing for a quarter of the time that is not needed to upload and verify the backup.
func (k *Keeper) listForLast(ctx context.Context) (listing, bool, error) {
	spare := timeLeft(ctx) - 2*time.Duration(k.uploadTook.Load())
	return k.listUntil(ctx, k.afterListingWait(max(spare/4, shortestListingWait)))
}

// afterListingWait returns a channel that fires after a wait. It fires early if a listing usually takes longer anyway.
func (k *Keeper) afterListingWait(wait time.Duration) <-chan time.Time {
	if k.Lock.listCache.latency() > wait {
		wait = shortestListingWait
	}
	return time.After(wait)
}

// listUntil waits for a new listing. Once timeUp has fired, it returns the cached listing as soon as the lock is
// certainly held. If timeUp is nil, a call of Hurry starts that timer.
func (k *Keeper) listUntil(ctx context.Context, timeUp <-chan time.Time) (_ listing, isNew bool, _ error) {
	var request sync.WaitGroup
	defer request.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan listResult, 1)
	request.Go(func() {
		l, err := k.Lock.listCache.list(ctx, k.Store)
		result <- listResult{l, err}
	})
	var hurry <-chan struct{}
	if timeUp == nil {
		hurry = k.hurry
	}
	for {
		select {
		case r := <-result:
			if r.err == nil {
				k.unlisted = ownChanges{}
			}
			return r.listing, true, r.err
		case <-hurry:
			hurry = nil
			k.Hurry() // puts the request back, for the next round
			timeUp = k.afterListingWait(drainListingWait)
		case <-timeUp:
			if k.Lock.isCertainlyHeld() {
				return k.unlisted.applyTo(k.Lock.listCache.last()), false, nil
			}
			timeUp = time.After(shortestListingWait) // a round of the lock may end before this listing
		}
	}
}

// ownChanges are the backups that a Keeper has stored and removed since its last listing.
type ownChanges struct{ stored, removed []File }

// applyTo returns a listing that has the changes, whether l has them or not.
func (c ownChanges) applyTo(l listing) listing {
	files := slices.Clone(l.files)
	for _, f := range c.stored {
		if i, found := slices.BinarySearchFunc(files, f, compareFiles); !found {
			files = slices.Insert(files, i, f)
		}
	}
	isRemoved := map[string]bool{}
	for _, f := range c.removed {
		isRemoved[f.Name] = true
	}
	l.files = slices.DeleteFunc(files, func(f File) bool { return isRemoved[f.Name] })
	return l
}

// removeBackup deletes a backup from the store.
func (k *Keeper) removeBackup(ctx context.Context, f File) error {
	err := remove(ctx, k.Store, f.Name)
	if err == nil {
		k.unlisted.removed = append(k.unlisted.removed, f)
	}
	return err
}
