package store

import (
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Commit makes all changes of the transaction visible at once, with the applied index. The Raft log
// makes them durable, and the next Flush writes them to Badger. On a full disk they stay in memory,
// up to a limit. Beyond it Commit returns ErrDiskFull and changes nothing: call it again once there
// is free space. Any other error ends the transaction.
func (t *Tx) Commit() error {
	if t.ended != nil {
		return t.ended
	}
	if err := t.s.failure(); err != nil {
		t.end(err, false)
		return err
	}
	if err := t.s.flushIfTooMuch(t.gen); err != nil {
		if !errors.Is(err, ErrDiskFull) {
			t.end(err, false)
		}
		return err
	}
	next := proto.CloneOf(t.applied)
	l := memory.NewLayer(t.collectChanges(next), next)
	t.gen.pending.Add(l)
	t.s.noteCommit()
	t.s.applied.Store(next)
	t.end(ErrClosed, true)
	return nil
}

// flushIfTooMuch writes pending commits to Badger if there are too many for another one. On a full
// disk nothing can be written, so more commits may be pending. It returns ErrDiskFull when that
// limit is reached, too.
func (s *Store) flushIfTooMuch(g *generation) error {
	if err := s.checkSpace(g); err != nil {
		if g.pending.IsFull() {
			return err
		}
		return nil
	}
	if !g.pending.NeedsFlush() {
		return nil
	}
	return s.flush(g, flushAwaited)
}

// collectChanges returns the records that the transaction changes, by key. In next, it updates the
// digest and the number of records.
func (t *Tx) collectChanges(next *Applied) []memory.Change {
	last := t.s.applied.Load()
	next.Digest, next.Records = last.Digest, last.Records
	out := make([]memory.Change, 0, t.cells)
	for _, name := range slices.Sorted(maps.Keys(t.cache.segments)) {
		for _, c := range t.cache.segments[name].dirtyByKey() {
			if c.changed() {
				out = append(out, memory.Change{Key: c.key(), Value: c.value, Existed: c.old != nil})
				addToDigest(c, next)
			}
		}
	}
	return out
}

// addToDigest updates digest and count for the change of one cell.
func addToDigest(c *cell, next *Applied) {
	if c.old != nil {
		next.Digest -= codec.Hash(c.key(), c.old)
		next.Records--
	}
	if c.value != nil {
		next.Digest += codec.Hash(c.key(), c.value)
		next.Records++
	}
}
