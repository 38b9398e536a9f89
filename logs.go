package chronos

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// LogHandler returns a handler for slog that passes all records on to next. What a job's handler logs with
// its context is also kept with the attempt, as text, for Scheduler.Logs and the dashboard:
//
//	log := slog.New(chronos.LogHandler(slog.Default().Handler()))
//	...
//	log.InfoContext(ctx, "imported", "rows", n)
//
// An attempt keeps up to 16 KiB: its first lines and the newest ones, and how many are missing between. A
// line keeps its first 2 KiB.
// They are committed with the attempt's result, so those of a process that crashes are only in next.
func LogHandler(next slog.Handler) slog.Handler { return &logHandler{next: next} }

// logHandler copies records to the attempts that log them.
type logHandler struct {
	next slog.Handler
	with []func(slog.Handler) slog.Handler // attributes and groups, for the text
}

func (h *logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

func (h *logHandler) Handle(ctx context.Context, rec slog.Record) error {
	if c, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok {
		c.log(ctx, h.text(ctx, rec))
	}
	return h.next.Handle(ctx, rec)
}

// text formats a record as a line.
func (h *logHandler) text(ctx context.Context, rec slog.Record) []byte {
	var line bytes.Buffer
	var to slog.Handler = slog.NewTextHandler(&line, nil)
	for _, with := range h.with {
		to = with(to)
	}
	if err := to.Handle(ctx, rec.Clone()); err != nil { // next may still be able to handle it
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
	return &logHandler{next: with(h.next), with: append(h.with[:len(h.with):len(h.with)], with)}
}

// log keeps a line with the attempt.
func (c *handlerCall) log(ctx context.Context, line []byte) {
	if !c.logged.Swap(true) {
		c.s.enableLevel(ctx, raftfsm.Level4, "LogHandler")
	}
	c.s.agent.Log(c.attempt, line)
}

// AttemptLog is what an attempt has logged.
type AttemptLog struct {
	Attempt int // its number
	Text    string
}

// Logs returns what the newest four attempts of an execution have logged through LogHandler, oldest first.
func (s *Scheduler) Logs(ctx context.Context, id string) (out []AttemptLog, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(id)
	if err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(id)
		}
		logs, err := r.Logs(job, exec)
		for _, a := range logs.GetAttempts() {
			out = append(out, AttemptLog{Attempt: int(a.Number), Text: string(a.Text)})
		}
		return err
	})
	return out, err
}
