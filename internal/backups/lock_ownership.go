package backups

import "time"

// The Keeper tells the Lock who owns the store, and asks it whether another scheduler may have taken over.

// A span is the time between two moments.
type span struct{ from, until time.Time }

// ownership says whether a scheduler owns the store, according to the backups in it.
type ownership int

const (
	unproven  ownership = iota // it has not written a backup yet
	owner                      // the newest backup is its own, or the store has no backup
	displaced                  // it must not write, so it gives up its lock
)

// confirm notes that this process holds the lock, and has answered all probes.
func (l *Lock) confirm() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now().Round(0) // the wall clock also runs while the machine sleeps
	if !l.confirmed.IsZero() && now.Sub(l.confirmed) >= lockSilence {
		l.lastLapse = span{l.confirmed, now}
	}
	l.confirmed = now
}

// lapsedSince reports whether the lock has lapsed after t: this process has been silent for so long that another
// scheduler may have presumed it dead. from is when that silence began.
func (l *Lock) lapsedSince(t time.Time) (from time.Time, lapsed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.confirmed.IsZero() && time.Now().Round(0).Sub(l.confirmed) >= lockSilence {
		return l.confirmed, true
	}
	return l.lastLapse.from, l.lastLapse.until.After(t)
}

// isCertainlyHeld reports whether the last successful round is so recent that no other scheduler can have presumed this
// process dead. If listings are slow, a starting scheduler waits as long as requestsPerAnswer listings take. Half of
// that time leaves a margin.
func (l *Lock) isCertainlyHeld() bool {
	limit := max(lockSilence, requestsPerAnswer/2*l.listCache.latency())
	last := l.listCache.last()
	if last.hasStalled { // a starting scheduler may have had fast listings meanwhile, and so a shorter wait
		return false
	}
	wasProbed := len(last.locks.probes()) > 0
	l.mu.Lock()
	defer l.mu.Unlock()
	wasLate := l.lastLapse.until.Equal(l.confirmed) && l.confirmed.Sub(l.lastLapse.from) >= limit
	if wasProbed && wasLate { // only the next listing shows whether the answer has come in time
		return false
	}
	return l.ownership != displaced && time.Since(l.confirmed).Abs() < limit
}

// takenSince returns the name of a lock in a listing that another scheduler has taken or renewed after a time. It
// returns "" if there is none.
func (l *Lock) takenSince(listed listing, t time.Time) string {
	for _, f := range listed.locks.liveLocks(l.holder(), listed.began) {
		if f.time.After(t) && !l.dead[f.name] {
			return f.name
		}
	}
	return ""
}

// HasOtherHolder reports whether another scheduler held the lock in the last round.
func (l *Lock) HasOtherHolder() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hasOtherHolder
}

func (l *Lock) currentOwnership() ownership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ownership
}

func (l *Lock) setOwnership(s ownership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ownership = s
}

// noteNewest records the backup that the lock file of a clean stop will name.
func (l *Lock) noteNewest(f File) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saved = f.mark()
}

func (l *Lock) savedIn() backupMark {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.saved
}

// ListingTime returns how long a listing of the store usually takes, 0 before the first.
func (l *Lock) ListingTime() time.Duration { return l.listCache.latency() }
