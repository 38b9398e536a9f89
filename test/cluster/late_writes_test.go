package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// lateBound is the time that the comment of ErrUncertain states.
const lateBound = 3 * time.Second

// holdBack keeps all that a node sends or should get in the network, until the returned function is called.
func holdBack(c *rig.Cluster, node string) (deliver func()) {
	each := func(change func(from, to string)) {
		for _, other := range c.Names {
			change("addr-"+node, "addr-"+other)
			change("addr-"+other, "addr-"+node)
		}
	}
	each(c.Net.Cut)
	return func() {
		each(c.Net.Mend)
		time.Sleep(5 * time.Second)
	}
}

func TestFailedWriteUndoesNoLaterOne(t *testing.T) {
	t.Parallel()
	for name, way := range map[string]struct{ patience, pause time.Duration }{
		"Chronos gives up":    {patience: time.Minute},
		"the caller gives up": {patience: 100 * time.Millisecond, pause: lateBound},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				c.MustPut(chronos.Job{ID: "mail", Handler: "h"})
				leader, follower := c.LeaderNode(), c.Follower()
				if err := c.Nodes[follower].Sync(t.Context()); err != nil {
					t.Fatal(err)
				}
				deliver := holdBack(c, follower)
				ctx, cancel := context.WithTimeout(t.Context(), way.patience)
				defer cancel()
				if err := c.Nodes[follower].Pause(ctx, "mail", ""); !errors.Is(err, chronos.ErrUncertain) {
					t.Errorf("on the node that is cut off: %v", err)
				}
				time.Sleep(way.pause)
				if err := errors.Join(leader.Pause(t.Context(), "mail", ""), leader.Resume(t.Context(), "mail")); err != nil {
					t.Error(err)
				}
				deliver()
				if job, err := c.LeaderNode().Get(t.Context(), "mail"); err != nil || job.State.Paused {
					t.Errorf("the job is paused again: %v", err)
				}
			})
		})
	}
}

// The calls outnumber what the node can have under way, so most of them wait in its queue.
func TestWritesOnCutOffNodeFailInTime(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(c *rig.Cluster, node string) (heal func()){
		"it hears nobody": holdBack,
		"it hears the leader, and cannot connect to it": func(c *rig.Cluster, node string) func() {
			c.Net.Silence("addr-"+node, "addr-"+c.Leader())
			c.Net.Listen("addr-" + c.Leader()) // nobody accepts its connections
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				c.MustPut(chronos.Job{ID: "mail", Handler: "h"})
				node := c.Follower()
				if err := c.Nodes[node].Sync(t.Context()); err != nil {
					t.Fatal(err)
				}
				defer cut(c, node)()
				write := func(i int) (err error) {
					if i%10 == 5 { // it first asks the leader whether its state is current
						_, err = c.Nodes[node].PutAll(t.Context(), []chronos.Job{{ID: "other", Handler: "h"}})
					} else {
						_, err = c.Nodes[node].Trigger(t.Context(), "mail", chronos.TriggerRequest{Payload: make([]byte, 200<<10)})
					}
					return err
				}
				var calls sync.WaitGroup
				for i := range 40 {
					calls.Go(func() {
						began := time.Now()
						err := write(i)
						if took := time.Since(began); !errors.Is(err, chronos.ErrNoLeader) || took < 5*time.Second || took > 7*time.Second {
							t.Errorf("call %d: %v after %v", i, err, took)
						}
					})
					time.Sleep(time.Duration(i%3) * 200 * time.Millisecond)
				}
				calls.Wait()
			})
		})
	}
}

func TestFailedRemovalStaysUndone(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c", "d", "e"}, func(t *testing.T, c *rig.Cluster) {
		leader, follower := c.Leader(), c.Follower()
		if err := c.Nodes[follower].Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		member := c.Names[0]
		for i := 1; member == leader || member == follower; i++ {
			member = c.Names[i]
		}
		c.Net.Cut("addr-"+follower, "addr-"+leader)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.Nodes[follower].RemoveMember(ctx, member); !errors.Is(err, chronos.ErrUncertain) {
			t.Errorf("on the node that is cut off: %v", err)
		}
		c.Net.Mend("addr-"+follower, "addr-"+leader)
		time.Sleep(5 * time.Second)
		if members := c.LeaderNode().Status().Members; len(members) != len(c.Names) {
			t.Errorf("%d members are left", len(members))
		}
	})
}

// The leader grants the lock, and its answer is held back. The lease is so long that it outlasts that.
func TestFailedTryLockLeavesTheLockFree(t *testing.T) {
	t.Parallel()
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Cluster.Lease = time.Minute }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		leader, follower := c.Leader(), c.Follower()
		if err := c.Nodes[follower].Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Net.Cut("addr-"+leader, "addr-"+follower)
		began := time.Now()
		if _, err := c.Nodes[follower].TryLock(t.Context(), "l"); !errors.Is(err, chronos.ErrNoLeader) || time.Since(began) > 6*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		time.Sleep(10 * time.Second)
		if _, err := c.Nodes[leader].TryLock(t.Context(), "l"); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("before the network heals: %v", err)
		}
		c.Net.Mend("addr-"+leader, "addr-"+follower)
		time.Sleep(5 * time.Second)
		if _, err := c.Nodes[leader].TryLock(t.Context(), "l"); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// A long Heartbeat is for a distant leader. It must not keep a caller beyond its context.
func TestContextEndsAWriteBesideALongHeartbeat(t *testing.T) {
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { inMemory(o); o.Cluster.Heartbeat = 3 * time.Second }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		name := c.Follower()
		s := c.Nodes[name]
		if _, err := s.Put(t.Context(), chronos.Job{ID: "job", Handler: "h"}); err != nil {
			t.Fatal(err)
		}
		defer holdBack(c, name)()
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		began := time.Now()
		if err := s.Pause(ctx, "job", ""); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
