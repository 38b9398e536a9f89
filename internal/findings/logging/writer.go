package logging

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
	// oneEvent is the count of a line that stands for a single event.
	oneEvent = 1
	// queueMax is how many lines wait for a slow log handler.
	queueMax = 1_000
	// stopTimeout is how long Stop waits for a log handler.
	stopTimeout = 2 * time.Second
)

// lineLimit limits the lines with the same message.
type lineLimit struct {
	minuteStart time.Time // when the minute began
	lines       int
	leftOut     int // what was left out since
	level       slog.Level
}

// write logs a line that stands for count events. Each message may appear linesPerMinuteMax times a
// minute. Beyond that, or if the output queue is full, the events are only counted for a later "left out"
// line, and write returns false. All nodes count, but only one writes.
func (l *Log) write(now time.Time, level slog.Level, message string, count int, args ...any) (accepted bool) {
	limit := l.lineLimits[message]
	if limit == nil {
		limit = &lineLimit{minuteStart: now, level: level}
		l.lineLimits[message] = limit
	}
	if now.Sub(limit.minuteStart) >= time.Minute && limit.leftOut == 0 { // with events left out, their summary resets the limit
		limit.minuteStart = now
		limit.lines = 0
	}
	limit.lines++
	accepted = limit.lines <= linesPerMinuteMax
	if accepted && l.thisNodeWrites {
		accepted = l.writer.add(record(now, level, message, args))
	}
	if !accepted {
		limit.leftOut += count
		l.scheduleSummaries(limit.minuteStart.Add(time.Minute))
	}
	return accepted
}

func record(now time.Time, level slog.Level, message string, args []any) slog.Record {
	r := slog.NewRecord(now, level, message, 0)
	r.Add(args...)
	return r
}

// summarizeLeftOut logs, for each message that has exceeded its limit of lines per minute, how many events were
// left out. It waits for the end of that minute, unless flush is set.
func (l *Log) summarizeLeftOut(now time.Time, flush bool) {
	for message, limit := range l.lineLimits {
		if limit.leftOut == 0 {
			continue
		}
		if end := limit.minuteStart.Add(time.Minute); !flush && now.Before(end) {
			l.scheduleSummaries(end)
			continue
		}
		if l.thisNodeWrites {
			l.writer.add(record(now, limit.level, "chronos: left out events to keep the log short", []any{"event", message, "count", limit.leftOut}))
		}
		limit.minuteStart = now
		limit.lines = 0
		limit.leftOut = 0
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
	w.wakeUp()
	return true
}

func (w *writer) wakeUp() {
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
			lines := slices.Clone(w.lines)
			closing := w.closing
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

// stop tells the writer's goroutine to write the queued lines and end. It waits at most stopTimeout for
// that, because the log handler may hang.
func (w *writer) stop() {
	w.mu.Lock()
	w.closing = true
	w.wakeUp()
	w.mu.Unlock()
	select {
	case <-w.ended:
	case <-time.After(stopTimeout):
	}
}
