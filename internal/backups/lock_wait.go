package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// ErrLocked means that another scheduler holds the lock on the store.
var ErrLocked = errors.New("the store of backups is in use")

// lockPoll is the average time between two polls of a process that waits for the lock.
const lockPoll = 500 * time.Millisecond

// A Wait is the state of a starting process that waits for the lock. The process polls the store, and writes probes,
// until each holder of another scheduler has released the lock or is presumed dead. lock.go describes the protocol.
type Wait struct {
	lock  *Lock
	limit time.Duration
	began time.Time

	firstLocks  lockFiles            // the lock files at the first poll
	silentSince map[string]time.Time // by a holder's file name: since when it has left a probe unanswered
	probedAt    time.Time            // when this process wrote its last probe
	firstProbe  lockFile             // stays in the store, so that a later start can tell how long it has been unanswered
	putErr      error                // of its last Put
	failedAt    time.Time            // when the store last failed
	logged      bool

	closed   []lockFile // of the processes that have stopped cleanly
	crashed  bool
	complete *listing // a listing with the last backups of all earlier holders; nil if that is not certain
}

// Wait begins a wait of at most limit.
func (l *Lock) Wait(limit time.Duration) *Wait {
	return &Wait{lock: l, limit: limit, began: time.Now(), silentSince: map[string]time.Time{}}
}

// Try tries once to take the lock, and then holds it until Release. If another scheduler holds it, Try returns false
// after a pause, or ErrLocked if the wait has timed out.
func (w *Wait) Try(ctx context.Context) (taken bool, err error) {
	l := w.lock
	if l.stop != nil {
		return true, nil
	}
	hasTimedOut := w.timeLeft() <= 0
	listed, live, err := w.poll(ctx, hasTimedOut)
	othersBefore := listed.locks.digestOfOthers(l.holder())
	holders := listed.locks.heldByOthers(l.holder())
	if !hasTimedOut && w.extendsWait(holders) {
		live = holders
	}
	if err == nil && len(live) == 0 {
		l.silence = w.silenceOf(holders)
		// Write the lock file, and list the store again. If two processes do so at once, at least one sees the other's
		// file, and replaces its own with a probe. A failed write does not stop the start. But the silence of other
		// holders then proves nothing, because their writes may fail, too.
		w.put(ctx, l.wantedKind())
		if w.lacksTimeForSecondListing(ctx) && listed.hasAllLastBackups() {
			l.Logger.Warn("chronos: the deadline of the start allows only one listing of the backups; a scheduler that starts at the same time is noticed only later",
				"duration", l.listCache.latency(),
				"advice", "remove old files from the backup store, or give NewContext more time")
		} else {
			listed, live, err = w.poll(ctx, hasTimedOut)
		}
	}
	if err != nil {
		return false, err
	}
	if len(live) == 0 {
		// A paginated listing can show that a holder has closed, and still miss its last backup.
		if listed.locks.digestOfOthers(l.holder()) == othersBefore {
			w.complete = &listed
		}
		w.take(ctx, listed.locks)
		return true, nil
	}
	w.probeIfDue(ctx, listed.locks)
	if hasTimedOut {
		return false, w.errLocked(live[0])
	}
	if !w.logged {
		w.logged = true
		l.Logger.Info("chronos: waiting until another scheduler has written its last backup, or has been silent long enough",
			"name", live[0].name, "timeout", w.limit, "silence", w.silenceLimit())
	}
	pause := lockPoll/2 + rand.N(lockPoll)
	pause = min(pause, max(timeLeft(ctx)/2, lockPoll/10)) // leaves time for a last probe
	if err := sleep.For(ctx, min(pause, w.timeLeft())); err != nil {
		return false, fmt.Errorf("another scheduler holds the lock on the store; if it has crashed, the next start continues this wait: %w", err)
	}
	return false, nil
}

// lacksTimeForSecondListing reports whether a start that has not waited has spent over a third of its time on its first
// listing. A second listing would then leave too little for the restore, in this start and in each later one.
func (w *Wait) lacksTimeForSecondListing(ctx context.Context) bool {
	return w.probedAt.IsZero() && w.failedAt.IsZero() && timeLeft(ctx) < 2*w.lock.listCache.latency()
}

// timeLeft returns the time until the wait times out. A limit of at least lockSilence is meant to outlast a crashed
// holder. That takes longer in a slow store, so such a limit grows with silenceLimit.
func (w *Wait) timeLeft() time.Duration {
	spent := time.Since(w.began)
	if w.limit >= lockSilence {
		spent = max(0, spent-2*(w.silenceLimit()-lockSilence))
	}
	return max(w.limit, 0) - spent
}

// Crashed reports, once Try has succeeded, whether a process has ended with changes that no backup may have.
func (w *Wait) Crashed() bool { return w.crashed }

// StoppedAfter returns when the store's writers stopped cleanly with f as their last backup. It returns the zero time
// if a writer has crashed, or has left a newer backup, which somebody may have removed. Call it after Try has succeeded.
func (w *Wait) StoppedAfter(f File) (at time.Time) {
	for _, closed := range w.closed {
		switch {
		case closed.time.Before(f.Time):
		case w.crashed || closed.saved.isAfter(f.mark()):
			return time.Time{}
		case closed.time.After(at):
			at = closed.time
		}
	}
	return at
}

// poll lists the store. It also returns the newest file of each live holder of another scheduler.
func (w *Wait) poll(ctx context.Context, hasTimedOut bool) (listed listing, live []lockFile, err error) {
	err = Retry(ctx, w.lock.Logger, func() (err error) {
		listed, err = w.list(ctx)
		return err
	})
	if err != nil {
		return listing{}, nil, err
	}
	all := listed.locks
	if w.firstLocks == nil {
		w.firstLocks = all
		w.inheritSilence(all)
	}
	isDead := func(f lockFile) bool { return w.isDead(f, all, hasTimedOut) }
	return listed, slices.DeleteFunc(all.heldByOthers(w.lock.holder()), isDead), nil
}

// list lists the store once. A listing that takes much longer than the listings before counts as a failure of the store.
func (w *Wait) list(ctx context.Context) (listing, error) {
	isFirst := w.firstLocks == nil
	usualMax := w.lock.listCache.hedgeDelay()
	if isFirst {
		warning := time.AfterFunc(usualMax, func() {
			w.lock.Logger.Warn("chronos: the store of backups takes long to list; the start waits for it", "timeout", listingLimit,
				"advice", "remove old files from the backup store; if it has few, check the connection")
		})
		defer warning.Stop()
	}
	began := time.Now()
	listed, err := w.lock.list(ctx)
	hasHung := !isFirst && time.Since(began) >= usualMax
	if err != nil || hasHung {
		w.forgetSilence()
	}
	return listed, err
}

// forgetSilence restarts the count of the holders' silence. While the store fails, they may be unable to answer.
func (w *Wait) forgetSilence() {
	clear(w.silentSince)
	w.failedAt = time.Now()
}

// requestsPerAnswer is how many requests a holder may need to answer a probe.
const requestsPerAnswer = 6

// silenceLimit returns how long a holder has to answer a probe. That is longer in a slow store.
func (w *Wait) silenceLimit() time.Duration {
	return max(lockSilence, requestsPerAnswer*max(w.lock.slowest, w.lock.listCache.latency()))
}

// isDead reports whether the holder of a file is presumed dead, because it has left a probe unanswered for
// silenceLimit. If the wait times out sooner, isDead goes by the times in the names of the files, provided that the
// holder has not renewed its file during the wait. That is a last resort, because clocks may differ.
func (w *Wait) isDead(f lockFile, all lockFiles, hasTimedOut bool) bool {
	limit := w.silenceLimit()
	if since, ok := w.silentSince[f.name]; ok && time.Since(since) >= limit {
		return true
	}
	if !hasTimedOut || w.firstLocks.newest(f.holder) != f || time.Since(w.failedAt) < lockRound {
		return false
	}
	missedRenewal := f.kind == lockRenewed && time.Since(f.time) > limit
	isUnanswered := func(q lockFile) bool { return q.time.After(f.time) && time.Since(q.time) > limit }
	return missedRenewal || slices.ContainsFunc(all.probes(), isUnanswered)
}

// probeInterval returns the time between two probes. Each probe records the silence so far, and the next start knows
// only what is recorded. So probes are more frequent at first, in case this process is killed, and shortly before the
// deadline of ctx.
func (w *Wait) probeInterval(ctx context.Context) time.Duration {
	doubling := max(time.Second, w.probedAt.Sub(w.began))
	every := min(lockRound, doubling, timeLeft(ctx))
	if missing := w.silenceLimit() - w.lock.silence.length; missing > 0 { // an extended wait records the full silence at once
		every = min(every, missing)
	}
	return every
}

// probeIfDue writes a probe, which asks the other holders to renew their files. It repeats the probe at intervals,
// because a failed write shows that the store may refuse their answers, too.
func (w *Wait) probeIfDue(ctx context.Context, all lockFiles) {
	holders := all.heldByOthers(w.lock.holder())
	isNew := func(f lockFile) bool { return w.silentSince[f.name].IsZero() }
	previous := w.lock.current
	if !slices.ContainsFunc(holders, isNew) && previous.kind == lockAsking && time.Since(w.probedAt) < w.probeInterval(ctx) {
		return
	}
	var earlier time.Duration
	if w.probedAt.IsZero() && w.failedAt.IsZero() {
		earlier = w.earlierSilence(all)
	}
	w.lock.silence = w.silenceOf(holders)
	w.lock.silence.length += earlier
	if !w.put(ctx, lockAsking) {
		return
	}
	w.probedAt = time.Now()
	for _, f := range holders {
		if isNew(f) {
			w.silentSince[f.name] = w.probedAt.Add(-earlier)
		}
	}
	if previous.name != "" && previous != w.firstProbe {
		w.lock.remove(ctx, []lockFile{previous})
	}
	w.firstProbe = cmp.Or(w.firstProbe, w.lock.current)
}

// put adds a file of this process, and reports whether that has worked.
func (w *Wait) put(ctx context.Context, kind lockKind) bool {
	w.putErr = w.lock.put(ctx, kind)
	if w.putErr != nil {
		w.forgetSilence()
	}
	return w.putErr == nil
}

// take ends the wait, and holds the lock. Any remaining files of other schedulers belong to processes that have ended.
func (w *Wait) take(ctx context.Context, all lockFiles) {
	self := w.lock.holder()
	for h := range all {
		if h.scheduler == self.scheduler {
			continue
		}
		f := all.newest(h)
		w.lock.dead[f.name] = true
		w.crashed = w.crashed || f.holds() || f.kind == lockUnsaved
		if f.kind == lockClosed {
			w.closed = append(w.closed, f)
		}
		if f.kind == lockClosed && w.putErr != nil { // this process has no file, so its crash would look like that clean stop
			w.lock.remove(ctx, all[h])
		}
	}
	w.lock.wasFree = true
	if w.putErr == nil {
		w.lock.confirm()
	}
	w.lock.Hold()
}

func (w *Wait) errLocked(other lockFile) error {
	if w.putErr != nil {
		return fmt.Errorf("%w, unless its writer has crashed; cannot find that out: %w", ErrLocked, w.putErr)
	}
	return fmt.Errorf("%w by another scheduler, and this one has waited for %v (Options.LockTimeout); its lock is %s. Stop that one, and start "+
		"this one again; after a crash, the lock ends within half a minute. If your platform stops the old instance only when the new one "+
		"is ready, make them a Cluster with Ephemeral (https://github.com/chronos-go/chronos/blob/main/docs/deploying.md#one-replica-without-a-volume). "+
		"For a copy, set Backups.ReadOnly",
		ErrLocked, max(w.limit, 0), other.name)
}
