package raftfsm

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A start that ends at any step leaves a directory that grows at the next one, with all its entries.
func TestGrowthIsInterrupted(t *testing.T) {
	for _, step := range []string{"may grow", "grown"} {
		t.Run(step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTrio(t, "a", "b", "c")
				defer c.close()
				cfg := c.config("a")
				alone := cfg
				alone.Cluster = nil
				n, err := OpenNode(alone)
				if err != nil {
					t.Fatal(err)
				}
				fill(t, n, 0, 3)
				records := n.Store().Applied().GetRecords()
				killed := errors.New("killed")
				cfg.AtStep = func(at string) error {
					if at == step {
						return killed
					}
					return nil
				}
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
				if _, err := OpenNode(cfg); !errors.Is(err, killed) {
					t.Fatal(err)
				}
				c.start("a", "b", "c")
				time.Sleep(time.Second) // until the leader has written the identity into the seats
				c.same()
				if got := c.nodes["c"].Store().Applied().GetRecords(); got < records {
					t.Errorf("a new member has %d of %d records", got, records)
				}
			})
		})
	}
}
