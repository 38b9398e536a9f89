package store

import (
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// Flush writes the pending commits to disk. After it the log is not needed to recover them. On
// ErrDiskFull they are still pending.
func (s *Store) Flush() error { return s.flushNow(flushAwaited) }

// urgency says who waits for a flush, and so how soon it has to run.
type urgency uint8

const (
	flushAwaited    urgency = iota // a caller
	flushBackground                // nobody, so it waits for more urgent work
	flushAtClose                   // Close, which has checked the free space
)

// flushNow writes the pending commits to Badger, if there is enough free space and no earlier write
// has failed. A background flush first waits until few handlers are about to start, but not for long.
func (s *Store) flushNow(u urgency) error {
	g, err := s.pin()
	if err != nil {
		return err
	}
	defer g.leave()
	if err := s.failure(); err != nil {
		return err
	}
	if err := s.checkSpace(g); err != nil {
		return err
	}
	if u == flushBackground && s.opts.Busy != nil {
		g.waitForQuiet(s, quietBeforeFlush, time.Now().Add(flushPatience))
	}
	return s.flush(g, u)
}

// A background flush waits for more urgent work, for at most flushPatience. It starts when no such work
// is due within quietBeforeFlush, and writes each part when none is due within quietBeforePart. The
// first is longer, because Badger's background work follows the flush.
const (
	flushPatience    = time.Second
	quietBeforeFlush = 400 * time.Millisecond
	quietBeforePart  = 50 * time.Millisecond
	yieldPause       = 5 * time.Millisecond
)

// othersWaitForFlush reports whether a flush is blocking commits, or a caller that needs g.writing.
func (g *generation) othersWaitForFlush() bool {
	return g.pending.CommitMustWait() || g.lockWaiters.Load() != 0
}

// waitForQuiet delays a flush while urgent work, such as starting many handlers, is due within the next
// window. The flush would make that work late. It gives up at the deadline, or if others wait for it.
func (g *generation) waitForQuiet(s *Store, window time.Duration, deadline time.Time) {
	urgentWorkDueWithin := s.opts.Busy
	for urgentWorkDueWithin(window) && time.Now().Before(deadline) && !g.othersWaitForFlush() {
		select {
		case <-time.After(yieldPause):
		case <-s.ctx.Done():
			return
		}
	}
}

// flush writes the pending commits to disk. That takes two rounds if a full disk has interrupted the
// previous flush: one completes it, and one writes the newer commits. After any other failure flush
// writes nothing, because the state in Badger may be incomplete.
func (s *Store) flush(g *generation, u urgency) error {
	untilEmpty := u == flushAtClose // otherwise a round may leave short-lived records in memory
	return g.writeToBadger(func() error {
		g.setFlushUrgency(u)
		for {
			if err := s.failure(); err != nil {
				return err
			}
			commits, includesNewest := g.pending.TakeForFlush()
			if len(commits) == 0 {
				return nil
			}
			if err := s.flushLayers(g, commits); err != nil {
				return err
			}
			if includesNewest && !untilEmpty {
				return nil
			}
		}
	})
}

// setFlushUrgency notes how urgent the flush is that begins now, and until when it may wait for more
// urgent work. The caller holds g.writing.
func (g *generation) setFlushUrgency(u urgency) {
	g.flushUrgency, g.quietDeadline = u, time.Now().Add(flushPatience)
}

// flushLayers writes commits to disk. Then they are no longer pending.
// After an error other than a full disk, the store accepts no more writes.
func (s *Store) flushLayers(g *generation, layers []*memory.Layer) error {
	if g.plan == nil { // else continue the flush that a full disk has interrupted
		g.plan = s.planFlush(g, layers)
	}
	p := g.plan
	if err := s.writePlan(g, p); err != nil {
		if errors.Is(err, ErrDiskFull) {
			return s.wakeDiskWatch(err)
		}
		// Badger had the writes in its memtable when it failed to sync them, so it is not known
		// what a restart will find.
		return s.fail(err)
	}
	g.plan = nil
	if g.onDisk() {
		g.watermark.Set(p.merged.Applied.Index) // lets a start notice if Badger has lost this flush
	}
	if err := g.pending.FinishFlush(p.heldBack); err != nil {
		return s.fail(err)
	}
	return nil
}

// writePlan carries out a flush in one Badger transaction, or in several.
func (s *Store) writePlan(g *generation, p *flushPlan) error {
	format := &Format{Version: formatOf(p.merged.Applied), LogId: s.LogID()}
	if p.needsRedo {
		return s.writeWithRedo(g, p, format)
	}
	return g.writeLast(p, p.toBadger, p.merged.Size, format)
}

// writeLast writes the last or only Badger transaction of a flush, with the format and the applied
// index. Badger is then complete, unless the plan holds records back in memory. If it is complete,
// writeLast also removes the marker: the record that tells a start to apply a redo file.
func (g *generation) writeLast(p *flushPlan, changes []memory.Change, size int, format *Format) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	if err := addChanges(w, changes); err != nil {
		return err
	}
	if err := addMetaRecords(w, format, p.merged.Applied); err != nil {
		return err
	}
	removeMarker := p.heldBack == nil && g.redo.InUse()
	if removeMarker {
		if err := w.Delete([]byte(redo.MarkerKey)); err != nil {
			return err
		}
	}
	if err := w.Commit(); err != nil {
		return err
	}
	if removeMarker {
		g.redo.Release()
	}
	return g.allocateAfterWrite(size)
}

// addChanges adds changes to a Badger transaction. A record that was created and deleted without
// reaching Badger needs nothing.
func addChanges(w *badger.Txn, changes []memory.Change) (err error) {
	for _, c := range changes {
		switch {
		case c.Value != nil:
			err = w.Set(c.Key, c.Value)
		case c.Existed:
			err = w.Delete(c.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addMetaRecords adds the records meta/format and meta/applied to a Badger transaction, except those
// that are nil.
func addMetaRecords(w *badger.Txn, format *Format, applied *Applied) error {
	for _, m := range []struct {
		key []byte
		m   Message
		on  bool
	}{{keyFormat, format, format != nil}, {keyApplied, applied, applied != nil}} {
		if !m.on {
			continue
		}
		value, err := codec.Seal(m.key, m.m)
		if err != nil {
			return err
		}
		if err := w.Set(m.key, value); err != nil {
			return err
		}
	}
	return nil
}

// flushDelay is how long a commit waits for a flush, or for the next one if one is running. It limits
// what a start after a crash applies again, and what is lost together with the log.
const flushDelay = 3 * time.Second

// runFlusher flushes in the background until the store closes: when enough is pending, and
// flushDelay after the first pending commit.
func (s *Store) runFlusher() {
	t := time.NewTimer(flushDelay)
	defer t.Stop()
	timerRuns := true
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-t.C:
			timerRuns = false
		case <-s.committed:
			if !timerRuns {
				t.Reset(flushDelay)
				timerRuns = true
			}
			if !s.live().pending.IsDue() {
				continue
			}
		}
		if wait, again := s.flushInBackground(); again {
			t.Reset(wait)
			timerRuns = true
		}
	}
}

// flushInBackground flushes once. It returns when to flush again, if that is needed even without a
// further commit.
func (s *Store) flushInBackground() (wait time.Duration, again bool) {
	switch err := s.flushNow(flushBackground); {
	case err == nil:
		// A large flush leaves records of unfinished executions in memory (HeldBack), because most are
		// soon deleted. If no commit follows for flushDelay, another flush has to write them.
		return flushDelay - s.sinceLastCommit(), s.live().pending.HeldBack() != nil
	case errors.Is(err, ErrDiskFull):
		return flushDelay, true
	case !errors.Is(err, ErrClosed):
		s.log.Error("chronos: cannot write committed changes to the state", "path", s.layout.Path, "error", err)
	}
	return 0, false
}

// noteCommit records the time of a commit, and wakes the flusher without waiting for it.
func (s *Store) noteCommit() {
	s.lastCommit.Store(int64(time.Since(s.opened)))
	select {
	case s.committed <- struct{}{}:
	default:
	}
}

// sinceLastCommit returns the time since the last commit. That is stored as a duration since Open, so
// that changes of the clock do not affect it.
func (s *Store) sinceLastCommit() time.Duration {
	return time.Since(s.opened) - time.Duration(s.lastCommit.Load())
}
