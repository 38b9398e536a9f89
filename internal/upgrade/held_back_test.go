package upgrade

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// After a kill under load, a part of the state is in one of two redo files. The older program
// completes or rebuilds that state, and loses no due time.
func TestRollbackWithHeldBackRecords(t *testing.T) {
	older, _ := programs(t)
	newer := program(t, "", "holdback")
	for _, redo := range []string{"REDO", "REDO2"} {
		c := newCluster(t, "a")
		c.start("a", older)
		c.awaitReady("a")
		begin := c.work()
		c.restart("a", newer, syscall.SIGTERM)
		c.awaitContent("a", redo)
		time.Sleep(time.Second) // the marker moves right after the file is written
		c.restart("a", older, syscall.SIGKILL)
		time.Sleep(3 * time.Second)
		c.checkAll(begin)
		t.Logf("killed with %s in use:\n%s", redo, c.logOf("a"))
		c.restart("a", newer, syscall.SIGTERM)
		time.Sleep(3 * time.Second)
		c.checkAll(begin)
		c.stop("a", syscall.SIGTERM)
	}
}

// awaitContent waits until a file of a node's state is not empty.
func (c *cluster) awaitContent(node, name string) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(50 * time.Millisecond) {
		paths, _ := filepath.Glob(filepath.Join(c.dir, node, "state", "gen-*", name))
		for _, path := range paths {
			if info, err := os.Stat(path); err == nil && info.Size() > 0 {
				return
			}
		}
	}
	c.t.Fatalf("node %s does not write %s:\n%s", node, name, c.logOf(node))
}
