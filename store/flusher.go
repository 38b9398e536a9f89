package store

import (
	"errors"
	"time"
)

// flushDelay is how long a commit waits for a flush, or for the next one if one is running. It limits
// what a start after a crash applies again, and what is lost together with the log.
const flushDelay = 3 * time.Second

// runFlusher flushes in the background until the store closes: when enough is pending, and
// flushDelay after the first pending commit.
func (s *Store) runFlusher() {
	t := time.NewTimer(flushDelay)
	defer t.Stop()
	armed := true
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-t.C:
			armed = false
		case <-s.committed:
			if !armed {
				t.Reset(flushDelay)
				armed = true
			}
			if !s.live().pending.IsDue() {
				continue
			}
		}
		if wait, again := s.flushInBackground(); again {
			t.Reset(wait)
			armed = true
		}
	}
}

// flushInBackground flushes once. It returns when to flush again, if that is needed even without a
// further commit.
func (s *Store) flushInBackground() (wait time.Duration, again bool) {
	switch err := s.flushNow(flushPatient); {
	case err == nil:
		return flushDelay - s.sinceLastCommit(), s.live().pending.HeldBack() != nil
	case errors.Is(err, ErrDiskFull):
		return flushDelay, true
	case !errors.Is(err, ErrClosed):
		s.log.Error("chronos: cannot write committed changes to the state", "path", s.layout.state, "error", err)
	}
	return 0, false
}

// noteCommit wakes the flusher without waiting for it.
func (s *Store) noteCommit() {
	s.lastCommit.Store(int64(time.Since(s.opened)))
	select {
	case s.committed <- struct{}{}:
	default:
	}
}

func (s *Store) sinceLastCommit() time.Duration {
	return time.Since(s.opened) - time.Duration(s.lastCommit.Load())
}
