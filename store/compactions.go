package store

import (
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
)

// compactions follows the compactions of one Badger. One that cannot write all its tables changes nothing, and is repeated.
type compactions struct {
	gate *badgerfix.Gate
	log  *slog.Logger
	dir  string

	failing    atomic.Bool // the last one has failed
	failureLog logonce.Condition
}

// openGated opens Badger, whose compactions then pass a gate. b comes from badgerOptions.
func openGated(b badger.Options) (*badger.DB, error) {
	log := b.Logger.(*badgerLog).log
	c := &compactions{log: log, dir: b.Dir}
	c.gate = badgerfix.NewGate(&badgerfile.Manifest{Dir: b.Dir}, c.ended)
	b.Logger = &badgerLog{log: log, pacer: newPacer(), compactions: c}
	db, err := badger.Open(b)
	if err == nil {
		c.gate.Attach(db, log)
	}
	return db, err
}

func (c *compactions) hear(format string, args []any) bool {
	return c != nil && c.gate.Hear(format, args)
}

func (c *compactions) isFailing() bool { return c != nil && c.failing.Load() }

// compactAgainAfter is how long a compactor rests after a failure. Badger would build the same tables twenty times a second.
const compactAgainAfter = 250 * time.Millisecond

func (c *compactions) ended(err error) {
	c.failing.Store(err != nil)
	if err == nil {
		c.failureLog.End(c.log, "chronos: compactions work again", "path", c.dir)
		return
	}
	if disk.LacksDescriptors(err) { // Badger's text lists all tables and their keys
		err = syscall.EMFILE
	}
	c.failureLog.Warn(c.log, "chronos: a compaction has failed; keeping its old tables and trying again", "path", c.dir, "error", err,
		"advice", "if this lasts, free file descriptors (ulimit -n) or inodes (df -i), or check whether the disk is failing")
	time.Sleep(compactAgainAfter)
}
