package executions

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// onlyMessages keeps the message of each line with its attempt.
var onlyMessages = slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler {
	return slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key != slog.MessageKey {
			return slog.Attr{}
		}
		return a
	}})
}))

func logsText(r *rig.Node, id string) string {
	r.T.Helper()
	logs, err := r.Logs(r.Ctx, id)
	r.Must(err)
	text := fmt.Sprint(logs)
	interim, err := r.InterimLogs(r.Ctx, id)
	r.Must(err)
	for _, l := range interim {
		text += fmt.Sprintf(" so far %v %s %v", l.AttemptLog, l.Output, l.OutputTruncated)
	}
	return strings.ReplaceAll(text, "\n", ";")
}

func TestLogAndOutputWhileRunning(t *testing.T) {
	want := []string{"[] so far {1 msg=a;} half true", "[] so far {1 msg=a;msg=b;} half true", "[{1 msg=a;msg=b;}] so far {2 } half true", "[{1 msg=a;msg=b;}]"}
	rig.InMemory(t, chronos.Options{Node: "one", MaxOutput: 4}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			chronos.Progress(ctx, 1, 2)
			chronos.SetOutput(ctx, []byte("half of it"))
			for _, line := range []string{"a", "b"} {
				if x.Attempt == 1 {
					onlyMessages.InfoContext(ctx, line)
				}
				time.Sleep(10 * time.Second)
			}
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		for i, clock := range []string{"00:00:05", "00:00:15", "00:00:30", "00:01:00"} {
			r.AdvanceTo(clock)
			if got, p := logsText(r, x.ID), r.MustExecution(x.ID).Progress; got != want[i] || p.Done != 1 {
				r.T.Errorf("at %s: %s and %+v, want %s", clock, got, p, want[i])
			}
		}
	})
}

// Attempts that log more than a commit may carry take turns.
func TestInterimLogsTakeTurns(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 20}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			for range 20 {
				chronos.SetOutput(ctx, make([]byte, 20<<10))
				time.Sleep(time.Second)
			}
			return nil
		})
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Start()
		for range 20 {
			r.MustTrigger("job", chronos.TriggerRequest{})
		}
		for _, step := range []struct {
			clock string
			want  int
		}{{"00:00:04", 8}, {"00:00:07", 16}, {"00:00:10", 20}, {"00:00:30", 0}} {
			r.AdvanceTo(step.clock)
			shown := 0
			for _, id := range idsOfQuery(r, chronos.Query{Job: "job"}) {
				if logsText(r, id) != "[]" {
					shown++
				}
			}
			if shown != step.want {
				r.T.Errorf("at %s, %d attempts have an interim log, want %d", step.clock, shown, step.want)
			}
		}
	})
}
