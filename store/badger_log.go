package store

import (
	"fmt"
	"log/slog"
	"strings"
)

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct {
	log    *slog.Logger
	*pacer // has Debugf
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

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
