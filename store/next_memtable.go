package store

import "time"

// queuePoll is how often a write looks whether Badger has written a memtable that it waits for.
const queuePoll = 2 * time.Millisecond

// ownRecordsOnly is the size for prepareWrite of a transaction without changes of the state.
const ownRecordsOnly = 0

// prepareWrite makes sure that the next Badger transaction, whose changes have the given size, needs no new file or
// block. If there are no descriptors, inodes or blocks, it returns an error that matches ErrDiskFull, and may be called
// again. Nothing else may write to g meanwhile.
func (s *Store) prepareWrite(g *generation, size int) error {
	if !g.onDisk() {
		return nil
	}
	if g.fix.Full() {
		if err := s.beginNextMemtable(g); err != nil {
			return s.guard.Explain(err)
		}
	}
	if err := g.logSpace.prepareNewLogs(); err != nil {
		return s.guard.Explain(err)
	}
	if err := s.lengthenLog(g, size); err != nil {
		return err
	}
	if err := s.compressIfLarge(g); err != nil {
		return err
	}
	return s.limitTableCount(g)
}

// beginNextMemtable replaces Badger's full memtable. It waits for Badger here, where reads continue.
func (s *Store) beginNextMemtable(g *generation) error {
	for polls := 0; ; polls++ {
		waits := g.fix.QueueFull()
		if !waits || polls%500 == 0 { // Badger may be waiting for a file itself
			if err := s.checkNewFiles(); err != nil {
				return err
			}
		}
		if !waits {
			break
		}
		time.Sleep(queuePoll)
	}
	if err := s.removeAllocPool(g); err != nil {
		return err
	}
	if s.opts.beforeNextMemtable != nil {
		s.opts.beforeNextMemtable()
	}
	g.gotWork = time.Now()
	pacerOf(g.db).spareCommit()
	return s.wakeDiskWatch(g.fix.Next())
}

// removeAllocPool makes Badger free the buffer of each table that it has built. Otherwise it keeps eight buffers,
// and each grows to the size of a memtable. The pool can only be removed while Badger builds no table.
func (s *Store) removeAllocPool(g *generation) error {
	if !g.fix.HasAllocPool() {
		return nil
	}
	if err := s.pauseLocked(g); err != nil {
		return err
	}
	g.fix.RemoveAllocPool()
	g.resumeLocked()
	return nil
}

// checkNewFiles returns an error if the store cannot create files, or must not.
func (s *Store) checkNewFiles() error {
	if err := s.Displaced(); err != nil {
		return err
	}
	return s.guard.CheckNewFiles()
}
