package store

import (
	"cmp"
	"errors"
)

// Close closes the store and marks the stop as clean. It waits for open views, snapshots and the
// open transaction; scans end early with ErrClosed. If there is too little free space for what
// Badger still has to write, Close returns ErrDiskFull and can be called again. All other calls
// return ErrClosed meanwhile.
func (s *Store) Close() error {
	s.refuseCalls()
	s.restoreOrClose.Lock()
	defer s.restoreOrClose.Unlock()
	g := s.live()
	if g == nil { // closed already
		return nil
	}
	g.retire() // admits no new readers
	s.wg.Wait()
	<-g.readersGone
	s.unpacker.reset()
	filesGone := s.Displaced()
	stayOpen, err := s.flushBeforeClose(g)
	if stayOpen {
		return err
	}
	err = errors.Join(err, s.closeGeneration(g))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gen = nil
	return cmp.Or(filesGone, err) // Badger's errors follow from it
}

// flushBeforeClose writes the commits that are still in memory to Badger, unless an earlier write has
// failed. stayOpen is true if there is too little free space for that, or for closing Badger afterwards.
func (s *Store) flushBeforeClose(g *generation) (stayOpen bool, err error) {
	if err := s.checkSpaceToClose(g); err != nil {
		return true, err
	}
	if s.failure() == nil {
		if err := s.flush(g, flushAtClose); err != nil {
			return errors.Is(err, ErrDiskFull), err
		}
	}
	err = s.checkSpaceToClose(g) // again, because the flush has given Badger more to write out
	return err != nil, err
}

// refuseCalls makes new calls return ErrClosed, and ends scans.
func (s *Store) refuseCalls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, g := range s.generations {
		g.storeClosing.Store(true)
	}
	s.stop()
}

// closeGeneration closes Badger, marks the stop as clean if nothing has failed, and unlocks the
// directory.
func (s *Store) closeGeneration(g *generation) error {
	err := s.stopGeneration(g)
	if err == nil && s.failure() == nil && g.onDisk() {
		if err := s.layout.WriteClean(g.name); err != nil {
			s.log.Warn("chronos: cannot mark this stop as clean; the next start takes longer", "path", s.layout.Path, "error", err)
		}
	}
	if s.guard != nil && !s.opts.Temporary && s.filesGone.Load() == nil {
		s.guard.RetakeReserve() // for the next start
	}
	if s.dirLock != nil {
		s.dirLock.Unlock()
	}
	return err
}

// checkSpaceToClose returns ErrDiskFull if the disk cannot take what closing g writes: the pending
// commits and Badger's memtables. These last writes may use the space that is otherwise kept free.
func (s *Store) checkSpaceToClose(g *generation) error {
	if s.guard == nil || s.filesGone.Load() != nil { // the store writes no file
		return nil
	}
	changes, size := g.pending.Size()
	if !s.opts.fitsOneTransaction(changes, size) {
		size *= 2 // a large flush is written twice: to a redo file, and to Badger
	}
	if g.logSpace.isDeferred.Load() {
		size *= 2 // Badger's log has no blocks yet
	}
	return s.guard.CheckLast(g.logSpace.bytesNeededToClose() + int64(size))
}
