package store

import (
	"cmp"
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/sleep"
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
	if err := cmp.Or(s.failure(), s.Displaced()); err != nil {
		return err
	}
	if err := s.checkSpace(g); err != nil {
		return err
	}
	if u != flushBackground {
		return s.flush(g, u)
	}
	s.waitForQuiet(g, quietBeforeFlush, time.Now().Add(flushPatience))
	if err := s.flush(g, u); err != nil || s.opts.NoCompaction {
		return err
	}
	if err := s.pauseWhenIdle(g); err != nil {
		return s.fail(err)
	}
	return nil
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
func (s *Store) waitForQuiet(g *generation, window time.Duration, deadline time.Time) {
	urgentWorkDueWithin := s.opts.Busy
	if urgentWorkDueWithin == nil {
		return
	}
	for urgentWorkDueWithin(window) && time.Now().Before(deadline) && !g.othersWaitForFlush() {
		if sleep.For(s.ctx, yieldPause) != nil {
			return
		}
	}
}

// flushRun is a flush in progress. Nothing else writes to Badger meanwhile.
type flushRun struct {
	store         *Store
	gen           *generation
	urgency       urgency
	quietDeadline time.Time // until when a background flush waits for more urgent work
}

// flush writes the pending commits to disk. That normally takes one round. If a full disk has
// interrupted the previous flush, the first round completes that, and the second writes the rest.
func (s *Store) flush(g *generation, u urgency) error {
	return g.writeToBadger(func() error {
		f := &flushRun{store: s, gen: g, urgency: u, quietDeadline: time.Now().Add(flushPatience)}
		for {
			if done, err := f.round(); err != nil || done {
				return err
			}
		}
	})
}

// round writes one batch of pending commits, and reports whether the flush is done.
func (f *flushRun) round() (done bool, err error) {
	if err := f.store.failure(); err != nil { // after a failed write, Badger's state may be incomplete
		return false, err
	}
	commits, includesNewest := f.gen.pending.TakeForFlush()
	if len(commits) == 0 {
		return true, nil
	}
	if err := f.writeCommits(commits); err != nil {
		return false, err
	}
	if f.urgency == flushAtClose {
		return false, nil // a round may leave records in memory, so Close continues until one finds nothing
	}
	return includesNewest, nil
}

// writeCommits writes commits to disk, and removes them from the pending ones. After ErrDiskFull, call it
// again with the same commits. After any other error, the store accepts no more writes.
func (f *flushRun) writeCommits(commits []*memory.Layer) error {
	s := f.store
	g := f.gen
	if g.plan == nil { // a retry after ErrDiskFull keeps its plan
		g.plan = f.newPlan(commits)
		g.pending.UseMerged(g.plan.merged)
	}
	plan := g.plan
	err := f.writePlan(plan)
	if errors.Is(err, ErrDiskFull) {
		return s.wakeDiskWatch(err)
	}
	if err != nil {
		return s.fail(err) // it is not known how much has reached the disk
	}
	g.plan = nil
	g.noteFlushed(plan.merged.Applied.Index)
	if err := g.pending.FinishFlush(plan.deferred); err != nil {
		return s.fail(err)
	}
	g.garbage.noteFlushed(plan.toBadger)
	s.wakeCollector()
	return nil
}

// writePlan writes the changes of a flush so that a crash leaves all of them or none. For a small flush,
// one Badger transaction ensures that. Others go to a redo file first, from which a start completes them.
func (f *flushRun) writePlan(p *flushPlan) error {
	format := &Format{Version: formatOf(p.merged.Applied), LogId: f.store.LogID()}
	if err := f.writeValues(p); err != nil {
		return err
	}
	if !p.needsRedo {
		size := memory.SizeOf(p.toBadger)
		if err := f.store.prepareWrite(f.gen, size); err != nil {
			return err
		}
		return f.gen.writeLastPart(p, p.toBadger, size, format)
	}
	if f.gen.onDisk() && !p.redoReady { // a retry after ErrDiskFull may have its file already
		if err := f.writeRedo(p.merged, format); err != nil {
			return err
		}
		p.redoReady = true
	}
	return f.writeParts(p, format)
}

// writeValues writes the large values of a flush to value files, unless an earlier try has done so.
func (f *flushRun) writeValues(p *flushPlan) error {
	if !f.store.usesValueFiles(p.merged.Applied) {
		return nil
	}
	withPointers, err := f.store.writeLargeValues(f.gen, p.toBadger)
	if err == nil {
		p.toBadger = withPointers
	}
	return err
}

// writeLastPart writes the last or only Badger transaction of a flush, which also stores the position in
// the log. If Badger then has all records, it drops the redo file, which a start would otherwise apply.
func (g *generation) writeLastPart(p *flushPlan, changes []memory.Change, size int, format *Format) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	if err := addChanges(w, changes); err != nil {
		return err
	}
	if err := addMetaRecords(w, format, p.merged.Applied); err != nil {
		return err
	}
	badgerHasAll := p.deferred == nil
	dropRedo := badgerHasAll && g.redo.InUse()
	if dropRedo {
		if err := w.Delete([]byte(redo.MarkerKey)); err != nil { // the record that points to the file
			return err
		}
	}
	pacerOf(g.db).spareCommit()
	if err := w.Commit(); err != nil {
		return err
	}
	if dropRedo {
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
				continue // too little is pending, so wait for the timer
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
	case errors.Is(err, ErrDiskFull):
		s.wakeCollector()
		return flushDelay, true
	case errors.Is(err, ErrClosed), errors.Is(err, ErrDisplaced): // OnFailed has reported the latter
		return 0, false
	case err != nil:
		s.log.Error("chronos: cannot write committed changes to the state", "path", s.layout.Path, "error", err,
			"advice", "fix the cause of the error, often the disk, then restart this node")
		return 0, false
	case s.live().pending.Deferred() != nil: // a busy store keeps short-lived records out of Badger
		return s.timeUntilIdle(), true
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

// timeUntilIdle returns how long it takes until the store counts as idle, flushDelay after its last
// commit. The result is zero or less if it is idle already.
func (s *Store) timeUntilIdle() time.Duration {
	lastCommit := s.opened.Add(time.Duration(s.lastCommit.Load()))
	return flushDelay - time.Since(lastCommit)
}
