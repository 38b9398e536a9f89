//go:build campaign

package campaign

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

const nodeCount = 3

// cluster is the processes that have a scheduler and a relay.
type cluster struct {
	t     *testing.T
	task  task // of every node, but for its name
	log   *os.File
	nodes [nodeCount]atomic.Pointer[process] // nil until it is ready
	kills int
}

func startCluster(t *testing.T, database address) *cluster {
	c := &cluster{t: t, task: task{Address: database, Dir: t.TempDir()}}
	for i := range nodeCount {
		c.task.Peers = append(c.task.Peers, chronos.Peer{Node: fmt.Sprint("node-", i), Addr: testport.Addr(t)})
	}
	var err error
	c.log, err = appendTo(filepath.Join(c.task.Dir, "log"))
	must(t, err)
	t.Cleanup(func() {
		c.log.Close()
		if text, _ := os.ReadFile(c.log.Name()); t.Failed() {
			t.Logf("the end of the nodes' log:\n%s", text[max(0, len(text)-4000):])
		}
	})
	c.startMissing()
	return c
}

// startMissing starts the nodes that are down, and waits until they relay.
func (c *cluster) startMissing() {
	started := map[int]*process{}
	for i := range c.nodes {
		if c.nodes[i].Load() == nil {
			task := c.task
			task.Node = task.Peers[i].Node
			started[i] = startProcess(c.t, task, c.log)
		}
	}
	for i, p := range started { // only now, because a node waits for a majority
		p.awaitReady()
		c.nodes[i].Store(p)
	}
}

// awaitNode waits until a node is ready. It returns nil if the test ends first.
func (c *cluster) awaitNode(i int) *process {
	for ; c.t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
		if p := c.nodes[i].Load(); p != nil {
			return p
		}
	}
	return nil
}

// kill kills some nodes at the same moment.
func (c *cluster) kill(nodes []int) {
	for _, i := range nodes {
		c.nodes[i].Load().signal()
	}
	for _, i := range nodes {
		c.nodes[i].Swap(nil).kill()
		c.kills++
	}
}

// finishedItems waits until only delayed items are unfinished, and returns all that the scheduler has.
func (c *cluster) finishedItems() []item {
	out, err := c.nodes[0].Load().carryOut(order{})
	must(c.t, err)
	return out.Items
}

// handlerCalls returns the calls on all nodes, in their order.
func (c *cluster) handlerCalls() (calls []call) {
	text, err := os.ReadFile(c.task.callsFile())
	must(c.t, err)
	for line := range strings.Lines(string(text)) {
		// A kill can cut a write that crosses a page of the file. That call is repeated.
		var one call
		if _, err := fmt.Sscanf(line, "%s %s %d %d "+endOfCall, &one.item, &one.payload, &one.token, &one.created); err == nil {
			calls = append(calls, one)
		}
	}
	return calls
}
