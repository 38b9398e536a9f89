package memory

import (
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// recentJobs remembers the records of a few jobs in one state of Badger's tables. Each trigger that has to wait reads
// its job, which rarely changes, and so is in no layer. That state never changes, so nothing here becomes outdated.
type recentJobs [128]atomic.Pointer[recentJob] // by the hash of the key

type recentJob struct {
	key   string
	value []byte
}

// recentJobMax is the size of the largest record that recentJobs keeps.
const recentJobMax = 1 << 10

// readJob is readBadger for a job that may be read again soon.
func (v *View) readJob(key []byte) ([]byte, error) {
	recent := &v.badgerState.recentJobs
	slot := &recent[xxhash.Sum64(key)%uint64(len(recent))]
	if known := slot.Load(); known != nil && known.key == string(key) {
		return known.value, nil
	}
	value, err := v.readBadger(key)
	if value != nil && len(value) <= recentJobMax {
		slot.Store(&recentJob{string(key), value})
	}
	return value, err
}
