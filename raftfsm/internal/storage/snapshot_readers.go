package storage

import (
	"slices"
	"sync"
)

// snapshotReaders knows which snapshots are open. Windows can neither move nor remove those, and a leader
// may take several new ones while it sends one over a slow link. If it is nil, it notes nothing.
type snapshotReaders struct {
	mu  sync.Mutex
	ids []string // once for each reader
}

// add notes a reader of a snapshot until the first call of release.
func (r *snapshotReaders) add(id string) (release func()) {
	if r == nil {
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ids = append(r.ids, id)
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		i := slices.Index(r.ids, id)
		r.ids = slices.Delete(r.ids, i, i+1)
	})
}

// has reports whether a snapshot has a reader.
func (r *snapshotReaders) has(id string) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.ids, id)
}
