package store

import (
	"errors"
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

	failures   atomic.Int64 // in a row
	hasFailed  atomic.Bool  // since LacksRoom has last looked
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

func (c *compactions) isFailing() bool { return c != nil && c.failures.Load() > 0 }

// A compactor rests after a failure, twice as long after each further one. Badger would build the same tables twenty times a
// second, and take the program's last descriptors each time. A pause and Close wait for the rest.
const (
	firstRest   = 250 * time.Millisecond
	restDoubles = 3
)

func (c *compactions) ended(err error) {
	if err == nil {
		c.failures.Store(0)
		c.failureLog.End(c.log, "chronos: compactions work again", "path", c.dir)
		return
	}
	c.hasFailed.Store(true)
	earlier := c.failures.Add(1) - 1
	if disk.LacksDescriptors(err) { // Badger's text lists all tables and their keys
		err = syscall.EMFILE
	}
	c.failureLog.Warn(c.log, "chronos: a compaction has failed; keeping its old tables and trying again", "path", c.dir, "error", err,
		"advice", "if this lasts, free file descriptors (ulimit -n) or inodes (df -i), or check whether the disk is failing")
	time.Sleep(firstRest << min(earlier, restDoubles))
}

// Steps returns a number that changes while Badger gets on with a commit or a compaction. It waits for neither.
func (s *Store) Steps() (steps uint64) {
	for _, g := range s.openGenerations() {
		steps += logOf(g.db).steps.Load()
	}
	return steps
}

// LacksRoom reports whether writes have to wait for disk space, descriptors or inodes. If a compaction has just failed for that
// reason, it counts a step, because the shortage may also meet each further try.
func (s *Store) LacksRoom() bool {
	if s.guard == nil {
		return false
	}
	for _, g := range s.openGenerations() {
		// A compaction may need a descriptor for each table, which is more than the guard asks for.
		if log := logOf(g.db); log.compactions.hasFailed.Swap(false) && errors.Is(s.guard.CheckOpen(g.dir), ErrDiskFull) {
			log.steps.Add(1)
			return true
		}
	}
	return s.guard.Check() != nil || s.guard.CheckNewFiles() != nil
}
