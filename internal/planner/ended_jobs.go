package planner

import (
	"maps"
	"slices"
	"strings"
)

// endedJobs collects the IDs of the jobs in which something has ended. After a crowd there may be a million,
// so they are packed in sorted parts.
type endedJobs struct {
	packed []string // each has IDs in ascending order, with zero bytes between them
	recent map[string]struct{}
}

// jobsPerPart is how many jobs a part has. A job that ends often may be in several.
const jobsPerPart = 32_768

func (e *endedJobs) add(job string) {
	if e.recent == nil {
		e.recent = map[string]struct{}{}
	}
	if e.recent[job] = struct{}{}; len(e.recent) == jobsPerPart {
		e.pack()
	}
}

func (e *endedJobs) pack() {
	if len(e.recent) > 0 {
		e.packed = append(e.packed, strings.Join(slices.Sorted(maps.Keys(e.recent)), "\x00"))
		clear(e.recent)
	}
}

// takePart removes some jobs, and returns them in ascending order. It returns nil if there are none.
func (e *endedJobs) takePart() []string {
	if e.pack(); len(e.packed) == 0 {
		return nil
	}
	part := e.packed[0]
	e.packed = e.packed[1:]
	return strings.Split(part, "\x00")
}
