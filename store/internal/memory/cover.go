package memory

import "slices"

// Cover adds l to the view as its newest layer. Other views do not see l. Call it before the first read.
func (v *View) Cover(l *Layer) {
	v.layers = slices.Insert(v.layers, 0, l)
	v.Applied = l.Applied
}
