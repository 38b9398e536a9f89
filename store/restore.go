package store

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// A restore to disk uses a smaller memtable than normal work, because Badger keeps the buffers of
// the last eight memtables. Then Badger is opened again with the normal size. A restore in memory
// opens Badger once, with the normal size. A transaction must have space for restoreBytes and one
// record of the largest size.
const (
	restoreMemTableSize = memTableSize / 2
	restoreRecords      = 4_000
	restoreBytes        = 160 << 10
)

// Restore replaces the state with that of a snapshot. It writes the snapshot to a new generation,
// checks it while reading and again on disk, and makes it durable. Then one rename changes CURRENT,
// so an error or a kill at any moment leaves the old state. Open views stay on the old generation,
// which is removed when they have ended. The store keeps its log ID, if it has one. There may be no
// open transaction.
func (s *Store) Restore(r io.Reader) error {
	s.restoreOrClose.Lock()
	defer s.restoreOrClose.Unlock()
	if !s.txOpen.CompareAndSwap(false, true) {
		return errTxOpen
	}
	defer s.txOpen.Store(false)
	old, err := s.pin()
	if err != nil {
		return err
	}
	defer old.leave()
	in, err := openSnapshot(r)
	if err != nil {
		return err
	}
	if id := s.LogID(); id != "" {
		in.format.LogId = id
	}
	g, err := s.buildGeneration(in)
	if err != nil {
		return err
	}
	if err := s.makeCurrent(g); err != nil {
		return err
	}
	s.replaceLive(old, g, in)
	return s.failpoint("swap")
}

// failpoint lets a test fail a restore or flush at a step.
func (s *Store) failpoint(name string) error {
	if s.opts.failpoint == nil {
		return nil
	}
	return s.opts.failpoint(name)
}

// buildGeneration writes a snapshot to a new generation (a copy of the state), and checks it. The old one
// stays in use. After an error it removes what it can; the next start removes the rest.
func (s *Store) buildGeneration(in *snapshotReader) (g *generation, err error) {
	if s.opts.InMemory {
		g, err = s.copyToMemory(in)
	} else {
		g, err = s.copyToDisk(in)
	}
	if err != nil {
		return nil, err
	}
	if err := s.verifyGeneration(g); err != nil {
		s.discard(g)
		return nil, err
	}
	return g, nil
}

// copyToMemory writes a snapshot to a new copy of the state in memory.
func (s *Store) copyToMemory(in *snapshotReader) (*generation, error) {
	unsynced := s.opts
	unsynced.NoSync = true
	g, err := s.startGeneration("memory", "", unsynced)
	if err != nil {
		return nil, err
	}
	if err := s.copyRecords(g, in); err != nil {
		s.discard(g)
		return nil, err
	}
	return g, nil
}

// copyToDisk writes a snapshot to a copy of the state in a new directory. For speed it syncs only at the
// end. After an error it removes the directory.
func (s *Store) copyToDisk(in *snapshotReader) (*generation, error) {
	name, dir, err := s.layout.NewGeneration()
	if err != nil {
		return nil, err
	}
	unsynced := s.opts
	unsynced.NoSync, unsynced.memTable = true, restoreMemTableSize
	g, err := s.startGeneration(name, dir, unsynced)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	if err = s.copyRecords(g, in); err == nil {
		err = s.failpoint("close")
	}
	if err != nil {
		s.discard(g) // closes Badger, and then removes the directory
		return nil, err
	}
	if g, err = s.reopenDurable(g); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return g, nil
}

// copyRecords writes all records of a snapshot to a new generation, and last those that make it
// complete, meta/format and meta/applied.
func (s *Store) copyRecords(g *generation, in *snapshotReader) error {
	if err := s.failpoint("fill"); err != nil {
		return err
	}
	for done := false; !done; {
		if s.ctx.Err() != nil {
			return ErrClosed
		}
		if err := s.checkSpace(g); err != nil {
			return err
		}
		var err error
		if done, err = s.copySomeRecords(g, in); err != nil {
			return err
		}
	}
	if err := s.failpoint("meta"); err != nil {
		return err
	}
	return s.writeRestored(g, func() error { return writeMeta(g.db, in.format, in.applied) })
}

// writeRestored runs commit, which commits one Badger transaction to a generation that is being restored.
func (s *Store) writeRestored(g *generation, commit func() error) error {
	return g.writeToBadger(func() error {
		if err := s.prepareWrite(g); err != nil {
			return err
		}
		return commit()
	})
}

// copySomeRecords writes the next records of a snapshot in one Badger transaction. It returns true
// after the last one.
func (s *Store) copySomeRecords(g *generation, in *snapshotReader) (done bool, err error) {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	size := 0
	for n := 0; n < restoreRecords && size < restoreBytes; n++ {
		key, value, err := in.next()
		if err != nil {
			return false, err
		}
		if key == nil {
			done = true
			break
		}
		both := append(bytes.Clone(key), value...) // a copy, because the reader reuses its buffer
		if err := w.Set(both[:len(key):len(key)], both[len(key):]); err != nil {
			return false, err
		}
		size += len(both) + memory.ChangeCost
	}
	if err := s.writeRestored(g, w.Commit); err != nil {
		return false, err
	}
	return done, g.allocateAfterWrite(size)
}

// reopenDurable makes a new copy of the state durable. It closes Badger, so that everything is in files,
// syncs these, and opens Badger again with the options of normal work. After an error it is closed.
func (s *Store) reopenDurable(g *generation) (*generation, error) {
	if err := s.stopGeneration(g); err != nil {
		return nil, err
	}
	if err := s.failpoint("sync"); err != nil {
		return nil, err
	}
	if err := disk.SyncFiles(g.dir); err != nil {
		return nil, err
	}
	return s.startGeneration(g.name, g.dir, s.opts)
}

// verifyGeneration checks all records of a restored copy of the state, before it replaces the one in
// use.
func (s *Store) verifyGeneration(g *generation) error {
	if err := s.failpoint("verify"); err != nil {
		return err
	}
	r, err := s.newReader(g)
	if err != nil {
		return err
	}
	defer r.view.Release()
	return r.verify(s.ctx)
}

// makeCurrent writes the name of a restored copy of the state to the file CURRENT, so that the next
// start opens it. After an error the copy is closed.
func (s *Store) makeCurrent(g *generation) error {
	if err := s.failpoint("current"); err != nil {
		return s.abandonRestored(g, err)
	}
	if !g.onDisk() {
		return nil
	}
	if err := s.checkNewFiles(); err != nil {
		return s.abandonRestored(g, err)
	}
	if err := s.layout.SetCurrent(g.name); err != nil {
		err = s.fail(err) // ends all writing, because it is not known which copy a start would open
		return s.abandonRestored(g, err)
	}
	return nil
}

// abandonRestored closes and removes a restored copy of the state, and returns cause. If a write of the
// store has failed, the files stay: that write may have told the next start to open them.
func (s *Store) abandonRestored(g *generation, cause error) error {
	if s.failure() != nil {
		return errors.Join(cause, s.stopGeneration(g))
	}
	s.discard(g)
	return cause
}

// replaceLive switches the store to g, the copy of the state that a restore has built, and discards
// the old one.
func (s *Store) replaceLive(old, g *generation, in *snapshotReader) {
	g.noteFlushed(in.applied.Index)
	s.mu.Lock()
	s.gen = g
	s.mu.Unlock()
	s.applied.Store(proto.CloneOf(in.applied))
	s.logID.Store(&in.format.LogId)
	s.discard(old)
	s.log.Info("chronos: installed a snapshot", "path", g.dir, "index", in.applied.Index, "count", in.applied.Records)
}

// discard closes and deletes a copy of the state. It does so at once if it can, and else in the
// background: readers must leave first, and closing needs free space.
func (s *Store) discard(g *generation) {
	g.retire() // admits no new readers
	select {
	case <-g.readersGone:
		if s.checkSpaceToClose(g) == nil {
			s.remove(g)
			return
		}
	default:
	}
	s.wg.Go(func() { s.removeWhenPossible(g) })
}

// removeWhenPossible deletes a copy of the state, once its readers have left and the disk has space for
// what Badger writes when it closes.
func (s *Store) removeWhenPossible(g *generation) {
	<-g.readersGone
	for s.checkSpaceToClose(g) != nil {
		select {
		case <-s.ctx.Done():
			return // the next start removes the files
		case <-time.After(time.Second):
		}
	}
	s.remove(g)
}

// remove closes a generation without readers, and deletes its files.
func (s *Store) remove(g *generation) {
	err := s.stopGeneration(g)
	if g.onDisk() && s.displaced.Load() == nil {
		err = errors.Join(err, os.RemoveAll(g.dir))
	}
	if err != nil {
		s.log.Warn("chronos: cannot remove replaced state; the next start removes it", "path", g.dir, "error", err)
	}
}
