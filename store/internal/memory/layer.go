package memory

import (
	"bytes"
	"sort"

	"github.com/chronos-go/chronos/store/internal/record"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// ChangeCost is how many bytes Badger counts for a change besides its key and value, rounded up.
const ChangeCost = 16

// Change is what a commit did to one record.
type Change struct {
	Key        []byte
	Value      []byte // nil: the record was deleted
	Existed    bool   // the record existed before
	SizeBefore int32  // of its value then; 0 if that is not known
}

// Size returns how many bytes Badger counts for the change.
func (c *Change) Size() int { return len(c.Key) + len(c.Value) + ChangeCost }

// IsLarge reports whether the change writes a large value.
func (c *Change) IsLarge() bool { return valuefile.IsLarge(c.Key, len(c.Value)) }

// SizeOf returns how many bytes Badger counts for changes.
func SizeOf(changes []Change) (size int) {
	for i := range changes {
		size += changes[i].Size()
	}
	return size
}

// Layer is what some consecutive commits did: the newest change of each record, in key order. It
// never changes.
type Layer struct {
	Changes []Change
	Size    int             // of keys and values, with what Badger adds
	Applied *record.Applied // of the newest commit

	items itemLoad

	lastJob []byte // the greatest key below jobsEnd, nil if there is none
}

// NewLayer returns a layer of changes in key order. It notes where the keys of jobs end, so that
// looking up a job beyond them needs no search.
func NewLayer(changes []Change, applied *record.Applied) *Layer {
	l := &Layer{Changes: changes, Applied: applied}
	for i := range changes {
		c := &changes[i]
		l.Size += c.Size()
		if c.IsLarge() {
			l.items.largeBytes += len(c.Value)
		}
	}
	for _, kind := range itemKinds {
		l.items.count(l.ofKind(kind))
	}
	// The runs of groups are a backlog only if they pass through a queue.
	l.items.written += min(len(l.ofKind([]byte("groupschedules/"))), len(l.ofKind([]byte("waiting/"))))
	if n := l.lowerBound(jobsEnd); n > 0 {
		l.lastJob = changes[n-1].Key
	}
	return l
}

// ofKind returns the changes to the records of a kind.
func (l *Layer) ofKind(kind []byte) []Change {
	from := l.Changes[l.lowerBound(kind):]
	return from[:sort.Search(len(from), func(i int) bool { return !bytes.HasPrefix(from[i].Key, kind) })]
}

// lowerBound returns the index of the first change whose key is not below key.
func (l *Layer) lowerBound(key []byte) int {
	return sort.Search(len(l.Changes), func(i int) bool { return bytes.Compare(l.Changes[i].Key, key) >= 0 })
}

// find returns the change of a key, nil if there is none.
func (l *Layer) find(key []byte) *Change {
	if i := l.lowerBound(key); i < len(l.Changes) && bytes.Equal(l.Changes[i].Key, key) {
		return &l.Changes[i]
	}
	return nil
}

// Finder looks up keys of a layer in ascending order, which takes one pass for all of them.
type Finder struct {
	rest   []Change
	prefix int // length of what all keys begin with
}

// Finder returns a finder for the keys with a prefix. A nil layer has none.
func (l *Layer) Finder(prefix string) *Finder {
	if l == nil {
		return &Finder{}
	}
	return &Finder{l.changesWithin([]byte(prefix), nil, false).Changes, len(prefix)}
}

// Value returns what the finder's sorted changes write to the record with a key, nil for nothing or a
// deletion. Pass the key without the prefix for which the finder was made. The finder only moves forward,
// so ask for keys in ascending order.
func (f *Finder) Value(key []byte) []byte {
	for ; len(f.rest) > 0; f.rest = f.rest[1:] {
		order := bytes.Compare(f.rest[0].Key[f.prefix:], key)
		if order == 0 {
			return f.rest[0].Value
		}
		if order > 0 {
			break
		}
	}
	return nil
}

// Merge merges layers (sorted lists of changes), which come oldest first, into one. Where several
// change a record, the newest change counts. A record that was created and deleted again is left out.
// Merge copies each change once, however many layers there are.
func Merge(layers []*Layer) *Layer {
	if len(layers) == 1 {
		return layers[0]
	}
	m, total := fillMergeHeap(make(mergeHeap, 0, len(layers)), layers) // m[0] has the lowest key
	out := make([]Change, 0, total)
	for len(m) > 0 {
		n := m.countBeforeOtherLayers()
		out = appendSortedChanges(out, m[0].changes[:n])
		m.dropFirst(n)
	}
	out = dropLastIfNoOp(out) // created and deleted again; appendSortedChanges has dropped the earlier ones
	return NewLayer(out, layers[len(layers)-1].Applied)
}

// appendSortedChanges appends changes to merged, and keeps one change per key. Both lists are sorted by
// key, and changes is not empty. Its first key is at least the last key of merged, so only these two can
// be equal.
func appendSortedChanges(merged, changes []Change) []Change {
	if last := len(merged) - 1; last >= 0 && bytes.Equal(merged[last].Key, changes[0].Key) {
		merged[last].Value = changes[0].Value // the same record; changes has the newer value
		changes = changes[1:]
	}
	if len(changes) == 0 {
		return merged
	}
	// Higher keys follow, so the last record of merged has its final value. Drop it if it was created
	// and then deleted, which leaves nothing to write.
	merged = dropLastIfNoOp(merged)
	return append(merged, changes...)
}

// fillMergeHeap adds the layers that have changes to an empty heap, and orders it. It also returns the
// number of all changes.
func fillMergeHeap(m mergeHeap, layers []*Layer) (mergeHeap, int) {
	total := 0
	for layerIndex, l := range layers {
		total += len(l.Changes)
		if len(l.Changes) > 0 {
			m = append(m, layerRemainder{changes: l.Changes, layerIndex: layerIndex})
		}
	}
	for i := len(m)/2 - 1; i >= 0; i-- {
		m.siftDown(i)
	}
	return m, total
}

// dropLastIfNoOp removes the last change if it created and deleted a record, which leaves nothing to
// write.
func dropLastIfNoOp(out []Change) []Change {
	if n := len(out); n > 0 && out[n-1].Value == nil && !out[n-1].Existed {
		return out[:n-1]
	}
	return out
}

// mergeHeap is a heap of what is left of the layers that are merged. First comes the lowest key, and
// of several changes of one record the oldest.
type mergeHeap []layerRemainder

type layerRemainder struct {
	changes    []Change
	layerIndex int // 0 is the oldest layer
}

// before orders the layers in the heap by their next key. With equal keys the older layer comes first,
// so that the newer one overwrites it.
func (m mergeHeap) before(i, j int) bool {
	order := bytes.Compare(m[i].changes[0].Key, m[j].changes[0].Key)
	return order < 0 || (order == 0 && m[i].layerIndex < m[j].layerIndex)
}

// countBeforeOtherLayers returns how many changes of the layer at the top of the heap sort before those of all
// other layers, at least one. Merge copies them at once. Such stretches are often long, so it doubles
// its step and then searches in between.
func (m mergeHeap) countBeforeOtherLayers() int {
	if len(m) == 1 {
		return len(m[0].changes)
	}
	second := 1 // the smaller child of the top
	if len(m) > 2 && m.before(2, 1) {
		second = 2
	}
	run := m[0].changes
	limit := m[second].changes[0].Key
	reachesLimit := func(i int) bool { return i >= len(run) || bytes.Compare(run[i].Key, limit) >= 0 }
	// The result lies between low and high.
	low := 1
	high := 1
	for !reachesLimit(high) {
		low = high + 1
		high = 2 * high
	}
	return low + sort.Search(high-low, func(i int) bool { return reachesLimit(low + i) })
}

// dropFirst removes n changes from the layer at the top of the heap, and the layer if it is then
// empty. It restores the order of the heap.
func (m *mergeHeap) dropFirst(n int) {
	h := *m
	h[0].changes = h[0].changes[n:]
	if len(h[0].changes) == 0 {
		last := len(h) - 1
		h[0], h[last] = h[last], layerRemainder{}
		h = h[:last]
		*m = h
	}
	h.siftDown(0)
}

// siftDown moves element i down until the heap is in order.
func (m mergeHeap) siftDown(i int) {
	for {
		first := 2*i + 1
		if first >= len(m) {
			return
		}
		if other := first + 1; other < len(m) && m.before(other, first) {
			first = other
		}
		if !m.before(first, i) {
			return
		}
		m[i], m[first] = m[first], m[i]
		i = first
	}
}
