package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestOneSyncWaitsForTheLevelOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		defer n.Close()
		fill(t, n, 0, 5)
		time.Sleep(10 * time.Second)
		if n.Level() != Level9 || !n.logs.CanSaveSync() {
			t.Fatalf("the log has one sync at level %d", n.Level())
		}
		noError(t, n.RaiseTo(t.Context(), Level10, "test"))
		synctest.Wait()
		if n.logs.CanSaveSync() {
			t.Error("the log has two syncs at level 10")
		}
		onDisk, err := store.Open(store.Options{Dir: copyDir(t, cfg.Dir), Guard: n.guard})
		noError(t, err)
		defer onDisk.Close()
		if onDisk.Level() != Level10 {
			t.Errorf("after a kill, the previous release finds level %d", onDisk.Level())
		}
		fill(t, n, 5, 10)
	})
}

func TestEachMemberGetsOneSync(t *testing.T) {
	inCluster(t, "a b", func(cfg *Config) { cfg.NoSync = false }, func(t *testing.T, c *trio) {
		noError(t, c.nodes["a"].RaiseTo(t.Context(), Level10, "test"))
		eventually(t, func() bool { return !c.nodes["a"].logs.CanSaveSync() && !c.nodes["b"].logs.CanSaveSync() })
		fill(t, c.nodes["b"], 0, 3)
	})
}
