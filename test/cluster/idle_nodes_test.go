package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Who gets an execution: the node with the fewest attempts, whatever it has room for; of
// several with as few the one whose name sorts first, whoever leads. So where all are
// idle, one node runs everything.
func TestClusterWhoGetsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) {
			if o.Node == "c" {
				o.Concurrency = 20_000 // does not count
			}
		}
		c.Open("a", "b", "c")
		defer c.CloseAll()
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		every := chronos.Every(4 * time.Second)
		c.MustPut(chronos.Job{ID: "alone", Handler: "h", Schedule: every})
		time.Sleep(40 * time.Second)
		if n := c.StartsByNode("alone"); len(n) != 1 || n["a"] < 8 {
			t.Errorf("one at a time: %v", n)
		}
		// Handlers take 300 ms: what is due at the same instant is shared.
		for i := range 3 {
			c.MustPut(chronos.Job{ID: fmt.Sprintf("side-%d", i), Handler: "h", Schedule: every})
		}
		c.MustPut(chronos.Job{ID: "alone", Handler: "h"}) // is not due any more
		before := len(c.Starts())
		time.Sleep(40 * time.Second)
		got := map[string]int{}
		for _, b := range c.Starts()[before:] {
			got[b.Node]++
		}
		if got["a"] < 8 || got["a"] != got["b"] || got["b"] != got["c"] {
			t.Errorf("three at a time: %v", got)
		}
		// The next name is next.
		c.Close("a")
		for i := range 3 {
			c.MustPut(chronos.Job{ID: fmt.Sprintf("side-%d", i), Handler: "h"})
		}
		time.Sleep(10 * time.Second)
		c.MustPut(chronos.Job{ID: "rest", Handler: "h", Schedule: every})
		time.Sleep(40 * time.Second)
		if n := c.StartsByNode("rest"); len(n) != 1 || n["b"] < 8 {
			t.Errorf("one at a time, without a: %v", n)
		}
	})
}
