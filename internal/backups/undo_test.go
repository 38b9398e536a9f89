package backups

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// Whatever the order of backups and steps back, the files that are not set aside are the ancestors of the present state.
func TestSetAsideLeavesTheAncestors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := testseed.Rand(t)
		for range 50 {
			s := &site{t: t, files: map[string][]byte{}}
			parent, present := map[string]string{}, ""
			for step := range uint64(15) {
				time.Sleep(time.Duration(random.IntN(3)) * time.Second)
				c, err := Choose(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				if step > 0 && random.IntN(3) == 0 {
					to := c.All[random.IntN(len(c.All))]
					if err := c.GoBack(t.Context(), to, to.Time); err != nil {
						t.Fatal(err)
					}
					present = to.Name
				} else {
					f := File{number: step + 1, Time: time.Now()}.named()
					s.files[f.Name], parent[f.Name], present = nil, present, f.Name
				}
				var got, want []string
				for _, f := range s.stored() {
					if !f.SetAside {
						got = append(got, f.Name)
					}
				}
				for name := present; name != ""; name = parent[name] {
					want = append(want, name)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("not set aside: %v, want %v", got, want)
				}
			}
		}
	})
}

func TestUndoCovers(t *testing.T) {
	now := time.Now()
	u := undo{toRank: 4, toIndex: 10, fromRank: 8, fromTime: now}
	for name, c := range map[string]struct {
		f    File
		want bool
	}{
		"the choice":                           {File{number: 2, index: 10, Time: now}, false},
		"a last backup under its claim":        {File{number: 2, index: 11, Time: now}, true},
		"an unclaimed one after it":            {File{number: 2, index: 10, unclaimed: true, Time: now}, true},
		"of a store that was emptied since":    {File{number: 3, Time: now.Add(time.Second)}, false},
		"the first after it, by a wrong clock": {File{number: 5, Time: now.Add(-time.Hour)}, false},
	} {
		if got := u.covers(c.f); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
