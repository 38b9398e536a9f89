package memory

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

const (
	jobs = "jobs/"
	// askedBefore is how many jobs are looked up in the tables before lastJob finds the last one. That
	// takes as long as some lookups.
	askedBefore = 100
)

// lastJob knows the greatest key of a job in Badger's tables. Programs often add many jobs with
// ascending IDs, and a job behind the last one needs no lookup.
type lastJob struct {
	asked atomic.Int64
	once  sync.Once
	key   []byte // empty if there is no job
	known bool
}

// isBefore reports whether key is that of a job behind the last one, which therefore is not in the
// tables.
func (l *lastJob) isBefore(txn *badger.Txn, key []byte) bool {
	if !bytes.HasPrefix(key, []byte(jobs)) || l.asked.Add(1) <= askedBefore {
		return false
	}
	l.once.Do(func() { l.find(txn) })
	return l.known && bytes.Compare(key, l.key) > 0
}

// find reads the last job. If that fails, each job is looked up, and the lookup returns the error.
func (l *lastJob) find(txn *badger.Txn) {
	c, err := newCursor(txn, []byte(jobs), true)
	if err != nil {
		return
	}
	defer c.close()
	if err := c.begin(PrefixEnd([]byte(jobs))); err != nil {
		return
	}
	if c.ok {
		l.key = bytes.Clone(c.key)
	}
	l.known = true
}
