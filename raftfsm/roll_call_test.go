package raftfsm

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// failsWrites is a connection that the other end has closed, which its user has yet to notice.
type failsWrites struct{ net.Conn }

func (failsWrites) Write([]byte) (int, error) { return 0, net.ErrClosed }

// A leader takes the vote of a node that misses a roll call, so the end of one connection must not count as that.
func TestRollCallAsksAgainOnANewConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		time.Sleep(time.Second)
		leader := c.nodes[c.leader()]
		follower := c.other(leader.id)
		client := newRPCClient(leader.mesh, newSilenceWatch(time.Second, leader.log))
		defer client.close()
		open, err := client.connTo(t.Context(), follower)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		open.conn = &watchedConn{Conn: failsWrites{open.conn}, watch: open.conn.watch, timer: open.conn.timer}
		if err := client.askIfAlive(t.Context(), follower); err != nil {
			t.Errorf("a running node: %v", err)
		}
		c.stop(follower)
		if err := client.askIfAlive(t.Context(), follower); err == nil {
			t.Error("a closed node is alive")
		}
	})
}
