package store

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/base/container"
)

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct {
	log     *slog.Logger
	yield   func()
	collect func()
	spared  atomic.Int32 // how many further calls of Debugf do not yield, if it is positive
}

func newBadgerLog(log *slog.Logger) *badgerLog {
	return &badgerLog{log: log, yield: runtime.Gosched, collect: container.CollectIfFull}
}

func (l *badgerLog) Errorf(f string, a ...any) {
	l.log.Error("chronos: Badger failed", "error", badgerText(f, a),
		"advice", "check whether the disk is full or failing")
}
func (l *badgerLog) Warningf(f string, a ...any) {
	l.log.Warn("chronos: Badger warns", "reason", badgerText(f, a),
		"advice", "if this repeats, check whether the disk is full or failing")
}
func (l *badgerLog) Infof(f string, a ...any) {
	l.log.Debug("chronos: Badger reports", "reason", badgerText(f, a))
}

// Debugf logs nothing, but lets other goroutines run. The workers of a compaction call it after each table that they have
// filled. Otherwise they outrun the goroutines that write these tables, and hold many buffers at once. In a small container,
// they also wait here for Go's collector if their garbage is about to fill it.
//
// The yield also makes a deadlock rarer. If workers fill a dozen tables while the goroutine that starts them waits, it
// finds no place for the next worker, and the compaction never ends (Badger's pull request 1795).
func (l *badgerLog) Debugf(string, ...any) {
	l.collect()
	if l.spared.Load() <= 0 || l.spared.Add(-1) < 0 {
		l.yield()
	}
}

// callsOfACommit is how often a commit calls Debugf.
const callsOfACommit = 4

// withoutYielding runs a commit to db, for which each yield would take long in a busy program. It spares only as many calls
// as the commit makes, or a compaction would not yield while the commit waits for the disk.
func withoutYielding(db *badger.DB, commit func() error) error {
	db.Opts().Logger.(*badgerLog).spared.Store(callsOfACommit)
	return commit()
}

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
