package storage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// treeSum adds up the checksums of all pages in the tree of a Bolt file. A transaction changes no page of the tree
// before it, so the sum follows a transaction by reading only the pages that this has written.
//
// The checksums are CRC-32 of the IEEE. The entries contain checksums of the other kind, and a CRC can be blind to a
// change in data that ends in a CRC of its own kind.
type treeSum struct {
	file io.ReaderAt
	sum  uint64

	root     uint64 // 0 before the first call of follow
	pageSize int
	// By the ID of a page:
	checksums []uint32
	parents   []uint8 // how many pages lead to it: 1 in the tree, and 2 while it is in both the old and the new one
	children  map[uint64][]uint64

	buffer []byte
}

// sumOfTree returns the treeSum for a meta page of a file with the given size. The file may be damaged.
func sumOfTree(file io.ReaderAt, size int64, h boltHeader) (*treeSum, error) {
	if !h.fitsInto(size) {
		return nil, io.ErrUnexpectedEOF
	}
	t := &treeSum{file: file, pageSize: h.pageSize, children: map[uint64][]uint64{}, buffer: make([]byte, max(h.pageSize, 32<<10))}
	return t, t.follow(h)
}

// follow moves the sum to the tree of the next transaction. After an error, the sum is of no use.
func (t *treeSum) follow(h boltHeader) error {
	if more := int(h.pages) - len(t.parents); more > 0 {
		t.checksums = append(t.checksums, make([]uint32, more)...)
		t.parents = append(t.parents, make([]uint8, more)...)
	}
	if err := t.add(h.root, true, 0); err != nil {
		return err
	}
	if t.root != 0 {
		t.remove(t.root)
	}
	t.root = h.root
	return nil
}

// add counts a page and those below it, unless the old tree has them.
func (t *treeSum) add(id uint64, inRootBucket bool, depth int) error {
	if id < 2 || id >= uint64(len(t.parents)) || t.parents[id] > 1 || depth > boltDepthMax {
		return fmt.Errorf("page %d: not part of a tree", id)
	}
	if t.parents[id]++; t.parents[id] > 1 {
		return nil
	}
	children, isBranch, err := t.read(id, inRootBucket)
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	t.sum += uint64(t.checksums[id])
	if len(children) > 0 {
		t.children[id] = children
	}
	for _, child := range children {
		if err := t.add(child, inRootBucket && isBranch, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// remove takes back a page and those below it, unless the new tree has them.
func (t *treeSum) remove(id uint64) {
	if t.parents[id]--; t.parents[id] > 0 {
		return
	}
	t.sum -= uint64(t.checksums[id])
	for _, child := range t.children[id] {
		t.remove(child)
	}
	delete(t.children, id)
}

// read notes the checksum of a page with those that continue it, and returns the pages to which it leads.
func (t *treeSum) read(id uint64, inRootBucket bool) (children []uint64, isBranch bool, err error) {
	at := int64(id) * int64(t.pageSize)
	p := t.buffer[:t.pageSize]
	if _, err := t.file.ReadAt(p, at); err != nil {
		return nil, false, err
	}
	overflow := uint64(binary.NativeEndian.Uint32(p[boltOverflowAt:]))
	if id+overflow >= uint64(len(t.parents)) {
		return nil, false, fmt.Errorf("%d further pages are out of bounds", overflow)
	}
	at += int64(t.pageSize)
	rest := int64(overflow) * int64(t.pageSize)
	isBranch = binary.NativeEndian.Uint16(p[boltFlagsAt:]) == boltBranch
	if !isBranch && !inRootBucket {
		t.checksums[id], err = t.continueChecksum(crc32.ChecksumIEEE(p), at, rest)
		return nil, false, err
	}
	if rest > leafMax {
		return nil, false, fmt.Errorf("%d further pages are too many", overflow)
	}
	p = slices.Grow(p, int(rest))[:t.pageSize+int(rest)]
	if _, err := t.file.ReadAt(p[t.pageSize:], at); err != nil {
		return nil, false, err
	}
	t.checksums[id] = crc32.ChecksumIEEE(p)
	children, err = childrenOf(p)
	return children, isBranch, err
}

// continueChecksum adds a range of the file to a checksum. It reads in parts, because a leaf can have many megabytes.
func (t *treeSum) continueChecksum(checksum uint32, at, length int64) (uint32, error) {
	for end := at + length; at < end; at += int64(len(t.buffer)) {
		part := t.buffer[:min(end-at, int64(len(t.buffer)))]
		if _, err := t.file.ReadAt(part, at); err != nil {
			return 0, err
		}
		checksum = crc32.Update(checksum, crc32.IEEETable, part)
	}
	return checksum, nil
}

// childrenOf returns the children of a branch, or the root pages of the buckets on a leaf.
func childrenOf(p []byte) ([]uint64, error) {
	pageType, count, err := parsePageHeader(p)
	if err != nil {
		return nil, err
	}
	children := make([]uint64, 0, count)
	for i := range count {
		if pageType == boltBranch {
			children = append(children, binary.NativeEndian.Uint64(p[boltPageHeader+i*boltElement+boltChildAt:]))
			continue
		}
		_, value, err := boltItem(p, i, boltLeaf)
		if err != nil {
			return nil, err
		}
		if !value.bucket || len(value.data) < boltPageHeader {
			continue
		}
		if root := binary.NativeEndian.Uint64(value.data); root != 0 { // a small bucket is part of the value
			children = append(children, root)
		}
	}
	return children, nil
}
