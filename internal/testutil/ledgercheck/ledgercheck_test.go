package ledgercheck

import "testing"

func TestRangesThatAlternate(t *testing.T) {
	kept := func(due, to int64, count int) Record { return Record{Version: 1, Due: due, To: to, Count: count} }
	removed := func(due, to int64, count int) Record {
		return Record{Version: 1, Due: due, To: to, Count: count, IsRemoved: true}
	}
	for name, c := range map[string]struct {
		records []Record
		isRight bool
	}{
		"kept and removed":       {[]Record{removed(1, 7, 4), kept(2, 8, 4)}, true},
		"two within one":         {[]Record{kept(2, 3, 2), kept(5, 7, 2), removed(1, 8, 4)}, true},
		"one is counted twice":   {[]Record{removed(1, 7, 4), kept(2, 8, 5)}, false},
		"one is not counted":     {[]Record{removed(1, 7, 4), kept(2, 8, 3)}, false},
		"both end at one time":   {[]Record{removed(1, 8, 4), kept(2, 8, 4)}, false},
		"both are kept":          {[]Record{kept(1, 7, 4), kept(2, 8, 4)}, false},
		"two overlap within one": {[]Record{removed(1, 8, 4), kept(2, 5, 2), kept(3, 7, 2)}, false},
	} {
		g := NewGeneration(1)
		g.Require([]int64{1, 2, 3, 4, 5, 6, 7, 8}, nil)
		isRight := true
		Check([]*Generation{g}, c.records, func(int64, string, ...any) { isRight = false })
		if isRight != c.isRight {
			t.Errorf("%s: accepted: %v", name, isRight)
		}
	}
}
