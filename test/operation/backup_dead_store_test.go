package operation

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// distantStore lets each call wait before it reaches a store.
type distantStore struct {
	backup.Store
	delay time.Duration
}

func (d distantStore) Put(ctx context.Context, name string, r io.Reader) error {
	if err := pass(ctx, d.delay); err != nil {
		return err
	}
	return d.Store.Put(ctx, name, r)
}

func (d distantStore) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := pass(ctx, d.delay); err != nil {
		return nil, err
	}
	return d.Store.Open(ctx, name)
}

func (d distantStore) List(ctx context.Context) ([]string, error) {
	if err := pass(ctx, d.delay); err != nil {
		return nil, err
	}
	return d.Store.List(ctx)
}

func (d distantStore) Delete(ctx context.Context, name string) error {
	if err := pass(ctx, d.delay); err != nil {
		return err
	}
	return d.Store.Delete(ctx, name)
}

func deadStore() backup.Store { return distantStore{newShelf(), 1000 * time.Hour} }

// storeOfLongUploads answers each call after four seconds, and takes a minute more for a backup.
func storeOfLongUploads() backup.Store {
	s := newShelf()
	s.fail(shelfFaults{upload: time.Minute})
	return distantStore{s, 4 * time.Second}
}

// fourthStart kills four processes in a row, and returns the last with the time that its New has taken. A killed process
// of the test goes on, so each has its own store.
func fourthStart(r *rig.Node, store func() backup.Store, restore *chronos.RestoreOptions) (last *rig.Node, took time.Duration) {
	for i := range 4 {
		began := time.Now()
		r.Opts.Backups = &chronos.Backups{Store: store(), Restore: restore}
		r = r.Crash()
		took = time.Since(began).Truncate(time.Second)
		if i < 3 && took > 0 {
			r.T.Errorf("start %d takes %v", i+1, took)
		}
	}
	return r, took
}

func TestStartGivesUpOnAStoreThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.OnDisk(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		var waits []time.Duration
		for _, store := range []func() backup.Store{deadStore, deadStore, storeOfLongUploads} {
			var took time.Duration
			r, took = fourthStart(r, store, nil)
			waits = append(waits, took)
		}
		// The wait for a dead store does not grow. The store that answers gets the first patience, which has not doubled.
		if waits[0] >= time.Minute || waits[1] != waits[0] || waits[2] < 30*time.Second || waits[2] > 34*time.Second {
			t.Errorf("the starts take %v", waits)
		}
		gaveUp := fmt.Sprint("WARN the store of backups does not answer; starting without waiting for the backup duration=", waits[0])
		wantLines(t, book.about("the store of backups does not answer"), gaveUp, gaveUp)
		if lines := book.about("processes keep ending"); len(lines) != 1 {
			t.Errorf("the log blames short lives %d times", len(lines))
		}
	})
}

// A scheduler that has state restores nothing, so the option does not make it depend on the store.
func TestStartWithStateAndRestoreGivesUpOnAStoreThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		if _, took := fourthStart(r, deadStore, &chronos.RestoreOptions{}); took >= time.Minute {
			t.Errorf("the start takes %v", took)
		}
	})
}

// Both waits together leave a start half of its time, and a start that is interrupted blames nothing.
func TestWaitsForABackupShareHalfOfTheDeadline(t *testing.T) {
	t.Parallel()
	const deadline = 20 * time.Second
	for name, c := range map[string]struct {
		store       func() backup.Store
		interruptAt time.Duration
		warnings    int
	}{
		"a dead store":             {deadStore, deadline, 1},
		"long uploads":             {storeOfLongUploads, deadline, 1},
		"a dead store, and a stop": {deadStore, 6 * time.Second, 0},
		"long uploads, and a stop": {storeOfLongUploads, 6 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{})
				r.Stop()
				notes := duties.Open(r.Opts.Dir, func() error { return nil })
				for range 3 { // short lives
					notes.Begin(duties.Backup, 0)
				}
				var book logbook
				opts := r.Opts
				opts.Backups, opts.Logger = &chronos.Backups{Store: c.store()}, book.logger("")
				ctx, cancel := context.WithTimeout(r.Ctx, deadline)
				defer cancel()
				defer time.AfterFunc(c.interruptAt, cancel).Stop()
				began := time.Now()
				s, err := chronos.NewContext(ctx, opts)
				r.Must(err)
				defer s.Close()
				if took := time.Since(began).Round(time.Second); took != min(c.interruptAt, deadline/2) {
					t.Errorf("the start takes %v", took)
				}
				if lines := append(book.about("the store of backups does not answer"), book.about("processes keep ending")...); len(lines) != c.warnings {
					t.Errorf("the log says %q", lines)
				}
			})
		})
	}
}

// The first call of a process may have to wait for a disk, a mount or a name server.
func TestShortLivesGetABackupFromAStoreThatAnswersLate(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{6 * time.Second, 40 * time.Second} {
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{})
			var files *shelf
			_, took := fourthStart(r, func() backup.Store {
				files = newShelf()
				return wakingStore{files, time.Now().Add(delay)}
			}, nil)
			names, err := files.List(r.Ctx)
			if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".backup") }) {
				t.Errorf("the first call takes %v, and after a start of %v the store has %v (%v)", delay, took, names, err)
			}
		})
	}
}

// wakingStore answers no call before it is awake.
type wakingStore struct {
	backup.Store
	awake time.Time
}

func (c wakingStore) now() distantStore { return distantStore{c.Store, time.Until(c.awake)} }

func (c wakingStore) Put(ctx context.Context, name string, r io.Reader) error {
	return c.now().Put(ctx, name, r)
}

func (c wakingStore) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.now().Open(ctx, name)
}

func (c wakingStore) List(ctx context.Context) ([]string, error) { return c.now().List(ctx) }

func TestRestoreWaitsForAStoreThatAnswersLate(t *testing.T) {
	t.Parallel()
	store := newShelf()
	rig.OnDisk(t, chronos.Options{Backups: &chronos.Backups{Store: store}}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.Stop()
		r.Opts.Dir = t.TempDir()
		r.Opts.Backups = &chronos.Backups{Store: distantStore{store, 8 * time.Second}, Restore: &chronos.RestoreOptions{}, CloseTimeout: time.Hour}
		r.Open()
		r.MustGet("job")
	})
}
