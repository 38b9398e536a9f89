package logging

import (
	"log/slog"
	"time"
)

// rememberedMax is how many entries remember keeps in a table. A full table begins anew, so that a
// million jobs cost little memory, and a job that comes late still gets its warning.
const rememberedMax = 10_000

// remember adds an entry to a table of limited size.
func remember[K comparable, V any](table map[K]V, key K, value V) {
	if _, has := table[key]; !has && len(table) >= rememberedMax {
		clear(table)
	}
	table[key] = value
}

type jobWarning struct{ job, message string }

// WarnOnce warns of something that this node has seen, unless the job has had that warning. It adds the field "job", and
// keeps to the limits of Say. If they leave the line out, the job gets it the next time.
func (l *Log) WarnOnce(job, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := jobWarning{job, message}
	if l.warned[key] {
		return
	}
	l.thisNodeWrites = true
	if l.write(time.Now(), slog.LevelWarn, message, oneEvent, append([]any{"job", job}, args...)...) {
		remember(l.warned, key, true)
	}
}
