package memory

import "slices"

// Cover puts a layer above all that a view has. Other views do not see it. Call it before the first read.
func (v *View) Cover(l *Layer) {
	v.layers, v.Applied = slices.Insert(v.layers, 0, l), l.Applied
}
