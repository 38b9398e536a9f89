package backups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronos-go/chronos/backup"
)

// ErrNoBackup means that a store has no backup that fits the options.
var ErrNoBackup = errors.New("the store has no backup")

// A Choice is what a new scheduler can restore.
type Choice struct {
	store backup.Store
	undos []undo
	// All has the backups in the store, newest first.
	All []File
}

// Choose lists a store, and returns what a new scheduler can restore.
func Choose(ctx context.Context, s backup.Store) (*Choice, error) {
	l, err := new(listCache).list(ctx, s)
	if err != nil {
		return nil, err
	}
	return choiceFrom(ctx, s, l)
}

// Choose returns what a new scheduler can restore, once Try has succeeded. Its first call mostly needs no further listing.
func (w *Wait) Choose(ctx context.Context) (*Choice, error) {
	l := w.complete
	w.complete = nil
	if l == nil {
		return Choose(ctx, w.lock.Store)
	}
	return choiceFrom(ctx, w.lock.Store, *l)
}

func choiceFrom(ctx context.Context, s backup.Store, l listing) (*Choice, error) {
	files, err := breakTies(ctx, s, l.files)
	return &Choice{store: s, undos: l.undos, All: files}, err
}

// IsUsedUp reports whether a value of Backups.RestoreBefore must not be applied any more: a scheduler has rolled back
// to that time, or has ignored the option and kept its state.
func (c *Choice) IsUsedUp(before time.Time) bool {
	return slices.ContainsFunc(c.undos, func(u undo) bool { return u.before == uint64(before.UnixNano()) && !u.allowsSecondTry(c.All) })
}

// Newest returns the backups that are not set aside, newest first, or ErrNoBackup.
func (c *Choice) Newest() ([]File, error) {
	files := slices.DeleteFunc(slices.Clone(c.All), func(f File) bool { return f.SetAside })
	if len(files) == 0 {
		return nil, fmt.Errorf("%w that is not set aside; choose one with Backups.RestoreBefore", ErrNoBackup)
	}
	return files, nil
}

// Before returns the backups that contain no change from t or later, newest first, or ErrNoBackup. It leaves out the
// backups that were already set aside at t, because the scheduler did not have their state then.
func (c *Choice) Before(ctx context.Context, t time.Time) ([]File, error) {
	files := slices.DeleteFunc(slices.Clone(c.All), func(f File) bool { return !f.Time.Before(t) || (f.SetAside && f.setAsideAt.Before(t)) })
	for ; len(files) > 0; files = files[1:] {
		head, err := headOf(ctx, c.store, files[0]) // the name has the time at which its writer began, in whole seconds
		if IsDamage(err) {                          // the restore reports it, and tries the next
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		if max(head.GetAt(), head.GetUntil()) < t.UnixNano() {
			return files, nil
		}
	}
	return nil, fmt.Errorf("%w from before %s (Backups.RestoreBefore); the oldest is of %s",
		ErrNoBackup, t.UTC().Format(time.RFC3339), c.All[len(c.All)-1].Time.Format(time.RFC3339))
}

// GoBack stores an undo, which sets aside all backups that are newer than to. before is the value of
// Backups.RestoreBefore that has selected that backup.
func (c *Choice) GoBack(ctx context.Context, to File, before time.Time) error {
	u := undo{
		number: 1, time: time.Now(), before: uint64(before.UnixNano()), nonce: rand.Uint32(),
		toRank: to.rank(), toIndex: to.index, fromRank: c.All[0].rank(),
		fromTime: slices.MaxFunc(c.All, func(a, b File) int { return a.Time.Compare(b.Time) }).Time,
	}
	if len(c.undos) > 0 {
		u.number += c.undos[0].number
	}
	return putEmpty(ctx, c.store, u.named().name)
}
