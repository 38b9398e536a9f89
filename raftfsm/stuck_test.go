package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

// hangsAt is a log that does not return from a line until release is closed.
type hangsAt struct {
	slog.Handler
	words          string
	hangs, release chan struct{}
}

func (hangsAt) Enabled(context.Context, slog.Level) bool { return true }

func (h hangsAt) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h hangsAt) Handle(_ context.Context, line slog.Record) error {
	if strings.Contains(line.Message, h.words) {
		close(h.hangs)
		<-h.release
	}
	return nil
}

// A full disk stops no node. But the pause for it never ends beside a compaction that hangs, and that is no excuse.
func TestHangingCompactionOutlastsAFullDisk(t *testing.T) {
	if store.Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	synctest.Test(t, func(t *testing.T) {
		log := hangsAt{slog.DiscardHandler, "a compaction has failed", make(chan struct{}), make(chan struct{})}
		var free atomic.Uint64
		free.Store(1 << 39)
		cfg := testConfig(t, t.TempDir())
		cfg.Logger = slog.New(log)
		cfg.Guard.Free = func(string) (uint64, uint64, error) { return free.Load(), 1 << 40, nil }
		for range 2 { // each leaves a table in level 0
			n := mustOpen(t, cfg)
			_, err := n.Propose(t.Context(), []*Command{barrier()})
			if err := errors.Join(err, n.Close()); err != nil {
				t.Fatal(err)
			}
		}
		n := mustOpen(t, cfg)
		defer func() {
			close(log.release)
			time.Sleep(time.Minute)
			n.Close()
		}()
		for id := range 20 { // the compaction cannot create its table
			name := filepath.Join(cfg.Dir, "state", "gen-000001", fmt.Sprintf("%06d.sst", id))
			if _, err := os.Stat(name); err != nil && os.WriteFile(name, nil, 0o600) != nil {
				t.Fatal("cannot take the name of a table")
			}
		}
		select {
		case <-log.hangs:
		case <-time.After(time.Minute):
			t.Fatal("no compaction has failed")
		}
		free.Store(0)
		if time.Sleep(2 * time.Minute); n.Err() != nil {
			t.Fatalf("on a full disk: %v", n.Err())
		}
		free.Store(1 << 39)
		var err error
		for i := 0; err == nil && i < 1000; i++ {
			put := &Put{Job: fmt.Sprint(i), Definition: &store.Definition{Handler: "h", Payload: make([]byte, 200<<10)}}
			_, err = n.Propose(t.Context(), []*Command{{Now: 1, Body: &Command_Put{Put: put}}})
		}
		if time.Sleep(time.Minute); !errors.Is(n.Err(), errStuck) {
			t.Errorf("after %v, the node has the error %v", err, n.Err())
		}
	})
}
