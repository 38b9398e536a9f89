package planner

import (
	"maps"
	"slices"
	"strings"
)

// packedIDs collects the IDs of jobs or executions. After a crowd there may be a million, so they are packed
// in sorted parts.
type packedIDs struct {
	packed []string // each has IDs in ascending order, with zero bytes between them
	recent map[string]struct{}
}

// idsPerPart is the most IDs in one part. An ID that is added repeatedly may be in several parts.
const idsPerPart = 32_768

func (e *packedIDs) add(id string) {
	if e.recent == nil {
		e.recent = map[string]struct{}{}
	}
	e.recent[id] = struct{}{}
	if len(e.recent) == idsPerPart {
		e.pack()
	}
}

func (e *packedIDs) pack() {
	if len(e.recent) > 0 {
		e.packed = append(e.packed, strings.Join(slices.Sorted(maps.Keys(e.recent)), "\x00"))
		clear(e.recent)
	}
}

func (e *packedIDs) isEmpty() bool { return len(e.packed)+len(e.recent) == 0 }

// takePart removes some IDs, and returns them in ascending order. It returns nil if there are none.
func (e *packedIDs) takePart() []string {
	e.pack()
	if len(e.packed) == 0 {
		return nil
	}
	part := e.packed[0]
	e.packed = e.packed[1:]
	return strings.Split(part, "\x00")
}
