package faults

import (
	"flag"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

var clusterPowerCuts = flag.Int("cluster-power-cuts", 0, "rounds of TestClusterPowerCut; 0 skips it")

// poweredCluster is a cluster in which each node has a machine of its own.
type poweredCluster struct {
	*cluster
	rng   *rand.Rand
	hosts map[*member]*machine
	cuts  int
}

func (c *poweredCluster) switchOn(m *member, image []byte) {
	host := boot(c.t, image)
	host.disk.hangAfterCut() // the node must acknowledge nothing to the others that its disk lacks
	c.hosts[m] = host
	m.cfg.Dir = filepath.Join(host.vol.dir, "data")
	capFailedStarts(c.t, m.cfg)
}

// cut cuts the power of some nodes within one of their next flushes, and switches their machines on again.
func (c *poweredCluster) cut(processes map[*member]*process, text string) {
	var cutting sync.WaitGroup
	for m := range processes {
		writes := 1 + c.rng.IntN(10)
		cutting.Go(func() { c.hosts[m].disk.cutAtFlush(writes, time.Second) })
	}
	cutting.Wait()
	for m, p := range processes {
		c.rec.write(event{Kind: "kill", Node: m.name(), Text: text})
		_ = p.cmd.Process.Kill() // it ends when its disk answers
		c.hosts[m].disk.stopHanging()
		p.kill()
		c.rec.write(event{Kind: "down", Node: m.name()})
	}
	for m := range processes {
		left, _, _ := c.hosts[m].disk.afterCut([]cutMode{cutKeepsPages, cutKeepsSectors}[c.rng.IntN(2)], c.rng)
		if err := c.hosts[m].off(); err != nil {
			c.t.Fatal(err)
		}
		c.switchOn(m, left)
		c.cuts++
	}
}

// round cuts the power of the leader, a random node or all nodes, and sometimes once more while they start.
func (c *poweredCluster) round() {
	time.Sleep(time.Duration(c.rng.Int64N(int64(*clusterPeriod))))
	leader := c.awaitReady()
	victims := [][]*member{{leader}, {c.members[c.rng.IntN(len(c.members))]}, c.members}[c.rng.IntN(3)]
	processes := map[*member]*process{}
	for _, m := range victims {
		if processes[m] = m.process(); processes[m] == nil {
			c.t.Fatalf("node %s has ended by itself", m.name())
		}
	}
	launch := func() {
		for _, m := range victims {
			processes[m] = m.launch()
		}
	}
	if len(victims) > 1 {
		defer c.beginOutage()()
	}
	c.cut(processes, "power")
	if c.rng.IntN(3) == 0 {
		launch()
		c.cut(processes, "opening")
	}
	launch()
	for m, p := range processes {
		if err := m.ready(p); err != nil {
			c.t.Fatal(err)
		}
	}
}

// beginOutage tells the checker that there is no majority until end is called. It allows an execution the time of one
// outage, so end waits for the leases of the lost attempts.
func (c *poweredCluster) beginOutage() (end func()) {
	c.rec.write(event{Kind: "cut", Text: cutAll})
	return func() {
		c.rec.write(event{Kind: "heal"})
		time.Sleep(c.lease)
	}
}

// TestClusterPowerCut: what TestCluster shows holds when one node or all lose their power, and their disks keep any part
// of what was not flushed.
func TestClusterPowerCut(t *testing.T) {
	if *clusterPowerCuts == 0 {
		t.Skip("make cluster-powercut runs it")
	}
	t.Parallel()
	image := firstImage(t, 2*volumeSize)
	c := &poweredCluster{cluster: prepare(t, 200), rng: random(t), hosts: map[*member]*machine{}}
	defer func() {
		for _, host := range c.hosts {
			if host.disk != nil {
				host.disk.stopHanging() // or a failed test could not end its processes
			}
		}
	}()
	for _, m := range c.members {
		m.cfg.Batch = true
		c.switchOn(m, sparseCopy(image))
	}
	c.openAll()
	w := newCallers(c.cluster, clusterPlans(*clusterJobs))
	w.putAll()
	w.start()
	w.enqueueItems()
	for range *clusterPowerCuts {
		c.round()
	}
	time.Sleep(*clusterPeriod)
	w.stop()
	c.bringToRest()
	clusterControl(t, c.examine())
	c.stop()
	dropped := 0
	for _, m := range c.members {
		checkNotRebuilt(t, m.cfg)
		dropped += droppedWrites(m.cfg)
	}
	t.Logf("%d power cuts, after which %d starts have dropped a write to the log", c.cuts, dropped)
}
