package store

import (
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/disk"
)

// Restore replaces the state with that of a snapshot. It writes the snapshot to a new generation,
// checks it while reading and again on disk, and makes it durable. Then one rename changes CURRENT,
// so an error or a kill at any moment leaves the old state. Open views stay on the old generation,
// which is removed when they have ended. The store keeps its log ID, if it has one. There may be no
// open transaction.
func (s *Store) Restore(r io.Reader) error {
	s.restoreOrClose.Lock()
	defer s.restoreOrClose.Unlock()
	old, err := s.pinAsWriter()
	if err != nil {
		return err
	}
	defer s.leaveAsWriter(old)
	in, err := openSnapshot(r)
	if err != nil {
		return err
	}
	if id := s.LogID(); id != "" {
		in.format.LogId = id
	}
	s.unpacker.reset() // its blocks are of the old state
	g, err := s.buildGeneration(in)
	if err != nil {
		return err
	}
	if err := s.makeCurrent(g); err != nil {
		return err
	}
	s.switchTo(g, in.applied)
	s.logID.Store(&in.format.LogId)
	s.discard(old)
	s.log.Info("chronos: installed a snapshot", "path", g.dir, "index", in.applied.Index, "count", in.applied.Records)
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
func (s *Store) buildGeneration(in *snapshotReader) (*generation, error) {
	draft, err := s.newDraft(in.applied)
	if err != nil {
		return nil, err
	}
	if err := s.copyRecords(draft, in); err != nil {
		return nil, errors.Join(err, draft.discard())
	}
	g, err := draft.open()
	if err != nil {
		return nil, err
	}
	if err = s.completeGeneration(g, in.format, in.applied); err == nil && !s.opts.Temporary {
		err = s.verifyGeneration(g)
	}
	if err != nil {
		s.discard(g)
		return nil, err
	}
	return g, nil
}

// copyRecords adds all records of a snapshot to a draft.
func (s *Store) copyRecords(draft *generationDraft, in *snapshotReader) error {
	if err := s.failpoint("fill"); err != nil {
		return err
	}
	for unchecked := 0; ; {
		key, value, err := in.next()
		if err != nil || key == nil {
			return err
		}
		unchecked += len(key) + len(value)
		if unchecked > blockSize {
			unchecked = 0
			err = s.checkRoomForDraft()
			if err != nil {
				return err
			}
		}
		if err := draft.add(key, value); err != nil {
			return err
		}
	}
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
	if err := s.setCurrent(g); err != nil {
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

// switchTo makes calls use g, a new copy of the state. The caller discards the old one.
func (s *Store) switchTo(g *generation, applied *Applied) {
	g.vouch()
	g.noteFlushed(applied.Index)
	s.mu.Lock()
	s.gen = g
	s.mu.Unlock()
	s.applied.Store(proto.CloneOf(applied))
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
		if sleep.For(s.ctx, time.Second) != nil {
			return // the next start removes the files
		}
	}
	s.remove(g)
}

// remove closes a generation without readers, and deletes its files.
func (s *Store) remove(g *generation) {
	err := s.stopGeneration(g)
	if g.onDisk() && s.filesGone.Load() == nil {
		err = errors.Join(err, s.removeFiles(g.dir))
	}
	if err != nil {
		s.log.Warn("chronos: cannot remove replaced state; the next start removes it", "path", g.dir, "error", err)
	}
}

// removeFiles deletes the directory of a generation. It waits for descriptors, or a whole copy of the state would stay until
// the next start, with all that was erased since.
func (s *Store) removeFiles(dir string) error {
	return disk.AwaitDescriptors(s.ctx.Done(), func() error { return disk.RemoveAll(dir) })
}
