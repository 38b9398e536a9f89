package store

import (
	"context"
	"errors"
	"hash/crc32"
	"runtime/debug"
	"slices"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// A compaction that meets a damaged compressed block drops the rest of that table, and reports nothing. No later read can
// notice that. So the store keeps each compressed table until it has seen that its bytes were unchanged to the end.

// heldTables has the checksums that tables had when the store first saw them.
type heldTables map[*table.Table]uint32

// checkCompactedSoon reports damage if a compaction has read a damaged table. It does not wait for that check, which reads
// all new and all dropped tables.
func (s *Store) checkCompactedSoon(g *generation) {
	if !g.compressed.Load() || g.checkWaits.Swap(true) {
		return
	}
	s.wg.Go(func() {
		if err := s.checkCompacted(g); err != nil && s.isLive(g) { // a draft is verified before it becomes the state
			s.reportDamage(err)
		}
	})
}

func (s *Store) checkCompacted(g *generation) error {
	g.holding.Lock()
	defer g.holding.Unlock()
	g.checkWaits.Store(false)
	if g.held == nil || s.Displaced() != nil { // to release a dropped table removes whatever has its path
		return nil
	}
	present := g.fix.HoldTables()
	defer release(present...)
	return errors.Join(g.held.releaseDropped(present), g.held.holdNew(s.ctx, present))
}

// releaseDropped checks and releases the tables that Badger no longer has.
func (h heldTables) releaseDropped(present []*table.Table) (err error) {
	isPresent := make(map[*table.Table]bool, len(present))
	for _, t := range present {
		isPresent[t] = true
	}
	for t, want := range h {
		if isPresent[t] {
			continue
		}
		if sum, sumErr := checksumOf(t); sumErr != nil || sum != want {
			err = damage.Errorf("table %q has changed before its compaction", t.Filename())
		}
		delete(h, t)
		release(t)
	}
	return err
}

// holdNew holds the compressed tables that it sees for the first time.
func (h heldTables) holdNew(ctx context.Context, present []*table.Table) error {
	for _, t := range present {
		if _, isHeld := h[t]; isHeld || t.CompressionType() == options.None || ctx.Err() != nil {
			continue
		}
		sum, err := checksumOf(t)
		if err != nil {
			return err
		}
		t.IncrRef()
		h[t] = sum
	}
	return nil
}

func checksumOf(t *table.Table) (sum uint32, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return crc32.Checksum(t.Data, codec.Castagnoli), nil
}

// release ends one hold on each table. That can only fail to remove a file, which the next start then does.
func release(tables ...*table.Table) {
	for _, t := range tables {
		_ = t.DecrRef()
	}
}

// releaseHeld ends all holds, before Badger closes. The next start verifies the state.
func (g *generation) releaseHeld() {
	g.holding.Lock()
	defer g.holding.Unlock()
	for t := range g.held {
		release(t)
	}
	g.held = nil
}

// abandonHeld is releaseHeld for a directory that is displaced: it removes no file. Badger's background work is paused.
func (g *generation) abandonHeld() {
	const keepSize = -1
	g.holding.Lock()
	defer g.holding.Unlock()
	present := g.fix.HoldTables() // Badger closes these, however many hold them
	for t := range g.held {
		if !slices.Contains(present, t) {
			_ = t.Close(keepSize)
		}
	}
	g.held = nil
}
