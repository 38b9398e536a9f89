package memory

import (
	"bytes"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// A lookup searches each layer and each level of Badger's tables from the start. When 100,000 jobs are due
// together, their records are read in the order of IDs, and the next one is a few steps from the last.

// InOrder makes Get continue from the last key of the same kind where that is faster than a lookup. Only one
// goroutine may call Get afterwards.
func (v *View) InOrder() { v.inOrder = true }

// A trail remembers where the last key of one kind, such as "jobs/", was found.
type trail struct {
	view    *View
	prefix  []byte
	inLayer []int // for each layer, the first change that is not below that key

	last      []byte // the last key that was read from Badger
	ascending int    // how many such keys in a row have ascended; negative after they were too far apart
	it        *badger.Iterator
	sources   badgerfix.Sources
	follows   bool // it stands on the first record that is not below last
	jumps     int  // how often in a row stepping has not reached the key
}

const (
	// ascendingMin is after how many ascending keys an iterator pays. It costs as much as several lookups.
	ascendingMin = 8
	// stepsMax is how many steps of an iterator cost about as much as a seek.
	stepsMax = 12
	// After jumpsMax seeks in a row, lookupsAfterJumps keys are looked up, which is cheaper than a seek.
	jumpsMax          = 3
	lookupsAfterJumps = 100
)

// trailOf returns the trail for the kind of a key.
func (v *View) trailOf(key []byte) *trail {
	prefix := key[:bytes.IndexByte(key, '/')+1]
	for _, t := range v.trails {
		if bytes.Equal(t.prefix, prefix) {
			return t
		}
	}
	t := &trail{view: v, prefix: bytes.Clone(prefix), inLayer: make([]int, len(v.layers))}
	v.trails = append(v.trails, t)
	return t
}

// get is View.Get.
func (t *trail) get(key []byte) ([]byte, error) {
	for n, l := range t.view.layers {
		i := l.lowerBoundNear(key, t.inLayer[n])
		t.inLayer[n] = i
		if i < len(l.Changes) && bytes.Equal(l.Changes[i].Key, key) {
			return l.Changes[i].Value, nil
		}
	}
	t.ascending++
	if bytes.Compare(key, t.last) <= 0 {
		t.ascending = min(t.ascending, 0)
		t.follows = false
	}
	t.last = append(t.last[:0], key...)
	if t.ascending < ascendingMin {
		return t.view.readBadger(key)
	}
	return t.advanceTo(key)
}

// lowerBoundNear is lowerBound for a key whose result is probably near or the index after it.
func (l *Layer) lowerBoundNear(key []byte, near int) int {
	if near == 0 || bytes.Compare(l.Changes[near-1].Key, key) < 0 {
		for i := near; i <= near+1; i++ {
			if i == len(l.Changes) || bytes.Compare(l.Changes[i].Key, key) >= 0 {
				return i
			}
		}
	}
	return l.lowerBound(key)
}

// advanceTo is Read for a key after the last one.
func (t *trail) advanceTo(key []byte) (value []byte, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	if t.it == nil {
		// Otherwise one step would pass any number of deleted records. The newest version of a key comes first.
		t.it, t.sources = t.view.badgerState.tables.newIterator(badger.IteratorOptions{Prefix: t.prefix, AllVersions: true})
	}
	if t.follows && t.stepTo(key) {
		err = t.sources.ErrAfterNext()
	} else {
		t.it.Seek(key)
		err = t.sources.ErrAfterSeek()
	}
	if err != nil {
		t.follows = false // so that the next key meets the damage, too
		return nil, damage.Classify(err)
	}
	t.follows = t.jumps < jumpsMax
	if !t.follows {
		t.jumps = 0
		t.ascending = -lookupsAfterJumps
	}
	if !t.it.Valid() {
		return nil, nil
	}
	item := t.it.Item()
	if !bytes.Equal(item.Key(), key) || item.IsDeletedOrExpired() {
		return nil, nil
	}
	return t.view.badgerState.tables.ValueOf(item, nil)
}

// stepTo moves the iterator to the first record that is not below key. It returns false if that is too far.
func (t *trail) stepTo(key []byte) bool {
	for range stepsMax {
		if !t.it.Valid() || bytes.Compare(t.it.Item().Key(), key) >= 0 {
			t.jumps = 0
			return true
		}
		t.it.Next()
	}
	t.jumps++
	return false
}

func (t *trail) close() {
	if t.it != nil {
		t.it.Close()
	}
}
