package backups

import (
	"context"
	"time"
)

// Object stores charge for each listing and each file. So an idle scheduler, whose store has all its changes, makes
// only the requests that keep its lock: one within each lockSilence. The leader renews its file without a listing,
// because a new file answers any question. A follower lists the store, and renews its file if somebody has asked.

const (
	// idleAfter is how long the state must be saved and unchanged, and nobody may ask, until a scheduler is idle.
	idleAfter = 5 * time.Minute
	// idleRound replaces lockRound then. The rest of lockSilence is enough to repeat a request that hangs.
	idleRound = 20 * time.Second
	// idleListing is how often an idle leader lists the store, to notice lost backups and other writers.
	idleListing = 5 * time.Minute
)

// stillness says since when each look has found the state saved, and at the same log entry.
type stillness struct {
	index uint64
	since time.Time // zero if the last look has not
}

// noteStillness tells the lock after a look whether this scheduler is idle.
func (k *Keeper) noteStillness(isSaved bool) {
	index := k.State.Index()
	switch {
	case !isSaved:
		k.still = stillness{}
	case k.still.since.IsZero() || k.still.index != index:
		k.still = stillness{index, time.Now()}
	}
	k.Lock.idle.Store(isSaved && time.Since(k.still.since) >= idleAfter)
}

// lookThriftily is lookAndJudge that makes no request while the newest listing of the lock shows nothing to do.
func (k *Keeper) lookThriftily(ctx context.Context, list lister) (view, error) {
	last := k.Lock.catalog.last()
	_, lockBroke := k.Lock.brokenSince(last.began)
	isRecent := !lockBroke && k.Lock.isCertainlyHeld()
	mustPrune := k.Leads() && !k.piling.Holds() && len(k.surplus(last.files, time.Now())) > 0
	if k.Lock.idle.Load() && k.State.Index() == k.still.index && isRecent && !mustPrune {
		remembered := func(context.Context) (listing, bool, error) { return last, last.began.After(k.lastRound), nil }
		if v, err := k.lookAndJudge(ctx, remembered); err == nil && v.lacksNothing() {
			return v, nil
		}
	}
	v, err := k.lookAndJudge(ctx, list)
	k.noteStillness(err == nil && v.lacksNothing())
	return v, err
}

// lacksNothing reports whether the store has all that there is to save.
func (v *view) lacksNothing() bool { return v.saved || v.empty }

// isIdle reports whether the lock may spare requests.
func (l *Lock) isIdle() bool { return l.idle.Load() && time.Since(l.askedAt) >= idleAfter }

// roundLength returns the time from the beginning of one round to the next. An answer takes longer in a slow store.
func (l *Lock) roundLength() time.Duration {
	if !l.isIdle() {
		return lockRound
	}
	answer := (l.catalog.pace() + l.lastPut).Truncate(time.Second)
	return max(lockRound, idleRound-4*answer)
}

// listingPatience returns after how long a listing of the lock is repeated. An idle holder has less time to lose.
func (l *Lock) listingPatience() time.Duration {
	if l.hasRested || l.isIdle() {
		return max(lockRetry, 2*l.catalog.pace())
	}
	return l.catalog.patience()
}

// putQuickly is put that gives up while there is still time for a second try. It reports whether it has succeeded.
func (l *Lock) putQuickly(ctx context.Context, kind lockKind) bool {
	ctx, cancel := context.WithTimeout(ctx, max(lockRetry, 2*l.lastPut))
	defer cancel()
	err := l.put(ctx, kind)
	if err != nil {
		l.hasRested = false // the second try gets the usual time, because the store may have become slow
	}
	return err == nil
}

// renewWithoutListing is the round of an idle leader. It reports whether that was enough. After a failure or a delay,
// only a listing shows whether another scheduler has taken over.
func (l *Lock) renewWithoutListing(ctx context.Context) bool {
	isUndisputed := l.current.kind == lockRenewed && l.wantedKind() == lockRenewed && !l.HasRival()
	if !isUndisputed || l.roundLength() < idleRound || time.Since(l.listedAt) >= idleListing || l.isOverdue() {
		return false
	}
	if !l.putQuickly(ctx, lockRenewed) || l.isOverdue() {
		return false
	}
	l.confirm()
	l.removeOlder(ctx)
	return true
}

// isOverdue reports whether another scheduler may take this process for dead now.
func (l *Lock) isOverdue() bool {
	_, broken := l.brokenSince(time.Now())
	return broken
}
