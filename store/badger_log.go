package store

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct {
	log          *slog.Logger
	yield        func()
	isCommitting atomic.Bool
}

func newBadgerLog(log *slog.Logger) *badgerLog { return &badgerLog{log: log, yield: runtime.Gosched} }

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
// filled. Otherwise they outrun the goroutines that write these tables, and hold many buffers at once.
//
// That also makes a deadlock rarer: if they fill a dozen tables while the goroutine that starts them is preempted, it finds
// no place for the next worker, and the compaction never ends (Badger's pull request 1795).
func (l *badgerLog) Debugf(string, ...any) {
	if !l.isCommitting.Load() {
		l.yield()
	}
}

// withoutYielding runs a commit to db. Each calls Debugf four times, and in a busy program each yield takes long.
// Only the text would tell these calls from those of a compaction, so no compaction yields meanwhile either.
func withoutYielding(db *badger.DB, commit func() error) error {
	log := db.Opts().Logger.(*badgerLog)
	log.isCommitting.Store(true)
	defer log.isCommitting.Store(false)
	return commit()
}

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
