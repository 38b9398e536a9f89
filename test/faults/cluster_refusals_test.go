package faults

import (
	"math"
	"testing"
	"time"
)

// checkTakeovers checks that no living node lost its attempts before its lease had expired: an
// attempt may only run twice if its node was frozen or cut off for about that long. A lease counts
// from the last renewal, so it may expire up to a third earlier.
func (c *cluster) checkTakeovers(k *checker) {
	c.t.Helper()
	for _, o := range k.nodes.overlaps {
		since := int64(math.MaxInt64)
		for _, e := range k.journal[:o.newer.start.pos] {
			if e.Kind == "freeze" || e.Kind == "cut" {
				since = e.Mono // the checks of freezes and cuts look at what happens after their end
			}
		}
		if quiet := time.Duration(o.newer.start.Mono - since); quiet < c.lease*2/3 {
			c.t.Errorf("a living node lost an attempt within its lease: %s", o)
		}
	}
}

// slowPlans are jobs that run longer than it takes to find a node dead by refused connections.
func slowPlans(n int) []*plan {
	out := heldPlans(n)
	for _, p := range out {
		p.Work.Min, p.Work.Max = 2000, 2600
	}
	return out
}

// TestClusterRefusals: a proxy in front of a node refuses connections while the node runs jobs. So the
// operator's statement behind Cluster.FastTakeover is wrong. While the node can still connect to the
// others, it keeps its jobs. If the proxy carries both directions, the jobs run twice at once, as
// docs/cluster.md warns, and the ledger believes one of them.
func TestClusterRefusals(t *testing.T) {
	if *clusterRefusals == 0 {
		t.Skip("takes real time: -cluster-refusals 4 -cluster-fast")
	}
	c := prepare(t, 200)
	c.wire()
	c.openAll()
	w := newCallers(c, slowPlans(9))
	w.putAll()
	w.start()
	for i := range *clusterRefusals {
		m := c.followerOf(c.awaitReady())
		time.Sleep(3 * time.Second) // so that the node runs something
		ways, text := c.waysTo(m), "inbound"
		if i%2 == 1 {
			ways, text = append(ways, c.waysFrom(m)...), "both"
		}
		c.rec.write(event{Kind: "refuse", Node: m.name(), Text: text})
		reopen, err := c.wires.refuse(ways...)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(c.lease + time.Second)
		c.rec.write(event{Kind: "accept", Node: m.name()})
		if err := reopen(); err != nil {
			t.Fatal(err)
		}
	}
	c.awaitReady()
	time.Sleep(time.Second)
	w.stop()
	c.bringToRest()
	twice := overlapsByRefusal(c.examine())
	t.Logf("jobs that ran twice at once, by what the proxy refused: %v", twice)
	if twice["inbound"] > 0 || twice[""] > 0 {
		t.Error("a job ran twice although its node could renew its lease")
	}
	if *clusterFast && *clusterRefusals > 1 && twice["both"] == 0 {
		t.Error("no job ran twice: this test proves nothing")
	}
	c.stop()
}

// overlapsByRefusal counts the jobs that ran twice at once, by what the proxy refused meanwhile.
func overlapsByRefusal(k *checker) map[string]int {
	out := map[string]int{}
	for _, o := range k.nodes.overlaps {
		refused := ""
		for _, e := range k.journal[:o.newer.start.pos] {
			switch e.Kind {
			case "refuse":
				refused = e.Text
			case "accept":
				refused = ""
			}
		}
		out[refused]++
	}
	return out
}

// waysTo are the directions from the other nodes to one.
func (c *cluster) waysTo(m *member) (ways []direction) {
	for _, other := range c.members {
		if other != m {
			ways = append(ways, direction{other.name(), m.name()})
		}
	}
	return ways
}

// waysFrom are the directions from one node to the others.
func (c *cluster) waysFrom(m *member) (ways []direction) {
	for _, on := range c.waysTo(m) {
		ways = append(ways, direction{on.to, on.from})
	}
	return ways
}
