package restore

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// scratchDir is the directory that contains a backup while it is read. It is removed afterwards.
func (rs *Restorer) scratchDir() string { return filepath.Join(rs.Dir, disk.ScratchDir) }

// openScratch opens an empty, temporary store into which a backup is read before it is restored.
func (rs *Restorer) openScratch() (*store.Store, error) {
	options := store.Options{InMemory: rs.InMemory, Logger: rs.Logger, NoSync: true, SmallCache: true, Temporary: true}
	if !options.InMemory {
		options.Dir = rs.scratchDir()
		options.Guard = rs.Commits.Node().Store().Guard() // both stores share the guard against a full disk
		if err := errors.Join(disk.RemoveAll(options.Dir), os.MkdirAll(options.Dir, 0o700)); err != nil {
			return nil, errs.Translate(err)
		}
	}
	scratch, err := store.Open(options)
	if err != nil {
		return nil, errors.Join(errs.Translate(err), rs.RemoveScratch())
	}
	return scratch, nil
}

func (rs *Restorer) dropScratch(scratch *store.Store) error {
	return errors.Join(scratch.Close(), rs.RemoveScratch())
}

// RemoveScratch removes the scratch directory, also one that a process left when it died.
func (rs *Restorer) RemoveScratch() error {
	if rs.InMemory {
		return nil
	}
	return disk.RemoveScratch(rs.Dir)
}
