package backups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// ErrLocked means that another scheduler holds the lock on the store.
var ErrLocked = errors.New("the store of backups is in use")

// lockPoll is about how often a process that waits looks at the store.
const lockPoll = 500 * time.Millisecond

// A Wait is the wait of a process for the lock.
type Wait struct {
	lock   *Lock
	limit  time.Duration
	began  time.Time
	asked  map[string]time.Time // for each file of a rival: when this process asked after it had seen that
	askErr error
	logged bool

	// Unsaved reports, once Try has succeeded, whether a process has ended with changes that no backup may have.
	Unsaved bool
}

// Wait begins a wait of at most limit.
func (l *Lock) Wait(limit time.Duration) *Wait {
	return &Wait{lock: l, limit: limit, began: time.Now(), asked: map[string]time.Time{}}
}

// Try takes the lock and holds it, unless another scheduler does. Then it returns false after a pause, or
// ErrLocked if the time is up.
func (w *Wait) Try(ctx context.Context) (taken bool, err error) {
	l := w.lock
	if l.stop != nil {
		return true, nil
	}
	isLate := time.Since(w.began) >= w.limit
	all, rivals, err := w.look(ctx, isLate)
	if err == nil && len(rivals) == 0 && l.put(ctx, l.wantedKind()) == nil { // a store that refuses writes has no writer to fear
		// Of two that come at once, at least one sees the other now, and steps back by its question.
		all, rivals, err = w.look(ctx, isLate)
	}
	if err != nil {
		return false, err
	}
	if len(rivals) == 0 {
		w.take(all)
		return true, nil
	}
	if w.ask(ctx, rivals); isLate {
		return false, w.errLocked(rivals[0])
	}
	if !w.logged {
		w.logged = true
		l.Logger.Info("chronos: waiting until another scheduler has written its last backup, or has been silent for half a minute",
			"name", rivals[0].name, "duration", w.limit)
	}
	return false, sleep(ctx, min(lockPoll/2+rand.N(lockPoll), w.limit-time.Since(w.began)))
}

// look returns the lock files, and the newest of each live holder of another scheduler.
func (w *Wait) look(ctx context.Context, isLate bool) (all lockFiles, rivals []lockFile, err error) {
	err = Retry(ctx, w.lock.Logger, func() (err error) {
		if all, err = w.lock.list(ctx); err != nil {
			clear(w.asked) // the holders may not have reached the store either
		}
		return err
	})
	self := w.lock.holder()
	for h := range all {
		if f := all.newest(h); h.scheduler != self.scheduler && f.holds() && !w.isDead(f, all, isLate) {
			rivals = append(rivals, f)
		}
	}
	return all, rivals, err
}

// isDead reports whether the holder of a file has ended. Clocks may differ, so the age of a young file counts only if
// the wait is too short to see that nobody renews it.
func (w *Wait) isDead(f lockFile, all lockFiles, isLate bool) bool {
	asked, wasAsked := w.asked[f.name]
	if wasAsked && time.Since(asked) >= lockSilence || time.Since(f.time) > lockAbandoned {
		return true
	}
	if !isLate || w.limit > lockSilence {
		return false
	}
	return f.kind == lockRenewed && time.Since(f.time) > lockSilence ||
		slices.ContainsFunc(all.questions(), func(q lockFile) bool { return q.time.After(f.time) && time.Since(q.time) > lockSilence })
}

// ask asks the rivals to renew their files, unless it waits for the answer of each.
func (w *Wait) ask(ctx context.Context, rivals []lockFile) {
	isOpen := func(f lockFile) bool { return w.asked[f.name].IsZero() }
	if !slices.ContainsFunc(rivals, isOpen) && !w.lock.current.holds() {
		return
	}
	previous := w.lock.current
	if w.askErr = w.lock.put(ctx, lockAsking); w.askErr != nil {
		return
	}
	if previous.name != "" {
		w.lock.remove(ctx, []lockFile{previous})
	}
	for _, f := range rivals {
		if isOpen(f) {
			w.asked[f.name] = time.Now()
		}
	}
}

// take ends the wait. The files of other schedulers that are left are those of processes that have ended.
func (w *Wait) take(all lockFiles) {
	self := w.lock.holder()
	for h := range all {
		if f := all.newest(h); h.scheduler != self.scheduler {
			w.lock.dead[f.name] = true
			w.Unsaved = w.Unsaved || f.holds() || f.kind == lockUnsaved
		}
	}
	if w.lock.current.holds() {
		w.lock.confirm()
	}
	w.lock.Hold()
}

func (w *Wait) errLocked(rival lockFile) error {
	if w.askErr != nil {
		return fmt.Errorf("%w, unless its writer has crashed; cannot find that out: %w", ErrLocked, w.askErr)
	}
	return fmt.Errorf("%w by another scheduler, and this one has waited for %v (Options.LockTimeout); its lock is %s. Stop that one, and start "+
		"this one again; after a crash, the lock ends within half a minute. If your platform stops the old instance only when the new one "+
		"is ready, make them a Cluster with Ephemeral (docs/deployments.md#one-replica-without-a-volume). "+
		"For a copy, set Backups.ReadOnly",
		ErrLocked, max(w.limit, 0), rival.name)
}
