package heap

import (
	"slices"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

func TestHeapGivesTheSmallestFirst(t *testing.T) {
	h := Heap[int]{Less: func(a, b int) bool { return a < b }}
	want := testseed.Rand(t).Perm(1000)
	for _, x := range want {
		h.Push(x)
	}
	slices.Sort(want)
	var got []int
	for h.Len() > 0 {
		if h.First() != len(got) {
			t.Fatalf("first is %d", h.First())
		}
		got = append(got, h.Pop())
	}
	if !slices.Equal(got, want) {
		t.Errorf("%v", got)
	}
}

func TestHeapTellsWhereValuesAre(t *testing.T) {
	type item struct{ value, index int }
	h := Heap[*item]{
		Less:  func(a, b *item) bool { return a.value < b.value },
		Moved: func(x *item, index int) { x.index = index },
	}
	var all []*item
	for _, x := range testseed.Rand(t).Perm(100) {
		all = append(all, &item{value: x})
		h.Push(all[len(all)-1])
	}
	for i, x := range all {
		if i%2 == 0 {
			if h.Remove(x.index) != x || x.index != -1 {
				t.Fatalf("removed another than %v", x)
			}
			continue
		}
		x.value = 100 - x.value
		h.Fix(x.index)
	}
	if h.Len() != 50 || len(h.All()) != 50 {
		t.Fatalf("%d are left", h.Len())
	}
	for last := -1; h.Len() > 0; {
		x := h.Pop()
		if x.value < last {
			t.Fatalf("%d comes after %d", x.value, last)
		}
		last = x.value
	}
}
