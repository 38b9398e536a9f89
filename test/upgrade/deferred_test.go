//go:build campaign

package upgrade

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// After a kill under load, a part of the state is in one of two redo files. The older program
// completes that state, and loses no due time.
func TestRollbackWithDeferredRecords(t *testing.T) {
	older, newer := programs(t)
	for _, redo := range []string{"REDO", "REDO2"} {
		c := newCluster(t, "a")
		c.start("a", older)
		c.awaitReady("a")
		begin := c.work()
		// No node has this handler, so each flush finds new unfinished executions.
		c.put("a", chronos.Job{ID: "waits", Handler: "missing", Schedule: chronos.Every(time.Second), Overlap: chronos.OverlapAllowAll})
		c.args = []string{"-hold-back"}
		c.restart("a", newer, syscall.SIGTERM)
		c.args = nil
		c.awaitMarker("a", redo)
		c.restart("a", older, syscall.SIGKILL)
		time.Sleep(3 * time.Second)
		c.checkAll(begin)
		if _, err := os.Stat(filepath.Join(c.dir, "a", "quarantine")); err == nil {
			t.Errorf("killed with %s in use, the state is rebuilt\n%s", redo, c.logOf("a"))
		}
		c.restart("a", newer, syscall.SIGTERM)
		time.Sleep(3 * time.Second)
		c.checkAll(begin)
		c.stop("a", syscall.SIGTERM)
	}
}

// awaitMarker waits until the marker of a node's state moves to a redo file. The other file shows
// that, because it is emptied right afterwards.
func (c *cluster) awaitMarker(node, redo string) {
	c.t.Helper()
	hasContent := func(name string) bool {
		info, err := os.Stat(c.statePath(node, name))
		return err == nil && info.Size() > 0
	}
	other, had := map[string]string{"REDO": "REDO2", "REDO2": "REDO"}[redo], false
	for began := time.Now(); time.Since(began) < patience; time.Sleep(20 * time.Millisecond) {
		has := hasContent(other)
		if had && !has && hasContent(redo) {
			return
		}
		had = has
	}
	c.t.Fatalf("node %s does not use %s:\n%s", node, redo, c.logOf(node))
}

// statePath returns the path of a file in the first generation of a node's state.
func (c *cluster) statePath(node, name string) string {
	return filepath.Join(c.dir, node, "state", "gen-000001", name)
}
