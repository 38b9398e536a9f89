package store

import "errors"

// Close closes the store and marks the stop as clean. It waits for open views, snapshots and the
// open transaction; scans end early with ErrClosed. If there is too little free space for what
// Badger still has to write, Close returns ErrDiskFull and can be called again. All other calls
// return ErrClosed meanwhile.
func (s *Store) Close() error {
	s.refuseCalls()
	s.exclusive.Lock()
	defer s.exclusive.Unlock()
	g := s.live()
	if g == nil {
		return nil
	}
	g.retire()
	s.wg.Wait()
	<-g.idle
	if err := s.checkSpaceToClose(g); err != nil {
		return err
	}
	err := s.lastFlush(g)
	if errors.Is(err, ErrDiskFull) {
		return err
	}
	if err == nil { // Badger has more to write out now
		if err := s.checkSpaceToClose(g); err != nil {
			return err
		}
	}
	err = errors.Join(err, s.closeGeneration(g))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gen = nil
	return err
}

// lastFlush writes the commits that are still in memory to Badger, for Close. After a failed write it
// does nothing.
func (s *Store) lastFlush(g *generation) error {
	if s.failure() == nil {
		return s.flush(g, flushLast)
	}
	return nil
}

// refuseCalls makes new calls return ErrClosed, and ends scans.
func (s *Store) refuseCalls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, g := range s.generations {
		g.aborted.Store(true)
	}
	s.stop()
}

// live returns the generation (the copy of the state) in use, nil after Close.
func (s *Store) live() *generation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gen
}

// closeGeneration closes Badger, marks the stop as clean if nothing has failed, and unlocks the
// directory.
func (s *Store) closeGeneration(g *generation) error {
	err := s.stopGeneration(g)
	if err == nil && s.failure() == nil && g.dir != "" {
		if err := s.layout.writeClean(g.name); err != nil {
			s.log.Warn("chronos: cannot mark this stop as clean; the next start takes longer", "path", s.layout.state, "error", err)
		}
	}
	if s.dirLock != nil {
		s.dirLock.Unlock()
	}
	return err
}
