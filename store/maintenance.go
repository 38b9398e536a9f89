package store

import (
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// collectEvery is how often the value log is collected. It is empty, because values are small
// enough to stay in the tables.
const collectEvery = 5 * time.Minute

// scrubEvery is how often the store reads all records and compares them with the digest. For a
// million records that takes half a second on one core.
const scrubEvery = 24 * time.Hour

// startMaintenance starts two tasks in the background: Badger removes old values at intervals, and
// once a day the whole state is verified.
func (s *Store) startMaintenance() {
	if s.opts.InMemory {
		return
	}
	s.wg.Go(func() {
		t := time.NewTicker(collectEvery)
		defer t.Stop()
		day := time.NewTicker(scrubEvery)
		defer day.Stop()
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-t.C:
				s.collectValueLog()
			case <-day.C:
				s.verifyAndReport()
			}
		}
	})
}

// collectValueLog lets Badger free the space of values that were deleted.
func (s *Store) collectValueLog() {
	g, err := s.pin()
	if err != nil {
		return
	}
	defer g.leave()
	for s.ctx.Err() == nil && s.checkSpace(g) == nil {
		err := g.db.RunValueLogGC(0.5)
		if err == nil {
			continue
		}
		if !errors.Is(err, badger.ErrNoRewrite) && !errors.Is(err, badger.ErrRejected) {
			s.log.Warn("chronos: cannot collect the value log; retrying", "path", g.dir, "error", err)
		}
		return
	}
}

// verifyAndReport verifies the state once, and reports damage. It runs in the background, after a start
// and once a day.
func (s *Store) verifyAndReport() {
	g := s.live()
	err := s.Verify(s.ctx)
	if err == nil || s.ctx.Err() != nil || s.live() != g {
		return // without damage, interrupted, or replaced by a restore
	}
	s.log.Error("chronos: state failed its check", "path", s.layout.state, "error", err)
	if s.opts.OnCorrupt != nil {
		s.opts.OnCorrupt(err)
	}
}
