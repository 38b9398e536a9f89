package raftfsm

import (
	"testing"
	"testing/synctest"
)

// A node wins, loses and wins while its first barrier is under way. Another node may have led in
// between, so only a second barrier lets it lead.
func TestBarrierOfEarlierTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a")
		c.change = inMemory
		c.start("a")
		defer c.close()
		n := c.nodes[c.leader()]
		l, finish := newLeadership(n.log), make(chan error)
		l.markNodesUnschedulable = func() error { return <-finish } // the last step of prepareToLead
		l.start(n.raft)
		defer l.wait()
		defer l.close()
		defer close(finish)
		for _, won := range []bool{true, false, true} {
			l.notify <- won
			synctest.Wait()
		}
		finish <- nil
		synctest.Wait()
		if l.leads.Load() {
			t.Fatal("the node leads after the barrier of an earlier term")
		}
		finish <- nil
		synctest.Wait()
		if !l.leads.Load() {
			t.Error("the node does not lead after the barrier of its term")
		}
	})
}
