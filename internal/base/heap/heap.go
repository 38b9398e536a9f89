// Package heap is a priority queue, which returns its smallest value first.
package heap

// Heap is a binary heap. Unlike container/heap, it allocates nothing for each value. The zero value works once Less is set.
type Heap[T any] struct {
	// Less reports whether a comes before b.
	Less func(a, b T) bool
	// Moved, if set, hears at which index a value is, for Fix and Remove. It is -1 for one
	// that was taken out.
	Moved func(x T, index int)

	items []T
}

// Len is the number of values.
func (h *Heap[T]) Len() int { return len(h.items) }

// First is the smallest value. There must be one.
func (h *Heap[T]) First() T { return h.items[0] }

// All returns the values in the order of the heap, for reading only: those at 2i+1 and 2i+2 do not
// come before that at i.
func (h *Heap[T]) All() []T { return h.items }

// Push adds a value.
func (h *Heap[T]) Push(x T) {
	h.items = append(h.items, x)
	h.moved(len(h.items) - 1)
	h.up(len(h.items) - 1)
}

// Pop takes the smallest value out.
func (h *Heap[T]) Pop() T { return h.Remove(0) }

// Fix puts the value at an index, 0 for the first, in its new place after it has changed.
func (h *Heap[T]) Fix(index int) {
	if !h.down(index, len(h.items)) {
		h.up(index)
	}
}

// Remove removes and returns the value at an index. The last value takes its place, and moves down
// or up until the heap is in order again.
func (h *Heap[T]) Remove(index int) T {
	last := len(h.items) - 1
	if index != last {
		h.swap(index, last)
		if !h.down(index, last) {
			h.up(index)
		}
	}
	x := h.items[last]
	clear(h.items[last:])
	h.items = h.items[:last]
	if h.Moved != nil {
		h.Moved(x, -1) // -1: it is no longer in the heap
	}
	return x
}

// up moves a value towards the first one, until it does not come before its parent.
func (h *Heap[T]) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !h.Less(h.items[i], h.items[parent]) {
			return
		}
		h.swap(i, parent)
		i = parent
	}
}

// down moves a value away from the first one, among the first n values, until none of its children comes
// before it. It reports whether the value has moved.
func (h *Heap[T]) down(from, n int) bool {
	i := from
	for {
		child := 2*i + 1
		if child >= n {
			break
		}
		if right := child + 1; right < n && h.Less(h.items[right], h.items[child]) {
			child = right
		}
		if !h.Less(h.items[child], h.items[i]) {
			break
		}
		h.swap(i, child)
		i = child
	}
	return i > from
}

func (h *Heap[T]) swap(i, j int) {
	h.items[i], h.items[j] = h.items[j], h.items[i]
	h.moved(i)
	h.moved(j)
}

func (h *Heap[T]) moved(index int) {
	if h.Moved != nil {
		h.Moved(h.items[index], index)
	}
}
