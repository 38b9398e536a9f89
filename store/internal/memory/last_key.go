package memory

import (
	"bytes"
	"sync"
	"sync/atomic"
)

// Programs often add many jobs with ascending IDs. Each layer and the tables know the key of their
// last job, so that a new one needs no search.
var (
	jobsPrefix = []byte("jobs/")
	jobsEnd    = PrefixEnd(jobsPrefix)
)

// lookupsBeforeSearch is how many jobs are looked up in the tables before lastKey finds the last one.
// That takes as long as some lookups.
const lookupsBeforeSearch = 100

// lastKey knows the key of the last job in Badger's tables.
type lastKey struct {
	lookups atomic.Int64
	once    sync.Once
	key     []byte // empty if there is none
	known   bool
}

// isAfterLastJob reports whether a job's key is known to sort after all jobs in Badger, which saves
// looking it up. Finding the last job costs as much as several lookups, so the first calls return
// false.
func (b *badgerState) isAfterLastJob(key []byte) bool {
	l := &b.lastJob
	if l.lookups.Add(1) <= lookupsBeforeSearch {
		return false
	}
	l.once.Do(func() { l.find(b.tables, jobsPrefix) })
	return l.known && bytes.Compare(key, l.key) > 0
}

// find reads the last key with a prefix from Badger. That only saves lookups, so it ignores errors:
// known stays false, and the normal lookup of a key reports them.
func (l *lastKey) find(tables *Tables, prefix []byte) {
	c, err := newCursor(tables, prefix, true)
	if err != nil {
		return
	}
	defer c.close()
	if err := c.begin(PrefixEnd(prefix)); err != nil {
		return
	}
	if c.inPrefix {
		l.key = bytes.Clone(c.key)
	}
	l.known = true
}
