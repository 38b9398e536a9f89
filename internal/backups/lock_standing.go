package backups

import "time"

// The Keeper tells the Lock who owns the store, and asks it whether another scheduler may have taken over.

// A span is the time between two moments.
type span struct{ from, until time.Time }

// standing is what the backups in the store say about a scheduler.
type standing int

const (
	unproven  standing = iota // it has not written a backup yet
	owner                     // the newest backup is its own, or the store has no backup
	displaced                 // it must not write, so it gives up its lock
)

// confirm notes that this process holds the lock, and has answered all questions.
func (l *Lock) confirm() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now().Round(0) // the wall clock also runs while the machine sleeps
	if !l.confirmed.IsZero() && now.Sub(l.confirmed) >= lockSilence {
		l.lastBreak = span{l.confirmed, now}
	}
	l.confirmed = now
}

// brokenSince reports whether this process has been silent after t for so long that another scheduler may have taken it
// for dead. from is when that silence began.
func (l *Lock) brokenSince(t time.Time) (from time.Time, broken bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.confirmed.IsZero() && time.Now().Round(0).Sub(l.confirmed) >= lockSilence {
		return l.confirmed, true
	}
	return l.lastBreak.from, l.lastBreak.until.After(t)
}

// isCertainlyHeld reports whether the last good round is so recent that no other scheduler has taken this process for
// dead. With long listings, a newcomer waits for requestsPerAnswer of them; half of that leaves a margin.
func (l *Lock) isCertainlyHeld() bool {
	limit := max(lockSilence, requestsPerAnswer/2*l.catalog.pace())
	last := l.catalog.last()
	if last.hasStalled { // a newcomer may have had quick listings meanwhile
		return false
	}
	wasAsked := len(last.locks.questions()) > 0
	l.mu.Lock()
	defer l.mu.Unlock()
	wasLate := l.lastBreak.until.Equal(l.confirmed) && l.confirmed.Sub(l.lastBreak.from) >= limit
	if wasAsked && wasLate { // only the next listing shows whether the answer has come in time
		return false
	}
	return l.standing != displaced && time.Since(l.confirmed).Abs() < limit
}

// takenSince returns the name of a lock in a listing that another scheduler has taken or renewed after a time. It
// returns "" if there is none.
func (l *Lock) takenSince(listed listing, t time.Time) string {
	for _, f := range listed.locks.rivals(l.holder(), listed.began) {
		if f.time.After(t) && !l.dead[f.name] {
			return f.name
		}
	}
	return ""
}

// HasRival reports whether another scheduler held the lock at the last look.
func (l *Lock) HasRival() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hasRival
}

func (l *Lock) currentStanding() standing {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.standing
}

func (l *Lock) setStanding(s standing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.standing = s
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
func (l *Lock) ListingTime() time.Duration { return l.catalog.pace() }
