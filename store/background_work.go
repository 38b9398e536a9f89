package store

import (
	"errors"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/sleep"
)

// Badger writes memtables and compacts tables in its own goroutines, through memory maps. On a full
// disk such a write raises a signal that ends the process. So the store pauses this work while the
// disk is full. It also pauses it while there is nothing to write: Badger's compactors look for
// work twenty times a second each. That takes most of the processor time of an idle program.

// isPaused reports whether Badger's background work is paused. The caller holds g.writing.
func (g *generation) isPaused() bool { return g.currentPause != nil }

// writeToBadger runs fn, which commits to Badger. It first resumes Badger's background work, which
// is paused while the store is idle. If that work is being stopped because the disk is full,
// writeToBadger returns ErrDiskFull at once, because the stop can last until there is free space.
func (g *generation) writeToBadger(fn func() error) error {
	if g.pausingForFullDisk.Load() {
		return ErrPausing
	}
	g.lockWriting()
	defer g.unlockWriting()
	if g.closed {
		return ErrClosed
	}
	g.resumeLocked()
	if !g.onDisk() { // on disk, beginNextMemtable knows better
		defer func() { g.gotWork = time.Now() }()
	}
	return fn()
}

// lockWriting locks g.writing, and counts the caller in g.lockWaiters meanwhile. A flush that holds the lock
// sees that count, and stops pausing for other work.
func (g *generation) lockWriting() {
	g.lockWaiters.Add(1)
	defer g.lockWaiters.Add(-1)
	g.writing.Lock()
}

func (g *generation) unlockWriting() { g.writing.Unlock() }

// pauseForFullDisk stops Badger's background work until there is free space. It waits for the work
// that is running. Reads continue.
func (s *Store) pauseForFullDisk(g *generation) error {
	if s.guard != nil && s.filesGone.Load() == nil && g.isWriting() && s.guard.ReleaseReserve() {
		defer s.guard.RetakeReserve()
	}
	g.pausingForFullDisk.Store(true) // writes fail meanwhile, instead of waiting for the lock
	defer g.pausingForFullDisk.Store(false)
	g.lockWriting()
	defer g.unlockWriting()
	err := s.pauseLocked(g)
	g.pausedForFullDisk.Store(g.isPaused())
	return err
}

// isWriting reports whether a flush or a compaction may be under way.
func (g *generation) isWriting() bool {
	if !g.onDisk() || g.pausedForFullDisk.Load() {
		return false
	}
	if !g.writing.TryLock() {
		return true
	}
	defer g.writing.Unlock()
	if g.isPaused() || g.closed {
		return false
	}
	g.logSpace.mu.Lock()
	defer g.logSpace.mu.Unlock()
	return g.logSpace.previousMemtableUnflushed() || hasCompactions(g.db.Levels())
}

// startCompactors gives a Badger that was opened on a full disk its compactors.
func (s *Store) startCompactors(g *generation) error {
	if !g.lacksCompactors.Swap(false) {
		return nil
	}
	g.lockWriting()
	defer g.unlockWriting()
	if err := s.pauseLocked(g); err != nil || g.closed {
		return err
	}
	g.fix.SetCompactors(badgerOptions(g.dir, s.opts, s.log))
	g.resumeLocked()
	return nil
}

// pauseLocked stops Badger's flushes and compactions until the next write. The caller holds g.writing.
func (s *Store) pauseLocked(g *generation) (err error) {
	if g.isPaused() || g.closed {
		return nil
	}
	g.currentPause, err = g.fix.Pause(func() error { return writeMeta(g.db, s.format(), nil) })
	return err
}

// idleAfter is how long after its last cause the background work pauses.
const idleAfter = 5 * time.Second

// pauseWhenIdle stops Badger's background work until the next write, if it has got none for a while
// and no compaction is due. An idle store then uses no processor time.
func (s *Store) pauseWhenIdle(g *generation) error {
	if !g.writing.TryLock() { // in use, so not idle
		return nil
	}
	defer g.writing.Unlock()
	if g.isPaused() || g.closed || time.Since(g.gotWork) < idleAfter {
		return nil
	}
	if (!Narrow || !g.onDisk()) && hasCompactions(g.db.Levels()) {
		return nil
	}
	// Pausing may write one small record, so Badger's log file must have its disk space.
	if g.onDisk() && g.logSpace.retryAllocation() != nil {
		return nil
	}
	if err := s.pauseLocked(g); err != nil {
		return err
	}
	if g.fix.HasAllocPool() && (g.onDisk() || !Narrow) { // it has a ticker; see avoidOverflowInMemory for the exception
		g.fix.RemoveAllocPool()
	}
	return nil
}

// hasCompactions reports whether Badger has a level to compact. It follows Badger's rule: an adjusted
// score of at least 1, or for level 0 a plain score of at least 1.
func hasCompactions(levels []badger.LevelInfo) bool {
	return slices.ContainsFunc(levels, func(l badger.LevelInfo) bool {
		return l.Adjusted >= 1 || (l.Level == 0 && l.Score >= 1)
	})
}

// resumeAfterFullDisk resumes Badger's background work if a full disk has paused it, or is pausing it.
func (g *generation) resumeAfterFullDisk() {
	if !g.pausedForFullDisk.Load() && !g.pausingForFullDisk.Load() {
		return
	}
	g.lockWriting()
	defer g.unlockWriting()
	g.resumeLocked()
	g.gotWork = time.Now()
}

// resumeLocked restarts Badger's flushes and compactions if they are paused, by canceling the stream
// writer that blocks them. The caller holds g.writing.
func (g *generation) resumeLocked() {
	if g.isPaused() {
		g.currentPause.Cancel()
		g.currentPause = nil
		g.pausedForFullDisk.Store(false)
	}
}

// watchDisk starts a goroutine that pauses Badger's background work while the disk is full or the store is
// idle. It polls the free space, because other processes may fill the disk: the less there is, the more often,
// while Badger may write. It also notices within a second if the files are removed or replaced.
func (s *Store) watchDisk() {
	if s.opts.NoCompaction { // no compactions to pause
		return
	}
	if s.guard != nil && s.guard.Full() {
		s.checkDisk() // after Open, the caller may retake the reserve
	}
	s.wg.Go(func() {
		t := time.NewTimer(0)
		defer t.Stop()
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-t.C:
			case <-s.diskFull: // a write has found the disk full
			}
			t.Reset(s.checkDisk())
		}
	})
}

// wakeDiskWatch has watchDisk check the disk now, because a write was refused, or Badger has got work. It returns err.
func (s *Store) wakeDiskWatch(err error) error {
	select {
	case s.diskFull <- struct{}{}:
	default:
	}
	return err
}

// checkDisk pauses or resumes the background work, and returns when to check again.
func (s *Store) checkDisk() time.Duration {
	mustRest := s.guard != nil && (s.Displaced() != nil || s.guard.Check() != nil)
	next := aligned.Until(time.Second)
	for _, g := range s.openGenerations() {
		mayHaveCompacted := g.mayWrite()
		if err := s.adjustBackground(g, mustRest); err != nil {
			_ = s.fail(err)
		}
		if mayHaveCompacted {
			s.checkCompactedSoon(g)
		}
		if s.guard != nil && (mustRest || g.mayWrite()) {
			next = min(next, s.guard.NextCheck())
		}
	}
	return next
}

// mayWrite reports whether Badger may write files before the store's next call.
func (g *generation) mayWrite() bool {
	if !g.writing.TryLock() {
		return true
	}
	defer g.writing.Unlock()
	return !g.isPaused()
}

// adjustBackground pauses Badger's background work if the disk is full, and resumes it afterwards. It
// also pauses that of an idle store, and releases the memory of its tables.
func (s *Store) adjustBackground(g *generation, full bool) error {
	if full {
		return s.pauseForFullDisk(g)
	}
	if err := s.startCompactors(g); err != nil {
		return err
	}
	g.resumeAfterFullDisk()
	if !s.isLive(g) { // being restored, replaced or closed, or it has failed
		return nil
	}
	err := s.pauseWhenIdle(g)
	if s.timeUntilIdle() <= 0 { // Badger also rests between the flushes of a busy store
		g.releaseTables()
	}
	return err
}

// The pages of Badger's tables count as memory of the process once they are read, and each start
// reads all of them to verify them. While the background work is paused, the store releases these
// pages. The system still has them in its cache.

// releaseEvery is how often the pages are released at most. Retention reads the jobs in turn, also
// while the background work is paused.
const releaseEvery = time.Minute

// verifyEvery is how often the store reads all records and compares them with the digest. For a
// million records that takes half a second on one core.
const verifyEvery = 24 * time.Hour

// startMaintenance starts two tasks in the background: the space of deleted values is freed, and
// the whole state is verified once a day, and after a read has met damage.
func (s *Store) startMaintenance() {
	if s.opts.InMemory {
		return
	}
	s.wg.Go(s.runCollector)
	s.wg.Go(func() {
		day := time.NewTicker(verifyEvery)
		defer day.Stop()
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-day.C:
				s.verifyAndReport()
			case seen := <-s.damageSeen:
				s.confirmDamage(seen)
			}
		}
	})
}

// confirmDamage verifies the state after a read has failed. If Close interrupts that, the read counts as proof, so that
// the next start repairs the state.
func (s *Store) confirmDamage(seen error) {
	s.verifyAndReport()
	if s.ctx.Err() != nil && s.opts.OnCorrupt != nil {
		s.opts.OnCorrupt(seen)
	}
	_ = sleep.For(s.ctx, time.Minute) // the same read may fail again and again
}

// noteDamage has the state verified if the error of a read says that it is damaged. It returns err.
func (s *Store) noteDamage(err error) error {
	if errors.Is(err, ErrCorrupt) && !s.opts.Temporary {
		select {
		case s.damageSeen <- err:
		default:
		}
	}
	return err
}

// verifyAndReport verifies the state once, and reports damage. It runs in the background.
func (s *Store) verifyAndReport() {
	g := s.live()
	err := s.Verify(s.ctx)
	if err == nil || s.ctx.Err() != nil || s.live() != g {
		return // without damage, interrupted, or replaced by a restore
	}
	s.reportDamage(err)
}

// reportDamage tells the log and OnCorrupt that a check has failed.
func (s *Store) reportDamage(err error) {
	s.log.Error("chronos: state failed its check", "path", s.layout.Path, "error", err,
		"advice", "fix the cause of the error, often the disk, then restart this node")
	if s.opts.OnCorrupt != nil {
		s.opts.OnCorrupt(err)
	}
}
