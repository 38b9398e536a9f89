package store

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
)

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct{ log *slog.Logger }

func (l badgerLog) Errorf(f string, a ...any) {
	l.log.Error("chronos: Badger failed", "error", badgerText(f, a),
		"advice", "check whether the disk is full or failing")
}
func (l badgerLog) Warningf(f string, a ...any) {
	l.log.Warn("chronos: Badger warns", "reason", badgerText(f, a),
		"advice", "if this repeats, check whether the disk is full or failing")
}
func (l badgerLog) Infof(f string, a ...any) {
	l.log.Debug("chronos: Badger reports", "reason", badgerText(f, a))
}

// Debugf logs nothing, but lets other goroutines run. The workers of a compaction call it after each table that they have
// filled. Otherwise they outrun the goroutines that write these tables, and hold many buffers at once. They can also outrun
// the goroutine that is still starting them, which then finds no place for the next, and the compaction never ends
// (Badger's pull request 1795).
func (l badgerLog) Debugf(string, ...any) { runtime.Gosched() }

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
