package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// countedSource counts the lookups that a descent leaves to its source.
type countedSource struct {
	source
	lookups int
}

func (c *countedSource) value(key []byte) ([]byte, error) {
	c.lookups++
	return c.source.value(key)
}

func TestDescent(t *testing.T) {
	const count = 600
	exec := func(i int) string { return fmt.Sprintf("%04d", i) }
	s := open(t, Options{})
	fill := func(step, edit int) {
		change(t, s, func(tx *Tx) (err error) {
			for i := 0; i < count && err == nil; i += step {
				for _, job := range []string{"a", "b"} {
					if i%7 == edit {
						err = tx.DeletePayload(job, exec(i))
					} else {
						err = tx.PutPayload(job, exec(i), fmt.Append(nil, job, i, edit))
					}
				}
			}
			return err
		})
	}
	fill(1, 0)
	flush(t, s)
	fill(5, 1) // these stay in memory, above Badger's

	down := func(step int) (order []int) {
		for i := count + 20; i >= 0; i -= step {
			order = append(order, i)
		}
		return order
	}
	for name, c := range map[string]struct {
		order      []int
		lookupsMax int // for each job
	}{
		"each":        {down(1), descendingMin},
		"every third": {down(3), descendingMin},
		"twice":       {slices.Concat(down(1), down(1)), 3 * descendingMin},
		"far apart":   {down(2 * stepsMax), count},
		"random":      {rand.New(rand.NewPCG(1, 2)).Perm(count), count},
	} {
		err := s.View(func(r *Reader) error {
			readAll := func() (all []string) {
				for _, i := range c.order {
					for _, job := range []string{"a", "b"} {
						p, err := r.Payload(job, exec(i))
						all = append(all, fmt.Sprint(string(p.GetData()), err))
					}
				}
				return all
			}
			want := readAll()
			counted := &countedSource{source: r.src}
			r.src = counted
			defer r.Descend()()
			if got := readAll(); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
			if counted.lookups > 2*c.lookupsMax {
				t.Errorf("%s: %d lookups, want at most %d", name, counted.lookups, 2*c.lookupsMax)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
