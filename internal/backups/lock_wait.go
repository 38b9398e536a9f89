package backups

import (
	"cmp"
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
	lock  *Lock
	limit time.Duration
	began time.Time

	first    lockFiles            // what the first look has found
	asked    map[string]time.Time // for each file of a rival: since when it has left a question without an answer
	askedAt  time.Time            // when this process last asked
	question lockFile             // its first question, which stays, so that a later start can tell how long it has had no answer
	putErr   error                // of its last Put
	failedAt time.Time            // when the store last failed
	logged   bool

	closed   []lockFile // of the processes that have stopped cleanly
	crashed  bool
	complete *listing // has the last backups of all earlier holders; nil if that is not certain
}

// Wait begins a wait of at most limit.
func (l *Lock) Wait(limit time.Duration) *Wait {
	return &Wait{lock: l, limit: limit, began: time.Now(), asked: map[string]time.Time{}}
}

// Try takes the lock and holds it. If another scheduler holds it, Try returns false after a pause, or ErrLocked if the
// time is up.
func (w *Wait) Try(ctx context.Context) (taken bool, err error) {
	l := w.lock
	if l.stop != nil {
		return true, nil
	}
	isLate := w.timeLeft() <= 0
	listed, rivals, err := w.look(ctx, isLate)
	othersBefore := listed.locks.digestOfOthers(l.holder())
	holders := listed.locks.heldByOthers(l.holder())
	if !isLate && w.lingers(holders) {
		rivals = holders
	}
	if err == nil && len(rivals) == 0 {
		l.silence = w.silenceOf(holders)
		// If two processes come at once, at least one sees the other's file now, and withdraws its own by asking. A store
		// that refuses the file stops no start, but then a rival's silence proves nothing.
		w.put(ctx, l.wantedKind())
		if w.lacksTimeForSecondListing(ctx) && listed.hasAllLastBackups() {
			l.Logger.Warn("chronos: the deadline of the start allows only one listing of the backups; a scheduler that starts at the same time is noticed only later",
				"duration", l.catalog.pace(),
				"advice", "remove old files from the backup store, or give NewContext more time")
		} else {
			listed, rivals, err = w.look(ctx, isLate)
		}
	}
	if err != nil {
		return false, err
	}
	if len(rivals) == 0 {
		// A listing in pages can show that a holder has closed, and still miss its last backup.
		if listed.locks.digestOfOthers(l.holder()) == othersBefore {
			w.complete = &listed
		}
		w.take(ctx, listed.locks)
		return true, nil
	}
	w.ask(ctx, listed.locks)
	if isLate {
		return false, w.errLocked(rivals[0])
	}
	if !w.logged {
		w.logged = true
		l.Logger.Info("chronos: waiting until another scheduler has written its last backup, or has been silent long enough",
			"name", rivals[0].name, "timeout", w.limit, "silence", w.silenceLimit())
	}
	pause := lockPoll/2 + rand.N(lockPoll)
	pause = min(pause, max(timeLeft(ctx)/2, lockPoll/10)) // leaves time for a last question
	if err := sleep(ctx, min(pause, w.timeLeft())); err != nil {
		return false, fmt.Errorf("another scheduler holds the lock on the store; if it has crashed, the next start continues this wait: %w", err)
	}
	return false, nil
}

// lacksTimeForSecondListing reports whether a start that has not waited has spent over a third of its time on its first
// listing. A second listing would then leave too little for the restore, in this start and in each later one.
func (w *Wait) lacksTimeForSecondListing(ctx context.Context) bool {
	return w.askedAt.IsZero() && w.failedAt.IsZero() && timeLeft(ctx) < 2*w.lock.catalog.pace()
}

// timeLeft returns how much of the wait's limit is left. A limit that is long enough to notice a crash grows with the
// time that this takes in a slow store.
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

// look lists the store. It also returns the newest file of each live holder of another scheduler.
func (w *Wait) look(ctx context.Context, isLate bool) (listed listing, rivals []lockFile, err error) {
	err = Retry(ctx, w.lock.Logger, func() (err error) {
		listed, err = w.list(ctx)
		return err
	})
	if err != nil {
		return listing{}, nil, err
	}
	all := listed.locks
	if w.first == nil {
		w.first = all
		w.acceptFullSilence(all)
	}
	isDead := func(f lockFile) bool { return w.isDead(f, all, isLate) }
	return listed, slices.DeleteFunc(all.heldByOthers(w.lock.holder()), isDead), nil
}

// list lists the store once. A listing that takes much longer than the listings before counts as a failure of the store.
func (w *Wait) list(ctx context.Context) (listing, error) {
	isFirst := w.first == nil
	patience := w.lock.catalog.patience()
	if isFirst {
		warning := time.AfterFunc(patience, func() {
			w.lock.Logger.Warn("chronos: the store of backups takes long to list; the start waits for it", "timeout", listingLimit,
				"advice", "remove old files from the backup store; if it has few, check the connection")
		})
		defer warning.Stop()
	}
	began := time.Now()
	listed, err := w.lock.list(ctx)
	hasHung := !isFirst && time.Since(began) >= patience
	if err != nil || hasHung {
		w.forgetSilence()
	}
	return listed, err
}

// forgetSilence starts counting the holders' silence anew. While the store fails, they may be unable to answer.
func (w *Wait) forgetSilence() {
	clear(w.asked)
	w.failedAt = time.Now()
}

// requestsPerAnswer is how many requests a holder may need until its answer is there.
const requestsPerAnswer = 6

// silenceLimit returns how long a holder has to answer. That is longer in a slow store.
func (w *Wait) silenceLimit() time.Duration {
	return max(lockSilence, requestsPerAnswer*max(w.lock.slowest, w.lock.catalog.pace()))
}

// isDead reports whether the holder of a file has ended. Clocks may differ, so the age of the file counts only if the
// limit of the wait was too short to tell, and nobody has renewed the file during the wait.
func (w *Wait) isDead(f lockFile, all lockFiles, isLate bool) bool {
	limit := w.silenceLimit()
	if asked, ok := w.asked[f.name]; ok && time.Since(asked) >= limit {
		return true
	}
	if !isLate || w.first.newest(f.holder) != f || time.Since(w.failedAt) < lockRound {
		return false
	}
	missedRenewal := f.kind == lockRenewed && time.Since(f.time) > limit
	isUnanswered := func(q lockFile) bool { return q.time.After(f.time) && time.Since(q.time) > limit }
	return missedRenewal || slices.ContainsFunc(all.questions(), isUnanswered)
}

// askEvery returns the time between two questions. The next start learns only of the silence up to the last question.
// So questions are more frequent at first, in case this process is killed, and before the deadline of ctx.
func (w *Wait) askEvery(ctx context.Context) time.Duration {
	doubling := max(time.Second, w.askedAt.Sub(w.began))
	every := min(lockRound, doubling, timeLeft(ctx))
	if missing := w.silenceLimit() - w.lock.silence.length; missing > 0 { // a start that lingers reports the full silence at once
		every = min(every, missing)
	}
	return every
}

// ask asks the other holders to renew their files. It repeats the question, which shows if the store refuses their answers.
func (w *Wait) ask(ctx context.Context, all lockFiles) {
	holders := all.heldByOthers(w.lock.holder())
	isNew := func(f lockFile) bool { return w.asked[f.name].IsZero() }
	previous := w.lock.current
	if !slices.ContainsFunc(holders, isNew) && previous.kind == lockAsking && time.Since(w.askedAt) < w.askEvery(ctx) {
		return
	}
	var earlier time.Duration
	if w.askedAt.IsZero() && w.failedAt.IsZero() {
		earlier = w.earlierSilence(all)
	}
	w.lock.silence = w.silenceOf(holders)
	w.lock.silence.length += earlier
	if !w.put(ctx, lockAsking) {
		return
	}
	w.askedAt = time.Now()
	for _, f := range holders {
		if isNew(f) {
			w.asked[f.name] = w.askedAt.Add(-earlier)
		}
	}
	if previous.name != "" && previous != w.question {
		w.lock.remove(ctx, []lockFile{previous})
	}
	w.question = cmp.Or(w.question, w.lock.current)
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

func (w *Wait) errLocked(rival lockFile) error {
	if w.putErr != nil {
		return fmt.Errorf("%w, unless its writer has crashed; cannot find that out: %w", ErrLocked, w.putErr)
	}
	return fmt.Errorf("%w by another scheduler, and this one has waited for %v (Options.LockTimeout); its lock is %s. Stop that one, and start "+
		"this one again; after a crash, the lock ends within half a minute. If your platform stops the old instance only when the new one "+
		"is ready, make them a Cluster with Ephemeral (https://github.com/chronos-go/chronos/blob/main/docs/deploying.md#one-replica-without-a-volume). "+
		"For a copy, set Backups.ReadOnly",
		ErrLocked, max(w.limit, 0), rival.name)
}
