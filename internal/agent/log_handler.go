package agent

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
)

// LogHandler returns a handler for slog that passes all records on to next. attemptOf returns the
// function that keeps a line with the attempt of a context, or nil outside an attempt.
func LogHandler(next slog.Handler, attemptOf func(context.Context) KeepLine) slog.Handler {
	return &logHandler{next: next, attemptOf: attemptOf}
}

// KeepLine keeps a line that an attempt has logged.
type KeepLine func(ctx context.Context, line []byte)

// logHandler copies records to the attempts that log them.
type logHandler struct {
	next      slog.Handler
	attemptOf func(context.Context) KeepLine
	with      []func(slog.Handler) slog.Handler // attributes and groups, for the text
}

func (h *logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle passes a record on. If an attempt has logged it, the attempt also keeps it as a line.
func (h *logHandler) Handle(ctx context.Context, rec slog.Record) error {
	if keep := h.attemptOf(ctx); keep != nil {
		keep(ctx, h.text(ctx, rec))
	}
	return h.next.Handle(ctx, rec)
}

// text formats a record as a line.
func (h *logHandler) text(ctx context.Context, rec slog.Record) []byte {
	var line bytes.Buffer
	var to slog.Handler = slog.NewTextHandler(&line, nil)
	for _, with := range h.with { // repeat the calls of WithAttrs and WithGroup
		to = with(to)
	}
	if err := to.Handle(ctx, rec.Clone()); err != nil { // keep at least the message
		return fmt.Appendf(nil, "%s (%v)", rec.Message, err)
	}
	return line.Bytes()
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.and(func(to slog.Handler) slog.Handler { return to.WithAttrs(attrs) })
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	return h.and(func(to slog.Handler) slog.Handler { return to.WithGroup(name) })
}

// and returns a handler with further attributes or a group.
func (h *logHandler) and(with func(slog.Handler) slog.Handler) slog.Handler {
	return &logHandler{next: with(h.next), attemptOf: h.attemptOf, with: append(h.with[:len(h.with):len(h.with)], with)}
}
