package operation

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// logbook keeps the log lines of some nodes.
type logbook struct {
	mu    sync.Mutex
	lines []logLine
}

type logLine struct {
	node, message string
	level         slog.Level
	fields        map[string]any
}

// String is the line without what differs from run to run, and without the advice (see TestWarningsHaveAdvice).
func (l logLine) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s", l.level, strings.TrimPrefix(l.message, "chronos: "))
	for _, key := range slices.Sorted(maps.Keys(l.fields)) {
		if key != "stack" && key != "token" && key != "advice" {
			fmt.Fprintf(&b, " %s=%v", key, l.fields[key])
		}
	}
	return b.String()
}

// logger writes to the logbook for a node.
func (j *logbook) logger(node string) *slog.Logger { return slog.New(logbookPage{j, node}) }

type logbookPage struct {
	*logbook
	node string
}

func (logbookPage) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (p logbookPage) WithAttrs([]slog.Attr) slog.Handler { return p }

func (p logbookPage) WithGroup(string) slog.Handler { return p }

func (p logbookPage) Handle(_ context.Context, r slog.Record) error {
	line := logLine{node: p.node, message: r.Message, level: r.Level, fields: map[string]any{}}
	r.Attrs(func(a slog.Attr) bool {
		line.fields[a.Key] = a.Value.Any()
		return true
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line)
	return nil
}

// about lists the lines that name a job or begin with a text, oldest first. It leaves out the lines about
// findings, which test/findings checks.
func (j *logbook) about(what string) (out []logLine) {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, l := range j.lines {
		if rig.IsAboutFinding(l.message) {
			continue
		}
		if l.fields["job"] == what || strings.HasPrefix(l.message, "chronos: "+what) {
			out = append(out, l)
		}
	}
	return out
}

// wantLines compares lines.
func wantLines(t *testing.T, got []logLine, want ...string) {
	t.Helper()
	var is []string
	for _, l := range got {
		is = append(is, l.String())
	}
	if !slices.Equal(is, want) {
		t.Errorf("the log says\n\t%s\nwant\n\t%s", strings.Join(is, "\n\t"), strings.Join(want, "\n\t"))
	}
}
