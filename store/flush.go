package store

import (
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Flush writes the pending commits to Badger. After it the log is not needed to recover them. On
// ErrDiskFull nothing has changed.
func (s *Store) Flush() error { return s.flushNow(flushAwaited) }

// urgency says who waits for a flush, and so how soon it has to run.
type urgency uint8

const (
	flushAwaited urgency = iota // a caller
	flushPatient                // nobody, so it waits for more urgent work
	flushLast                   // Close, which has checked the free space
)

// flushNow writes the pending commits to Badger, if there is enough free space and no earlier write
// has failed. A patient flush first waits until few handlers are about to start, but not for long.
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
	if u == flushPatient && s.opts.Busy != nil {
		g.giveWay(s, flushAhead, time.Now().Add(flushPatience))
	}
	return s.flush(g, u)
}

// A patient flush waits for more urgent work, for at most flushPatience. Before it starts, it waits
// only for work that is due within flushAhead, and before each part only for work due within
// partAhead. flushAhead is longer, because Badger's background work follows the flush.
const (
	flushPatience = time.Second
	flushAhead    = 400 * time.Millisecond
	partAhead     = 50 * time.Millisecond
	yieldPause    = 5 * time.Millisecond
)

// giveWay waits while there is more urgent work, unless a caller waits for the flush or for the
// lock that it holds.
func (g *generation) giveWay(s *Store, ahead time.Duration, until time.Time) {
	for s.opts.Busy(ahead) && time.Now().Before(until) && !g.pending.NeedsFlush() && g.waiting.Load() == 0 {
		select {
		case <-time.After(yieldPause):
		case <-s.ctx.Done():
			return
		}
	}
}

// flush writes the pending commits to Badger, until none is left. If an earlier flush has failed,
// it writes nothing, because the state in Badger may be incomplete.
func (s *Store) flush(g *generation, u urgency) error {
	return g.writeToBadger(func() error {
		g.urgency, g.giveWayUntil = u, time.Now().Add(flushPatience)
		for {
			if err := s.failure(); err != nil {
				return err
			}
			layers, all := g.pending.Freeze()
			if len(layers) == 0 {
				return nil
			}
			if err := s.flushLayers(g, memory.Merge(layers)); err != nil || all {
				return err
			}
		}
	})
}

// flushLayers writes commits, merged into one layer, to Badger. Then they are no longer pending.
// After an error other than a full disk, the store accepts no more writes.
func (s *Store) flushLayers(g *generation, l *memory.Layer) error {
	if err := s.writeLayer(g, l); err != nil {
		if errors.Is(err, ErrDiskFull) {
			return s.wakeWatch(err)
		}
		// Badger had the writes in its memtable when it failed to sync them, so it is not known
		// what a restart will find.
		return s.fail(err)
	}
	if g.watermark != nil {
		g.watermark.set(l.Applied.Index)
	}
	if err := g.pending.Flushed(); err != nil {
		return s.fail(err)
	}
	return nil
}

// writeLayer writes a layer in one Badger transaction, or in several if it is large.
func (s *Store) writeLayer(g *generation, l *memory.Layer) error {
	format := &Format{Version: formatOf(l.Applied), LogId: s.LogID()}
	if g.partial != nil || isLarge(l) {
		return s.writeLarge(g, l, format)
	}
	if err := g.writeTransaction(l, format); err != nil {
		return err
	}
	return g.afterWrite(l.Size)
}

// writeTransaction writes a layer in one Badger transaction. It adds the records of the store
// itself: format, and the applied index of the layer.
func (g *generation) writeTransaction(l *memory.Layer, format *Format) error {
	w := g.db.NewTransaction(true)
	defer w.Discard()
	for i := range l.Changes {
		if err := addChange(w, &l.Changes[i]); err != nil {
			return err
		}
	}
	if err := addOwnRecords(w, format, l.Applied); err != nil {
		return err
	}
	return w.Commit()
}

// addChange adds a change to a Badger transaction. A record that was created and deleted since the last
// flush is not in Badger, and needs nothing.
func addChange(w *badger.Txn, c *memory.Change) error {
	switch {
	case c.Value != nil:
		return w.Set(c.Key, c.Value)
	case c.Existed:
		return w.Delete(c.Key)
	}
	return nil
}

// addOwnRecords adds the records meta/format and meta/applied to a Badger transaction, except those
// that are nil.
func addOwnRecords(w *badger.Txn, format *Format, applied *Applied) error {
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

// flushDelay is how long a commit is pending at most, unless the disk is full. It limits what a
// start after a crash applies again, and what is lost together with the log.
const flushDelay = 3 * time.Second

// startFlusher flushes in the background: when a commit makes a flush due, and flushDelay after the
// first pending commit.
func (s *Store) startFlusher() {
	s.wg.Go(func() {
		t := time.NewTimer(flushDelay)
		defer t.Stop()
		armed := true
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-s.changed:
				if !armed {
					t.Reset(flushDelay)
					armed = true
				}
				continue
			case <-t.C:
				armed = false
			case <-s.flushDue:
			}
			err := s.flushNow(flushPatient)
			switch {
			case err == nil, errors.Is(err, ErrClosed):
			case errors.Is(err, ErrDiskFull): // retry, because there may be no further commit
				t.Reset(flushDelay)
				armed = true
			default:
				s.log.Error("chronos: cannot write committed changes to the state", "path", s.layout.state, "error", err)
			}
		}
	})
}
