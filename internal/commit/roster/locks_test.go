package roster

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

// Nodes of earlier releases take and read the same locks.
func TestNamesOfLocksStay(t *testing.T) {
	const owner = "4c1029697ee358715d3a14a2"
	for got, want := range map[string]string{
		locks.Declaring():           "chronos.declaring/" + owner,
		locks.Record():              "chronos.revision/" + owner,
		locks.Announcement(12, "a"): "chronos.declared/" + owner + "/00000000000000000012/ca978112ca1bbdcafac231b3",
		locks.Roster(12, 255):       "chronos.declared/" + owner + "/00000000000000000012/00000000000000ff",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestHigherRevisionIsThatOfAnotherLiveNode(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.publish("defines", 2, 3, listOf(11, "job/theirs"))
		c.publish("declares", 3, 4, "no list")
		c.publish("restarted", 4, 9, "no list")
		c.session("restarted", &store.Session{Incarnation: 5})
		for _, tc := range []struct {
			node      string
			own, want uint64
		}{{"me", 2, 4}, {"me", 4, 0}, {"declares", 1, 3}} {
			var got uint64
			err := c.st.View(func(r *store.Reader) (err error) {
				got, err = locks.HigherRevision(r, tc.node, tc.own)
				return err
			})
			if err != nil || got != tc.want {
				c.t.Errorf("%+v: got %d, %v", tc, got, err)
			}
		}
	})
}
