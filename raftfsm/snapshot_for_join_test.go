package raftfsm

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

func TestNewMemberGetsASnapshotInPlaceOfALongLog(t *testing.T) {
	t.Parallel()
	for entries, wantSnapshot := range map[int]bool{10: false, 100: true} {
		synctest.Test(t, func(t *testing.T) {
			c := newTrio(t, "a")
			c.start("a")
			defer c.close()
			growLog(t, c.nodes["a"], entries, 100_000)
			c.joinWorker("w")
			if first, err := c.nodes["w"].logs.FirstIndex(); err != nil || (first != 1) != wantSnapshot {
				t.Errorf("after %d entries, the log of the new member begins at %d: %v", entries, first, err)
			}
			c.same()
		})
	}
}

func TestNewMemberGetsTheLogIfTheSnapshotIsDamaged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a")
		c.start("a")
		defer c.close()
		fill(t, c.nodes["a"], 0, 10)
		c.snapshotAll()
		files, _ := filepath.Glob(filepath.Join(c.dir, "a", "snapshots", "*", "state.bin"))
		if len(files) != 1 {
			t.Fatalf("snapshots: %v", files)
		}
		if err := os.Truncate(files[0], 100); err != nil {
			t.Fatal(err)
		}
		c.joinWorker("w")
		c.same()
	})
}

func (c *trio) joinWorker(name string) {
	c.names = append(c.names, name)
	c.addrs[name] = "addr-" + name
	c.worker = name
	c.start(name)
}
