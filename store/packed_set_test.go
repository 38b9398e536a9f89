package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestPackedSetAgainstModel: a set grows, shrinks and grows again, and has the entries of a map in both directions.
func TestPackedSetAgainstModel(t *testing.T) {
	s, rnd, model := open(t, Options{InMemory: true}), rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	const set = setID(7)
	entry := func(n int) string { return fmt.Sprintf("%04d%s", n, strings.Repeat("x", n%90)) }
	var w setWriter
	for round := range 240 {
		var changes []setChange
		first, shrinks := rnd.IntN(1500), round/60%2 == 1
		for n := first; n < first+rnd.IntN(600); n += 1 + rnd.IntN(2) {
			add := !shrinks && rnd.IntN(4) > 0
			changes = append(changes, setChange{[]byte(entry(n)), add})
			if model[entry(n)] = true; !add {
				delete(model, entry(n))
			}
		}
		rnd.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
		change(t, s, func(tx *Tx) error { return w.change(tx, set, changes) })
		var low, high []string
		middle := []byte(entry(rnd.IntN(1500)))
		err := s.View(func(r *Reader) error {
			return errors.Join(
				r.eachInSetBelow(set, middle, func(e []byte) bool { low = append(low, string(e)); return true }),
				r.eachInSet(set, middle, func(e []byte) (bool, error) { high = append(high, string(e)); return true, nil }))
		})
		slices.Reverse(low)
		if want := slices.Sorted(maps.Keys(model)); err != nil || !slices.Equal(append(low, high...), want) {
			t.Fatalf("round %d: %d and %d entries, want %d (%v)", round, len(low), len(high), len(want), err)
		}
	}
	if err := s.View(func(r *Reader) error {
		var list entryList
		return r.Scan(set.prefix(), nil, func(key []byte, decode func(Message) error) (bool, error) {
			list.reset()
			err := list.addDecoded(key, decode)
			if len(list.text) > 3*pageSize || len(list.text) == 0 && key[pageKeyHead-1] != lastPage {
				t.Errorf("page %q has %d bytes", key, len(list.text))
			}
			return true, err
		})
	}); err != nil {
		t.Fatal(err)
	}
	wantDigest(t, s, 0x296f7e837a496eeb)
}

// Changes reach pages that are far apart, and a set that has lost all its pages takes entries again.
func TestPackedSetWithManyPages(t *testing.T) {
	const set, size = setID(7), 3 * pageGapMax
	s := open(t, Options{InMemory: true})
	entry := func(n int) []byte { return fmt.Appendf(nil, "%03d%s", n, strings.Repeat("x", pageSize)) } // a page for each
	apply := func(add bool, numbers ...int) (written int) {
		var changes []setChange
		for _, n := range numbers {
			changes = append(changes, setChange{entry(n), add})
		}
		change(t, s, func(tx *Tx) error {
			err := new(setWriter).change(tx, set, changes)
			written, _ = tx.Size()
			return err
		})
		return written
	}
	wantFirst := func(want string) {
		t.Helper()
		var got []string
		err := s.View(func(r *Reader) error {
			return r.eachInSet(set, nil, func(e []byte) (bool, error) { got = append(got, string(e[:3])); return len(got) < 2, nil })
		})
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("the set begins with %v, %v; want %s", got, err, want)
		}
	}
	var all []int
	for n := range size {
		all = append(all, n)
	}
	apply(true, all...)
	if written := apply(false, 1, 5, size-2); written != 3 {
		t.Errorf("removing three entries has written %d pages", written)
	}
	wantFirst("[000 002]")
	apply(false, all...)
	wantFirst("[]")
	apply(true, 3)
	wantFirst("[003]")
	wantDigest(t, s, 0xb72704a5297ab7db)
}

func TestMalformedPagesAreRefused(t *testing.T) {
	for name, page := range map[string][]byte{
		"no length":         {0},
		"shares too much":   {1, 0},
		"ends in an entry":  {0, 2, 'x'},
		"too long an entry": appendEntry(nil, nil, make([]byte, entryMax+1)),
	} {
		if err := new(entryList).addPage(nil, page); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzPage: a page is refused, or has entries that survive encoding.
func FuzzPage(f *testing.F) {
	var w setWriter
	f.Add(w.encode([][]byte{[]byte("a"), []byte("ab"), []byte("b")}))
	f.Add([]byte{5, 1, 'x'})
	f.Add([]byte{0, 2, 'a', 'b', 1, 0})
	f.Fuzz(func(t *testing.T, page []byte) {
		var first, second entryList
		if first.addPage(nil, page) != nil {
			return
		}
		if err := second.addPage(nil, new(setWriter).encode(first.entries)); err != nil || !slices.EqualFunc(first.entries, second.entries, slices.Equal) {
			t.Fatalf("%q became %q (%v)", first.entries, second.entries, err)
		}
	})
}

// A shorter length would still decode, but to other pages than older releases write.
func TestSharedLength(t *testing.T) {
	text := []byte("abcdefghijklmnopqrstuvwxyz")
	for want := range len(text) {
		other := slices.Clone(text)
		other[want] ^= 1 << (want % 7)
		for _, b := range [][]byte{other, other[:want+1], other[:want]} {
			if got := sharedLength(text, b); got != want || sharedLength(b, text) != want {
				t.Errorf("%q shares %d bytes, want %d", b, got, want)
			}
		}
	}
}
