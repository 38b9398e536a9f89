package store

import (
	"errors"
	"hash/crc32"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// A compaction that meets a damaged compressed block drops the rest of that table, and reports nothing. No later read can
// notice that. So the store keeps each compressed table until it has seen that its bytes were unchanged to the end.

// heldTables has the checksums that tables had when the store first saw them.
type heldTables map[*table.Table]uint32

// checkCompacted has the state verified if a compaction has read a damaged table.
func (s *Store) checkCompacted(g *generation) {
	g.holding.Lock()
	defer g.holding.Unlock()
	if g.held != nil && g.compressed.Load() {
		_ = s.noteDamage(g.held.update(g.fix.HoldTables()))
	}
}

// update takes over the hold on all present tables. It checks and releases those that Badger has dropped.
func (h heldTables) update(present []*table.Table) (err error) {
	isPresent := make(map[*table.Table]bool, len(present))
	for _, t := range present {
		isPresent[t] = true
		if _, isHeld := h[t]; isHeld || t.CompressionType() == options.None {
			_ = t.DecrRef() // it only removes a file, and the next start would do that, too
			continue
		}
		sum, sumErr := checksumOf(t)
		h[t] = sum
		err = errors.Join(err, sumErr)
	}
	for t, want := range h {
		if isPresent[t] {
			continue
		}
		if sum, sumErr := checksumOf(t); sumErr != nil || sum != want {
			err = errors.Join(err, damage.Errorf("table %q has changed before its compaction", t.Filename()))
		}
		delete(h, t)
		_ = t.DecrRef()
	}
	return err
}

func checksumOf(t *table.Table) (sum uint32, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return crc32.Checksum(t.Data, codec.Castagnoli), nil
}

// releaseHeld ends the hold on all tables, before Badger closes. The next start verifies the state.
func (g *generation) releaseHeld() {
	g.holding.Lock()
	defer g.holding.Unlock()
	for t := range g.held {
		_ = t.DecrRef()
	}
	g.held = nil
}
