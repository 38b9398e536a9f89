package store

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/record"
)

// A packed set is a sorted set of byte strings, its entries. It keeps neighbors together in pages. The
// executions of one log entry are mostly neighbors, so a thousand of them change a few records of a set, where
// a key for each would change a thousand.
//
//	order/{set}\x00{bound}  a page with the entries up to bound that no page before it has
//	order/{set}\x01         the last page, which has all further entries
//
// The pages of setLocks and setTicks have another prefix of the same length in place of order/{set}.
//
// A page that grows too large is split, and an empty one is deleted. The last page stays, and knows where it
// begins. Most changes are there, and so need no search.

// setID names a packed set.
type setID uint8

const (
	// pageSize is the size above which a page is split. Removing one entry writes its whole page.
	pageSize = 1 << 10
	// entryMax is the size of the longest entry, which must fit into a key. Calls accept no IDs of half that length.
	entryMax = 2 << 10

	innerPage, lastPage = 0, 1
	pageKeyHead         = len(prefixOrder) + 2 // the bytes before the bound
)

// The sets outside the query index. No job's ID begins with a zero byte, so no page has the key locks/{job}.
const (
	setLocks = setID(0xee)
	setTicks = setID(0xef)

	lockPages = prefixLocks + "\x00"
	tickPages = prefixTicks + "\x00"
)

func (s setID) prefix() []byte {
	switch s {
	case setLocks:
		return []byte(lockPages)
	case setTicks:
		return []byte(tickPages)
	}
	return append([]byte(prefixOrder), byte(s))
}

// setOfPage returns the set that the page with a key belongs to, or false if the key is not that of a page.
func setOfPage(key []byte) (setID, bool) {
	if len(key) < pageKeyHead {
		return 0, false
	}
	head := string(key[:pageKeyHead-1])
	switch {
	case head == lockPages:
		return setLocks, true
	case head == tickPages:
		return setTicks, true
	case head[:len(prefixOrder)] == prefixOrder:
		return setID(head[len(prefixOrder)]), true
	}
	return 0, false
}

// Packable reports whether the ID of an execution is short enough for the pages of locks/ and ticks/. For the
// ID of a job, pass an empty exec.
func Packable(job, exec string) bool { return len(job)+len(exec) <= entryMax/2 }

func (s setID) lastPageKey() []byte { return append(s.prefix(), lastPage) }
func (s setID) pageKey(bound []byte) []byte {
	return append(append(s.prefix(), innerPage), bound...)
}

// appendEntry encodes an entry of a page: how many bytes it shares with the one before it, how many others
// it has, and these.
func appendEntry(page, previous, entry []byte) []byte {
	shared := sharedLength(previous, entry)
	page = binary.AppendUvarint(page, uint64(shared))
	page = binary.AppendUvarint(page, uint64(len(entry)-shared))
	return append(page, entry[shared:]...)
}

// sharedLength returns the length of the longest prefix that a and b share. It compares eight bytes at a time.
func sharedLength(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for ; n+8 <= most; n += 8 {
		if differing := binary.LittleEndian.Uint64(a[n:n+8]) ^ binary.LittleEndian.Uint64(b[n:n+8]); differing != 0 {
			return n + bits.TrailingZeros64(differing)/8
		}
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

// entryList holds entries in one piece of memory.
type entryList struct {
	text    []byte
	entries [][]byte // parts of text, or of the memory that it had before it grew
}

func (l *entryList) reset() {
	l.text = l.text[:0]
	l.entries = l.entries[:0]
}

// addPage appends the entries of a page.
func (l *entryList) addPage(key, page []byte) error {
	var previous []byte
	for len(page) > 0 {
		shared, n := binary.Uvarint(page)
		own, m := binary.Uvarint(page[max(n, 0):])
		if n <= 0 || m <= 0 || shared > uint64(len(previous)) || own > uint64(len(page)-n-m) || shared+own > entryMax {
			return damage.Errorf("record %q: malformed page", key)
		}
		start := len(l.text)
		rest := page[n+m:]
		l.text = append(append(l.text, previous[:shared]...), rest[:own]...)
		previous = l.text[start:]
		page = rest[own:]
		l.entries = append(l.entries, previous)
	}
	return nil
}

// pageKeyOf returns the key of the page in which an entry belongs, nil if the set never had an entry.
func (r *Reader) pageKeyOf(set setID, entry []byte) (key []byte, err error) {
	err = r.Scan(set.prefix(), set.pageKey(entry), func(found []byte, _ func(Message) error) (bool, error) {
		key = bytes.Clone(found)
		return false, nil
	})
	return key, err
}

// eachInSet calls fn with the entries of a set in ascending order, from an entry on. They are valid within fn only.
func (r records) eachInSet(set setID, from []byte, fn func(entry []byte) (bool, error)) error {
	var list entryList
	return r.src.Scan(set.prefix(), set.pageKey(from), func(key []byte, decode func(Message) error) (bool, error) {
		list.reset()
		if err := list.addDecoded(key, decode); err != nil {
			return false, err
		}
		for _, entry := range list.entries[list.countBelow(from):] {
			if more, err := fn(entry); err != nil || !more {
				return false, err
			}
		}
		return true, nil
	})
}

// eachInSetBelow calls fn with the entries of a set that are lower than below, in descending order, until it
// returns false. They are valid within fn only.
func (r *Reader) eachInSetBelow(set setID, below []byte, fn func(entry []byte) bool) error {
	var list entryList
	passPage := func() (goesOn bool) {
		for _, entry := range slices.Backward(list.entries[:list.countBelow(below)]) {
			if !fn(entry) {
				return false
			}
		}
		return true
	}
	// The last page is looked up, because it changes often, and a scan would pass each of its old versions.
	last, err := read[record.IndexPage](r.src, set.lastPageKey())
	if last == nil {
		return err
	}
	start := set.pageKey(last.Above)
	if bytes.Compare(below, last.Above) > 0 {
		if err := list.addPage(set.lastPageKey(), last.Entries); err != nil || !passPage() || len(last.Above) == 0 {
			return err
		}
	} else if start, err = r.pageKeyOf(set, below); start == nil {
		return err
	}
	return r.ScanReverse(set.prefix(), start, func(key []byte, decode func(Message) error) (bool, error) {
		list.reset()
		err := list.addDecoded(key, decode)
		return err == nil && passPage(), err
	})
}

// addDecoded appends the entries of a page that a scan has found.
func (l *entryList) addDecoded(key []byte, decode func(Message) error) error {
	var page record.IndexPage
	if err := decode(&page); err != nil {
		return err
	}
	return l.addPage(key, page.Entries)
}

// countBelow returns how many entries of a sorted list are lower than one.
func (l *entryList) countBelow(entry []byte) int {
	n, _ := slices.BinarySearchFunc(l.entries, entry, bytes.Compare)
	return n
}

// setChange adds an entry to a set, or removes it.
type setChange struct {
	entry []byte
	add   bool
}

// setWriter changes packed sets. It keeps its memory for the next time.
type setWriter struct {
	old     entryList
	merged  [][]byte
	encoded []byte
}

// change applies changes to a set, at most one for each entry. It writes each page once.
func (w *setWriter) change(t *Tx, set setID, changes []setChange) error {
	slices.SortFunc(changes, func(a, b setChange) int { return bytes.Compare(a.entry, b.entry) })
	lastKey := set.lastPageKey()
	last := &record.IndexPage{}
	if _, err := t.Get(lastKey, last); err != nil {
		return err
	}
	for len(changes) > 0 && bytes.Compare(changes[0].entry, last.Above) <= 0 {
		pages, err := findPages(t, set, changes)
		if err != nil {
			return err
		}
		if len(pages) == 0 { // those before the last have been deleted
			break
		}
		for _, p := range pages {
			if err := w.changePage(t, set, p.key, p.page, changes[:p.changes]); err != nil {
				return err
			}
			changes = changes[p.changes:]
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return w.changePage(t, set, lastKey, last, changes)
}

// foundPage is a page, and how many changes belong in it.
type foundPage struct {
	key     []byte
	page    *record.IndexPage
	changes int
}

// pageGapMax is how many pages a search passes in about the time that a new search takes.
const pageGapMax = 32

// findPages returns the pages in which the first of sorted changes belong, as long as these are near each other.
// It leaves out the last page of the set.
func findPages(t *Tx, set setID, changes []setChange) (pages []foundPage, err error) {
	gap := 0
	err = t.Scan(set.pageKey(nil), set.pageKey(changes[0].entry), func(key []byte, decode func(Message) error) (bool, error) {
		n := 0
		for n < len(changes) && bytes.Compare(changes[n].entry, key[pageKeyHead:]) <= 0 {
			n++
		}
		if n == 0 {
			gap++
			return gap < pageGapMax, nil
		}
		page := &record.IndexPage{}
		gap = 0
		pages = append(pages, foundPage{bytes.Clone(key), page, n})
		changes = changes[n:]
		return len(changes) > 0, decode(page)
	})
	return pages, err
}

// changePage applies sorted changes to the page in which they belong. If it grows too large, its first entries
// move to new pages.
func (w *setWriter) changePage(t *Tx, set setID, key []byte, page *record.IndexPage, changes []setChange) error {
	w.old.reset()
	if err := w.old.addPage(key, page.Entries); err != nil {
		return err
	}
	entries := w.merge(changes)
	isLast := key[pageKeyHead-1] == lastPage
	if len(entries) == 0 && !isLast {
		return t.Delete(key)
	}
	page.Entries = w.encode(entries)
	// Pages of equal length all have room for more, so that single additions do not split off tiny ones.
	for pages := min(len(page.Entries)/pageSize+1, len(entries)); pages > 1; pages-- {
		first := entries[:len(entries)/pages]
		bound := first[len(first)-1]
		newKey := set.pageKey(bound)
		if err := t.assumeAbsent(newKey); err != nil {
			return err
		}
		if err := t.putUncached(newKey, &record.IndexPage{Entries: w.encode(first)}); err != nil {
			return err
		}
		entries = entries[len(first):]
		if pages == 2 {
			page.Entries = w.encode(entries)
		}
		if isLast {
			page.Above, _ = boundWithoutGroup(set, bound)
		}
	}
	if isLast {
		return t.Put(key, page)
	}
	return putInnerPage(t, set, key, page, entries[len(entries)-1])
}

// putInnerPage writes a page that ends with an entry. That becomes its bound if the old one names a group, and has left.
func putInnerPage(t *Tx, set setID, key []byte, page *record.IndexPage, lastEntry []byte) error {
	bound := key[pageKeyHead:]
	if _, hasGroup := boundWithoutGroup(set, bound); !hasGroup || bytes.Equal(bound, lastEntry) {
		return t.Put(key, page)
	}
	if err := t.Delete(key); err != nil {
		return err
	}
	return t.Put(set.pageKey(lastEntry), page)
}

// merge returns the entries of w.old after sorted changes.
func (w *setWriter) merge(changes []setChange) [][]byte {
	old := w.old.entries
	w.merged = w.merged[:0]
	for _, c := range changes {
		for len(old) > 0 {
			order := bytes.Compare(old[0], c.entry)
			if order < 0 {
				w.merged = append(w.merged, old[0])
			}
			if order <= 0 {
				old = old[1:]
			}
			if order >= 0 {
				break
			}
		}
		if c.add {
			w.merged = append(w.merged, c.entry)
		}
	}
	w.merged = append(w.merged, old...)
	return w.merged
}

// encode returns entries as a page has them. The result is valid until the next call.
func (w *setWriter) encode(entries [][]byte) []byte {
	var previous []byte
	w.encoded = w.encoded[:0]
	for _, entry := range entries {
		w.encoded = appendEntry(w.encoded, previous, entry)
		previous = entry
	}
	return w.encoded
}
