//go:build campaign

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// While a cluster at work has both releases, and on the way back, all nodes keep the older rules. Then the level rises, and
// the stored jobs and waiting items get the newer ones.
func TestRulesChangeWithTheLevel(t *testing.T) {
	older, newer := programs(t)
	c := newCluster(t, "a", "b", "c")
	for _, n := range c.names {
		c.start(n, older)
	}
	for _, n := range c.names {
		c.awaitReady(n)
	}
	begin := c.work()
	c.put("a", chronos.Job{ID: "orders", Handler: "absent"})
	c.put("a", chronos.Job{ID: "held", Handler: "work", Parallel: 1, Concurrency: chronos.Concurrency{Key: "held", Limit: 1}})
	c.insist("a", order{Op: "pause", Job: chronos.Job{ID: "held"}})
	sent := 0
	send := func(node string) { // no node has the handler, so orders and sheds are busy with their first items
		sent++
		for _, job := range []string{"orders", "sheds", "held"} {
			c.insist(node, order{Op: "trigger", Job: chronos.Job{ID: job}, Trigger: chronos.TriggerRequest{Key: fmt.Sprint(sent), Payload: []byte("1")}})
		}
	}
	want := func(job string, status chronos.Status, count int) {
		for _, n := range c.names {
			c.awaitLedger(n, job, fmt.Sprint(count, " that are ", status), func(rows []chronos.Execution) bool {
				return len(slices.DeleteFunc(rows, func(x chronos.Execution) bool { return x.Status != status })) == count
			})
		}
	}

	c.restart("a", newer, syscall.SIGTERM)
	c.insist("a", order{Op: "put", Job: chronos.Job{ID: "sheds", Handler: "absent", Overlap: chronos.OverlapSkip}})
	send("a")
	send("b")
	if _, err := c.ask("a", order{Op: "raise"}); err == nil {
		t.Fatal("the level has risen beside older nodes")
	}
	c.restart("a", older, syscall.SIGKILL)
	send("a")
	for _, n := range c.names {
		c.restart(n, newer, syscall.SIGTERM)
		send(n)
	}
	want("orders", chronos.StatusPending, 1)

	c.insist("b", order{Op: "raise"})
	send("c")
	want("orders", chronos.StatusPending, 2)
	want("sheds", chronos.StatusPending, 1)
	want("held", chronos.StatusPending, sent)
	c.insist("a", order{Op: "resume", Job: chronos.Job{ID: "held"}})
	want("held", chronos.StatusSucceeded, sent)
	time.Sleep(2 * time.Second)
	c.checkAll(begin)
	for _, n := range c.names {
		members := c.insist(n, order{Op: "status"}).Status.Members
		_, err := os.Stat(filepath.Join(c.dir, n, "quarantine"))
		if err == nil || slices.Contains(members, struct{ Differs bool }{true}) {
			t.Errorf("the states have differed:\n%s", c.logOf(n))
		}
	}
}
