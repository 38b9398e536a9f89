package storage

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// Bolt moves the root, the branches and the last leaf of its tree with each write, so a copy of an open raft.db often
// has no tree. But full leaves stay in their place, each entry has its index and a checksum, and a single process never
// replaces an entry. So reading all pages finds all entries but the last few.

// tornLog has the intact entries of a raft.db, without regard to its tree.
type tornLog struct {
	file    io.ReaderAt
	decode  func([]byte) (*raft.Log, error)
	entries map[uint64]foundEntry
	inTree  map[uint64]uint32 // see checksumsInTree
}

type foundEntry struct {
	offset int64
	size   int
	entryStamp
	term       uint64
	beginsTerm bool // it is what a leader writes first
	disputed   bool // the file has another entry with this index
}

// leafMax is more than a leaf with the largest entries takes.
const leafMax = 64 << 20

// checksumsInTree returns the checksums of the entries that the tree of a raft.db leads to, up to its first torn page.
// They outrank what a killed write has left in free pages.
func checksumsInTree(path string) map[uint64]uint32 {
	sums := map[uint64]uint32{}
	decode := newEntryDecoder()
	_, _ = readBoltFile(path, func(_, value []byte) {
		if l, err := decode(value); err == nil {
			sums[l.Index] = logChecksum(l)
		}
	})
	return sums
}

// searchLog finds the entries in a raft.db. To read them later, open that file again for t.file.
func searchLog(path string) (t *tornLog, err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600) // a copy may lack it
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return readTornLog(f, info.Size(), checksumsInTree(path))
}

// each calls visit with the entries that are not disputed, in no order.
func (t *tornLog) each(visit func(stampedEntry)) {
	for index, e := range t.entries {
		if !e.disputed {
			visit(stampedEntry{Position{Term: e.term, Index: index}, e.entryStamp})
		}
	}
}

// readTornLog finds the entries in a file of the given size.
func readTornLog(file io.ReaderAt, size int64, inTree map[uint64]uint32) (*tornLog, error) {
	t := &tornLog{file: file, decode: newEntryDecoder(), entries: map[uint64]foundEntry{}, inTree: inTree}
	pageSize := int64(os.Getpagesize())
	if h, err := (&boltFile{f: file}).newestMeta(); err == nil {
		pageSize = int64(h.pageSize)
	}
	var head [boltPageHeader]byte
	for id := int64(0); (id+1)*pageSize <= size; id++ {
		offset := id * pageSize
		if _, err := file.ReadAt(head[:], offset); err != nil {
			return nil, err
		}
		if binary.NativeEndian.Uint64(head[:]) != uint64(id) || binary.NativeEndian.Uint16(head[boltFlagsAt:]) != boltLeaf {
			continue
		}
		pages := 1 + int64(binary.NativeEndian.Uint32(head[boltOverflowAt:]))
		leaf := make([]byte, min(pages*pageSize, size-offset, leafMax))
		if _, err := file.ReadAt(leaf, offset); err != nil {
			return nil, err
		}
		id += int64(max(t.addLeaf(leaf, offset, false)-1, 0)) / pageSize // a payload may look like a page
	}
	return t, nil
}

// addLeaf notes the intact entries of a leaf at an offset of the file. It returns how many bytes at the start of the
// leaf are known to be its own, because other pages may have replaced the rest.
func (t *tornLog) addLeaf(leaf []byte, offset int64, isInline bool) (intact int) {
	_, count, _ := parsePageHeader(leaf) // 0 after an error
	isTorn := false
	for i := range count {
		var l *raft.Log
		_, value, err := boltItem(leaf, i, boltLeaf)
		start := cap(leaf) - cap(value.data)
		if value.bucket && !isInline && len(value.data) > boltPageHeader { // a short log is inside the root page
			t.addLeaf(value.data[boltPageHeader:], offset+int64(start+boltPageHeader), true)
			continue
		}
		if err == nil {
			l, err = t.decode(value.data)
		}
		if err != nil {
			isTorn = true
			continue
		}
		e := foundEntry{offset: offset + int64(start), size: len(value.data), entryStamp: stamped(l).stamp, term: l.Term, beginsTerm: l.Type == raft.LogNoop}
		if other, found := t.entries[l.Index]; found {
			e.disputed = other.disputed || other.checksum != e.checksum
		}
		if sum, found := t.inTree[l.Index]; !found || sum == e.checksum {
			t.entries[l.Index] = e
		}
		if !isTorn {
			intact = start + e.size
		}
	}
	return intact
}

// around returns the longest range of entries without a gap that continues a state. If there is none, first is above
// last. last is never below the state's index.
func (t *tornLog) around(state Position) (first, last uint64) {
	has := func(index uint64) bool {
		e, found := t.entries[index]
		return found && !e.disputed && index > 0
	}
	last = state.Index
	for term := state.Term; has(last + 1); last++ {
		next := t.entries[last+1]
		if next.term < term || (next.term > term && !next.beginsTerm && last > 0) {
			break
		}
		term = next.term
	}
	first = state.Index + 1
	for term := state.Term; has(first-1) && t.entries[first-1].term <= term; first-- {
		term = t.entries[first-1].term
	}
	return first, last
}

// read returns one of t.entries, with its data.
func (t *tornLog) read(index uint64) (*raft.Log, error) {
	e := t.entries[index]
	value := make([]byte, e.size)
	if _, err := t.file.ReadAt(value, e.offset); err != nil {
		return nil, err
	}
	shared, err := t.decode(value)
	if err != nil {
		return nil, err
	}
	l := *shared
	l.Data = bytes.Clone(l.Data)
	return &l, nil
}

// writtenAt returns an entry's time, or the zero time if the file lacks it.
func (t *tornLog) writtenAt(index uint64) time.Time {
	l, err := t.read(index)
	if err != nil {
		return time.Time{}
	}
	return l.AppendedAt
}

// copyTo appends the entries from first to last to a log.
func (t *tornLog) copyTo(to *LogStore, first, last uint64) error {
	for first <= last {
		var step []*raft.Log
		for size := int64(0); size < rewriteStepBytes && first <= last; first++ {
			l, err := t.read(first)
			if err != nil {
				return err
			}
			step = append(step, l)
			size += storedSize(l)
		}
		if err := to.StoreLogs(step); err != nil {
			return err
		}
	}
	return nil
}
