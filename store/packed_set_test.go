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
}

// FuzzPage: a page is refused, or has entries that survive encoding.
func FuzzPage(f *testing.F) {
	var w setWriter
	f.Add(w.encode([][]byte{[]byte("a"), []byte("ab"), []byte("b")}))
	f.Add([]byte{5, 1, 'x'})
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
