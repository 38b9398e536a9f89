package backups

import (
	"context"
	"time"
)

// Object stores charge for each listing and each file. So an idle scheduler, whose store has all its changes, makes
// only the requests that keep its lock: one within each lockSilence. The leader renews its file without a listing,
// because a new file answers every probe. A follower lists the store, and renews its file if it finds a new probe.

const (
	// idleAfter is how long the state must be saved and unchanged, with no new probe, before a scheduler is idle.
	idleAfter = 5 * time.Minute
	// idleRound replaces lockRound while it is idle. The rest of lockSilence is enough to repeat a request that hangs.
	idleRound = 20 * time.Second
	// idleListing is how often an idle leader lists the store, to notice lost backups and other writers.
	idleListing = 5 * time.Minute
)

// An unchangedState says since when each poll has found the state saved, and at the same log entry.
type unchangedState struct {
	index uint64
	since time.Time // zero if the last poll has not found it saved
}

// updateIdle tells the lock after a poll whether this scheduler is idle.
func (k *Keeper) updateIdle(isSaved bool) {
	index := k.State.Index()
	switch {
	case !isSaved:
		k.unchanged = unchangedState{}
	case k.unchanged.since.IsZero() || k.unchanged.index != index:
		k.unchanged = unchangedState{index, time.Now()}
	}
	k.Lock.idle.Store(isSaved && time.Since(k.unchanged.since) >= idleAfter)
}

// pollUnlessIdle is like pollOwnership, but makes no request while the scheduler is idle and the cached listing shows
// nothing to do.
func (k *Keeper) pollUnlessIdle(ctx context.Context, list lister) (view, error) {
	last := k.Lock.listCache.last()
	_, hasLapsed := k.Lock.lapsedSince(last.began)
	isRecent := !hasLapsed && k.Lock.isCertainlyHeld()
	mustPrune := k.Leads() && !k.pruneFailing.Holds() && len(k.surplus(last.files, time.Now())) > 0
	if k.Lock.idle.Load() && k.State.Index() == k.unchanged.index && isRecent && !mustPrune {
		cached := func(context.Context) (listing, bool, error) { return last, last.began.After(k.lastRound), nil }
		if v, err := k.pollOwnership(ctx, cached); err == nil && v.lacksNothing() {
			return v, nil
		}
	}
	v, err := k.pollOwnership(ctx, list)
	k.updateIdle(err == nil && v.lacksNothing())
	return v, err
}

// lacksNothing reports whether the store has all that there is to save.
func (v *view) lacksNothing() bool { return v.saved || v.empty }

// isIdle reports whether the lock may make fewer requests.
func (l *Lock) isIdle() bool { return l.idle.Load() && time.Since(l.probeSeenAt) >= idleAfter }

// roundLength returns the time from the beginning of one round to the next. Rounds are shorter in a slow store, where
// an answer to a probe takes longer.
func (l *Lock) roundLength() time.Duration {
	if !l.isIdle() {
		return lockRound
	}
	answer := (l.listCache.latency() + l.lastPut).Truncate(time.Second)
	return max(lockRound, idleRound-4*answer)
}

// hedgeDelay returns after how long the lock sends a second request for a listing. An idle holder does so sooner,
// because its long round leaves little of lockSilence.
func (l *Lock) hedgeDelay() time.Duration {
	if l.followsIdleRound || l.isIdle() {
		return max(lockRetry, 2*l.listCache.latency())
	}
	return l.listCache.hedgeDelay()
}

// putQuickly is like put, but gives up while there is still time for a second try. It reports whether it has succeeded.
func (l *Lock) putQuickly(ctx context.Context, kind lockKind) bool {
	ctx, cancel := context.WithTimeout(ctx, max(lockRetry, 2*l.lastPut))
	defer cancel()
	err := l.put(ctx, kind)
	if err != nil {
		l.followsIdleRound = false // the second try gets the usual time, because the store may have become slow
	}
	return err == nil
}

// renewWithoutListing is the round of an idle leader. It reports whether that was enough. After a failure or a delay,
// only a listing shows whether another scheduler has taken over.
func (l *Lock) renewWithoutListing(ctx context.Context) bool {
	isUndisputed := l.current.kind == lockRenewed && l.wantedKind() == lockRenewed && !l.HasOtherHolder()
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

// isOverdue reports whether another scheduler may presume this process dead now.
func (l *Lock) isOverdue() bool {
	_, lapsed := l.lapsedSince(time.Now())
	return lapsed
}
