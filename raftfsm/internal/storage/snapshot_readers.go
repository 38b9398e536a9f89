package storage

import (
	"slices"
	"sync"
)

// snapshotReaders knows which snapshots are open. Windows can neither move nor remove an open snapshot, and a leader
// may take several new snapshots while it sends an old snapshot over a slow link. A nil *snapshotReaders notes
// nothing.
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
