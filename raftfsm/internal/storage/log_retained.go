package storage

import (
	"math"
	"slices"
	"sync"
	"time"
)

// retainedEntries are the parts of the log that followers still need.
type retainedEntries struct {
	mu    sync.Mutex
	parts []*retainedPart
}

type retainedPart struct {
	from  uint64
	until time.Time // zero until it is released
}

// Retain keeps compactions from removing the entries from an index on, until some time after release is called.
func (s *LogStore) Retain(from uint64) (release func(after time.Duration)) {
	l := &s.retained
	part := &retainedPart{from: max(from, 1)}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropReleased()
	l.parts = append(l.parts, part)
	return func(after time.Duration) {
		l.mu.Lock()
		defer l.mu.Unlock()
		part.until = time.Now().Add(after)
	}
}

// first returns the first entry that is retained.
func (l *retainedEntries) first() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropReleased()
	first := uint64(math.MaxUint64)
	for _, part := range l.parts {
		first = min(first, part.from)
	}
	return first
}

func (l *retainedEntries) dropReleased() {
	l.parts = slices.DeleteFunc(l.parts, func(p *retainedPart) bool { return !p.until.IsZero() && !time.Now().Before(p.until) })
}
