package raftfsm

import (
	"crypto/rand"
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

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// simulatedConfig returns the options of a single node for hours on a fake clock.
func simulatedConfig(t *testing.T) Config {
	cfg := testConfig(t, t.TempDir())
	cfg.NoSync, cfg.NoCompaction, cfg.SingleTimeout = true, true, time.Hour
	return cfg
}

// growState puts jobs with so many bytes of payload, which do not compress.
func growState(t *testing.T, n *Node, bytes int) {
	t.Helper()
	const perJob = 50_000
	for range bytes / perJob {
		c := put(rand.Text())
		c.GetPut().Definition.Payload = make([]byte, perJob)
		_, _ = rand.Read(c.GetPut().Definition.Payload)
		if _, err := n.Propose(t.Context(), []*Command{c}); err != nil {
			t.Fatal(err)
		}
	}
}

// growLog commits entries that leave the state as it is. Each has about 110 bytes more than size.
func growLog(t *testing.T, n *Node, entries, size int) {
	t.Helper()
	for range entries {
		c := barrier()
		c.Actor = strings.Repeat("x", size)
		if _, err := n.Propose(t.Context(), []*Command{c}); err != nil {
			t.Fatal(err)
		}
	}
}

// wantNewSnapshot gives the node the time for a snapshot, and checks whether it has one after an entry.
func wantNewSnapshot(t *testing.T, n *Node, after uint64, want bool) {
	t.Helper()
	time.Sleep(2 * n.cfg.SnapshotInterval)
	synctest.Wait()
	if got := n.Status().SnapshotIndex > after; got != want {
		t.Fatalf("a new snapshot: %v, want %v; %+v", got, want, n.logs.Growth())
	}
}

func TestLogPaysForSnapshotAcrossRestarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := simulatedConfig(t)
		n := mustOpen(t, cfg)
		growState(t, n, 1_500_000)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		first := n.Status().SnapshotIndex
		growLog(t, n, defaultSnapshotThreshold, 0) // less than a third of the snapshot
		wantNewSnapshot(t, n, first, false)

		before := n.logs.Growth()
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = mustOpen(t, cfg)
		defer n.Close()
		if g := n.logs.Growth(); g.SnapshotSize != before.SnapshotSize || g.Bytes < before.Bytes || g.Bytes > before.Bytes+1_000 {
			t.Errorf("%+v after the restart, %+v before", g, before)
		}
		wantNewSnapshot(t, n, first, false)

		growLog(t, n, 12, 100_000)
		logBytes := n.Status().LogBytes
		wantNewSnapshot(t, n, first, true)
		if size := n.logs.Growth().SnapshotSize; size > 2*logBytes {
			t.Errorf("a snapshot of %d bytes for %d bytes of log", size, logBytes)
		}
	})
}

func TestWhenASnapshotIsDue(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		cfg                        Config
		entries                    uint64
		logBytes, saved, snapshot  int64
		records                    uint64
		wantByEntries, wantByBytes bool
	}{
		"a short log":               {entries: 8191, logBytes: 64 * mib},
		"a small state":             {entries: 8192, logBytes: 65 * mib, snapshot: mib, wantByEntries: true, wantByBytes: true},
		"a compressed log":          {logBytes: 20 * mib, saved: 45 * mib, snapshot: 30 * mib, wantByBytes: true},
		"only its size pays":        {logBytes: 20 * mib, saved: 450 * mib, snapshot: 31 * mib},
		"a huge state":              {entries: 1e7, logBytes: 1999 * mib, snapshot: 3000 * mib, records: 1e8},
		"a huge state is paid for":  {entries: 1e7, logBytes: 2000 * mib, snapshot: 3000 * mib, wantByEntries: true, wantByBytes: true},
		"SnapshotThreshold":         {cfg: Config{SnapshotThreshold: 10}, entries: 10, snapshot: 3000 * mib, wantByEntries: true},
		"SnapshotBytes":             {cfg: Config{SnapshotBytes: mib}, logBytes: 2 * mib, snapshot: 3000 * mib, wantByBytes: true},
		"SnapshotBytes and records": {cfg: Config{SnapshotBytes: mib}, logBytes: 2 * mib, records: 2 * mib},
		"at most eight times":       {cfg: Config{SnapshotBytes: mib}, logBytes: 9 * mib, records: 1e8, wantByBytes: true},
		"no SnapshotBytes":          {cfg: Config{SnapshotBytes: -1}, logBytes: 3000 * mib},
	} {
		g := storage.Growth{Bytes: c.logBytes, Saved: c.saved, SnapshotIndex: 100, SnapshotSize: c.snapshot}
		byEntries := c.cfg.hasEntriesForSnapshot(g, 100+c.entries)
		byBytes := c.cfg.hasBytesForSnapshot(g, func() uint64 { return c.records })
		if byEntries != c.wantByEntries || byBytes != c.wantByBytes {
			t.Errorf("%s: due by entries: %v, by bytes: %v", name, byEntries, byBytes)
		}
	}
}

func TestEachMemberCountsItsOwnLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.change = func(cfg *Config) { cfg.SnapshotThreshold, cfg.SnapshotInterval = 40, time.Second }
		c.start("a", "b", "c")
		defer c.close()
		fill(t, c.nodes["a"], 0, 20)
		c.stop("a", "b", "c")
		c.start("a", "b", "c")
		fill(t, c.nodes["a"], 20, 40)
		for name, n := range c.nodes {
			wantNewSnapshot(t, n, 0, true)
			if g := n.logs.Growth(); g.SnapshotSize == 0 || g.Bytes > 1_000 {
				t.Errorf("%s: %+v", name, g)
			}
		}
	})
}

func TestOldSignalTakesNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, simulatedConfig(t))
		defer n.Close()
		signal(n.logIsLarge)
		wantNewSnapshot(t, n, 0, false)
	})
}

// lineCounter counts the log lines that have a text.
type lineCounter struct {
	text  string
	count atomic.Int64
}

func (c *lineCounter) Write(line []byte) (int, error) {
	c.count.Add(int64(strings.Count(string(line), c.text)))
	return len(line), nil
}

func TestFailedSnapshotIsNotRepeatedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := &lineCounter{text: "cannot take a snapshot"}
		cfg := simulatedConfig(t)
		cfg.SnapshotBytes, cfg.Logger = 1_000, slog.New(slog.NewTextHandler(failures, nil))
		n := mustOpen(t, cfg)
		defer n.Close()
		folder := filepath.Join(cfg.Dir, "snapshots")
		if err := errors.Join(os.Remove(folder), os.WriteFile(folder, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		for range 20 {
			growLog(t, n, 1, 1_000)
			synctest.Wait()
		}
		if got := failures.count.Load(); got != 1 {
			t.Errorf("%d snapshots have failed", got)
		}
		if err := errors.Join(os.Remove(folder), os.Mkdir(folder, 0o700)); err != nil {
			t.Fatal(err)
		}
		wantNewSnapshot(t, n, 0, true)
	})
}

func TestSingleNodeInMemoryEncodesNoSnapshot(t *testing.T) {
	n := mustOpen(t, Config{InMemory: true})
	fill(t, n, 0, 2*trailingLogs)
	if err := n.Snapshot(); err != nil {
		t.Fatal(err)
	}
	if first, _ := n.logs.FirstIndex(); first <= 1 || n.logs.Growth().SnapshotSize != 0 {
		t.Errorf("the log begins at %d; %+v", first, n.logs.Growth())
	}
}

func TestRaftStartsWhereTheStateIs(t *testing.T) {
	cfg := simulatedConfig(t)
	n := mustOpen(t, cfg)
	for round := range 2 { // without a snapshot, and with one
		fill(t, n, 10*round, 10*round+10)
		applied := n.Status().AppliedIndex
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = mustOpen(t, cfg)
		if got := n.raft.now().Stats()["last_snapshot_index"]; got != fmt.Sprint(applied) {
			t.Errorf("Raft has read the log from entry %s on; the state was at %d", got, applied)
		}
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if list, err := n.snaps.List(); err != nil || len(list[0].Configuration.Servers) != 1 || list[0].Configuration.Servers[0].ID != raft.ServerID(n.id) {
			t.Errorf("%+v, %v", list, err)
		}
	}
}

// Raft warns if a leader tells it of a commit that its snapshot has already. After a restart that is routine,
// because the state stands in for the snapshot.
func TestRestartOfAFollowerLogsNoOldEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		warnings := &lineCounter{text: "old log"}
		c := newTrio(t, "a", "b", "c")
		c.change = func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(warnings, nil)) }
		c.start("a", "b", "c")
		defer c.close()
		c.same()
		follower := c.other(c.leader())
		c.stop(follower)
		c.start(follower)
		c.same()
		if got := warnings.count.Load(); got > 0 {
			t.Errorf("%d warnings", got)
		}
	})
}

func TestRaftGoesOnWhereTheStateIsAfterARecovery(t *testing.T) {
	inCluster(t, "a b c", nil, func(t *testing.T, c *trio) {
		c.snapshotAll()
		fill(t, c.nodes["a"], 5, 10)
		c.lose("b", "c")
		n := c.nodes["a"]
		before := n.Status()
		c.recover("a")
		if got := n.raft.now().Stats()["last_snapshot_index"]; got != fmt.Sprint(before.AppliedIndex) {
			t.Errorf("Raft has read the log from entry %s on; the state was at %d", got, before.AppliedIndex)
		}
		if got := n.Status().LogBytes; got < before.LogBytes {
			t.Errorf("%d bytes of log, and %d before", got, before.LogBytes)
		}
		c.wantOneCluster(10, "a")
	})
}
