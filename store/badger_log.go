package store

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct {
	log         *slog.Logger
	pacer       *pacer
	compactions *compactions  // nil unless openGated has opened Badger
	steps       atomic.Uint64 // see Store.Steps
}

func logOf(db *badger.DB) *badgerLog { return db.Opts().Logger.(*badgerLog) }

func (l *badgerLog) Errorf(f string, a ...any) {
	if !l.compactions.hear(f, a) {
		l.log.Error("chronos: Badger failed", "error", badgerText(f, a),
			"advice", "check whether the disk is full or failing")
	}
}

func (l *badgerLog) Warningf(f string, a ...any) {
	if !l.compactions.hear(f, a) {
		l.log.Warn("chronos: Badger warns", "reason", badgerText(f, a),
			"advice", "if this repeats, check whether the disk is full or failing")
	}
}

func (l *badgerLog) Infof(f string, a ...any) {
	l.log.Debug("chronos: Badger reports", "reason", badgerText(f, a))
}

// Debugf logs nothing. Badger calls it at each step of a commit or a compaction.
func (l *badgerLog) Debugf(f string, a ...any) {
	l.compactions.hear(f, a)
	if !l.compactions.isFailing() {
		l.steps.Add(1)
	}
	l.pacer.pace()
}

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
