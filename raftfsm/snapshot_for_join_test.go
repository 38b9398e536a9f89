package raftfsm

import (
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
			c.names = []string{"a", "w"}
			c.addrs["w"] = "addr-w"
			c.worker = "w"
			c.start("w")
			if first, err := c.nodes["w"].logs.FirstIndex(); err != nil || (first != 1) != wantSnapshot {
				t.Errorf("after %d entries, the log of the new member begins at %d: %v", entries, first, err)
			}
			c.same()
		})
	}
}
