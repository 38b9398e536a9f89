package agent

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"slices"
)

// LogHandler returns a handler for slog that passes all records on to next. format returns a handler that
// writes a record as the line to keep. attemptOf returns the function that keeps a line with the attempt
// of a context, or nil outside an attempt.
func LogHandler(next slog.Handler, format func(io.Writer) slog.Handler, attemptOf func(context.Context) KeepLine) slog.Handler {
	return &logHandler{next: next, format: format, attemptOf: attemptOf}
}

// KeepLine keeps a line that an attempt has logged.
type KeepLine func(line []byte)

// logHandler copies records to the attempts that log them.
type logHandler struct {
	next      slog.Handler
	format    func(io.Writer) slog.Handler
	attemptOf func(context.Context) KeepLine
	with      []func(slog.Handler) slog.Handler // attributes and groups, for the line
}

func (h *logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle passes a record on. If an attempt has logged it, the attempt also keeps it as a line.
func (h *logHandler) Handle(ctx context.Context, rec slog.Record) error {
	if keep := h.attemptOf(ctx); keep != nil {
		if line := h.line(ctx, rec); len(line) > 0 {
			keep(line)
		}
	}
	return h.next.Handle(ctx, rec)
}

// line formats a record. It is empty if the format drops the record.
func (h *logHandler) line(ctx context.Context, rec slog.Record) []byte {
	var line bytes.Buffer
	to := h.format(&line)
	for _, with := range h.with { // repeat the calls of WithAttrs and WithGroup
		to = with(to)
	}
	_ = to.Handle(ctx, rec.Clone()) // next reports its own error
	return line.Bytes()
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	// A handler owns the slice that it gets, and may change it.
	return h.and(func(to slog.Handler) slog.Handler { return to.WithAttrs(slices.Clone(attrs)) })
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	return h.and(func(to slog.Handler) slog.Handler { return to.WithGroup(name) })
}

// and returns a handler with further attributes or a group.
func (h *logHandler) and(with func(slog.Handler) slog.Handler) slog.Handler {
	out := *h
	out.next = with(h.next)
	out.with = append(slices.Clip(h.with), with)
	return &out
}
