package main

import (
	"context"
	"log/slog"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
)

var aboutMistake = regexp.MustCompile(`returned nil after its context ended|has used up MaxRuns`)

// mistakes keeps the lines in which Chronos warns of a likely mistake of the program.
type mistakes struct {
	mu    sync.Mutex
	lines []string
}

func (m *mistakes) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(m, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func (m *mistakes) Write(line []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if aboutMistake.Match(line) {
		m.lines = append(m.lines, string(line))
	}
	return len(line), nil
}

func (m *mistakes) all() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lines
}

// This is the control of the check in TestMain.
func TestMistakesAreNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var noticed mistakes
		s := newTestShop(t, func(_ string, o *chronos.Options) { o.Logger = noticed.logger() })
		must := func(_ any, err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx := t.Context()
		must(nil, s.scheduler.Handle("remind", func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			return nil
		}))
		must(s.scheduler.Put(ctx, chronos.Job{ID: "remind", Handler: "remind", MaxRuns: 1, Timeout: time.Second}))
		for _, invoice := range []string{"1", "2"} {
			must(s.scheduler.Schedule(ctx, "remind", "ada", chronos.Every(time.Minute), []byte(invoice)))
			s.kit.Advance(2 * time.Minute)
		}
		if lines := noticed.all(); len(lines) != 2 {
			t.Errorf("the warnings are %q", lines)
		}
	})
}
