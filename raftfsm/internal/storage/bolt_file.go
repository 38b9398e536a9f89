package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// boltFile checks the pages of a Bolt file before Bolt opens it. Bolt trusts its pages. A flipped
// bit makes it panic, partly in its own goroutines, or fault on its memory map. Either ends your
// program. boltFile reads the file without a memory map, and verifies that the pages below the
// newest meta page are a well-formed tree. The values have their own checksums.
type boltFile struct {
	f         io.ReaderAt
	size      int64
	pageSize  int
	pages     uint64 // number of pages in use; all references are below
	usedPages []bool
	buffers   [boltDepthMax + 1][]byte // for the page that is read at each depth
	names     boltNames
	onEntry   func(key, value []byte) // receives the entries of the log, in order, and must not keep them; may be nil
	skipsLog  bool
}

const (
	boltMagic      = 0xED0CDAED
	boltVersion    = 2
	boltPageHeader = 16
	boltElement    = 16
	boltFlagsAt    = 8  // offset of a page's type in its header
	boltCountAt    = 10 // offset of its number of elements
	boltOverflowAt = 12 // offset of the number of pages that continue it
	boltChildAt    = 8  // offset of the child's page ID in an element of a branch
	boltMetaSize   = 64
	boltDepthMax   = 32
	boltBranch     = 0x01
	boltLeaf       = 0x02
	boltMeta       = 0x04
	boltNoFreelist = ^uint64(0)

	boltMetaTxIDAt     = 48
	boltMetaChecksumAt = 56
)

// rootBucket is the name of the bucket that holds all others.
const rootBucket = ""

// keyRange has the keys that are allowed on a page. nil means no bound.
type keyRange struct{ atLeast, below []byte }

var anyKey = keyRange{}

var errBoltMeta = errors.New("no valid meta page")

type boltHeader struct {
	pageSize int
	root     uint64
	freelist uint64
	pages    uint64
	txid     uint64

	sum    uint64 // see treeSum
	hasSum bool
	page   metaPage
}

// checkBoltFile returns nil if Bolt can open the file safely.
func checkBoltFile(path string) error {
	_, err := readBoltFile(path, nil)
	return err
}

// readBoltFile checks the structure of a Bolt file, which is what raft.db is, and passes the
// entries of the log to a function. Bolt itself may end the process if a file is damaged.
func readBoltFile(path string, entry func(key, value []byte)) (*boltNames, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b := &boltFile{f: f, size: info.Size(), onEntry: entry}
	if err := b.checkPages(); err != nil {
		return nil, err
	}
	names := b.names // without the buffers
	return &names, names.check()
}

// checkPages checks all pages below the newest meta page.
func (b *boltFile) checkPages() error {
	h, err := b.newestMeta()
	if err != nil {
		return err
	}
	return b.checkPagesOf(h)
}

// namesAt returns the names below a meta page, up to the first damage.
func (b *boltFile) namesAt(h boltHeader) boltNames {
	settings := &boltFile{f: b.f, size: b.size, skipsLog: true}
	if h.pageSize > 0 {
		_ = settings.checkPagesOf(h)
	}
	return settings.names
}

// checkPagesOf checks all pages below a meta page.
func (b *boltFile) checkPagesOf(h boltHeader) error {
	b.pageSize = h.pageSize
	b.pages = h.pages
	if !h.fitsInto(b.size) {
		return fmt.Errorf("truncated: %d pages of %d bytes do not fit into %d bytes", h.pages, h.pageSize, b.size)
	}
	if h.freelist != boltNoFreelist { // openBolt tells Bolt not to write one
		return fmt.Errorf("unexpected free list at page %d", h.freelist)
	}
	b.usedPages = make([]bool, h.pages)
	const rootDepth = 0
	_, err := b.checkTree(h.root, anyKey, rootBucket, rootDepth)
	return err
}

// usedBytes returns how much of its file Bolt uses.
func (h boltHeader) usedBytes() int64 { return int64(h.pages) * int64(h.pageSize) }

// fitsInto reports whether a file of that size has all pages that are in use.
func (h boltHeader) fitsInto(size int64) bool { return h.pages <= uint64(size/int64(h.pageSize)) }

// newestMeta returns the meta page that Bolt uses. A file has two, which are written in turns, and
// the newest valid one counts.
func (b *boltFile) newestMeta() (boltHeader, error) {
	first, err := b.readMeta(0)
	if err == nil {
		if second, err := b.readMeta(int64(first.pageSize)); err == nil && second.txid > first.txid {
			return second, nil
		}
		return first, nil
	}
	// The second begins after one page. The first is damaged, so the page size is unknown: try each.
	for size := int64(1 << 10); size <= 16<<20; size <<= 1 {
		if second, err := b.readMeta(size); err == nil && int64(second.pageSize) == size {
			return second, nil
		}
	}
	return boltHeader{}, err
}

// metas returns both meta pages. Each is zero if it is damaged.
func (b *boltFile) metas() (newer, older boltHeader) {
	newer, _ = b.newestMeta()
	older, _ = b.readMeta(int64(newer.pageSize) - newer.offset())
	return newer, older
}

// hasBothMetas reports whether both meta pages are valid.
func (b *boltFile) hasBothMetas(pageSize int) bool {
	_, errFirst := b.readMeta(0)
	_, errSecond := b.readMeta(int64(pageSize))
	return errFirst == nil && errSecond == nil
}

// readMeta reads the meta page at an offset. It returns an error unless the page is valid. The
// positions of the fields are those of Bolt's file format.
func (b *boltFile) readMeta(offset int64) (boltHeader, error) {
	var p metaPage
	if _, err := b.f.ReadAt(p[:], offset); err != nil {
		return boltHeader{}, fmt.Errorf("%w: %v", errBoltMeta, err)
	}
	m := p.boltFields()
	u32 := binary.NativeEndian.Uint32
	u64 := binary.NativeEndian.Uint64
	if u32(m) != boltMagic || u32(m[4:]) != boltVersion {
		return boltHeader{}, fmt.Errorf("%w: not a Bolt file of version %d", errBoltMeta, boltVersion)
	}
	if u64(m[boltMetaChecksumAt:]) != p.boltChecksum() {
		return boltHeader{}, fmt.Errorf("%w: %w", errBoltMeta, errChecksum)
	}
	h := boltHeader{
		pageSize: int(u32(m[8:])),
		root:     u64(m[16:]),
		freelist: u64(m[32:]),
		pages:    u64(m[40:]),
		txid:     u64(m[boltMetaTxIDAt:]),
		page:     p,
	}
	h.sum, h.hasSum = p.sum()
	powerOfTwo := h.pageSize&(h.pageSize-1) == 0
	if h.pageSize < 1<<10 || h.pageSize > 16<<20 || !powerOfTwo {
		return boltHeader{}, fmt.Errorf("%w: page size %d", errBoltMeta, h.pageSize)
	}
	return h, nil
}

// checkTree checks a page and all pages below it, and returns their last key.
func (b *boltFile) checkTree(id uint64, allowed keyRange, bucket string, depth int) ([]byte, error) {
	if depth > boltDepthMax {
		return nil, fmt.Errorf("page %d: tree too deep", id)
	}
	p, err := b.readPage(id, depth)
	if err != nil {
		return nil, err
	}
	last, err := b.checkElements(p, allowed, bucket, depth)
	if err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return last, nil
}

// readPage reads a page, with those that continue it, and marks them as used. A page that is used
// twice is an error. The next page of the same depth overwrites the result.
func (b *boltFile) readPage(id uint64, depth int) ([]byte, error) {
	if id < 2 || id >= b.pages { // 0 and 1 are the meta pages
		return nil, fmt.Errorf("page %d: reference out of bounds", id)
	}
	offset := int64(id) * int64(b.pageSize)
	p := slices.Grow(b.buffers[depth][:0], b.pageSize)[:b.pageSize]
	if _, err := b.f.ReadAt(p, offset); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	overflow := uint64(binary.NativeEndian.Uint32(p[boltOverflowAt:])) // how many pages continue this one
	if got := binary.NativeEndian.Uint64(p); got != id {
		return nil, fmt.Errorf("page %d: calls itself %d", id, got)
	}
	if id+overflow >= b.pages {
		return nil, fmt.Errorf("page %d: overflow out of bounds", id)
	}
	for i := id; i <= id+overflow; i++ {
		if b.usedPages[i] {
			return nil, fmt.Errorf("page %d: used twice", i)
		}
		b.usedPages[i] = true
	}
	rest := int(overflow) * b.pageSize
	p = slices.Grow(p, rest)[:b.pageSize+rest]
	b.buffers[depth] = p
	if _, err := b.f.ReadAt(p[b.pageSize:], offset+int64(b.pageSize)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return p, nil
}

// checkElements checks the elements of p, a page of Bolt's B+tree, and returns the last key in or below it.
// The keys must ascend within the allowed range. A leaf's elements have values, a branch's have child pages.
func (b *boltFile) checkElements(p []byte, allowed keyRange, bucket string, depth int) ([]byte, error) {
	pageType, count, err := parsePageHeader(p)
	if err != nil {
		return nil, err
	}
	last := allowed.atLeast
	for i := range count {
		key, value, err := boltItem(p, i, pageType)
		if err != nil {
			return nil, err
		}
		order := bytes.Compare(last, key)
		tooLow := order > 0 || (i > 0 && order == 0) // only the first key may equal the lower bound
		tooHigh := allowed.below != nil && bytes.Compare(key, allowed.below) >= 0
		if tooLow || tooHigh {
			return nil, fmt.Errorf("element %d: key out of order", i)
		}
		last = key
		if pageType == boltLeaf {
			err = b.checkValue(key, value, bucket, depth)
		} else {
			last, err = b.checkChild(p, i, keyRange{atLeast: key, below: allowed.below}, bucket, depth)
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return last, nil
}

// parsePageHeader returns whether a page of Bolt's B+tree is a branch or a leaf, and how many elements it has.
func parsePageHeader(p []byte) (pageType uint16, count int, err error) {
	if len(p) < boltPageHeader {
		return 0, 0, errors.New("too short for a page")
	}
	pageType = binary.NativeEndian.Uint16(p[boltFlagsAt:])
	count = int(binary.NativeEndian.Uint16(p[boltCountAt:]))
	switch {
	case pageType != boltBranch && pageType != boltLeaf:
		return 0, 0, fmt.Errorf("unexpected type %#x", pageType)
	case boltPageHeader+count*boltElement > len(p):
		return 0, 0, fmt.Errorf("%d elements do not fit", count)
	case pageType == boltBranch && count == 0:
		return 0, 0, errors.New("branch without children")
	}
	return pageType, count, nil
}

// boltValue is a leaf element's value and whether it is a bucket.
type boltValue struct {
	bucket bool
	data   []byte
}

// boltItem returns the key of the i-th element of a page. On a leaf it also returns the value. The
// element itself has only their sizes, and their position relative to it.
func boltItem(p []byte, i int, pageType uint16) ([]byte, boltValue, error) {
	at := boltPageHeader + i*boltElement
	e := p[at:]
	u32 := func(off int) int64 { return int64(binary.NativeEndian.Uint32(e[off:])) }
	var flags, pos, ksize, vsize int64
	if pageType == boltLeaf {
		flags, pos, ksize, vsize = u32(0), u32(4), u32(8), u32(12)
	} else {
		pos, ksize = u32(0), u32(4)
	}
	start := int64(at) + pos
	if start+ksize+vsize > int64(len(p)) || start < boltPageHeader || ksize == 0 {
		return nil, boltValue{}, fmt.Errorf("element %d: out of bounds", i)
	}
	if flags > 1 { // 0 is a plain value, 1 a bucket
		return nil, boltValue{}, fmt.Errorf("element %d: unexpected flags %#x", i, flags)
	}
	key := p[start : start+ksize]
	return key, boltValue{bucket: flags == 1, data: p[start+ksize : start+ksize+vsize]}, nil
}

// checkChild checks the subtree of the i-th element of a branch page, and returns its last key. Its keys
// must be in the allowed range, and below the key of the next element, if there is one.
func (b *boltFile) checkChild(branch []byte, i int, allowed keyRange, bucket string, depth int) ([]byte, error) {
	childID := binary.NativeEndian.Uint64(branch[boltPageHeader+i*boltElement+boltChildAt:])
	if count := int(binary.NativeEndian.Uint16(branch[boltCountAt:])); i+1 < count {
		nextKey, _, err := boltItem(branch, i+1, boltBranch)
		if err != nil {
			return nil, err
		}
		allowed.below = nextKey
	}
	return b.checkTree(childID, allowed, bucket, depth+1)
}

// checkValue checks a value on a leaf page of a bucket, and a bucket with all its pages. The root holds only
// buckets, and those of the log and the settings hold none. Log entries go to onEntry.
func (b *boltFile) checkValue(key []byte, v boltValue, bucket string, depth int) error {
	switch {
	case bucket == rootBucket && b.skipsLog && string(key) == logsBucket:
	case bucket == rootBucket && v.bucket:
		b.names.buckets = append(b.names.buckets, string(key))
		return b.checkBucket(string(key), v.data, depth)
	case bucket == logsBucket && !v.bucket:
		if len(key) != 8 {
			return errors.New("malformed log index")
		}
		if b.onEntry != nil {
			b.onEntry(key, v.data)
		}
	case bucket == settingsBucket && !v.bucket:
		b.names.addSetting(key, v.data)
	case bucket == rootBucket, bucket == logsBucket, bucket == settingsBucket:
		return errors.New("bucket and value mixed up")
	case v.bucket: // within one that Chronos does not know
		return b.checkBucket(bucket, v.data, depth)
	}
	return nil
}

// checkBucket checks all pages of a bucket. value is what Bolt stores under the bucket's name: a
// header as long as that of a page, which begins with the ID of the bucket's root page.
func (b *boltFile) checkBucket(name string, value []byte, depth int) error {
	if len(value) < boltPageHeader || depth >= boltDepthMax {
		return errors.New("bucket out of bounds")
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		_, err := b.checkTree(root, anyKey, name, depth+1)
		return err
	}
	// A small bucket has no root page. Its only page, a leaf with the ID 0, is part of the value.
	inline := value[boltPageHeader:]
	if len(inline) < boltPageHeader || binary.NativeEndian.Uint64(inline) != 0 || binary.NativeEndian.Uint16(inline[boltFlagsAt:]) != boltLeaf {
		return errors.New("malformed inline bucket")
	}
	_, err := b.checkElements(inline, anyKey, name, depth+1)
	return err
}
