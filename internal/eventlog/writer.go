package eventlog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// linesPerMinuteMax is how many lines with the same message are written in a minute.
	linesPerMinuteMax = 50
	// queueMax is how many lines wait for a slow log handler.
	queueMax = 1_000
	// stopPatience is how long Stop waits for a log handler.
	stopPatience = 2 * time.Second
)

// flood limits the lines with the same message.
type flood struct {
	from    time.Time // when the minute began
	lines   int
	leftOut int // what was left out since
	level   slog.Level
}

// write logs a line that stands for count events. If its message is too frequent, or the log handler too
// slow, the events are only counted for a summary. All nodes count, but only one writes.
func (l *Log) write(now time.Time, level slog.Level, message string, count int, args ...any) {
	f := l.floods[message]
	if f == nil {
		f = &flood{from: now, level: level}
		l.floods[message] = f
	}
	if now.Sub(f.from) >= time.Minute && f.leftOut == 0 { // otherwise the summary begins the next minute
		f.from, f.lines = now, 0
	}
	f.lines++
	fits := f.lines <= linesPerMinuteMax
	if fits && l.thisNodeWrites {
		fits = l.writer.add(record(now, level, message, args))
	}
	if !fits {
		f.leftOut += count
		l.wakeBy(f.from.Add(time.Minute))
	}
}

func record(now time.Time, level slog.Level, message string, args []any) slog.Record {
	r := slog.NewRecord(now, level, message, 0)
	r.Add(args...)
	return r
}

// sumFloods writes how many lines were left out, once a minute. If all is set, it does so at once.
func (l *Log) sumFloods(now time.Time, all bool) {
	for message, f := range l.floods {
		if f.leftOut == 0 {
			continue
		}
		if end := f.from.Add(time.Minute); !all && now.Before(end) {
			l.wakeBy(end)
			continue
		}
		if l.thisNodeWrites {
			l.writer.add(record(now, f.level, "chronos: left out events to keep the log short", []any{"event", message, "count", f.leftOut}))
		}
		f.from, f.lines, f.leftOut = now, 0, 0
	}
}

// writer hands lines to the log handler in a goroutine of its own.
type writer struct {
	handler slog.Handler
	wake    chan struct{}
	ended   chan struct{}

	mu      sync.Mutex
	lines   []slog.Record
	closing bool
}

func newWriter(log *slog.Logger) *writer {
	return &writer{handler: log.Handler(), wake: make(chan struct{}, 1), ended: make(chan struct{})}
}

func (w *writer) start() { go w.run() }

// add queues a line. It returns false if too many lines wait already.
func (w *writer) add(r slog.Record) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lines) >= queueMax {
		return false
	}
	w.lines = append(w.lines, r)
	w.poke()
	return true
}

func (w *writer) poke() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run writes the queued lines until stop.
func (w *writer) run() {
	defer close(w.ended)
	for range w.wake {
		for {
			w.mu.Lock()
			lines, closing := slices.Clone(w.lines), w.closing
			w.lines = w.lines[:0]
			w.mu.Unlock()
			if len(lines) == 0 && closing {
				return
			}
			if len(lines) == 0 {
				break
			}
			for _, r := range lines {
				if w.handler.Enabled(context.Background(), r.Level) {
					_ = w.handler.Handle(context.Background(), r)
				}
			}
		}
	}
}

// stop writes what waits and ends.
func (w *writer) stop() {
	w.mu.Lock()
	w.closing = true
	w.poke()
	w.mu.Unlock()
	select {
	case <-w.ended:
	case <-time.After(stopPatience):
	}
}
