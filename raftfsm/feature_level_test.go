package raftfsm

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// What a leader reports does not write the file, because a disk that hangs must not hold up
// lease renewals. It signals that save must do that.
func TestUpgradeTimerWritesLater(t *testing.T) {
	dir := t.TempDir()
	c := newUpgradeTimer(&Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, nil)
	c.copyFromLeader(Level, time.Hour)
	if a := storage.ReadLevelAge(dir); a.Level != 0 {
		t.Errorf("written at once: %+v", a)
	}
	<-c.unsaved
	c.save()
	if a := storage.ReadLevelAge(dir); a.Level != Level || a.SupportedFor < time.Hour {
		t.Errorf("after save: %+v", a)
	}
	c.copyFromLeader(Level, time.Hour)
	if len(c.unsaved) > 0 {
		t.Error("signals although the file says the same")
	}
}

// Before its log is applied, such a directory looks like a new one.
func TestLostStateKeepsTheWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		fill(t, n, 0, 5)
		noError(t, errors.Join(n.Close(), os.RemoveAll(filepath.Join(cfg.Dir, "state"))))
		cfg.MaxLevel = Level + 1
		n = mustOpen(t, cfg)
		defer n.Close()
		noError(t, n.RaiseDue(t.Context()))
		if n.Level() != Level9 {
			t.Errorf("level %d", n.Level())
		}
	})
}

func TestNextLevelWaitsForEachMember(t *testing.T) {
	inCluster(t, "a b", func(cfg *Config) { cfg.MaxLevel, cfg.RollbackPeriod = Level+1, time.Second }, func(t *testing.T, c *trio) {
		a := c.nodes["a"]
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if a.AwaitFirstLevel(ctx); ctx.Err() == nil || a.Level() != Level9 {
			t.Errorf("before the other founder has announced its level: level %d, %v", a.Level(), ctx.Err())
		}
		_, err := a.Propose(t.Context(), []*Command{{Body: &Command_Open{Open: &Open{Node: "b", Incarnation: 1, Features: Level9}}}})
		noError(t, err)
		before := a.st.Index()
		for range 2 {
			noError(t, a.RaiseDue(t.Context()))
			time.Sleep(2 * time.Second)
		}
		if commands := commandsAfter(t, a, before); len(commands) > 0 {
			t.Errorf("beside a member of the previous release, it has committed %v", commands)
		}
	})
}
