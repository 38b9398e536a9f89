package chronos

import (
	"context"
	"io"
	"log/slog"

	"github.com/chronos-go/chronos/internal/agent"
)

// NewLogHandler returns newHandler(out), extended so that what a job's handler logs with its context
// is also kept with the attempt, for Scheduler.Logs and the dashboard:
//
//	log := slog.New(chronos.NewLogHandler(os.Stderr, func(w io.Writer) slog.Handler {
//		return slog.NewJSONHandler(w, options)
//	}))
//	...
//	log.InfoContext(ctx, "imported", "rows", n)
//
// The attempt keeps each line as your handler writes it, so what that hides or drops is not stored.
// For this, Chronos calls newHandler again for each line, with another writer. The handler must write to
// that writer before Handle returns, and nowhere else: add other destinations with slog.NewMultiHandler.
//
// An attempt keeps up to 16 KiB: its first lines and the newest ones, and how many are missing between. A
// line keeps its first 2 KiB. They are committed with the attempt's result, and also
// every few seconds while it runs. The last lines of a process that crashes are only in out.
func NewLogHandler(out io.Writer, newHandler func(w io.Writer) slog.Handler) slog.Handler {
	return agent.LogHandler(newHandler(out), newHandler, attemptLogOf)
}

// LogHandler is like NewLogHandler, but passes all records on to next, and keeps them as plain text.
//
// Deprecated: It stores each record before next sees it. A password that next hides, for example with
// ReplaceAttr, appears in Scheduler.Logs and the dashboard. Use [NewLogHandler].
func LogHandler(next slog.Handler) slog.Handler {
	asText := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }
	return agent.LogHandler(next, asText, attemptLogOf)
}

// attemptLogOf returns the function that keeps a line with the attempt of ctx, or nil outside an attempt.
func attemptLogOf(ctx context.Context) agent.KeepLine {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok {
		return c.log
	}
	return nil
}
