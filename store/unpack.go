package store

import (
	"bytes"
	"cmp"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// unpacker writes the records of staged blocks to the draft of a generation while they come, so that the commit
// which unpacks them has little left to do. The draft is only a cache: after a restart or an error it is written
// again from the blocks. Only the open transaction uses it, or Restore or Close in its place.
type unpacker struct {
	draft         *generationDraft // nil before the first block
	next          []byte           // the key from which on blocks are not in the draft
	digest, count uint64           // of the records in the draft
	failed        bool             // the draft is left to the commit that unpacks, which can report an error

	blocks blockReader
}

// reset drops the draft.
func (u *unpacker) reset() {
	if u.draft != nil {
		_ = u.draft.discard() // the next start removes what is left
	}
	*u = unpacker{}
}

// followStaging keeps the draft in step with a transaction that is certain to commit.
func (t *Tx) followStaging() {
	u := &t.s.unpacker
	if t.staging.removed {
		u.reset()
	}
	if t.staging.added && !u.failed {
		_ = u.catchUp(t) // the commit that unpacks tries again
	}
}

// catchUp adds the blocks that the draft lacks. If there is too little free space, it keeps what it has.
func (u *unpacker) catchUp(t *Tx) (err error) {
	if u.draft == nil {
		if u.draft, err = t.s.newDraft(t.applied); err != nil {
			return err
		}
	}
	var noRoom error
	err = t.Scan([]byte(prefixStaged), u.next, func(key []byte, decode func(Message) error) (bool, error) {
		noRoom = t.s.checkRoomForDraft()
		if noRoom != nil {
			return false, nil //nolint:nilerr // noRoom is returned below, and unlike other errors keeps the draft
		}
		block := &Payload{}
		if err := decode(block); err != nil {
			return false, err
		}
		u.next = append(bytes.Clone(key), 0)
		return true, u.blocks.each(block.Data, func(key, value []byte) error {
			u.digest += codec.Hash(key, value)
			u.count++
			return u.draft.add(key, value)
		})
	})
	if err != nil {
		u.reset()
		u.failed = true
	}
	return cmp.Or(err, noRoom)
}

// commitUnpacking is Commit after Unpack. Like Restore, it switches to a new generation with one rename, so an
// error or a kill leaves the state before the transaction.
func (t *Tx) commitUnpacking() error {
	s := t.s
	old := t.gen
	if !s.restoreOrClose.TryLock() { // Close has it, and waits for this transaction
		return ErrClosed
	}
	defer s.restoreOrClose.Unlock()
	g, applied, err := t.unpackedGeneration()
	if err != nil {
		return err
	}
	if err := s.makeCurrent(g); err != nil {
		return err
	}
	s.switchTo(g, applied)
	t.Discard() // its changes are in the new generation
	s.discard(old)
	return s.failpoint("swap")
}

// unpackedGeneration returns a generation with the state after the commit.
func (t *Tx) unpackedGeneration() (*generation, *Applied, error) {
	u := &t.s.unpacker
	s := t.s
	if t.staging.removed {
		u.reset()
	}
	if err := u.catchUp(t); err != nil {
		return nil, nil, err
	}
	draft := u.draft
	applied := proto.CloneOf(t.applied)
	applied.Digest = u.digest
	applied.Records = u.count
	*u = unpacker{}
	g, err := draft.open()
	if err != nil {
		return nil, nil, err
	}
	if err = t.copyUnstaged(g, applied); err == nil {
		err = s.completeGeneration(g, &Format{Version: formatOf(applied), LogId: s.LogID()}, applied)
	}
	if err != nil {
		s.discard(g)
		return nil, nil, err
	}
	return g, applied, nil
}

// copyUnstaged copies what the state has besides the blocks to g, and adds it to the digest. That is little,
// because a restore needs a state without jobs. If g has a record already, the backup's record stays. It does
// not copy the activity of kinds, because the backup's kinds use the same numbers.
func (t *Tx) copyUnstaged(g *generation, applied *Applied) error {
	unpacked := g.openTables()
	defer unpacked.Close()
	w := &batchWriter{s: t.s, gen: g}
	copyRecord := func(key, value []byte) error {
		if have, err := unpacked.Read(key); have != nil || err != nil || isActivityKey(key) {
			return err
		}
		applied.Digest += codec.Hash(key, value)
		applied.Records++
		return w.add(key, value)
	}
	staged := []byte(prefixStaged)
	if err := errors.Join(t.eachInRange(nil, staged, copyRecord), t.eachInRange(memory.PrefixEnd(staged), nil, copyRecord)); err != nil {
		return err
	}
	return w.flush()
}

// eachInRange calls fn with the records from one key up to, but without, another; nil means no limit. It leaves
// out the store's own.
func (t *Tx) eachInRange(from, to []byte, fn func(key, value []byte) error) error {
	sc, err := t.view.Scan(nil, from, false, asSortedChanges(t.cache.dirtyWithPrefix(nil, from)))
	if err != nil {
		return err
	}
	defer sc.Close()
	for {
		if ok, err := sc.Next(); err != nil || !ok || (to != nil && bytes.Compare(sc.Key, to) >= 0) {
			return err
		}
		if bytes.HasPrefix(sc.Key, []byte(prefixMeta)) {
			continue
		}
		if err := fn(sc.Key, sc.Value); err != nil {
			return err
		}
	}
}
