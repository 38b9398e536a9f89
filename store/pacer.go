package store

import (
	"runtime"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/container"
)

// pacer slows the workers of one Badger's compactions, so that they hold fewer buffers at once. Badger's logger
// calls it, because the workers call nothing else of ours.
type pacer struct {
	yield   func()
	collect func()
	spared  atomic.Int32 // how many further calls of pace do nothing, if it is positive
}

func newPacer() *pacer { return &pacer{yield: runtime.Gosched, collect: container.CollectIfFull} }

func pacerOf(db *badger.DB) *pacer { return logOf(db).pacer }

// pace lets other goroutines run. The workers of a compaction call it after each table that they have
// filled. Otherwise they outrun the goroutines that write these tables.
//
// The yield also makes a deadlock rarer. If workers fill a dozen tables while the goroutine that starts them waits, it
// finds no place for the next worker, and the compaction never ends (Badger's pull request 1795).
//
// The callers also wait for Go's collector if their garbage is about to fill a container.
func (p *pacer) pace() {
	if p.spared.Load() <= 0 || p.spared.Add(-1) < 0 {
		p.collect()
		p.yield()
	}
}

// callsOfACommit is how often a commit calls pace.
const callsOfACommit = 4

// spareCommit keeps the next commit from yielding, which would take long in a busy program. It spares only as many calls
// as the commit makes, or a compaction would not yield while the commit waits for the disk.
//
// A collection that is due comes first, because Badger makes these calls under locks that reads need. The calls do not
// tell who makes them, so if a compaction uses up a spared one, the commit may still yield or collect once.
func (p *pacer) spareCommit() {
	p.collect()
	p.spared.Store(callsOfACommit)
}
