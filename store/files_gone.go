package store

import (
	"cmp"
	"errors"
	"slices"

	"github.com/chronos-go/chronos/internal/disk"
)

// When the files of an open store are removed, moved or replaced, what it writes is lost, and their paths
// may belong to another process. So the store fails, and creates and removes no file from then on.

// Watch makes the store fail with ErrDisplaced if one of these files is removed or replaced, as it does for
// its own. The caller keeps them open until it has closed the store.
func (s *Store) Watch(paths ...string) error {
	for _, path := range paths {
		f, err := disk.NoteOpen(path)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.watched = append(s.watched, f)
		s.mu.Unlock()
	}
	return nil
}

// Replace calls replace, which puts another file at a path that was passed to [Store.Watch]. The store does not
// fail because of that change, and watches the new file from then on.
func (s *Store) Replace(path string, replace func() error) error {
	old, err := disk.NoteOpen(path)
	err = cmp.Or(s.Displaced(), err)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.watched = slices.DeleteFunc(s.watched, old.IsSame)
	s.mu.Unlock()
	return errors.Join(replace(), s.Watch(path))
}

// isWatched reports whether the store still watches f, as its own file or because of Watch.
func (s *Store) isWatched(f disk.OpenFile) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gen != nil && (f == s.gen.openFile || slices.Contains(s.watched, f))
}

// Displaced returns an ErrDisplaced if the store's files are not in their place, or were not at an earlier
// call. The store then writes nothing any more.
func (s *Store) Displaced() error {
	if err := s.filesGone.Load(); err != nil {
		return *err
	}
	s.mu.Lock()
	files := slices.Clone(s.watched)
	g := s.gen
	s.mu.Unlock()
	if g == nil || !g.onDisk() {
		return nil
	}
	for _, f := range append(files, g.openFile) {
		if err := f.Check(); err != nil && s.isWatched(f) { // a restore or Replace may have come in between
			s.filesGone.CompareAndSwap(nil, &err)
			return s.stopWriting(err)
		}
	}
	return nil
}

// detach stops Badger's background work, and makes closing g leave the directory as it is.
func (s *Store) detach(g *generation) {
	g.lockWriting()
	defer g.unlockWriting()
	if s.pauseLocked(g) == nil && g.isPaused() && !g.closed {
		g.abandonHeld()
		g.fix.Detach()
	}
}
