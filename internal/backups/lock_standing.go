package backups

import (
	"context"
	"time"
)

// The Keeper tells the Lock whose the store is, and asks it whether another scheduler may have taken over.

// A span is the time between two moments.
type span struct{ from, until time.Time }

// standing is what the backups in the store say about a scheduler.
type standing int

const (
	unproven  standing = iota // it has yet to write one
	owner                     // the newest is its own, or there is none
	displaced                 // it must not write, so it holds nobody up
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

// brokenSince reports whether somebody may have taken this process for dead since a time, and from when.
func (l *Lock) brokenSince(t time.Time) (from time.Time, broken bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.confirmed.IsZero() && time.Now().Round(0).Sub(l.confirmed) >= lockSilence {
		return l.confirmed, true
	}
	return l.lastBreak.from, l.lastBreak.until.After(t)
}

// takenSince returns the name of the lock that another scheduler has taken after a time, "" if there is none.
func (l *Lock) takenSince(ctx context.Context, t time.Time) (string, error) {
	names, err := listNames(ctx, l.Store)
	f, _ := parseLockNames(names).rival(l.holder(), t)
	return f.name, err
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

// noteNewest says which backup a clean stop leaves.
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
