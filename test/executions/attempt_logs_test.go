package executions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Each attempt keeps what it has logged, bounded, and also when a stop interrupts it.
func TestAttemptLogs(t *testing.T) {
	t.Parallel()
	log := slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) })).With("by", "import")
	rig.OnDisk(t, chronos.Options{DrainTimeout: time.Second}, func(r *rig.Node) {
		handler := func(ctx context.Context, x chronos.Execution) error {
			log.InfoContext(ctx, "begun", "attempt", x.Attempt)
			log.DebugContext(ctx, "hidden from the log, so here, too")
			log.Info("without the context")
			switch x.Attempt {
			case 1:
				return rig.Busy(time.Hour)(ctx, x)
			case 2:
				for i := range 10_000 {
					log.WithGroup("g").InfoContext(ctx, "step", "i", i)
				}
			}
			return rig.ErrBoom
		}
		r.MustHandle(handler)
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 5, Initial: time.Second, Max: time.Second}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:00")
		r.StopFor(time.Minute)
		logs, err := r.Logs(r.Ctx, x.ID)
		r.Must(err)
		if len(logs) != 1 || logs[0].Attempt != 1 || !strings.HasSuffix(logs[0].Text, "level=INFO msg=begun by=import attempt=1\n") {
			t.Errorf("after the stop: %+v", logs)
		}
		r.MustHandle(handler)
		r.Start()
		r.AdvanceTo("01:00:00")
		logs, err = r.Logs(r.Ctx, x.ID)
		r.Must(err)
		if len(logs) != 4 || logs[0].Attempt != 3 || !strings.HasSuffix(logs[0].Text, "level=INFO msg=begun by=import attempt=3\n") || strings.Count(logs[0].Text, "\n") != 1 {
			t.Errorf("%+v", logs)
		}
		if _, err := r.Logs(r.Ctx, "job:none"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("no such execution: %v", err)
		}
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			for i := range 10_000 {
				log.InfoContext(ctx, "step", "i", i)
			}
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:00")
		logs, err := r.Logs(r.Ctx, x.ID)
		r.Must(err)
		text, missing := logs[0].Text, 0
		_, rest, _ := strings.Cut(text, "(")
		if _, err := fmt.Sscanf(rest, "%d lines are missing here)", &missing); err != nil || missing+strings.Count(text, "\n")-1 != 10_000 {
			t.Errorf("%d lines, and %d are missing: %v", strings.Count(text, "\n"), missing, err)
		}
		if len(text) > 17<<10 || !strings.Contains(text, "i=0\n") || !strings.HasSuffix(text, "i=9999\n") {
			t.Errorf("%d bytes: %s", len(text), text)
		}
	})
}

// dropping is a program's own handler, which leaves out some records.
type dropping struct{ slog.Handler }

func (h dropping) Handle(ctx context.Context, rec slog.Record) error {
	if strings.Contains(rec.Message, "private") {
		return nil
	}
	return h.Handler.Handle(ctx, rec)
}

func (h dropping) WithAttrs(attrs []slog.Attr) slog.Handler {
	return dropping{h.Handler.WithAttrs(attrs)}
}

// An attempt keeps what the program's own log shows, and nothing that it hides.
func TestAttemptLogsHideWhatTheProgramHides(t *testing.T) {
	t.Parallel()
	hide := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "password" {
			return slog.String(a.Key, "***")
		}
		return a
	}}
	var own rig.SafeBuffer
	log := slog.New(chronos.NewLogHandler(&own, func(w io.Writer) slog.Handler { return dropping{slog.NewJSONHandler(w, hide)} }))
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			log.InfoContext(ctx, "login", "password", "hunter2")
			log.With("password", "hunter2").InfoContext(ctx, "again", slog.Group("db", "password", "hunter2"))
			log.InfoContext(ctx, "private hunter2")
			return nil
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:00:05")
		logs, err := r.Logs(r.Ctx, x.ID)
		r.Must(err)
		if len(logs) != 1 || logs[0].Text != own.String() || strings.Count(own.String(), "***") != 3 || strings.Contains(own.String(), "hunter2") {
			t.Errorf("the attempt has %+v, the program's log %s", logs, own.String())
		}
	})
}
