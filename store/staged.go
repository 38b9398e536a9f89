package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// Writing a record through a transaction, a flush and Badger's memtable costs ten times as much as reading it.
// So from feature level 5 on, the jobs and history of a backup reach the state in two steps:
//
//  1. They are staged: the state keeps them in compressed blocks (loading/staged/), each a single record. So
//     the log, snapshots and the digest treat them like everything else.
//  2. One commit unpacks them: it replaces the blocks by the records in them.
//
// That commit switches to a new generation, whose tables were written while the blocks came (unpack.go).

const prefixStaged = prefixLoading + "staged/"

func stagedKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefixStaged), number)
}

// blockSize is how many bytes of records a block has before compression, unless it has only one.
const blockSize = codec.FrameSize

// isStagedKind reports whether the records with a prefix are staged. The others are loaded one by one, because the
// state machine keeps something in memory about them.
func isStagedKind(prefix string) bool {
	return prefix != prefixFollowers && prefix != prefixAllJobsPauses && slices.Contains(historyPrefixes, prefix)
}

// isAttachmentKind reports whether the records with a prefix only hold data of an execution.
func isAttachmentKind(prefix string) bool {
	return prefix == prefixPayloads || prefix == prefixCheckpoints || prefix == prefixLogs
}

// staysOutOfBlocks reports whether a record of a staged kind is loaded by itself. For a large attachment, a block
// would save no time, and take its disk space a second time.
func staysOutOfBlocks(key, value []byte) bool {
	return valuefile.IsLarge(key, len(value)) && isAttachmentKind(string(segmentOf(key)))
}

// LoadableBlocks calls fn with the records of Loadable that can be staged, in blocks for Stage. The logs of
// format 5 have such blocks, without an index.
func (r *Reader) LoadableBlocks(fn func(block []byte) error) error {
	out := &blockWriter{emit: fn}
	if err := r.eachOfKinds(isStagedKind, out.add); err != nil {
		return err
	}
	return out.endBlock()
}

// LoadableBesideBlocks is Loadable for the records that LoadableBlocks leaves out.
func (r *Reader) LoadableBesideBlocks(fn func(key, payload []byte) error) error {
	isWanted := func(prefix string) bool {
		return isAttachmentKind(prefix) || (!isSkippedKind(prefix) && !isStagedKind(prefix))
	}
	load := payloadsTo(fn)
	return r.eachOfKinds(isWanted, func(key, value []byte) error {
		if isAttachmentKind(string(segmentOf(key))) && !staysOutOfBlocks(key, value) {
			return nil
		}
		return load(key, value)
	})
}

// blockWriter packs records into blocks. Their keys must ascend.
type blockWriter struct {
	emit            func(block []byte) error
	content, buffer []byte
}

// add adds a record to the current block, unless it stays out of blocks.
func (w *blockWriter) add(key, value []byte) (err error) {
	if staysOutOfBlocks(key, value) {
		return nil
	}
	if len(w.content)+len(key)+len(value) > blockSize {
		err = w.endBlock()
	}
	w.content = codec.AppendBytes(codec.AppendBytes(w.content, key), value)
	return err
}

// put encodes a record, and adds it to the current block.
func (w *blockWriter) put(key []byte, m Message) error {
	value, err := codec.Seal(key, m)
	if err != nil {
		return err
	}
	return w.add(key, value)
}

// endBlock emits the records since the last block, if there are any.
func (w *blockWriter) endBlock() error {
	if len(w.content) == 0 {
		return nil
	}
	w.buffer = s2.Encode(w.buffer[:cap(w.buffer)], w.content)
	w.content = w.content[:0]
	return w.emit(bytes.Clone(w.buffer))
}

// blockReader reads blocks, and reuses its memory.
type blockReader struct{ content []byte }

// each calls fn with the records of a block. Slices are valid within fn only.
func (b *blockReader) each(block []byte, fn func(key, value []byte) error) (err error) {
	const sizeMax = MaxRecord + codec.MaxKey + 2*binary.MaxVarintLen64
	if size, err := s2.DecodedLen(block); err != nil || size == 0 || size > sizeMax {
		return damage.Errorf("a block of records claims %d bytes", size)
	}
	if b.content, err = s2.Decode(b.content[:cap(b.content)], block); err != nil {
		return damage.Errorf("a block of records cannot be decompressed")
	}
	for rest := b.content; len(rest) > 0; {
		var key, value []byte
		var ok bool
		if key, rest, ok = codec.CutBytes(rest); ok {
			value, rest, ok = codec.CutBytes(rest)
		}
		if !ok {
			return damage.Errorf("a block ends within a record")
		}
		if err := fn(key, value); err != nil {
			return err
		}
	}
	return nil
}

// CheckBlocks returns an error unless blocks can be staged after a key: their records must ascend, be of the
// right kinds, and match their checksums. It returns the last key. What the records say is not checked, as in
// a snapshot: the node that restores has done that.
func (t *Tx) CheckBlocks(blocks [][]byte, after []byte) (last []byte, err error) {
	return t.checkBlocks(blocks, after, isStagedKind)
}

// CheckIndexedBlocks returns an error unless blocks from [Store.IndexedBlocks] can be staged after a key, and
// returns their last key. It makes the checks of [Tx.CheckBlocks], but also allows records of the query index.
func (t *Tx) CheckIndexedBlocks(blocks [][]byte, after []byte) (last []byte, err error) {
	return t.checkBlocks(blocks, after, func(prefix string) bool { return isStagedKind(prefix) || isQueryIndexKind(prefix) })
}

func (t *Tx) checkBlocks(blocks [][]byte, after []byte, isAllowed func(prefix string) bool) (last []byte, err error) {
	last = bytes.Clone(after)
	kind := ""
	check := func(key, value []byte) error {
		if prefix := segmentOf(key); string(prefix) != kind || kind == "" {
			kind = string(prefix)
			if !isAllowed(kind) {
				return fmt.Errorf("%w: record %.64q is not one that can be staged", ErrFormat, key)
			}
		}
		if len(key) > codec.MaxKey || len(value) > MaxRecord || bytes.Compare(key, last) <= 0 {
			return damage.Errorf("record %.64q is too large, or not in order", key)
		}
		last = append(last[:0], key...)
		_, err := codec.Unseal(key, value)
		return err
	}
	for _, block := range blocks {
		if err := t.s.unpacker.blocks.each(block, check); err != nil {
			return nil, err
		}
	}
	return last, nil
}

// Stage writes a block that CheckBlocks has accepted. The numbers of a restore's blocks ascend.
func (t *Tx) Stage(number uint64, block []byte) error {
	t.staging.added = true
	return t.putUncached(stagedKey(number), &Payload{Data: block})
}

// Unpack makes the commit replace the staged blocks by their records. Until then, reads do not see these.
func (t *Tx) Unpack() { t.staging.unpacks = true }

// Unpacks reports whether Unpack was called. Then commit the transaction before the next log entry, so that
// what this entry reads does not depend on where commits end.
func (t *Tx) Unpacks() bool { return t.staging.unpacks }

// staging is what a transaction has done with staged blocks.
type staging struct{ added, removed, unpacks bool }

// unstage removes some of the staged blocks, and returns their number. Repeat it until that is 0.
func (t *Tx) unstage() (int, error) {
	const most = 64 // each is read
	var keys [][]byte
	err := t.Scan([]byte(prefixStaged), nil, func(key []byte, _ func(Message) error) (bool, error) {
		keys = append(keys, bytes.Clone(key))
		return len(keys) < most, nil
	})
	for _, key := range keys {
		t.staging.removed = true
		err = errors.Join(err, t.Delete(key))
	}
	return len(keys), err
}

// KeyRange reads records as a transaction sees them, but its lists have only the keys within a range.
type KeyRange struct{ records }

// Between returns a reader of the records from one key up to and including another.
func (t *Tx) Between(first, last []byte) KeyRange {
	return KeyRange{records{src: clippedSource{t, first, last}}}
}

type clippedSource struct {
	source
	first, last []byte
}

func (c clippedSource) Scan(prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	if bytes.Compare(from, c.first) < 0 {
		from = c.first
	}
	return c.source.Scan(prefix, from, func(key []byte, decode func(Message) error) (bool, error) {
		if bytes.Compare(key, c.last) > 0 {
			return false, nil
		}
		return fn(key, decode)
	})
}
